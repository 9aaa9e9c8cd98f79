#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""margin.py BUILD_DIR: locks and elections work after Redis clients at all gateways have written
as many keys or bytes as they can, and also at a gateway whose own node is down."""
import concurrent.futures
import itertools
import os
import signal
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import lab as labs
from harness.lab import expect, note, until
from harness.resp import Client, Lab


def fill(where, prefix, size):
    """Returns the keys that were stored before a whole pipeline was refused."""
    stored, depth = [], 100 if size < 1000 else 4
    with Client(where) as client:
        for start in itertools.count(0, depth):
            keys = [f"{prefix}:{n}" for n in range(start, start + depth)]
            replies = client.many([("SET", key, bytes(size), "EX", 3600) for key in keys])
            expect(all(r == "OK" or r.startswith("OOM") for r in replies), f"{set(replies)}")
            if "OK" not in replies:
                return stored
            stored += [key for key, reply in zip(keys, replies) if reply == "OK"]


def warns(lab, text):
    return text in lab.ctl("health", "-o", "json", *lab.socket(0)).out


def top_up(lab, client, stored):
    """Takes the space that the records and tombstones of the pipelines' transactions have freed.
    Returns true if health reports the margin."""
    while (reply := client("SET", key := f"single:{len(stored)}", bytes(10))) == "OK":
        stored.append(key)
    expect(reply.startswith("OOM"), reply)
    return warns(lab, "kept for locks")


def without_own_node(build):
    with Lab(build) as lab:
        lab.up_patient("--keys", 20000, "--wal-bytes", "64MiB", "--shards", 4, "--links", "udp")
        daemon = lab.pid("cairnd", 2)
        os.kill(daemon, signal.SIGSTOP)  # so that it does not restart the dataplane
        try:
            os.kill(lab.pid("cairn-dataplane", 2), signal.SIGKILL)
            with Client(lab.redis(2)) as client:
                until(lambda: client("SET", "k", 1) == "OK", 60, "the other nodes serve")
                stored = fill(lab.redis(2), "a", 10)
                expect(len(stored) > 17000, f"the margin admitted only {len(stored)} keys")
                until(lambda: top_up(lab, client, stored), 30, "health reports the margin")
                expect(len(stored) < 19000, f"the margin admitted {len(stored)} keys")
                client.says("OK", "SET", "k", 2)
                client.says("OK", "CONFIG", "SET", "maxmemory", 400000)
                expect(client("SET", "k", 3).startswith("OOM"), "maxmemory counts the new keys")
                until(lambda: warns(lab, "maxmemory is reached"), 30, "health reports maxmemory")
            lab.ctl("lock", "job", "--", "true", code=0)
        finally:
            os.kill(daemon, signal.SIGCONT)


def test(build, _):
    without_own_node(build)
    for options, sizes in (("--keys", 20000, "--wal-bytes", "64MiB"), [10]), \
                          (("--wal-bytes", "32MiB"), [20000, 500]):
        with Lab(build) as lab, concurrent.futures.ThreadPoolExecutor(12) as pool:
            lab.up_patient(*options)
            stored = [key for size in sizes for keys in pool.map(
                lambda n: fill(lab.redis(n % 3), f"{size}:{n}", size), range(12)) for key in keys]
            note(f"{options}: {len(stored)} keys")
            expect(sizes != [10] or 17000 < len(stored) < 19000, "the margin is about 5%")
            lab.ctl("elect", "campaign", "scheduler", "a", "--", "true", code=0)
            lab.ctl("lock", "job", "--", "true", code=0)
            with Client(lab.redis(0)) as client:
                client.says("OK", "SET", stored[0], "short")
                client.says("OK", "MSET", stored[1], "short", stored[2], "short")
                client.many([("DEL", key) for key in stored[:len(stored) // 5]])
                until(lambda: client("SET", "new", 1) == "OK", 60, "deleting keys frees space")


labs.main(test)
