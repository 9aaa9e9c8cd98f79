#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""compaction.py BUILD_DIR [SEED]: however a log is filled and overwritten, writes never stall while
it wraps, and every record survives a kill of all nodes. Each run draws new configurations (points)
with small logs.

compaction.py BUILD_DIR measure COUNT [SEED]: COUNT points with logs of up to 1 GiB, corners first.

compaction.py BUILD_DIR point NAME=VALUE..: repeats a point, given the start of its output line."""
import dataclasses
import itertools
import json
import os
import random
import shutil
import statistics
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Failed, Lab, expect, main, note
from harness.write_load import PLACES, Load

MIB = 1 << 20
ENGINES = "hermes", "raft"
LAPS = 3
ALLOWED = 0.85  # the limit on live data, as a fraction of the log in the status
READ_KEYS, READ_BYTES = 3000, 64 * MIB
# Rates of a slow machine, used only to draw points. ALONE means one write in flight.
DISK_BYTES_S, WRITES_S, WRITES_S_ALONE = 100e6, 20000, 800
FILL_BYTES = 16 * MIB  # in flight
QUICK_SECS = 35  # no point starts after this time
MEASURE_SECS = 240
# (log, live, value, inflight), and nodes
CORNERS = (((1024, 50, MIB, 16), 1), ((256, 90, MIB, 4), 3), ((16, 90, 8, 4096), 3),
           ((160, 40, 900, 4096), 3))  # the smallest fragmented values


@dataclasses.dataclass
class Point:
    engine: str = "hermes"
    nodes: int = 1
    log: int = 64  # MiB
    live: int = 50  # percent of what is allowed
    value: int = 200  # bytes
    inflight: int = 64
    over: float = 1.0  # fraction of the keys to overwrite
    secs: int = 30  # for the laps; a slow machine does fewer
    seed: int = 1

    def __str__(self):
        return " ".join(f"{name}={value}" for name, value in dataclasses.asdict(self).items())

    def keys(self):
        """The approximate number of keys in the live data."""
        return int(self.log * MIB * ALLOWED * self.live / 100 / (self.value * 1.1 + 64)) + 1


def key_limit(point):
    """The lab's key limit. Each key takes 384 bytes of memory, and the manual sizes the store at a
    quarter of the log."""
    stored = point.keys() * (point.value + 32) * 3 // 2
    return max(point.keys() * 5 // 4 + 4096, max(stored, point.log * MIB // 4) // 384)


def describe_rate(seconds):
    """Summarize the writes completed in each second."""
    seconds = seconds or [0]
    median, least = statistics.median(seconds), min(seconds)
    text = f"{median:.0f} writes per second, {least} in the slowest: {least / max(median, 1):.2f}"
    return text + (f", none in {seconds.count(0)} of {len(seconds)}" if least == 0 else "")


def filled(lab):
    """Return the highest fraction of live data in any node's log."""
    return max(node["log"]["bytes"] / node["log"]["bytes_max"] for node in lab.nodes())


