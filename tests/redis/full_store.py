#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""full_store.py BUILD_DIR: every gateway can free space and revoke users in a full cluster."""
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import lab as labs
from harness.lab import expect
from harness.resp import Client, Error, Lab


def test(build, _):
    for options, size in (("--keys", 2000, "--wal-bytes", "32MiB"), 1), \
                         (("--wal-bytes", "16MiB"), 800):
        with Lab(build) as lab:
            lab.up_patient(*options)
            with Client(lab.redis(0)) as c:
                c.says(4, "hset", "hash", 0, "x", 1, "x", 2, "x", "large", bytes(30000))
                # Transactions would leave tombstones, whose collection frees space during the test.
                next(i for i in range(100000) if c("set", i, bytes(size)) != "OK")
            for node in range(3):
                with Client(lab.redis(node)) as c:
                    labs.until(lambda: c("set", "new", 1).startswith("OOM"), 30, "a full cluster")
                    c.says(Error("OOM"), "hset", "hash", "new", 1)
                    replies = c.many([("expire", i, 600) for i in range(300)])
                    expect(replies == [1] * 300, f"EXPIRE: {set(replies)}")
                    c.says(0, "expire", "absent", 600)
                    c.says(Error("OOM"), "mset", "new", 1, "newer", 2)
                    c.says([bytes(size), None], "mget", 0, "new")
                    c.says("OK", "mset", 1, b"a" * size, 2, b"b" * size)
                    c.says(Error("OOM"), "mset", 1, bytes(size), 2, bytes(size + 8))
                    c.says([b"a" * size, b"b" * size], "mget", 1, 2)
                    c.says(1, "hdel", "hash", node)
                    c.says("OK", "acl", "setuser", "app", "on", *(f">{i}" for i in range(20)))
                    c.says("OK", "acl", "setuser", "app", "off")
                    c.says(1, "acl", "deluser", "app")
                    c.says([b"subscribe", b"c", 1], "subscribe", "c")
            with Client(lab.redis(0)) as c:
                replies = c.many([("multi",), ("hdel", "hash", "none"), ("del", 0), ("exec",)])
                expect(replies[-1] == [0, 1], f"EXEC: {replies}")
                c.says(1099, "del", *range(1100))


labs.main(test)
