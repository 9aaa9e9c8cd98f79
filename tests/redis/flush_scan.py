#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""flush_scan.py BUILD_DIR [PART...]: FLUSHDB while other gateways and native clients edit keys, and
SCAN of a large prefix."""
import concurrent.futures
import contextlib
import itertools
import os
import signal
import sys
import threading
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import lab as labs
from harness.lab import expect, until
from harness.resp import Client, Lab

OLD = 10 ** 9


def fill(lab, prefix, count):
    keys = [f"{prefix}{n:05}" for n in range(count)]
    lab.ctl("kv", "import", "-", "--retry", data="".join(f"{k}\t{OLD}\n" for k in keys), code=0)
    return [key.encode() for key in keys]


def edits(lab):
    """No counter keeps its old value, and none loses an increment that followed the flush."""
    def through_gateway(node, *command):
        with Client(lab.redis(node)) as client:
            replies = []
            while not ended.is_set():
                replies.append(client(*command))
            return replies + [client(*command)]

    def natively():
        while not ended.is_set():
            lab.ctl("kv", "incr", "native")
            lab.ctl("kv", "txn", "-", data="incr native\nincr other\n")

    for count in 100, 20000:
        fill(lab, "page:", count)
        ended = threading.Event()
        with Client(lab.redis(0)) as client, concurrent.futures.ThreadPoolExecutor(5) as pool:
            client.says("OK", "MSET", "n", OLD, "native", OLD, "session", OLD)
            client("HSET", "h", "n", OLD)
            jobs = [pool.submit(through_gateway, 1, "INCR", "n"),
                    pool.submit(through_gateway, 2, "HINCRBY", "h", "n", 1),
                    pool.submit(through_gateway, 2, "EXPIRE", "session", 900),
                    pool.submit(through_gateway, 1, "SET", "plain", 1),
                    pool.submit(natively)]
            try:
                until(lambda: int(client("GET", "native")) > OLD, 30, "the edits have started")
                client.says("OK", "FLUSHDB")
            finally:
                ended.set()
            for replies in [job.result() for job in jobs][:2]:
                new = [n for n in replies if isinstance(n, int) and n < OLD]
                expect(new and new == list(range(1, len(new) + 1)), f"a counter: {replies[-3:]}")
            client.says(0, "EXISTS", "session", "page:00001")
            expect(int(client("GET", "native") or 0) < OLD, "the native counter was flushed")


def moving_keys(lab, disturb=contextlib.nullcontext, rounds=30):
    """Clients keep renaming, copying and incrementing old values. None survives a flush."""
    def repeat(node, command_of):
        with Client(lab.redis(node)) as client:
            for n in itertools.count():
                reply = client(*command_of(n))
                expect(disturb is not contextlib.nullcontext or "TRYAGAIN" not in str(reply),
                       f"{command_of(n)} waits for the flush: {reply}")
                if n == 2:
                    started.wait(60)
                if ended.is_set() and n >= 2:
                    return

    commands = [lambda n: ("RENAME", f"r{n}", f"r{n + 1}"),
                lambda n: ("COPY", f"c{n}", f"c{n + 1}"),
                lambda n: ("INCR", "n"),
                lambda n: ("SETEX", "plain", 900, 1)]
    succeeded = 0
    with Client(lab.redis(0)) as client, concurrent.futures.ThreadPoolExecutor(4) as pool:
        for turn in range(rounds):
            started, ended = threading.Barrier(len(commands) + 1), threading.Event()
            until(lambda: client("MSET", "r0", OLD, "c0", OLD, "n", OLD) == "OK", 30, "a write")
            jobs = [pool.submit(repeat, (turn + n) % 3, c) for n, c in enumerate(commands)]
            try:
                started.wait(60)
                with disturb():
                    reply = client("FLUSHDB")
            finally:
                ended.set()
            for job in jobs:
                job.result()
            if str(reply).startswith(("UNKNOWN", "TRYAGAIN")):  # a Raft leader may have moved
                continue
            succeeded += 1
            old = [key for key in client("KEYS", "*") if int(client("GET", key)) >= OLD]
            expect(reply == "OK" and not old, f"FLUSHDB returned {reply} and left {old}")
    labs.note(f"{succeeded} of {rounds} flushes succeeded")
    expect(succeeded > rounds * 2 / 3, "most flushes succeed")


def lagging_node(lab):
    @contextlib.contextmanager
    def pause():
        pid = lab.pid("cairn-dataplane", 2)
        resume = threading.Timer(0.15, os.kill, (pid, signal.SIGCONT))
        os.kill(pid, signal.SIGSTOP)
        resume.start()
        yield
        resume.join()

    moving_keys(lab, pause, 9)


def killed_node(lab):
    fill(lab, "page:", 20000)
    with Client(lab.redis(0)) as client, Client(lab.redis(1)) as other:
        client.send("FLUSHDB")
        until(lambda: other("DBSIZE") < 20000, 60, "the flush deletes keys")
        lab.ctl("lab", "kill", 2, code=0)
        reply = client.read()
        expect(other("DBSIZE") == 0 if reply == "OK" else "UNKNOWN" in str(reply), str(reply))
        until(lambda: client("SET", "k", 1) == client("FLUSHDB") == "OK", 60, "a flush succeeds")
        other.says(0, "DBSIZE")


def killed_gateway(lab):
    """Nodes refuse edits while the marker lasts, and it ends without its gateway."""
    def is_refused():
        return "BUSY" in lab.ctl("kv", "incr", "n", "--timeout", "100ms").err

    fill(lab, "page:", 40000)
    pid = lab.pid("cairn-redis", 0)
    with Client(lab.redis(0)) as client, Client(lab.redis(1)) as other:
        client.send("FLUSHDB")
        until(lambda: other("DBSIZE") < 40000, 60, "the flush deletes keys")
        os.kill(pid, signal.SIGKILL)
        expect(is_refused() or other("DBSIZE") <= 1, "a native edit is refused")
        lab.ctl("kv", "put", "new", 1, code=0)
        other.says(2, "INCR", "new")
        until(lambda: not is_refused(), 30, "native edits resume")
        other.says("OK", "FLUSHDB")
        other.says(0, "DBSIZE")
    lab.await_gateway(0)


def scan(lab):
    def keys_of(gateways, visit=lambda page: None):
        found, cursor = [], 0
        for call in range(10000):
            cursor, page = gateways[call % len(gateways)]("SCAN", cursor, "MATCH", "user:*")
            found += page
            visit(page)
            if int(cursor) == 0:
                return found
            expect(int(cursor) < 1 << 53, f"the cursor {cursor} fits a double")
        raise labs.Failed("the scan does not end")

    def follows_index():
        found = keys_of(clients[:1])
        expect(sorted(found) == keys, "every key is returned once")
        return sum(a > b for a, b in zip(found, found[1:])) < 4

    keys = sorted(key for digit in "531642" for key in fill(lab, f"user:{digit}", 700))
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Client(lab.redis(n))) for n in range(3)]
        until(follows_index, 60, "each shard's keys are in order")
        expect(set(keys_of(clients)) == set(keys), "a cursor is valid at every gateway")
        found = keys_of(clients[:1], lambda page: page and clients[1]("DEL", *page))
        expect(sorted(found) == keys, "deleting the returned keys skips none")


def test(build, args):
    with Lab(build) as lab:
        lab.up_patient("--shards", 4, "--workers", 2, "--keys", 200000, "--wal-bytes", "64MiB")
        for part in args or ("moving_keys", "lagging_node", "killed_gateway", "edits", "scan",
                             "killed_node"):
            globals()[part](lab)
        lab.histories.clear()  # they lack the gateways' writes


labs.main(test)
