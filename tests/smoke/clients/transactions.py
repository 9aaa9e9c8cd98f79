#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""transactions.py BUILD_DIR [PART...]: cairnctl kv txn, the example and the resolver.

The parts named write_*fixture replace the stored logs that other parts open.
"""
import json
import lzma
import os
import re
import resource
import signal
import struct
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from ctypes import byref, c_uint64
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness import libcairn
from harness.lab import ENGINE, Lab, expect, main, note, until
from harness.txn_steps import (KIND_TXN, LONGEST_TIMEOUT, TXN_INCR, TXN_PUT, Coordinator, TxnOp,
                               TxnRequest)

FIXTURE = Path(__file__).parent / "fixtures" / f"locks-{ENGINE}.wal.xz"
SEQUENCE_FIXTURE = FIXTURE.with_name("sequence-hermes.wal.xz")
BATCH_FIXTURE = FIXTURE.with_name("wide-batch-hermes.wal.xz")
FEATURE_LOCKS, FEATURE_SEQUENCE = 0x80, 0x100
NEEDS_LOCKS = "v" * 70000  # too large for the sequencer
MIB = 1 << 20


class TxnLab(Lab):
    def recorded(self, args):
        return list(map(str, args))  # single-key histories cannot express transactions

    def txn(self, *lines, code=0):
        return self.ctl("kv", "txn", "-", "-o", "json", "--timeout", "60s", data="\n".join(lines),
                        code=code).json()

    def values(self, *keys):
        return [r.get("value") for r in self.txn(*(f"get {k}" for k in keys))["results"]]

    def get(self, key):
        return self.ctl("kv", "get", key, "--with-version", "--timeout", "60s", code=0).out

    def metric(self, name):
        texts = (self.ctl("metrics", "--socket", s).out for s in self.description()["control"])
        return sum(int(re.search(f"^cairn_txn_{name}_total (.*)", t, re.M)[1]) for t in texts)


def commands(lab):
    lab.up("--shards", 4, "--workers", 2)
    lab.txn("\ufeff# a comment\r", "if absent a\r", "put a 10", r'put "b c" "x\"\\\x00" ttl 1h')
    before = lab.get("a")
    script = "if number a >= 30\nthen del a\nelse incr n 2\nelse get a\nelse get none\n"
    out = lab.error("CAIRN-0402", 5, "kv", "txn", "-", data=script).out
    expect(out == "n\t2\na\t10\nnone\n", f"the else branch printed {out!r}")
    lab.error("CAIRN-0409", 1, "kv", "txn", "-", data='del a\nincr "b c"')
    read, = lab.txn(f"if version a = {before.split()[1]}", 'get "b c"')["results"]
    expect(read["value"] == 'x"\\\0' and read["ttl_ms"] > 0, f"value and TTL: {read}")
    for bad in ("", "put a", "put a b c", 'put a "b', "put a 'b'", "incr a x", "expire a 0s",
                "get a\nif exists a", "else get a\ndel a", "if value a == 1", "get a\0", "else"):
        lab.error("CAIRN-0443", 2, "kv", "txn", "-", data=bad)
    lab.ctl("kv", "del", "a", "--version", before.split()[1], code=0)
    expect(sorted(lab.ctl("kv", "list").out.splitlines()) == ["b c", "n"], "records are hidden")
    until(lambda: lab.metric("commits") >= 2, 20, "the metric counts commits")
    output(lab)
    limits(lab)
    contention(lab)
    asynchronous(lab)


def output(lab):
    """Stored text cannot forge a line, and a lack of memory cannot go unnoticed."""
    lab.ctl("put", "text\tkey", "1\ndel\tn", code=0)
    expect(lab.ctl("get", "text\tkey", code=0).out == "1\ndel\tn\n", "the short forms work")
    line = "\tescaped\ttext\\tkey\t1\\ndel\\tn\n"
    script = 'get "text\\tkey"\nget "no\\nkey"'
    printed = [lab.ctl("kv", "export", "text", code=0).out,
               lab.ctl("kv", "watch", "text", "--prefix", "--count", 1, code=0).out,
               lab.ctl("kv", "txn", "-", data=script, code=0).out]
    expect(printed == [line, "put\t" + line, line + "\tescaped\tno\\nkey\n"], f"{printed}")
    for text in script, "if exists n":
        out = lab.ctl("kv", "txn", "-", "-o", "json", data=text, code=0).out
        expect(out == json.dumps(json.loads(out), indent=2) + "\n", f"the layout of {out}")
    if b"__asan_init" in Path(lab.ctl_path).read_bytes():
        return  # AddressSanitizer cannot start under a memory limit
    lab.txn(f"put large {'x' * MIB}")
    for count, code in (40, 0), (200, 1), (1024, 2):
        child = lab.spawn(
            "kv", "txn", "-", "-o", "json", "--timeout", "60s", stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_DATA, (100 * MIB,) * 2))
        out, err = child.communicate(b"get large\n" * count, timeout=50)
        sizes = [len(r["value"]) for r in json.loads(out)["results"]]
        expect(child.returncode == code, f"{count} values: exit {child.returncode}, {err}")
        expect(sizes == [MIB] * (0 if code else count), f"{count} values: {sizes}")
        expect([b"", b"memory", b"read 256 MiB"][code] in err, f"{count} values: {err}")


def limits(lab):
    keys = [f"{i:0512}" for i in range(1024)]
    for value in "v" * 1024, "w" * 848:
        lab.txn(*(f"put {key} {value}" for key in keys))
        expect(lab.values(*keys) == [value] * len(keys), f"1024 values of {len(value)} bytes")
    lab.txn(f"put large {'x' * MIB}")
    before = lab.get(keys[0]), lab.get("large")
    lab.txn("if absent large", f"del {keys[0]}", "del large", code=5)
    lab.txn(f"expire {keys[0]} 1h", code=2)
    lab.txn(f"put large {'y' * MIB}", "put more z", code=2)
    expect((lab.get(keys[0]), lab.get("large")) == before, "locks keep values and versions")


def example_of(lab):
    return [os.path.join(lab.bin, "..", "dataplane", "client", "cairn-example-txn"),
            ",".join(row["ENDPOINT"] for row in lab.ctl("lab", "status", "-o", "json").json()[
                "processes"] if row["PROGRAM"] == "cairn-dataplane")]


def contention(lab):
    """Transactions, snapshots and single-key requests all make progress on the same keys."""
    example = example_of(lab)
    subprocess.run([*example, "0"], env=lab.env, check=True)
    load = [subprocess.Popen([*example, "1000000"], env=lab.env, stdout=subprocess.DEVNULL)
            for _ in range(4)]
    lab.children += load
    totals = re.findall("= (.*)", subprocess.check_output([*example, "20"], env=lab.env, text=True))
    expect(totals == ["100"] * 20, f"the totals of the snapshots: {totals}")
    for node in 0, 1, 2:
        lab.ctl("kv", "incr", "example/savings", "--node", node, code=0)
        lab.ctl("kv", "get", "example/savings", "--node", node, code=0)
    for process in load:
        expect(process.poll() is None, "a transaction has failed")
        process.kill()
    expect(sum(map(int, lab.values("example/checking", "example/savings"))) == 103, "the total")


def asynchronous(lab):
    """Asynchronous transactions finish while all nodes continuously overwrite one of their keys."""
    lib = libcairn.library(os.path.dirname(lab.bin))
    handle = libcairn.connect(lib, example_of(lab)[1], timeout_ns=60 * 10**9)
    ops = (TxnOp * 2)(TxnOp(TXN_PUT, (b"hot", 3)), TxnOp(TXN_INCR, (b"sum", 3), delta=1))
    request, done = TxnRequest(then_ops=ops, then_count=2), libcairn.Outcome()
    results = {tag: (c_uint64 * 4)() for tag in range(40)}

    def overwrite(tag):
        op = libcairn.Op(libcairn.PUT, libcairn.BEGIN_AT | tag % 3, (b"hot", 3), tag=tag)
        expect(lib.cairn_submit(handle, byref(op)) == 0, "cairn_submit failed")

    for tag, result in results.items():
        overwrite(tag)
        status = lib.cairn_submit_txn(handle, byref(request), c_uint64(tag), result)
        expect(status == 0, f"cairn_submit_txn: status {status}")
    while lib.cairn_wait(handle, 120 * 10**9) == 1:
        expect(lib.cairn_poll(handle, byref(done), 1) == 1, "cairn_wait announced no result")
        expect(done.status == 0, f"an operation of kind {done.kind} has status {done.status}")
        if done.kind == KIND_TXN:
            lib.cairn_txn_result_free(results.pop(done.tag))
        elif results:
            overwrite(done.tag)
    lib.cairn_close(handle)
    expect(not results and lab.values("sum") == ["40"], "not every transaction ran once")


def abandon(lab, number, level):
    """Leaves one committed and one pending transaction behind."""
    lab.txn("put changed old", "del created", "put kept old")
    lab.txn(f"put version {lab.get('kept').split()[1]}")
    Coordinator(lab, number, ["changed", "created"], level).commit(
        {"changed": "new", "created": "n" * 700})
    Coordinator(lab, number + 1, ["kept", "absent"], level)


def expect_resolved(lab):
    *values, version = lab.values("changed", "created", "absent", "version")
    expect(values == ["new", "n" * 700, None], f"after the resolution: {values}")
    expect(lab.get("kept").split() == ["old", version], "the aborted transaction changed a key")


def resolver(lab):
    lab.up("--keys", 2000, "--wal-bytes", "16MiB")
    abandon(lab, 10, 0)
    until(lambda: lab.metric("locks_resolved") == 4, 60, "the sweep finds locks that block nothing")
    until(lambda: lab.metric("aborts") >= 1, 20, "the metric counts the resolver's abort")
    expect_resolved(lab)
    abandon(lab, 20, LONGEST_TIMEOUT)
    # The result is UNKNOWN if the response to the last retry is late.
    until(lambda: "CAIRN-0403" in lab.ctl("kv", "put", "kept", "x", "--timeout", "1s").err, 8,
          "a write of a locked key returns BUSY")
    full = lab.ctl("kv", "import", "-", data="".join(f"{i}\tv\n" for i in range(3000)))
    expect("NO_SPACE" in full.err, f"the store is not full: {full}")
    lab.ctl("lab", "kill", "all", code=0)
    lab.ctl("lab", "start", code=0)
    expect_resolved(lab)


def fill(lab):
    """Concurrent large transactions fill the log. None is left with locked keys."""
    def write(client):
        for turn in range(1000):
            keys = [f"{client}/{turn}/{i}" for i in range(20)]
            status = lab.txn(*(f"put {key} {'v' * 10000}" for key in keys), code=None)["status"]
            expect(status in ("OK", "NO_SPACE"), f"status {status}")
            expect(set(lab.values(*keys)) == {"v" * 10000 if status == "OK" else None}, "atomic")
            if status != "OK":
                return turn
        return None

    lab.up("--wal-bytes", "16MiB")
    with ThreadPoolExecutor(8) as pool:
        turns = list(pool.map(write, range(8)))
    expect(None not in turns and sum(turns) > 20, f"transactions until NO_SPACE: {turns}")


def uneven(lab):
    """The keys fill one worker, while half of the records go to the other one."""
    lab.up("--wal-bytes", "16MiB", "--shards", 2, "--workers", 2)
    lab.ctl("kv", "import", "-", data="".join(f"{{a}}{i}\t{'v' * 800}\n" for i in range(20000)))
    lab.ctl("kv", "del", "--prefix", "{a}1", "--yes", code=0)
    until(lambda: lab.txn("put {a} v", code=None)["status"] == "OK", 60, "small writes fit again")
    for turn in range(10):
        status = lab.txn(f"put {{a}}-{turn} {'v' * MIB}", code=None)["status"]
        expect(status == "NO_SPACE", f"a commit without space for its write: {status}")


def smaller_node(lab):
    """A node returns without space for a committed write. Each remedy unlocks the key."""
    def resize(size):
        path = Path(lab.dir, "node2", "node.toml")
        path.write_text(re.sub(r"value_bytes = \d+", f"value_bytes = {size}", path.read_text()))

    def strand_a_commit():
        """Returns False if the resolver has finished the transaction before the restart."""
        lab.ctl("lab", "down")
        lab.up("--keys", 20000, "--wal-bytes", "64MiB")
        lab.ctl("kv", "import", "-", code=0,
                data="".join(f"f{i}\t{'v' * 800}\n" for i in range(6000)))
        coordinator = Coordinator(lab, 10, ["a", "b"], LONGEST_TIMEOUT)
        until(lambda: lab.nodes()[2]["store"]["keys"] == 6003, 60, "node 2 has the locks")
        resize(lab.nodes()[2]["store"]["bytes"] + 4096)
        coordinator.commit({"a": "new", "b": "n" * 700})
        lab.ctl("lab", "kill", "all", code=0)
        lab.ctl("lab", "start", code=0)
        return "CAIRN-0403" in lab.ctl("kv", "get", "a", "--timeout", "2s").err

    for remedy in (("kv", "del", "--prefix", "f1", "--yes"), ("node", "stop"), ("node", "restart")):
        until(strand_a_commit, 120, "the key stays locked")
        for node, warning in (0, "node2: CAIRN-0637"), (2, "node2: CAIRN-0103"):
            until(lambda: warning in lab.ctl("health", *lab.socket(node)).err, 60, warning)
        resize(64 * MIB)  # takes effect only with a restart
        lab.ctl(*remedy, *(lab.socket(2) if remedy[0] == "node" else ()), code=0)
        expect(lab.values("a", "b") == ["new", "n" * 700], f"the values after {remedy}")


def small_cluster(lab):
    """A transaction above the cluster's maximum value size takes no lock."""
    log = single_node(lab)
    for lines in ([f"put {key} {'v' * 300000}" for key in "ab"],
                  [f"put {i:0512} v" for i in range(1024)]):
        expect(lab.txn(*lines, code=None)["status"] == "TOO_LARGE", "the size is not refused")
    expect(not features(log.read_bytes()) & FEATURE_LOCKS, "a lock has been logged")
    lab.txn(*(f"put {key} {'v' * 100000}" for key in "ab"))


