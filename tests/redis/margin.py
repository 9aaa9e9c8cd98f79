#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""margin.py BUILD_DIR: locks and elections work after Redis clients at all gateways have written
as many keys or bytes as they can."""
import concurrent.futures
import itertools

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


def test(build, _):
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
