#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""direct.py BUILD_DIR [GATEWAY_WITH_MUTANTS]: the gateway's reads from its node's memory.

Checks when reads are direct and that the mapping is read-only. Clients then read at one gateway and
write at another, while the first one's dataplane is paused, killed, stopped or cut off. Each key's
history must be linearizable, and MGET must see an MSET completely or not at all.

With a second argument, that gateway runs without its lease check and then without its liveness
check, and the histories must reveal each fault."""
import itertools
import math
import mmap
import os
import shutil
import signal
import socket
import sys
import tempfile
import threading
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import gateway_faults, lab as labs
from harness.lab import expect, note, until
from harness.resp import Client, Error, Lab
from linearizable import Op, is_linearizable

WORKERS = 2
LAB = "--shards", "4", "--workers", str(WORKERS), "--wal-bytes", "64MiB"
# With a long lease, only the liveness check stops the reads of a killed dataplane's store in time.
LONG_LEASE = "--timers", ("lease_us=2000000,detect_us=1000000,election_us=500000,recover_ms=4000,"
                          "holddown_ms=2000")
OPTIONS = {"paused": LAB, "cut": LAB, "killed": LAB + LONG_LEASE, "stopped": LAB + LONG_LEASE}
SIGNALS = {"paused": signal.SIGSTOP, "killed": signal.SIGKILL, "stopped": signal.SIGTERM}
KEYS = 8
MUTANTS = {1920: "paused", 1921: "killed"}  # see tests/mutants/direct.txt
ROUND_NUMBERS = itertools.count()


def counted(client, name="direct_reads"):
    return int(client.info()[name])


def find_direct_key(client):
    """With Raft, only the shards that this node leads are read directly."""
    for key in (f"probe:{i}" for i in range(16)):
        before = counted(client)
        if client("SET", key, "1") == "OK" and client("GET", key) and counted(client) > before:
            return key
    return None


def await_direct(lab, first=0):
    """Returns a node that reads directly, and a key that it reads."""
    nodes = range(3) if os.environ.get("CAIRN_SMOKE_ENGINE") == "raft" else range(1)
    found = []

    def search():
        for node in ((first + step) % 3 for step in nodes):
            lab.await_gateway(node)
            with Client(lab.redis(node)) as client:
                # The operator's socket serves before the gateway has loaded the users.
                has_users = not isinstance(client("INFO"), Error)
                if has_users and (key := find_direct_key(client)):
                    found.append((node, key))
                    return True
        return False

    until(search, 60, "a gateway reads directly")
    return found[0]


def commands(lab):
    node, key = await_direct(lab)
    with Client(lab.redis(node)) as client:
        def counts(name, reply, *words):
            def once():
                before = counted(client, name)
                client.says(reply, *words)
                return counted(client, name) == before + 1
            until(once, 30, f"{words} counts as {name}")

        text, table = f"{{{key}}}text", f"{{{key}}}hash"
        client.many([("SET", text, "x" * 848), ("HSET", table, "field", "value")])
        counts("direct_reads", b"x" * 848, "GET", text)
        counts("direct_reads", b"value", "HGET", table, "field")
        counts("direct_reads", [b"1", None, b"x" * 848], "MGET", key, table, text)
        counts("direct_reads", Error("WRONGTYPE"), "GET", table)
        counts("direct_reads", [b"1", None], "MGET", key, f"{{{key}}}absent")
        client.many([("DEL", table)])
        counts("direct_reads", None, "GET", table)
        counts("direct_reads", 0, "EXISTS", table)
        large = bytes(i % 251 for i in range(16384))
        largest = large * 64
        client.says("OK", "SET", text, largest)
        counts("direct_fallbacks_unsupported", [b"1"] + [largest] * 18, "MGET", key, *[text] * 18)
        for _ in range(3):  # the third read finds the value in the cache
            counts("direct_reads", largest, "GET", text)
        counts("direct_reads", [b"1", largest, largest], "MGET", key, text, text)
        expect(client.many([("GET", text)] * 100) == [largest] * 100, "a pipeline of 100 MiB")
        for version in b"old", b"new":
            client.many([("HSET", table, *(word for i in range(2000) for word in (i, version)))])
            for _ in range(3):
                counts("direct_reads", [version, None] * 6, "HMGET", table, *[1999, 2000] * 6)
                counts("direct_reads", 2000, "HLEN", table)
        client.says("OK", "SET", text, large)
        expect(client.many([("GET", text)] * 5000) == [large] * 5000, "a pipeline of large reads")
        for value, *options in ((b"x" * 1024,), (b"y" * 1024, "EX", 1000), (b"timed", "EX", 1000),
                                (b"dated", "EXAT", 4000000000), (large[:1400],),
                                (large, "EX", 1000)):
            client.says("OK", "SET", text, value, *options)
            counts("direct_reads", value, "GET", text)
        expect(client.many([("TTL", text)])[0] > 0, "TTL does not use a direct read")
        client.many([("SET", name, name[-1] * 1024) for name in (text, text + "2") * 8])
        counts("direct_reads", [b"t" * 1024, b"2" * 1024], "MGET", text, text + "2")
        replies = client.many([words for i in range(200)
                               for words in (("SET", text, i), ("GET", text), ("MGET", key, text))])
        expect(replies == [reply for i in range(200)
                           for reply in ("OK", b"%d" % i, [b"1", b"%d" % i])],
               "a pipeline reads its own writes")
        names = [key, "", "absent", "k" * 5000, *(f"{text}{i}" for i in range(40))]
        client.many([("SET", name, i) for i, name in enumerate(names) if name != "absent"])
        expect(client.many([("GET", name) for name in names * 2]) ==
               [None if name == "absent" else b"%d" % i for i, name in enumerate(names)] * 2,
               "prefetching does not change the replies of a pipeline")
        client.says("OK", "SET", key, "1")
        client.says("OK", "SELECT", 1)
        client.many([("SET", text, "a"), ("SET", table, "b")])
        counts("direct_reads", [b"a", b"b"], "MGET", text, table)
    until(lambda: lab.metric("cairn_redis_direct_reads_total", node) > 0 and
          lab.metric('cairn_redis_direct_fallbacks_total{reason="unsupported"}', node) > 0,
          30, "metrics")
    with Client(lab.operator(node)) as operator, Client(lab.redis(node)) as client:
        operator.says("OK", "ACL", "SETUSER", "limited", "on", ">secret", "+@all", "~other:*")
        client.says("OK", "AUTH", "limited", "secret")
        client.says(Error("NOPERM"), "GET", key)
        client.says(Error("NOPERM"), "MGET", "other:1", key)


def scan_all(clients, *options):
    """Returns the keys of a SCAN whose calls go to the clients in turn."""
    cursor, found = b"0", []
    for client in itertools.cycle(clients):
        cursor, keys = client("SCAN", cursor, *options)
        found += keys
        if cursor == b"0":
            return sorted(found)


def listing(lab):
    node, _ = await_direct(lab)
    names = [b"", b".redis/own", b"long" * 300, *(b"listed:%d" % i for i in range(3000))]
    with Client(lab.redis(node)) as client, Client(lab.redis((node + 1) % 3)) as other:
        client.says("OK", "FLUSHALL")
        for database in 7, 0:
            client.says("OK", "SELECT", database)
            other.says("OK", "SELECT", database)
            client.many([("SET", name, "x" * (i % 3 * 700), *(("EX", 1000) if i % 2 else ()))
                         for i, name in enumerate(names)])
            other.many([("SET", "deleted", 1), ("DEL", "deleted"), ("SET", "expired", 1, "PX", 1)])
            until(lambda: client("PTTL", "expired") == -2, 30, "the key expires")
            expect(sorted(client("KEYS", "*")) == sorted(names), f"KEYS in database {database}")
            for options in (), ("COUNT", 700):
                expect(scan_all([client], *options) == sorted(names), f"SCAN with {options}")
                expect(set(scan_all([client, other], *options)) == set(names),
                       f"SCAN with {options} at two gateways")
            expect(scan_all([client], "MATCH", "*:299?") == names[-10:], "SCAN with a pattern")

        def takes_few_requests():
            before = sum(lab.counted("worker.scan_requests"))
            client("KEYS", "*:1")
            return sum(lab.counted("worker.scan_requests")) - before < 50
        if os.environ.get("CAIRN_SMOKE_ENGINE") != "raft":
            until(takes_few_requests, 30, "KEYS reads the node's memory")


def mapped_stores(lab, node):
    """Returns the permissions and the inode of each mapping of a store in the gateway."""
    with open(f"/proc/{lab.pid('cairn-redis', node)}/maps") as maps:
        return [(line.split()[1], line.split()[4]) for line in maps if "cairn-store" in line]


def is_refused(change):
    try:
        change()
    except PermissionError:
        return True
    return False


def isolation(lab):
    lab.configure(range(3), threads=3)  # the threads share each mapping
    node, _ = await_direct(lab)
    before = mapped_stores(lab, node)
    expect([mode for mode, _ in before] == ["r--s"] * WORKERS, f"the gateway maps {before}")
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as link:
        link.connect(os.path.join(os.path.dirname(lab.operator(node)), "store.sock"))
        stores = socket.recv_fds(link, 1024, WORKERS)[1]
    expect(len(stores) == WORKERS, "one store per worker")
    for fd in stores:
        expect(is_refused(lambda: mmap.mmap(fd, 0)) and is_refused(lambda: os.write(fd, b"x")) and
               is_refused(lambda: os.ftruncate(fd, 0)), "a store cannot be changed")
        os.close(fd)
    lab.ctl("lab", "kill", node, "--only", "dataplane", code=0)
    lab.ctl("lab", "start", code=0)
    until(lambda: len(mapped_stores(lab, node)) == WORKERS and
          not set(mapped_stores(lab, node)) & set(before), 60,
          "the gateway maps only the new stores")
    lab.serving(120)


class Load:
    """One writer, and one reader per key, so that a read that falls back delays no other."""

    def __init__(self, write_at, read_at, probe):
        number = next(ROUND_NUMBERS)
        self.keys = [f"{{{probe}}}:{number}"] + [f"key:{number}:{i}" for i in range(1, KEYS)]
        self.group = [f"group:{number}:{i}" for i in range(4)]
        self.history = {key: [] for key in self.keys}
        self.writes, self.stops, self.wrong = 0, False, []
        self.marks = itertools.count()
        jobs = [(write_at, self.write, None), (write_at, self.write_group, None),
                (read_at, self.read_group, None)] + [(read_at, self.read, k) for k in self.keys]
        self.threads = [threading.Thread(target=self.run, args=job, daemon=True) for job in jobs]
        for thread in self.threads:
            thread.start()

    def run(self, place, step, key):
        while not self.stops:
            try:
                with Client(place) as client:
                    while not self.stops:
                        step(client, key)
                        time.sleep(0.005)
            except (OSError, EOFError):
                time.sleep(0.05)

    def write(self, client, _):
        mark = next(self.marks)
        key, words, start = self.keys[mark % KEYS], ("set", b"%d" % mark), time.monotonic()
        reply = Error("BROKEN")
        try:
            reply = client("SET", key, words[1])
        finally:
            if not isinstance(reply, Error):
                self.history[key].append(Op(start, time.monotonic(), words, reply))
                self.writes += 1
            elif not reply.startswith(gateway_faults.UNCHANGED):
                self.history[key].append(Op(start, math.inf, words, None))

    def read(self, client, key):
        start, reply = time.monotonic(), client("GET", key)
        if not isinstance(reply, Error):
            self.history[key].append(Op(start, time.monotonic(), ("get",), reply))

    def write_group(self, client, _):
        mark = time.monotonic_ns()
        client("MSET", *(word for key in self.group for word in (key, mark)))

    def read_group(self, client, _):
        reply = client("MGET", *self.group)
        if not isinstance(reply, Error) and len(set(reply)) != 1:
            self.wrong.append(f"MGET returned {reply}")

    def goes_on(self, what):
        wanted = self.writes + 4 * KEYS
        until(lambda: self.writes >= wanted, 120, f"writes succeed {what}")

    def violations(self):
        self.stops = True
        for thread in self.threads:
            thread.join()
        return self.wrong + [f"{key} is not linearizable: {ops}"
                             for key, ops in self.history.items()
                             if not is_linearizable(without_repeated_reads(ops))]


def without_repeated_reads(ops):
    """A key has one reader, so only the first and last of its equal reads constrain the order."""
    kept = [op for op in ops if op.words != ("get",)]
    all_reads = [op for op in ops if op.words == ("get",)]
    for _, run in itertools.groupby(all_reads, lambda op: op.reply):
        reads = list(run)
        kept += reads[:1] + reads[1:][-1:]
    return kept


def violations(lab, fault, first):
    node, probe = await_direct(lab, first)
    pid = lab.pid("cairn-dataplane", node)
    load = Load(lab.redis((node + 1) % 3), lab.redis(node), probe)
    load.goes_on("before the fault")
    if fault == "cut":
        lab.ctl("lab", "partition", f"{node}|{(node + 1) % 3},{(node + 2) % 3}", code=0)
    else:
        os.kill(pid, SIGNALS[fault])
    load.goes_on(f"while the dataplane is {fault}")
    if fault == "paused":
        os.kill(pid, signal.SIGCONT)
    if fault == "stopped":
        lab.ctl("lab", "kill", node, code=0)
        lab.ctl("lab", "start", code=0)
    lab.ctl("lab", "partition", "off", code=0)
    load.goes_on("during the repair")
    found = load.violations()
    lab.serving(120)
    return found


def detect_mutants(build, gateway):
    """The programs find each other in their own directory, so it runs copies of them."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as copy:
        os.mkdir(f"{copy}/mgmt")
        os.symlink(os.path.abspath(f"{build}/tests"), f"{copy}/tests")
        for program in {*labs.PROGRAMS, "cairnctl", "cairnutil"} - {"cairn-redis"}:
            shutil.copy(f"{build}/mgmt/{program}", f"{copy}/mgmt")
        shutil.copy(gateway, f"{copy}/mgmt/cairn-redis")
        for mutant, fault in MUTANTS.items():
            with Lab(copy) as lab:
                lab.env["CAIRN_MUTANT"] = str(mutant)
                lab.up(*OPTIONS[fault])
                expect(any(violations(lab, fault, node) for node in range(3)),
                       f"mutant {mutant} survives three {fault} dataplanes")
                note(f"a {fault} dataplane reveals mutant {mutant}")


def test(build, args):
    if args:
        detect_mutants(build, args[0])
        return
    with Lab(build) as lab:
        lab.up(*LAB)
        commands(lab)
        listing(lab)
        isolation(lab)
    for fault, options in OPTIONS.items():
        with Lab(build) as lab:
            lab.up(*options)
            for node in range(2):
                found = violations(lab, fault, node)
                expect(not found, f"with a {fault} dataplane: {found[:2]}")
    note("all histories are linearizable")


labs.main(test)