def fill(lab, load, point):
    """Write new keys until the live data reaches its target. Return their number."""
    wanted, keys, more = ALLOWED * point.live / 100, 0, point.keys() // 4 + 1
    load.in_flight = min(1024, FILL_BYTES // point.value + 1)
    while more:
        load.write(iter(range(keys, keys + more)))
        keys += more
        share = max(filled(lab), 0.001)  # reported in steps of 0.1%
        more = min(int(keys * (wanted / share - 1)), 2 * keys) if share < 0.98 * wanted else 0
    return keys


def overwrite(lab, load, point, keys):
    """Overwrite adjacent keys until the log has wrapped. Return the number of laps and the writes
    of each second."""
    rng, count = random.Random(point.seed), max(int(keys * point.over), 1)
    first = rng.randrange(keys)
    initial, end = lab.logged(), time.monotonic() + point.secs

    def drawn():
        while True:
            key = int(rng.random() * count)
            while (first + key) % keys in load.busy:
                key = (key + 1) % count
            yield (first + key) % keys

    def laps():
        return (lab.logged() - initial) / point.log / MIB

    load.in_flight = min(point.inflight, count)
    seconds = load.write(drawn(), lambda: laps() >= LAPS or time.monotonic() > end)
    return laps(), seconds


def check(lab, load, keys):
    """Check that all records exist, and verify several thousand values."""
    found = lab.ctl("kv", "count", "-o", "json", code=0).json()["keys"]
    expect(found == keys, f"{keys} keys were written, {found} exist")
    count = min(keys, READ_KEYS, READ_BYTES // load.value_bytes)
    load.check(random.sample(range(keys), count))


def save_diagnostics(lab, directory):
    """Save logs and counters for diagnosis."""
    shutil.rmtree(directory, ignore_errors=True)
    os.makedirs(directory)
    with open(os.path.join(directory, "counters.json"), "w") as f:
        json.dump({"status": lab.status(), "counters": lab.counters()}, f, indent=1)
    for path, _, names in os.walk(lab.dir):
        for name in names:
            if name.endswith(".log"):
                shutil.copy(os.path.join(path, name),
                            os.path.join(directory, f"{os.path.basename(path)}-{name}"))


def run(build, point):
    """Run one point in its own lab. Report a failure and return False."""
    noise = random.Random(point.seed).randbytes(PLACES + point.value)
    with Lab(build) as lab:
        lab.ctl("lab", "up", "--engine", point.engine, "--nodes", point.nodes, "--wal-bytes",
                f"{point.log}MiB", "--keys", key_limit(point), code=0)
        load = Load(lab, point.value, noise)
        summary = str(point)
        try:
            keys = fill(lab, load, point)
            summary += f": {keys} keys"
            laps, seconds = overwrite(lab, load, point, keys)
            summary += f", {laps:.1f} laps, {describe_rate(seconds)}"
            check(lab, load, keys)
            lab.ctl("lab", "kill", "all", code=0)
            lab.ctl("lab", "start", code=0)
            lab.serving()
            check(lab, load, keys)
            load.write(iter(random.sample(range(keys), min(keys, 1000))))
            note(summary + (f", refused {load.refusals()}" if load.refused else ""))
            return True
        except (Failed, subprocess.SubprocessError) as failure:
            directory = os.path.join(os.path.abspath(build), "laps", str(point.seed))
            save_diagnostics(lab, directory)
            taken = lab.logged() / point.log / MIB
            note(f"{summary}: FAILED: {failure}; {taken:.1f} laps; see {directory}")
            return False
        finally:
            load.close()


def parse_point(words):
    """Parse a point from its output line."""
    point = Point()
    for name, _, value in (word.partition("=") for word in words):
        setattr(point, name, type(getattr(point, name))(value))
    return point


def log_max(point):
    """The largest log, in MiB, that can wrap within the time limit."""
    record = max(point.value + 64, 4096 / point.inflight)  # a batch has whole blocks
    written = min(WRITES_S_ALONE * point.inflight, WRITES_S) * record
    written /= 1 - ALLOWED * point.live / 100  # including relocations
    return int(point.secs * min(written, DISK_BYTES_S / point.nodes) / LAPS / MIB)


def draw(seed, quick):
    """Draw a point whose log can wrap in time and is much larger than the data in flight."""
    rng = random.Random(seed)
    while True:
        point = Point(rng.choice(ENGINES), rng.choice((1, 3)), 0, rng.randint(10, 90),
                      int(8 * 2 ** rng.uniform(0, 17)), int(2 ** rng.uniform(0, 12)),
                      round(rng.choice((1, 0.01, rng.random())), 3), 8 if quick else 30, seed)
        most = min(log_max(point), 64 if quick else 1024)
        point.log = int(16 * (most / 16) ** rng.random()) if most >= 16 else 0
        if point.keys() > 4 and point.inflight * point.value <= point.log * MIB / 32:
            return point


def run_grid(build, count, seed):
    """Run the corners of the grid, which are rarely drawn, and then random points. Each completes
    all its laps, even on a slow machine."""
    corners = [Point(engine, nodes, *corner) for corner, nodes in CORNERS for engine in ENGINES]
    points = itertools.chain(corners, (draw(seed + i, False) for i in itertools.count()))
    return sum(not run(build, dataclasses.replace(point, secs=MEASURE_SECS))
               for point in itertools.islice(points, count))


def run_quick(build, seed):
    """Run the regression case of a permanently full log, and then as many points as fit the time,
    at least one. The engines alternate."""
    end, failed = time.monotonic() + QUICK_SECS, 0
    for i in itertools.count():
        if i > 1 and time.monotonic() > end:
            return failed
        point = draw(seed + i, True) if i else Point(log=64, live=75, value=200, inflight=1024,
                                                     over=0.01, secs=8, seed=seed)
        point.engine = ENGINES[(seed + i) % len(ENGINES)]
        failed += not run(build, point)


def test(build, args):
    if args[:1] == ["point"]:
        failed = not run(build, parse_point(args[1:]))
    elif args[:1] == ["measure"]:
        first = int(args[2]) if args[2:] else random.randrange(1 << 20)
        failed = run_grid(build, int(args[1]), first)
    else:
        failed = run_quick(build, int(args[0]) if args else random.randrange(1 << 20))
    expect(not failed, f"{failed} points failed")


main(test)
