#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks how cairn-sim chooses switches, rejects bad options and runs for a given time.

usage: command_line.py CAIRN_SIM
"""
import os
import re
import signal
import subprocess
import sys
import time

SIM = sys.argv[1]


def run(*args):
    return subprocess.run([SIM, *args], capture_output=True, text=True, timeout=250)


def switches(*args):
    """The number of seeds in which each switch occurred."""
    done = run(*args)
    assert done.returncode == 0, done.stderr
    words = re.search(r'^switches: (.*)', done.stdout, re.M)[1].split()
    return {name: int(count) for name, count in zip(words[::2], words[1::2]) if count != '0'}


def forced_switches():
    assert switches('--seeds', '3', '--only', 'raft,edits') == {'raft': 3, 'edits': 3}
    found = switches('--seeds', '3', '--with', 'confirmed', '--without', 'raft,crash')
    assert found['confirmed'] == 3 and len(found) > 1 and not {'raft', 'crash'} & set(found), found


def counts_alarms():
    """Some seed loses a write, raises the alarm, and ends with the remedy."""
    for first in range(1, 1000, 4):
        done = run('--from', str(first), '--seeds', '4', '--only', 'overlap', '--nodes', '3')
        assert done.returncode == 0, done.stderr
        if re.search(' losses_alarmed [1-9].* remedy_rejoins [1-9]', done.stdout):
            assert re.search('^level C: seeds [1-9]', done.stdout, re.M), done.stdout
            return
    raise AssertionError('no seed raises the alarm')


def damages_spill_files():
    for first in range(1, 200, 2):
        done = run('--from', str(first), '--seeds', '2', '--only', 'hosted,crash', '--nodes', '3')
        assert 'wrong answers 0, stalls 0, false alarms 0, internal errors 0' in done.stdout, done
        if re.search(' spill_failures [1-9]', done.stdout):
            return
    raise AssertionError('no node finds its spill file damaged')


def bad_options():
    for args, text in [('--with raft,typo', '"typo"'), ('--for 30', '30m'), ('--for 0s', '0s'),
                       ('--for 1m --seeds 3', '--seeds'), ('--with raft --engine hermes', 'raft'),
                       ('--profile scripted --with witness', 'witness'),
                       ('--disaster --profile busy', '--profile')]:
        done = run(*args.split())
        assert done.returncode == 2 and text in done.stderr, (args, done.stderr)


def random_start():
    firsts = set()
    for _ in range(2):
        with subprocess.Popen([SIM, '--for', '1h', '--jobs', '1'], stdout=subprocess.PIPE,
                              text=True) as sim:
            firsts.add(re.fullmatch(r'sim: the first seed is (\d+)\n', sim.stdout.readline())[1])
            sim.kill()
    assert len(firsts) == 2, firsts


def time_limit():
    start = time.monotonic()
    done = run('--for', '1s', '--from', '1', '--jobs', '1', '--only', 'crash')
    assert done.returncode == 0 and time.monotonic() - start >= 1, done.stderr
    assert re.search(r'^sim: seeds [1-9]', done.stdout, re.M), done.stdout


def busy_child(parent, other_than=None):
    """Waits for a child process that has used 0.2 s of CPU time, and so is running seeds."""
    while True:
        assert parent.poll() is None
        with open(f'/proc/{parent.pid}/task/{parent.pid}/children', encoding='ascii') as children:
            for pid in set(map(int, children.read().split())) - {other_than}:
                with open(f'/proc/{pid}/stat', encoding='ascii') as stat:
                    if int(stat.read().split()[13]) >= os.sysconf('SC_CLK_TCK') / 5:
                        return pid
        time.sleep(0.01)


def continues_after_a_crash():
    with subprocess.Popen([SIM, '--for', '1h', '--from', '1', '--jobs', '1', '--only', 'crash'],
                          stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as sim:
        try:
            first = busy_child(sim)
            os.kill(first, signal.SIGKILL)
            seed = re.match(r'seed (\d+): VIOLATION: the process died', sim.stderr.readline())[1]
            assert f'cairn-sim --seed {seed} --only crash ' in sim.stderr.readline()
            busy_child(sim, other_than=first)
        finally:
            sim.kill()


if __name__ == '__main__':
    for test in (forced_switches, counts_alarms, damages_spill_files, bad_options, random_start,
                 time_limit, continues_after_a_crash):
        test()
