#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""programs.py BUILD_DIR [PROGRAMS SECONDS]: so many programs, each with a handle of its own, add to
counters once a second, and a node is killed meanwhile. Nothing that they are told is untrue, and
only what was under way at that node may be unsure."""
import os
import random
import sys
import time
from collections import Counter
from ctypes import byref
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness import libcairn
from harness.lab import ENGINE, Lab, expect, main, note

INCR = 5
COUNTERS = 20
ROUNDS_A_SECOND = 20
KILLED = 1
GONE_SECS = 2  # by then it has died


class Programs:
    def __init__(self, lab, count):
        self.lib = libcairn.library(os.path.dirname(lab.bin))
        endpoints = libcairn.endpoints_of(lab)
        self.handles = [libcairn.connect(self.lib, endpoints, operations_max=4,
                                         preferred_server=i % 3) for i in range(count)]
        self.due = [random.random() for _ in range(count)]
        self.asked = [0.0] * count  # when; 0: nothing is under way
        self.told = [Counter() for _ in range(COUNTERS)]
        self.unsure = []  # when each of them was asked

    def look(self, i, now):
        """One program: takes its answer, or asks."""
        result = libcairn.Outcome()
        while self.lib.cairn_poll(self.handles[i], byref(result), 1):
            self.told[i % COUNTERS][result.status] += 1
            if result.status != libcairn.OK:
                self.unsure.append(self.asked[i])
            self.asked[i] = 0.0
        if self.asked[i] == 0.0 and now >= self.due[i]:
            key = b"count%d" % (i % COUNTERS)
            op = libcairn.Op(INCR, libcairn.SPREAD, libcairn.Key(key, len(key)), delta=1)
            expect(self.lib.cairn_submit(self.handles[i], byref(op)) == libcairn.OK, "submit")
            self.lib.cairn_poll(self.handles[i], None, 0)
            self.asked[i], self.due[i] = now, self.due[i] + 1

    def run(self, seconds, event):
        """event() comes at half time. Returns when; ends when each has its answer."""
        begin, now, came = time.monotonic(), 0.0, 0.0
        while now < seconds or any(self.asked):
            now = time.monotonic() - begin
            if not came and now > seconds / 2:
                expect(not self.unsure, f"nothing has failed, and yet: {self.told}")
                event()
                came = now
            for i in range(len(self.handles)):
                if now < seconds or self.asked[i]:
                    self.look(i, now)
            time.sleep(max(0.0, 1 / ROUNDS_A_SECOND - (time.monotonic() - begin - now)))
        return came


def memory(lab):
    """MiB of each dataplane that lives."""
    sizes = []
    for node in range(3):
        with open(f"/proc/{lab.pid('cairn-dataplane', node)}/status") as f:
            line = next(line for line in f if line.startswith("VmRSS"))
        sizes.append(int(line.split()[1]) >> 10)
    return sizes


def test(build, args):
    count, seconds = (int(args[i]) if len(args) > i else default
                      for i, default in enumerate((300, 12)))
    with Lab(build) as lab:
        lab.up()
        before = memory(lab)
        programs = Programs(lab, count)
        died = programs.run(seconds, lambda: lab.spawn("lab", "kill", KILLED))
        all_told = sum(programs.told, Counter())
        names = {programs.lib.cairn_status_name(s).decode(): n for s, n in all_told.items()}
        expect(set(all_told) <= {libcairn.OK, libcairn.UNKNOWN}, f"answers: {names}")
        expect(all(asked < died + GONE_SECS for asked in programs.unsure),
               f"asked after node {KILLED} had died at {died}, and unsure: {programs.unsure}")
        for i, told in enumerate(programs.told):
            value = int(lab.ctl("kv", "get", f"count{i}", code=0).out)
            expect(told[libcairn.OK] <= value <= told[libcairn.OK] + told[libcairn.UNKNOWN],
                   f"count{i} is {value}: {told}")
        lab.histories.clear()  # they do not have what these programs wrote
        lab.ctl("lab", "start", KILLED, code=0)
        lab.serving()
        note(f"{ENGINE}: {count} programs, {names}; MiB of each node before {before}, after "
             f"{memory(lab)}")


main(test)
