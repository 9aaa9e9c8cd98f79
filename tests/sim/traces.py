#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Replays the stored traces, which must pass on the product. With CAIRN_SIM_MUTANTS, it also checks
that mutant-N-NAME.trace fails with mutant N, and that shrinking a failure stays within its limit.

Every trace must name a mutant, because a protocol change can silently make it exercise something
else. A trace with "-disaster-" in its name is replayed with --disaster.

usage: traces.py FOLDER CAIRN_SIM [CAIRN_SIM_MUTANTS]
"""
import os
import re
import subprocess
import sys
import tempfile


def replay(program, *args):
    done = subprocess.run([program, *args], capture_output=True, text=True, timeout=120)
    if done.returncode not in (0, 1):
        sys.exit(f'{program} {" ".join(args)}: exit {done.returncode}: {done.stderr}')
    return done.returncode == 0, done.stderr.split('\n', 1)[0]


def shrink(mutants, events_max):
    """Returns what is wrong with the shrinking of one seed, or None."""
    with tempfile.TemporaryDirectory() as folder:
        path = os.path.join(folder, 'short.trace')
        done = subprocess.run([mutants, '--mutant', '4', '--only', 'duplicates,delay',
                               '--jobs', '1', '--output', path,
                               '--shrink-events', str(events_max)],
                              capture_output=True, text=True, timeout=120)
        whole = re.search(r'VIOLATION after (\d+) events', done.stderr)
        short = re.search(r'(\d+) of \d+ decisions .* it \(\d+ runs, (\d+) events\)', done.stderr)
        if not whole or not short:
            return f'no shorter run: {done.stderr}'
        if int(short[2]) > events_max + 2 * int(whole[1]):
            return f'{short[2]} events simulated, {events_max} allowed'
        clean, _ = replay(mutants, '--mutant', '4', '--replay', path)
        return 'the short trace ends clean' if clean else None


def main():
    folder, sim = sys.argv[1:3]
    mutants = sys.argv[3] if len(sys.argv) > 3 else None
    names = sorted(name for name in os.listdir(folder) if name.endswith('.trace'))
    wrong = 0
    if not names:
        sys.exit(f'{folder}: no traces')
    for name in names:
        path = os.path.join(folder, name)
        ends = ['--disaster'] if '-disaster-' in name else []
        clean, why = replay(sim, '--replay', path, *ends)
        if not clean:
            print(f'{name}: FAILED: {why}')
            wrong += 1
        number = re.match(r'mutant-(\d+)-', name)
        if not number:
            sys.exit(f'{name}: name it mutant-N-NAME.trace, after a mutant that it detects')
        if not mutants:
            continue
        clean, why = replay(mutants, '--mutant', number.group(1), '--replay', path, *ends)
        if clean:
            print(f'{name}: FAILED: no longer detects mutant {number.group(1)}; '
                  f'regenerate: cairn-sim-mutants --mutant {number.group(1)} '
                  f'--seeds 2000 --jobs 1 --output {path}')
            wrong += 1
        else:
            print(f'{name}: {why.split(": ", 2)[-1]}')
    for events_max in (1, 2000, 1000000) if mutants else ():
        why = shrink(mutants, events_max)
        if why:
            print(f'shrinking with {events_max} events: FAILED: {why}')
            wrong += 1
    print(f'traces: {len(names)}, {wrong} wrong')
    return 1 if wrong else 0


if __name__ == '__main__':
    sys.exit(main())
