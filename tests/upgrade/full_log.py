#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""full_log.py BUILD_DIR: a node opens a stored log that is too full to compact, extends it, and
serves every record, even if a crash has interrupted the extension.

full_log.py BUILD_DIR_OF_RELEASE --write stores the fixture. Only the second release could fill its
log in this way."""
import json
import os
import shutil
import struct
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.lab import ENGINE, crc32c, expect, main, note, until, version
from harness.smoke.storage.devices import Device, run, text_of
from stored_lab import BLOCK, FIXTURES, StoredLab

FIXTURE = FIXTURES / f"full-log-{ENGINE}.tar.xz"
KEYS, HOT, ROUNDS, ATTEMPTS = 43000, 500, 8, 10
VALUE_BYTES = 800
SIZE = "--nodes", 1, "--shards", 4, "--keys", 160000, "--wal-bytes", "64MiB"
SUPERBLOCK = 128


class OneNode(StoredLab):
    def __init__(self, build):
        super().__init__(build)
        self.written = {}  # key: values that it may have: the last one stored, and open ones since

    def takes(self, *args):
        return self.ctl("kv", "put", "after", "x", "--timeout", "2s", *args).code == 0

    def write(self, records, patience="30s"):
        """Returns how many were not stored for sure."""
        acked = self.path("acked")
        done = self.ctl("kv", "import", "-", "--window", 1024, "--patience", patience, "--timeout",
                        "1s", "--acked", acked, data="".join(f"{k}\t{v}\n" for k, v in records))
        stored, last = set(), {}
        with open(acked) as f:
            for line in f:
                key, value, at = line.rstrip("\n").split("\t")
                stored.add((key, value))
                last[key] = max(last.get(key, ((0, 0, 0), "")), (version(at), value))
        os.unlink(acked)
        self.written.update((key, [value]) for key, (_, value) in last.items())
        for key, value in records:
            if (key, value) not in stored:
                self.written.setdefault(key, []).append(value)
        expect(done.code == 0 or len(stored) < len(records), f"{done}")
        return len(records) - len(stored)

    def whole(self, when):
        out = self.ctl("kv", "export", code=0).out
        found = dict(line.split("\t", 1) for line in out.splitlines())
        found.pop("after", None)
        wrong = [k for k, values in self.written.items() if found.get(k) not in values]
        expect(not wrong and len(found) == len(self.written),
               f"{when}: {len(found)} of {len(self.written)} records, wrong ones: {wrong[:5]}")

    def restart(self, old=False):
        self.ctl("lab", "kill", "all", code=0)
        self.ctl("lab", "start", "-w", "4s" if old else "30s", code=None if old else 0)


def hot(number):
    """Few keys, each many times."""
    return [(f"key{i % HOT}", f"{number}-{i}".zfill(VALUE_BYTES)) for i in range(20 * HOT)]


def fill_up(lab):
    """Overwrites a few keys until the node stores nothing more. Returns False if compaction has
    kept up: it has then spread the other keys over the log, which is unlikely to fill any more."""
    lab.written.clear()
    lab.up(*SIZE)
    left = lab.write([(f"key{i}", f"{i}".zfill(VALUE_BYTES)) for i in range(KEYS)])
    expect(left == 0, f"{left} of the first records were not stored")
    for number in range(ROUNDS):
        # Now and then something moves once more, and there is room for a moment.
        if lab.write(hot(number), "2s") and not any(lab.takes() for _ in range(3)):
            break
    else:
        lab.ctl("lab", "down", code=0)
        return False
    lab.restart(old=True)
    expect(not lab.takes(), "a restart of that release does not help")
    note(f"full after {number + 1} times {20 * HOT} updates")
    return True


def interrupted(path, copies):
    """As a crash leaves it: the file is longer, and so many superblock copies say so."""
    with open(path, "r+b") as f:
        size = f.seek(0, os.SEEK_END)
        f.truncate(size + (16 << 20))
        for _ in range(copies):
            found = []
            for copy in range(2):
                f.seek(copy * BLOCK)
                block = bytearray(f.read(SUPERBLOCK))
                found.append((struct.unpack_from("<Q", block, 16)[0], block))
            generation, block = max(found)
            struct.pack_into("<Q", block, 16, generation + 1)
            struct.pack_into("<Q", block, 48, size + (16 << 20))
            struct.pack_into("<I", block, 12, crc32c(block[8:12] + block[16:]))
            f.seek((generation + 1) % 2 * BLOCK)
            f.write(block)


def on_a_device(lab, kept):
    """The log cannot grow: the node reports the fix in docs/guides/troubleshooting.md."""
    path = str(lab.log())
    with Device(lab.path("disk"), os.path.getsize(kept)) as device:
        run("dd", f"if={kept}", f"of={device.name}", "bs=1M", "status=none")
        os.unlink(path)
        os.symlink(device.name, path)
        lab.ctl("lab", "start", "-w", "3s", code=1)
        until(lambda: "CAIRN-0215" in text_of(lab, 0), 60, "the node reports the full log")
        lab.ctl("lab", "kill", "all", code=0)
        run("dd", f"if={path}", f"of={path}.new", "bs=4M", "conv=fsync")
        os.rename(path + ".new", path)
    lab.ctl("lab", "start", "-w", "30s", code=0)
    expect(lab.takes(), "it stores again, from a device")
    lab.whole("from a device")
    lab.ctl("lab", "kill", "all", code=0)


def write(build):
    with OneNode(build) as lab:
        expect(any(fill_up(lab) for _ in range(ATTEMPTS)), "the log is full")
        lab.file("written.json").write_text(json.dumps(lab.written))
        lab.store(FIXTURE, "written.json")


def test(build, args):
    if args == ["--write"]:
        write(build)
        return
    with OneNode(build) as lab:
        lab.up(*SIZE)
        lab.load(FIXTURE)
        lab.written = json.loads(lab.file("written.json").read_text())
        kept, size = lab.path("kept"), os.path.getsize(lab.log())
        shutil.copy(lab.log(), kept)
        if os.geteuid() == 0 and os.path.exists("/dev/loop-control"):
            on_a_device(lab, kept)
        for copies in (0, 1, None):
            shutil.copy(kept, lab.log())
            if copies is not None:
                interrupted(lab.log(), copies)
            lab.restart()
            expect(lab.takes(), f"it stores again, {copies} copies written before")
            lab.whole(f"{copies} copies written before")
        told = text_of(lab, 0).count("log_was_full")
        expect(1 <= told <= 4, f"the node says so, once for each full log: {told} times")
        note(f"now {os.path.getsize(lab.log()) >> 10} KiB instead of {size >> 10}")
        for number in range(3):
            left = lab.write([(f"key{i}", f"{number}-{i}".zfill(VALUE_BYTES)) for i in range(KEYS)])
            expect(left == 0, f"{left} records were not stored")
        lab.whole("written over")
        lab.restart()
        lab.whole("started again")


main(test)
