#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Makes the sources of the mutant build: the product's, with the deliberate faults put in.

usage: apply.py SOURCE OUTPUT DEPFILE            one source; DEPFILE tells what it was made from
       apply.py --headers FOLDER STAMP DEPFILE   the headers that have faults, into FOLDER
       apply.py --check                          does every fault find a place of its own?
       apply.py --show N                         fault N: its place, and what stands there now

The faults are in the *.txt files beside this script. An entry is a headline and one or more places:

    12 write_by_one | sim_net | a blind write advances the version by 1, like an RMW
    replication/hermes/execute.c: start_write
        -hermes_start(r, e, op, next_ts(r, e, rmw ? 1 : 2), a);
        +hermes_start(r, e, op, next_ts(r, e, mutant(12) || rmw ? 1 : 2), a);

Headline: number, name, the rig that must catch it (mutants.py), what goes wrong. Where faults share
a line, their headlines stand above one place. A place is a file and a function; then "-" lines that
the function has, "+" lines that take their place, and lines with neither, which stay and only say
where. White space and comments do not count, so only an edit of these very lines breaks an entry.
"""
import difflib
import glob
import itertools
import os
import re
import shutil
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
HEADLINE = re.compile(r'(\d+) (\w+) \| (\w+) \| (.+)')
PLACE = re.compile(r'([\w./]+\.[ch]): (\w+)')
LINE = re.compile(r' {4}[-+ ].*')
TOKEN = re.compile(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\])*"|\'(?:\\.|[^\'\\])*\''
                   r'|\w+|\s+|[^\w\s]', re.S)
INCLUDE = '#include "tests/mutants/mutant.h"\n'


class Wrong(Exception):
    """An entry that cannot be read, or whose place is gone."""


class Place:
    """Lines of one function, and what the mutant build has instead."""

    def __init__(self, entry, path, function):
        self.entry, self.path, self.function = entry, path, function
        self.old, self.new = [], []

    def add(self, line):
        if line[0] != '+':
            self.old.append(line[1:])
        if line[0] != '-':
            self.new.append(line[1:])


class Entry:
    """One or more mutants, and their places."""

    def __init__(self):
        self.mutants, self.places = [], []

    def names(self):
        return ', '.join(f'{number} {name}' for number, name, _, _ in self.mutants)


def read(path):
    with open(path, encoding='utf-8') as f:
        return f.read()


def tables():
    return sorted(glob.glob(os.path.join(HERE, '*.txt')))


def parse(path):
    """The entries of one table; comments (#) and blank lines do not count."""
    entries, entry = [], None
    for number, line in enumerate(read(path).split('\n'), 1):
        headline, place = HEADLINE.fullmatch(line), PLACE.fullmatch(line)
        if not line or line[0] == '#':
            continue
        if headline:
            if entry is None or entry.places:
                entry = Entry()
                entries.append(entry)
            entry.mutants.append((int(headline[1]), headline[2], headline[3], headline[4]))
        elif place and entry:
            entry.places.append(Place(entry, place[1], place[2]))
        elif LINE.fullmatch(line) and entry and entry.places:
            entry.places[-1].add(line[4:])
        else:
            raise Wrong(f'{os.path.basename(path)}:{number}: not of an entry: {line}')
    return entries


def all_entries():
    return [entry for path in tables() for entry in parse(path)]


def tokens(text, start=0):
    """(token, begin, end) of all but white space and comments."""
    return [(m[0], start + m.start(), start + m.end()) for m in TOKEN.finditer(text)
            if not m[0].isspace() and not m[0].startswith(('/*', '//'))]


def body_of(text, function):
    """Where the function's definition begins and ends; (0, 0): there is none."""
    match = re.search(rf'^[^\n\s#/*][^\n;]*\b{function}\([^;{{}}]*?\)\n\{{\n.*?^\}}', text,
                      re.S | re.M)
    return match.span() if match else (0, 0)


def find(text, place):
    """Where in text the old lines of place are: (begin, end)."""
    begin, end = body_of(text, place.function)
    have = tokens(text[begin:end], begin)
    want = [t for t, _, _ in tokens('\n'.join(place.old))]
    at = [i for i in range(len(have) - len(want) + 1)
          if all(have[i + j][0] == word for j, word in enumerate(want))]
    if len(at) == 1 and want:
        return have[at[0]][1], have[at[0] + len(want) - 1][2]
    why = f'the function has these lines {len(at)} times' if at else \
        'the function has no such lines' if end else 'there is no such function'
    raise Wrong(f'mutant {place.entry.names()}: {place.path}: {place.function}: {why}; '
                f'tests/mutants/apply.py --show {place.entry.mutants[0][0]} shows what to mend')


def overlaps(text, spans):
    """Describes each pair of (begin, end, place) in one file that patches the same code."""
    for a, b in itertools.combinations(spans, 2):
        begin = max(a[0], b[0])
        if begin < min(a[1], b[1]):
            line = text.count('\n', 0, begin) + 1
            yield (f'{a[2].path}:{line}: mutants {a[2].entry.names()} and {b[2].entry.names()} '
                   'patch the same line; move one of them, or put both headlines above one place')


def mutated(path, entries):
    """The text of a product file, with its faults in."""
    text = read(os.path.join(ROOT, path))
    spans = sorted(((*find(text, place), place) for entry in entries for place in entry.places
                    if place.path == path), key=lambda span: span[0])
    for overlap in overlaps(text, spans):
        raise Wrong(overlap)
    for begin, end, place in reversed(spans):
        new, first = place.new, place.old[0]
        tabs = text[text.rindex('\n', 0, begin) + 1:begin]
        tabs = tabs[:len(tabs) - (len(first) - len(first.lstrip('\t')))]
        text = text[:begin] + ('\n' + tabs).join(new).lstrip('\t') + text[end:]
    if not spans:
        return text
    return re.sub(r'^#include ', INCLUDE + '#include ', text, count=1, flags=re.M)


def write(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, 'w', encoding='utf-8') as f:
        f.write(text)


def make_source(source, output, depfile):
    path = os.path.relpath(os.path.abspath(source), ROOT)
    write(output, mutated(path, all_entries()))
    # The folder changes when a table is added.
    write(os.path.abspath(depfile), f'{output}: {HERE} {" ".join(tables())}\n')


def included_sources():
    """The source files that unit tests include. They are patched like headers."""
    return {source for test in glob.glob(f'{ROOT}/tests/unit/**/*.c', recursive=True)
            for source in re.findall(r'^#include "(\S+\.c)"', read(test), re.M)}


def make_headers(folder, stamp, depfile):
    entries, included = all_entries(), included_sources()
    headers = sorted({place.path for entry in entries for place in entry.places
                      if place.path.endswith('.h') or place.path in included})
    shutil.rmtree(folder, ignore_errors=True)  # a header that has lost its faults would stay
    for path in headers:
        write(os.path.join(folder, path), mutated(path, entries))
    # ccache does not notice a new file that hides an original, unless the stamp changes too.
    write(os.path.abspath(stamp), f'/* Patched by apply.py: {" ".join(headers)} */\n')
    made_from = [os.path.join(ROOT, path) for path in headers] + [HERE] + tables()
    write(os.path.abspath(depfile), f'{stamp}: {" ".join(made_from)}\n')


def check():
    wrong, spans = [], {}
    for entry in all_entries():
        used = set(re.findall(r'mutant\((\d+)\)', '\n'.join(
            line for place in entry.places for line in place.new)))
        for number in {str(mutant[0]) for mutant in entry.mutants} ^ used:
            wrong.append(f'mutant {number}: headline and "+" lines do not both have it')
        for place in entry.places:
            try:
                span = find(read(os.path.join(ROOT, place.path)), place)
                spans.setdefault(place.path, []).append((*span, place))
            except (Wrong, OSError) as e:
                wrong.append(str(e))
    for path, found in spans.items():
        wrong += overlaps(read(os.path.join(ROOT, path)), found)
    return wrong


def show(number):
    for entry in all_entries():
        if number not in [mutant[0] for mutant in entry.mutants]:
            continue
        for mutant in entry.mutants:
            print('{} {}, caught by {}: {}'.format(*mutant))
        for place in entry.places:
            text = read(os.path.join(ROOT, place.path))
            begin, end = body_of(text, place.function)
            print(f'\n{place.path}: {place.function}\n  is to have\n' + '\n'.join(place.old) +
                  '\n  which becomes\n' + '\n'.join(place.new))
            lines = [line.strip() for line in text[begin:end].split('\n')]
            near = [hit for old in place.old
                    for hit in difflib.get_close_matches(old.strip(), lines, 1)]
            print('  nearest lines there now\n' + '\n'.join(near or ['(none)']))
        return
    raise Wrong(f'there is no mutant {number}')


def main(args):
    try:
        if args[:1] == ['--check']:
            wrong = check()
            print('\n'.join(wrong))
            return 1 if wrong else 0
        if args[:1] == ['--show'] and len(args) == 2:
            show(int(args[1]))
        elif args[:1] == ['--headers'] and len(args) == 4:
            make_headers(*args[1:])
        elif len(args) == 3:
            make_source(*args)
        else:
            sys.exit(__doc__)
    except Wrong as e:
        sys.exit(f'apply.py: {e}')
    return 0


if __name__ == '__main__':
    sys.exit(main(sys.argv[1:]))