def count_with_locks(lab):
    """Runs in a child process until that is killed."""
    try:
        os.environ.update(lab.env)
        lib = libcairn.library(os.path.dirname(lab.bin))
        handle = libcairn.connect(lib, example_of(lab)[1])
        ops = (TxnOp * 3)(TxnOp(TXN_PUT, (b"example/z", 9), (NEEDS_LOCKS.encode(), 70000)),
                          *(TxnOp(TXN_INCR, (key, 9), delta=1)
                            for key in (b"example/x", b"example/y")))
        while handle:
            lib.cairn_txn(handle, byref(TxnRequest(then_ops=ops, then_count=3)), (c_uint64 * 4)())
    finally:
        os._exit(1)


def permissions(lab):
    lab.up("--secure")
    key = lab.path("example.key")
    lab.ctl("client", "add", "example", "--read", "", "--write", "example/", "--out", key, code=0)
    lab.txn(f"put shared {'x' * 20000}")
    lab.env["CAIRN_KEY"] = key
    until(lambda: lab.ctl("kv", "get", "shared").code == 0, 30, "the nodes know the credential")
    lab.txn("if value shared > x", f"put example/{'k' * 504} {'v' * 848}")
    lab.txn(f"del example/{'k' * 504}")
    expect(lab.txn("put example/a b", "del shared", code=None)["status"] == "DENIED", "not denied")
    expect(lab.values("example/a") == [None], "a denied transaction has written a key")

    def kill_a_client():
        pid = os.fork()
        if pid == 0:
            count_with_locks(lab)
        time.sleep(0.3)
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)
        expect(len(set(lab.values("example/x", "example/y"))) == 1, "the counters differ")
        return lab.metric("locks_resolved") != 0

    until(kill_a_client, 120, "the resolver removes a restricted client's lock")


