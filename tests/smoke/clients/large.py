#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""large.py BUILD_DIR [measure]: values of up to 1 MiB, through loss, from every node, while a node
dies, after all were killed, and in a backup. `measure`: small reads beside them, through loss."""
import random
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, Lab, expect, main, note

MIB = 1 << 20
SIZES = (849, 1360, 1361, 5000, 100000, MIB - 1, MIB)
ROUNDS = 12
PAIRS, RATIO_MAX = 7, 2.0


def value(seed, length):
    return random.Random(seed).randbytes((length + 1) // 2).hex()[:length]


def put(lab, key, text, *args):
    lab.ctl("kv", "put", key, "-", *args, data=text, code=0)


def same_everywhere(lab, wanted):
    for node in range(3):
        for key, text in wanted.items():
            got = lab.ctl("kv", "get", key, "--raw", "--node", node, code=0).out
            expect(got == text, f"{key} at node {node}: {len(got)} of {len(text)} bytes, or others")


def through_loss(lab, wanted):
    lab.ctl("lab", "fault", "seed=3,drop=5%,dup=2%,delay=5%,hold=50-1000", code=0)
    for i in range(ROUNDS):
        key, text = f"key{i % 5}", value(i, SIZES[i % len(SIZES)])
        put(lab, key, text, "--node", i % 3)
        wanted[key] = text
    same_everywhere(lab, wanted)
    lab.ctl("lab", "fault", "off", code=0)


def node_dies(lab, wanted):
    """In the midst of an import of large values: what was acknowledged is there."""
    records = {f"import{i}": value(100 + i, 300000) for i in range(20)}
    with open(lab.path("records"), "w") as f:
        f.writelines(f"{key}\t{text}\n" for key, text in records.items())
    load = lab.spawn("kv", "import", lab.path("records"), "--retry", "--patience", "60s",
                     stdout=subprocess.DEVNULL)
    lab.ctl("lab", "kill", 1, code=0)
    expect(load.wait(100) == 0, "the import")
    lab.ctl("lab", "start", 1, code=0)
    lab.serving()
    wanted.update(records)
    same_everywhere(lab, wanted)


def all_die(lab, wanted):
    lab.ctl("lab", "kill", "all", code=0)
    lab.ctl("lab", "start", code=0)
    lab.serving()
    same_everywhere(lab, wanted)


def backup(lab, wanted):
    lab.ctl("backups", "export", lab.path("backup"), code=0)
    lab.ctl("lab", "down", code=0)
    lab.up("--wal-bytes", "256MiB")
    lab.ctl("backups", "restore", lab.path("backup"), code=0)
    same_everywhere(lab, wanted)
    lab.histories.clear()  # of these reads: what restore writes is in none


def measure(lab):
    """p99 of small reads at half the highest rate, beside the largest values and alone, in turn."""
    reads = "--op", "get", "--keys", 1000
    wanted = {f"large{i}": value(i, MIB) for i in range(8)}
    with open(lab.path("records"), "w") as f:
        f.writelines(f"{key}\t{text}\n" for _ in range(30) for key, text in wanted.items())
    lab.bench("--closed", "--keys", 1000)
    lab.ctl("lab", "fault", "seed=3,drop=5%", code=0)
    half, ratios = int(lab.bench(*reads, "--closed")[0] / 2), []
    for _ in range(PAIRS):
        alone = lab.bench(*reads, "--rate", half)[2]
        load = lab.spawn("kv", "import", lab.path("records"), "--retry", "--patience", "60s",
                         stdout=subprocess.DEVNULL)
        ratios.append(lab.bench(*reads, "--rate", half)[2] / alone)
        expect(load.poll() is None, "large values were written all the time")
        expect(load.wait(300) == 0, "the import")
    same_everywhere(lab, wanted)
    note(f"{ENGINE}: {half} reads a second through 5 % loss; p99 beside values of 1 MiB / alone: "
         + " ".join(f"{r:.2f}" for r in ratios))
    expect(sorted(ratios)[PAIRS // 2] <= RATIO_MAX, f"wanted at most {RATIO_MAX}")


def test(build, args):
    wanted = {}
    with Lab(build) as lab:
        lab.up("--wal-bytes", "256MiB")
        if args:
            measure(lab)
            return
        through_loss(lab, wanted)
        node_dies(lab, wanted)
        all_die(lab, wanted)
        backup(lab, wanted)
        note(f"large: {len(wanted)} keys, {sum(map(len, wanted.values())) // MIB} MiB")


main(test)
