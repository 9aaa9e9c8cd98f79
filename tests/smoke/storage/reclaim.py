#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""reclaim.py BUILD_DIR [measure]: a cluster whose logs are three times as large as what is live
takes twenty times their size in writes: none is refused, and every record is there, also after all
nodes were killed. `measure`: what that costs beside a log that never reclaims, in bytes and p99."""

import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, Lab, expect, main, note

LOG = 16 << 20
ROUNDS = 20
KEYS, VALUE = 5000, 800
STAYS = 1000
DENSE_LOG, DENSE_KEYS = 128 << 20, 50000
PAIRS = 9
BYTES_MAX, P99_MAX = 1.5, 1.25
LOAD = "--keys", KEYS, "--value", VALUE, "--warmup", 0


def everything(lab):
    return sorted(lab.ctl("kv", "export", code=0).out.splitlines())


def laps(lab):
    with open(lab.path("stays"), "w") as f:
        f.writelines(f"stays{i}\t{i:0600}\n" for i in range(STAYS))
    lab.ctl("kv", "import", lab.path("stays"), code=0)
    while lab.logged() < ROUNDS * LOG:
        lab.bench(*LOAD, "--closed", secs=4)
    before = everything(lab)
    with open(lab.path("stays")) as f:
        expect(set(f.read().splitlines()) <= set(before), "what nobody touched is there")
    expect(len(before) == KEYS + STAYS, f"{len(before)} keys")
    lab.ctl("lab", "kill", "all", code=0)
    lab.ctl("lab", "start", code=0)
    lab.serving()
    expect(everything(lab) == before, "the same after all nodes were killed")
    lab.histories.clear()  # cairn-bench checks its own replies, and records none


def dense(build):
    """A log of many parts, filled with what never changes, then laps over few keys: the oldest part
    is full of keys that all must move, and so are those behind it."""
    with Lab(build) as lab:
        lab.up("--wal-bytes", str(DENSE_LOG))
        with open(lab.path("dense"), "w") as f:
            f.writelines(f"dense{i}\t{i:0800}\n" for i in range(DENSE_KEYS))
        lab.ctl("kv", "import", lab.path("dense"), code=0)
        while lab.logged() < 3 * DENSE_LOG:
            lab.bench(*LOAD, "--closed", "--keys", 100, secs=4)
        with open(lab.path("dense")) as f:
            expect(set(f.read().splitlines()) <= set(everything(lab)), "what was there stays")
        lab.histories.clear()


def measure(lab, build):
    """The same load on both, in turn: two seconds here, two seconds there."""
    with Lab(build) as large:
        large.up("--wal-bytes", "4GiB")
        lab.bench(*LOAD, "--closed", secs=20)
        large.bench(*LOAD, "--closed", secs=5)
        rate = int(large.bench(*LOAD, "--closed")[0] / 2)
        sizes, ratios = [], []
        for _ in range(PAIRS):
            figures = []
            for one in (lab, large):
                before = one.logged()
                p99 = one.bench(*LOAD, "--rate", rate)[2]
                figures.append((one.logged() - before, p99))
            sizes.append(figures[0][0] / figures[1][0])
            ratios.append(figures[0][1] / figures[1][1])
    size, ratio = sorted(sizes)[PAIRS // 2], sorted(ratios)[PAIRS // 2]
    note(f"{ENGINE}: {rate} writes a second; bytes {size:.2f}, p99 {ratio:.2f} times those of a log"
         " that never reclaims")
    expect(size <= BYTES_MAX and ratio <= P99_MAX, f"wanted {BYTES_MAX} and {P99_MAX}")


def test(build, args):
    with Lab(build) as lab:
        lab.up("--wal-bytes", str(LOG))
        if args:
            measure(lab, build)
        else:
            laps(lab)
    if not args:
        dense(build)


main(test)