def single_node(lab):
    lab.up("--nodes", 1, "--wal-bytes", "8MiB")
    return next(Path(lab.dir).glob("node0/**/stream-0.wal"))


def features(log):
    return max(struct.unpack_from("<I", log, copy + 84)[0] for copy in (0, 4096))


def write_fixture(lab):
    log = single_node(lab)
    abandon(lab, 10, 3)
    lab.ctl("lab", "kill", "all", code=0)
    FIXTURE.write_bytes(lzma.compress(log.read_bytes()))


def start_with(lab, log, stored, feature):
    """Restarts the node with a stored log. Both logs must have the feature."""
    lab.ctl("lab", "kill", "all", code=0)
    expect(features(log.read_bytes()) & features(stored) & feature, "the bit is not set")
    own, other = (f"{struct.unpack_from('<Q', data, 24)[0]:016x}"
                  for data in (log.read_bytes(), stored))
    for path in Path(lab.dir, "lab.json"), Path(lab.dir, "node0", "node.toml"):
        path.write_text(path.read_text().replace(own, other))
    log.write_bytes(stored)
    lab.ctl("lab", "start", code=0)


def fixture(lab):
    """The first lock sets the feature bit, and a stored log with locks and records opens."""
    log, stored = single_node(lab), lzma.decompress(FIXTURE.read_bytes())
    lab.ctl("kv", "put", "a", "b", "--ttl", "1h", code=0)
    lab.values("a", "absent")
    expect(not features(log.read_bytes()) & FEATURE_LOCKS, "the bit is set before the first lock")
    lab.txn(f"put a {NEEDS_LOCKS}")
    start_with(lab, log, stored, FEATURE_LOCKS)
    expect_resolved(lab)
    until(lambda: lab.metric("locks_resolved") == 4, 60, "the stored log held four locks")


