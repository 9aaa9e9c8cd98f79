#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""locks.py BUILD_DIR [PART...]: readers and updates that meet the locks of transactions."""
import os
import signal
import sys
import time
from ctypes import byref, c_uint64
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness import libcairn
from harness.lab import ENGINE, expect, main, note, until
from harness.resp import Client, Lab, encode
from harness.txn_steps import (KIND_TXN, LONGEST_TIMEOUT, TXN_GET, TXN_PUT, Coordinator, TxnOp,
                               TxnRequest)


KEYS = "changed", "created", "unwritten", "kept", "absent"
VALUES = [b"new", b"n" * 700, b"old", b"old", None]
WRITERS = 32


class LockLab(Lab):
    def recorded(self, args):
        return list(map(str, args))  # single-key histories cannot express transactions

    def version(self, key):
        return self.ctl("kv", "get", key, "--with-version", code=0).out.split()[1]


def abandon(lab):
    """Leaves a committed and a pending transaction, whose locks last for 12.8 seconds."""
    with Client(lab.redis(0)) as client:
        client("MSET", "changed", "old", "unwritten", "old", "kept", "old")
    Coordinator(lab, 10, KEYS[:3], LONGEST_TIMEOUT).commit({"changed": "new", "created": "n" * 700})
    return Coordinator(lab, 11, KEYS[3:], LONGEST_TIMEOUT)


def dead_client(lab):
    """A read neither waits for a pending transaction nor aborts it."""
    lab.up_patient()
    abandon(lab)
    with Client(lab.redis(1)) as client:
        values = [client("GET", key) for key in KEYS]
        expect(values == VALUES == client("MGET", *KEYS), f"the values are {values}")
        slow = Coordinator(lab, 12, ["polled"])
        end = time.monotonic() + 0.4  # four of its timeouts
        while time.monotonic() < end:
            expect(client("GET", "polled") is None, "a pending write is visible")
        slow.commit({"polled": "new"})
        expect(client("GET", "polled") == b"new", "a committed write is not visible")
    expect(lab.ctl("kv", "put", "kept", "x", "--timeout", "300ms").code != 0,
           "the reads have waited for the end of the pending transaction")
    expect(not lab.version("changed").endswith(".255.1"), "the version is provisional")


def has_read_only_view(lab):
    """Health reports READ_ONLY earlier. A read at that time would start the resolver, whose unlocks
    could not finish (C-UNDECIDED). With Raft, the lost node remains a member."""
    status = lab.nodes()[0]
    if status["cluster"]["engine"] == "raft":
        return True
    own, other = status["members"][:2]
    return other["role"] == "out" and own["epoch"] == status["cluster"]["epoch"]


def read_only(lab):
    """Reads, listings and backups need no resolver, which cannot write."""
    lab.up_patient("--witness")
    lab.ctl("cluster", "copies", 2, "--yes", code=0)
    lab.ctl("kv", "put", "deleted", "old", code=0)
    abandon(lab)
    os.kill(lab.pid("cairn-dataplane", 1), signal.SIGSTOP)
    with Client(lab.redis(0)) as first, Client(lab.redis(0)) as second:
        first.socket.sendall(encode("SET", "in-flight", "new"))
        second.socket.sendall(encode("DEL", "deleted"))
        lab.ctl("lab", "kill", 1, code=0)
        until(lambda: has_read_only_view(lab), 60, "node 0 installs the read-only view")
        until(lambda: lab.ctl("health").out.startswith("READ_ONLY"), 60, "the cluster is read-only")
    with Client(lab.redis(0)) as client:
        values = [client("GET", key) for key in KEYS]
        expect(values == VALUES == client("MGET", *KEYS), f"the values are {values}")
        listed = set(client("KEYS", "*")) - {b"in-flight", b"deleted"}
        expect(listed == set(map(str.encode, KEYS[:4])), f"KEYS returns {listed}")
    provisional = lab.version("changed")
    expect(provisional.endswith(".255.1"), f"the version {provisional} is not provisional")
    lab.ctl("backups", "export", lab.path("backup"), code=0)
    lab.ctl("lab", "start", code=0)
    until(lambda: lab.ctl("kv", "get", "changed", "--with-version").out.split()[1:] not in
          ([], [provisional]), 60, "the committed write is applied")
    expect(int(lab.version("changed").split(".")[0]) > int(provisional.split(".")[0]),
           "the version has not grown")
    lab.ctl("lab", "down")
    lab.up()
    lab.ctl("backups", "restore", lab.path("backup"), code=0)
    lab.await_gateway(0)
    with Client(lab.redis(0)) as client:
        expect(client("MGET", *KEYS) == VALUES, "the backup has other values")


