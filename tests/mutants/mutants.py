#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Shows that every mutant is caught by the rig that its entry names (see apply.py).

usage: mutants.py BUILD [--jobs J] [--seeds N] [--from S] [--only N]...
       mutants.py --check

BUILD is the folder with the rigs (tests/mutants of a release build; ninja mutant-rigs makes them).
Rig sim_WORD_WORD...: simulator seeds, until one fails. Each word is a switch to turn on, a profile,
or another word of SIM_OPTIONS. Rig replay: the scripts of tests/replay that say "# kills N", all of
which must fail, or, where none does, all scripts, until one fails. Rig model_NAME: that situation
of cairn-model, or of cairn-sequencer-model if NAME starts with seq_ or group_, until it is
violated. Rigs of the Raft core alone: raft_fuzz (seeds, until one is violated), raft_reorder (the
same with --reorder) and raft_script (like replay, in tests/raft). Any other rig: the unit test of
that name, until one of its cases fails. The rig named traces replays the mutant's file in
tests/sim/traces. Rig gateway: seeds of cairn-gateway-sim, until one fails. Rig pauses_WORD_WORD...:
the scenario of cairn-sim --pauses whose name has those words.

Prints one line per mutant, and fails when one survives, when a script does not fail on a mutant it
names, when a rig fails without any mutant (then a kill would prove nothing), or when an entry does
not find its place in the product or its rig in meson.build. --check: only the last.
"""
import argparse
import concurrent.futures
import functools
import glob
import os
import re
import subprocess
import sys
import threading
import time

import apply

# Small enough that one run ends well within the timeout, also on a busy machine.
SEEDS_PER_RUN = 16
PAUSE_SEEDS = 8
TIMEOUT_SECS = 300
MODEL_HEALTHY_SECS, MODEL_SECS = 5, 60
# Rigs that run scripts, the folder of these below tests, the program.
SCRIPTS = {'replay': 'replay', 'raft_script': 'raft'}
# The words in a simulator rig's name that are not switches. "only" turns unnamed switches off.
SIM_OPTIONS = {'races': ['--only', 'surges,loss,duplicates,delay'], 'only': ['--only', ''],
               'disaster': ['--disaster'], 'hermes': ['--engine', 'hermes'],
               'three': ['--nodes', '3'],
               **{name: ['--profile', name]
                  for name in ('swarm', 'scripted', 'compaction', 'busy')}}
# It takes its mutant from the environment, as the unit tests do, and has no --jobs.
GATEWAY_SIM = 'cairn-gateway-sim-mutants'
PROGRAMS = {'replay': 'cairn-replay-mutants', 'raft_script': 'cairn-raft-script-mutants'}


# What cmocka prints if a case fails, or its setup does.
FAILED = r'\[  (?:FAILED|ERROR )  \] (\w+)\n'


class Wrong(Exception):
    """A rig that cannot be run, or tables that contradict each other."""


def read_table():
    table = sorted(mutant for entry in apply.all_entries() for mutant in entry.mutants)
    numbers = [mutant[0] for mutant in table]
    twice = {number for number in numbers if numbers.count(number) > 1}
    if twice:
        raise Wrong(f'mutant {min(twice)} has two headlines')
    return table


def scripts_in(rig):
    return sorted(glob.glob(os.path.join(apply.ROOT, 'tests', SCRIPTS[rig], '*.txt')))


def rig_of(script):
    folder = os.path.basename(os.path.dirname(script))
    return next(rig for rig, where in SCRIPTS.items() if where == folder)


def claims():
    """What scripts say they kill: {number: [script, ...]}."""
    said = {}
    for path in [path for rig in SCRIPTS for path in scripts_in(rig)]:
        for line in re.findall(r'^# kills (.*)$', apply.read(path), re.M):
            for number in line.split():
                said.setdefault(int(number), []).append(path)
    return said


def unbuilt(table):
    """Describes each unit test and each patched source in mgmt that the mutant build omits."""
    build = apply.read(os.path.join(apply.HERE, 'meson.build'))
    others = {*SCRIPTS, 'raft_fuzz', 'raft_reorder', 'traces', 'gateway'}
    prefixes = ('sim_', 'model_', 'pauses_')
    rigs = {rig for _, _, rig, _ in table if not rig.startswith(prefixes)} - others
    paths = {place.path for entry in apply.all_entries() for place in entry.places
             if re.fullmatch(r'mgmt/(?!cairnutil/).*\.c', place.path)}
    return [f'{name} is not in the mutant build; add it to tests/mutants/meson.build'
            for name in sorted(rigs | paths) if not re.search(f"['/]{re.escape(name)}'", build)]


def compare(table):
    """What is wrong with the entries, or with the scripts that name them."""
    listed = {mutant[0] for mutant in table}
    return apply.check() + unbuilt(table) + [
        f'{os.path.basename(paths[0])} kills {n}, and there is no such mutant'
        for n, paths in sorted(claims().items()) if n not in listed]


def run(command, mutant):
    try:
        return subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_SECS,
                              errors='replace', env=os.environ | {'CAIRN_MUTANT': str(mutant)})
    except subprocess.TimeoutExpired:
        raise Wrong(f'mutant {mutant}: {" ".join(command)}: nothing after {TIMEOUT_SECS} s')


def run_unit(command, mutant):
    """A unit test until one of its cases fails: what it said, and how it ended."""
    said, late = '', threading.Event()
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          errors='replace', env=os.environ | {'CAIRN_MUTANT': str(mutant)}) as test:
        timer = threading.Timer(TIMEOUT_SECS, lambda: (late.set(), test.kill()))
        timer.start()
        for line in test.stdout:
            said += line
            if re.search(FAILED, line):
                test.kill()
                break
        code = test.wait()
        timer.cancel()
    if late.is_set():
        raise Wrong(f'mutant {mutant}: {" ".join(command)}: nothing after {TIMEOUT_SECS} s')
    return said, code


@functools.cache
def first_violation(program, mutant, first, count):
    """The first failing seed and its violation, or None."""
    options = [] if program[0].endswith(GATEWAY_SIM) else ['--mutant', str(mutant), '--jobs', '1']
    for start in range(first, first + count, SEEDS_PER_RUN):
        command = [*program, *options, '--from', str(start),
                   '--seeds', str(min(SEEDS_PER_RUN, first + count - start))]
        done = run(command, mutant)
        found = re.search(r'seed (\d+): VIOLATION[^:]*: ([^\n]*)', done.stderr)
        if done.returncode == 1 and found:
            return int(found[1]), found[2]
        if done.returncode != 0:
            raise Wrong(f'{" ".join(command)}: exit {done.returncode}: {done.stderr}')
    return None


class Rigs:
    """Each rig: mutant -> (who killed it, how), or None: it lives. Mutant 0 is none."""

    def __init__(self, args):
        self.build = args.build
        self.first, self.seeds = args.first, args.seeds
        self.said = claims()

    def program(self, name):
        path = os.path.join(self.build, name)
        if not os.path.exists(path):
            raise Wrong(f'no rig: {path}')
        return path

    def hunt(self, rig, mutant):
        if rig in SCRIPTS:
            return self.replay(rig, mutant)
        if rig in ('raft_fuzz', 'raft_reorder'):
            about = ['--reorder'] if rig == 'raft_reorder' else []
            return self.seeds_of([self.program('cairn-raft-fuzz-mutants')] + about, mutant)
        if rig == 'traces':
            return self.trace(mutant)
        if rig == 'gateway':
            return self.seeds_of([self.program(GATEWAY_SIM)], mutant)
        if rig.startswith('sim_'):
            return self.sim(rig[len('sim_'):], mutant)
        if rig.startswith('model_'):
            return self.model(rig[len('model_'):], mutant)
        if rig.startswith('pauses_'):
            return self.pauses(rig[len('pauses_'):], mutant)
        return self.unit(rig, mutant)

    def pauses(self, scenario, mutant):
        done = run([self.program('cairn-sim-mutants'), '--mutant', str(mutant), '--pauses',
                    str(PAUSE_SEEDS), '--scenario', scenario.replace('_', ' ')], mutant)
        if found := re.search(r'(.*): (.*); NOT KEPT', done.stdout):
            return found[1], found[2]
        if done.returncode != 0:
            raise Wrong(f'{scenario}, mutant {mutant}: {done.stdout} {done.stderr}')
        return None

    def trace(self, mutant):
        for path in glob.glob(f'{apply.ROOT}/tests/sim/traces/mutant-{mutant or "*"}-*.trace'):
            name = os.path.basename(path)
            done = run([self.program('cairn-sim-mutants'), '--mutant', str(mutant), '--replay',
                        path, *(['--disaster'] if '-disaster-' in name else [])], mutant)
            if found := re.search(r'VIOLATION[^:]*: (.*)', done.stderr):
                return name, found[1]
        return None

    def sim(self, words, mutant):
        about = [option for word in words.split('_')
                 for option in SIM_OPTIONS.get(word, ['--with', word])]
        return self.seeds_of([self.program('cairn-sim-mutants'), '--no-shrink', '--output',
                              os.devnull] + about, mutant)

    def seeds_of(self, program, mutant):
        """The control run without a mutant uses the seed that kills, so mutant 0 needs no run."""
        killed = mutant and first_violation(tuple(program), mutant, self.first, self.seeds)
        if not killed:
            return None
        seed, why = killed
        if healthy := first_violation(tuple(program), 0, seed, 1):
            raise Wrong(f'{" ".join(program)}: seed {seed} fails without any mutant: {healthy[1]}')
        return f'seed {seed}', why

    def script_fails(self, script, mutant):
        done = run([self.program(PROGRAMS[rig_of(script)]), script], mutant)
        if done.returncode == 0:
            return None
        how = ' / '.join(line.split(': ', 1)[-1] for line in done.stderr.splitlines())
        return os.path.basename(script), how

    def replay(self, rig, mutant):
        killed = None
        said = [script for script in self.said.get(mutant, []) if rig_of(script) == rig]
        for script in said or scripts_in(rig):
            fails = self.script_fails(script, mutant)
            if fails and not said:
                return fails
            if not fails and said:
                raise Wrong(f'{os.path.basename(script)} does not fail on mutant {mutant}')
            killed = killed or fails
        return killed

    def model(self, name, mutant):
        # Without a mutant the whole search is a test of its own; here, what one finds it in.
        limit = MODEL_HEALTHY_SECS if mutant == 0 else MODEL_SECS
        program = 'cairn-sequencer-model-mutants' if name.startswith(('seq_', 'group_')) else \
            'cairn-model-mutants'
        done = run([self.program(program), '--config', name, '--secs-max', str(limit)], mutant)
        found = re.search(r'^# (\w+: \d+ steps) to: ([^\n]*)', done.stdout + done.stderr, re.M)
        if found:
            return found.group(1), found.group(2)
        if done.returncode not in (0, 1):
            raise Wrong(f'{program} --config {name}, mutant {mutant}: exit '
                        f'{done.returncode}: {done.stderr}')
        return None

    def unit(self, name, mutant):
        sample = ['--sample'] if name == 'membership_rival' else []
        output, code = run_unit([self.program(f'test_{name}_mutants'), *sample], mutant)
        if code == 0:
            return None
        case = re.search(FAILED, output)
        error = re.search(r'\[  ERROR   \] --- ([^\n]*)', output) or \
            re.search(r'(assertion failed[^\n]*)', output)
        if not case and code > 0:
            raise Wrong(f'{name}, mutant {mutant}: exit {code}: {output}')
        started = re.findall(r'\[ RUN      \] (\w+)', output)
        return (case.group(1) if case else started[-1] if started else f'test_{name}',
                error.group(1) if error else f'exit {code}')


def hunt_all(args, table, pool):
    rigs = Rigs(args)
    names = sorted({rig for _, _, rig, _ in table} | set(SCRIPTS))
    broken = {rig: f'{rig}: without any mutant {failure[0]} fails: {failure[1]}'
              for rig, failure in zip(names, pool.map(lambda name: rigs.hunt(name, 0), names))
              if failure}
    for number, name, rig, _ in table:
        if rig in broken:
            print(f'{number:3} {name:22} NOT RUN {broken[rig]}', flush=True)
    table = [entry for entry in table if entry[2] not in broken]

    def timed(entry):
        start = time.monotonic()
        try:
            killed = rigs.hunt(entry[2], entry[0])
        except Wrong as e:  # it lives, and the others are judged all the same
            print(f'mutants.py: {e}', flush=True)
            killed = None
        return killed, time.monotonic() - start

    survivors = 0
    for (number, name, rig, what), (killed, secs) in zip(table, pool.map(timed, table)):
        if killed:
            print(f'{number:3} {name:22} killed by {rig} {killed[0]} in {secs:.1f} s: '
                  f'{killed[1][:100]}', flush=True)
        else:
            survivors += 1
            print(f'{number:3} {name:22} SURVIVED {rig} ({what})', flush=True)
    # Scripts that name a mutant of another rig must fail on it, too.
    rest = [(script, number) for number, _, rig, _ in table
            for script in rigs.said.get(number, []) if rig_of(script) != rig]
    for (script, number), fails in zip(rest, pool.map(lambda x: rigs.script_fails(*x), rest)):
        if not fails:
            raise Wrong(f'{os.path.basename(script)} does not fail on mutant {number}')
    print(f'mutants: {len(table)} run, {len(table) - survivors} killed, {survivors} survived',
          flush=True)
    if broken:
        raise Wrong('; '.join(broken.values()))
    return survivors


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument('build', nargs='?')
    parser.add_argument('--check', action='store_true')
    parser.add_argument('--jobs', type=int, default=min(os.cpu_count() or 1, 8))
    parser.add_argument('--seeds', type=int, default=2000)
    parser.add_argument('--from', type=int, default=1, dest='first')
    parser.add_argument('--only', type=int, action='append', default=[])
    args = parser.parse_args()
    try:
        table = read_table()
        wrong = compare(table)
        if wrong:
            raise Wrong('; '.join(wrong))
        if args.check:
            return 0
        table = [entry for entry in table if not args.only or entry[0] in args.only]
        if not args.build or not table:
            raise Wrong('which build?' if table else 'there is no such mutant')
        with concurrent.futures.ThreadPoolExecutor(args.jobs) as pool:
            return 1 if hunt_all(args, table, pool) else 0
    except (Wrong, apply.Wrong) as e:
        sys.exit(f'mutants.py: {e}')


if __name__ == '__main__':
    sys.exit(main())