def write_sequence_fixture(lab):
    log = single_node(lab)
    lab.txn("put kept old", "put deleted old")
    lab.txn("if exists kept", "del deleted", "incr number 7", f"put large {'x' * 20000}")
    lab.ctl("lab", "kill", "all", code=0)
    SEQUENCE_FIXTURE.write_bytes(lzma.compress(log.read_bytes()))


def sequence_fixture(lab):
    """The first transaction sets the feature bit, and a stored log with sequence records opens."""
    if ENGINE != "hermes":
        return
    log = single_node(lab)
    lab.ctl("kv", "put", "a", "b", code=0)
    expect(not features(log.read_bytes()) & FEATURE_SEQUENCE, "the bit is set too early")
    lab.txn("del a")
    expect(not features(log.read_bytes()) & FEATURE_LOCKS, "a small transaction has taken locks")
    start_with(lab, log, lzma.decompress(SEQUENCE_FIXTURE.read_bytes()), FEATURE_SEQUENCE)
    lab.txn("incr number 1")
    expect(lab.values("kept", "deleted", "number", "large") == ["old", None, "8", "x" * 20000],
           "the stored values")


def write_batch_fixture(lab):
    log, lib = single_node(lab), libcairn.library(os.path.dirname(lab.bin))
    handle = libcairn.connect(lib, example_of(lab)[1], operations_max=256)
    ops = (TxnOp * 2)(*(TxnOp(TXN_INCR, (key, 1), delta=1) for key in (b"x", b"y")))
    request, results = TxnRequest(then_ops=ops, then_count=2), (c_uint64 * 4 * 250)()
    for tag, result in enumerate(results):
        lib.cairn_submit_txn(handle, byref(request), c_uint64(tag), result)
    while lib.cairn_wait(handle, 60 * 10**9) == 1:
        lib.cairn_poll(handle, byref(libcairn.Outcome()), 1)
    lab.ctl("lab", "kill", "all", code=0)
    full_note = rb"(?s)\x00\x02\x00\x00.{12}\x00\x00\x01\x01"  # with a key of 512 bytes
    expect(re.search(full_note, log.read_bytes()), "no batch had more than 32 transactions")
    BATCH_FIXTURE.write_bytes(lzma.compress(log.read_bytes()))


def batch_fixture(lab):
    """A stored log opens whose notes hold several requests each."""
    if ENGINE != "hermes":
        return
    log = single_node(lab)
    lab.txn("del a")
    start_with(lab, log, lzma.decompress(BATCH_FIXTURE.read_bytes()), FEATURE_SEQUENCE)
    lab.txn("incr x 1")
    expect(lab.values("x", "y") == ["251", "250"], "the stored values")


def test(build, args):
    for part in args or ("commands", "resolver", "fill", "uneven", "small_cluster", "permissions",
                         "smaller_node", "fixture", "sequence_fixture", "batch_fixture"):
        with TxnLab(build) as lab:
            globals()[part](lab)
            note(f"{part}: passed")


main(test)