def passed_by(lab, lib, value):
    """Returns the most transactions that commit while one update of their shared key waits."""
    endpoints = ",".join(row["ENDPOINT"] for row in lab.ctl("lab", "status", "-o", "json").json()[
        "processes"] if row["PROGRAM"] == "cairn-dataplane")
    handle, done = libcairn.connect(lib, endpoints, timeout_ns=60 * 10**9), libcairn.Outcome()
    results = [(c_uint64 * 4)() for _ in range(WRITERS)]

    def transact(tag):
        key = b"work/%02d" % tag
        ops = (TxnOp * 2)(TxnOp(TXN_GET, (b"leader", 6)),
                          TxnOp(TXN_PUT, (key, len(key)), (value, len(value))))
        request = TxnRequest(then_ops=ops, then_count=2)
        expect(lib.cairn_submit_txn(handle, byref(request), c_uint64(tag), results[tag]) == 0,
               "cairn_submit_txn failed")

    for tag in range(WRITERS):
        transact(tag)
    passed, is_renewing, commits = [], False, 0
    while lib.cairn_wait(handle, 120 * 10**9) == 1:
        lib.cairn_poll(handle, byref(done), 1)
        expect(done.status == 0, f"an operation of kind {done.kind} has status {done.status}")
        if done.kind != KIND_TXN:
            passed.append(commits)
            is_renewing, commits = False, 0
            continue
        lib.cairn_txn_result_free(results[done.tag])
        commits += 1
        if len(passed) < 12:
            transact(done.tag)
        if len(passed) < 12 and not is_renewing and commits == 3:
            op = libcairn.Op(libcairn.PUT, libcairn.BEGIN_AT | len(passed) % 3, (b"leader", 6))
            expect(lib.cairn_submit(handle, byref(op)) == 0, "cairn_submit failed")
            is_renewing, commits = True, 0
    lib.cairn_close(handle)
    return max(passed)


def renewals(lab):
    """Transactions that only read a key do not starve its updates, with or without locks."""
    lab.up("--wal-bytes", "128MiB")
    lib = libcairn.library(os.path.dirname(lab.bin))
    for path, value, limit in ("sequencer", b"x", 6 * WRITERS), ("locks", b"x" * 70000, 8):
        passed = passed_by(lab, lib, value)
        note(f"{ENGINE}, {path}: at most {passed} transactions passed an update")
        expect(passed <= limit, f"the limit is {limit}")


def large_edits(lab):
    """An EXEC is atomic if it rewrites several MiB, and if it has thousands of keys."""
    lab.up_patient("--wal-bytes", "256MiB")
    with Client(lab.redis(0), timeout=120) as client:
        def edit(count, offset):
            return client.many([("MULTI",), *(("SETRANGE", i, offset, "x") for i in range(count)),
                                ("EXEC",)])[-1]

        expect(edit(4, 599999) == [600000] * 4, "the EXEC failed")
        expect([client("GET", i) for i in range(4)] == [bytes(599999) + b"x"] * 4, "the values")
        expect(edit(3000, 0)[4:] == [1] * 2996, "the large EXEC failed")
        client.says(3000, "DEL", *range(3001))


def absent_watch(lab):
    """WATCH notices an absent key that was created and deleted."""
    lab.up_patient("--shards", 4)
    with Client(lab.redis(2)) as a, Client(lab.redis(1)) as b:
        for others, reply in (([[("SET", "lock", 1)], [("DEL", "lock")]], None),
                              ([[("SETNX", "lock", 1), ("SET", "x", 0), ("DEL", "lock")]], None),
                              ([[("SETNX", "lock", 1), ("GET", "x"), ("DEL", "lock")]], None),
                              ([[("SETNX", "lock", 1), ("GET", "{lock}x"), ("DEL", "lock")]], None),
                              ([[("SET", "x", 0), ("GET", "lock")]], [1]),
                              ([[("SET", "x", 0)]], [1])):
            a("WATCH", "lock")
            for pipeline in others:
                b.many(pipeline)
            got = a.many([("MULTI",), ("INCR", "x"), ("EXEC",)])[-1]
            expect(got == reply, f"after {others}, EXEC returns {got}")


def test(build, args):
    for part in args or ("dead_client", "read_only", "renewals", "large_edits", "absent_watch"):
        with LockLab(build) as lab:
            globals()[part](lab)
            note(f"{part}: passed")


main(test)
