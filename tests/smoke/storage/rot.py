#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""rot.py BUILD_DIR [PLACES [SEED]]: a bit of a node's log is flipped while it is down, each time in
another place that counts: a record, a batch's head, the first batch of a segment. The node comes
back by itself each time, and never has a wrong value."""
import os
import random
import struct
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note

NODE = 1
KEYS = 400
BLOCK = 4096
SUPERBLOCKS = 2 * BLOCK


def log_of(lab):
    return os.path.join(lab.dir, f"node{NODE}", "data", "stream-0.wal")


def batches_of(data, disk, place, segment_bytes):
    """[(offset, bytes)] of one segment, as far as it was written."""
    found, at, expected = [], place, None
    while at < place + segment_bytes:
        magic, of, offset, sequence = struct.unpack_from("<8s3Q", data, at)
        if (magic, of, offset) != (b"CAIRNBAT", disk, at) or sequence != (expected or sequence):
            break
        length = 64 + struct.unpack_from("<I", data, at + 48)[0]
        found.append((at, length))
        at += (length + BLOCK - 1) // BLOCK * BLOCK
        expected = sequence + 1
    return found


def batches(path):
    """The same of each segment that the log needs."""
    with open(path, "rb") as f:
        data = f.read()
    disk, = struct.unpack_from("<Q", data, 32)
    segment_bytes, = struct.unpack_from("<I", data, 80)
    segments = {}
    for place in range(SUPERBLOCKS, len(data) - segment_bytes + 1, segment_bytes):
        found = batches_of(data, disk, place, segment_bytes)
        if found:  # its first record says which one it is, and which is the oldest that counts
            number, = struct.unpack_from("<Q", data, place + 64 + 8)
            oldest, = struct.unpack_from("<Q", data, place + 64 + 32)
            segments[number] = oldest, found
    oldest = segments[max(segments)][0]
    return [found for number, (_, found) in segments.items() if number >= oldest]


def choose(rng, path):
    """A byte of a record, of a head, or of a segment's first batch."""
    kind, segment = rng.choice(("record", "head", "first")), rng.choice(batches(path))
    offset, length = segment[0] if kind == "first" else rng.choice(segment)
    return kind, offset + rng.randrange(64 if kind == "head" else length)


def flip(path, at, bit):
    with open(path, "r+b") as f:
        f.seek(at)
        byte = f.read(1)[0]
        f.seek(at)
        f.write(bytes([byte ^ 1 << bit]))


def write(lab, wanted, first, count, text):
    rows = {f"key{i % KEYS}": f"{text}-{i}" * 20 for i in range(first, first + count)}
    lab.ctl("kv", "import", "-", data="".join(f"{k}\t{v}\n" for k, v in rows.items()), code=0)
    wanted.update(rows)


def told(lab):
    with open(os.path.join(lab.dir, f"node{NODE}", "cairnd.log"), errors="replace") as f:
        return f.read().count("log_damaged")


def test(build, args):
    places, rng = int(args[0]) if args else 12, random.Random(args[1] if args[1:] else "18")
    wanted, copied, slowest = {}, 0, 0.0
    with Lab(build) as lab:
        lab.up("--wal-bytes", "8MiB", "--keys", 10000, "--shards", 2)
        write(lab, wanted, 0, 4 * KEYS, "first")
        for i in range(places):
            lab.ctl("lab", "kill", NODE, code=0)
            kind, at = choose(rng, log_of(lab))
            flip(log_of(lab), at, rng.randrange(8))
            write(lab, wanted, i * 7, 20, f"round{i}")
            begun = time.monotonic()
            lab.ctl("lab", "start", NODE, code=0)
            lab.serving(60)
            slowest = max(slowest, time.monotonic() - begun)
            out = lab.ctl("kv", "export", "--node", NODE, code=0).out
            found = dict(line.split("\t") for line in out.splitlines())
            expect(found == wanted, f"place {i}, {kind}, byte {at}: the values at node {NODE}")
        copied = told(lab)
        note(f"rot: {places} places, {copied} times all was copied; back within {slowest:.1f} s")


main(test)
