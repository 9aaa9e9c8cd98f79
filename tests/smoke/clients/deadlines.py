#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""deadlines.py BUILD_DIR [measure]: keys that expire, as users meet them: the commands, a lock
whose holder dies, all nodes killed, a backup. `measure`: other writes while many keys expire.

A busy machine makes everything late, so nothing here expects a key to be still there, unless its
deadline is an hour away. What is checked is that none goes early."""
import os
import statistics
import subprocess
import sys
import time
from ctypes import byref
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness import libcairn
from harness.lab import ENGINE, Lab, expect, main, note, spent_ns, until

HOUR_MS = 3600000
LARGE = "x" * 100000
LEASE_SECS = 3  # of the example
LATE_SECS = 1  # the part of an outage that may not count
EDIT, CHANGE_PUT, EXPIRY_IN = 8, 1, 2
KEYS, RATE, SECS = 1000000, 10000, 60


def left_ms(lab, key, *args):
    return lab.ctl("kv", "ttl", key, "-o", "json", *args, code=0).json().get("ttl_ms")


def has_an_hour(lab, key):
    for node in range(3):
        left = left_ms(lab, key, "--node", node)
        expect(left and HOUR_MS / 2 < left <= HOUR_MS + 1000, f"{key} at node {node}: {left} ms")


def await_gone(lab, key):
    until(lambda: lab.ctl("kv", "get", key).code == 3, 60, f"{key} is gone")
    for node in range(3):
        lab.ctl("kv", "get", key, "--node", node, code=3)


def commands(lab):
    for value in "small", LARGE:
        began = time.monotonic()
        lab.ctl("kv", "put", "timed", "-", "--ttl", "700ms", data=value, code=0)
        await_gone(lab, "timed")
        expect(time.monotonic() - began > 0.699, "not before its time")
    lab.ctl("kv", "expire", "timed", "--ttl", "1h", code=3)
    expect(lab.ctl("kv", "incr", "timed", "--ttl", "1h", code=0).out == "1\n", "it counts from 0")
    lab.ctl("kv", "incr", "timed", "--ttl", "1ms", code=0)
    expect(lab.ctl("kv", "incr", "timed", code=0).out == "3\n", "the first deadline stays")
    has_an_hour(lab, "timed")
    lab.ctl("kv", "persist", "timed", code=0)
    expect(lab.ctl("kv", "ttl", "timed", code=0).out == "none\n", "keep clears it")
    lab.ctl("kv", "expire", "timed", "--ttl", "1h", "--value-is", "2", code=5)
    lab.ctl("kv", "expire", "timed", "--ttl", "1h", "--value-is", "3", code=0)
    lab.ctl("kv", "del", "timed", "--value-is", "2", code=5)
    lab.ctl("kv", "del", "timed", "--value-is", "3", code=0)
    lab.ctl("kv", "put", "timed", "x", "--at", "2001-01-01T00:00:00Z", code=0)
    await_gone(lab, "timed")
    for bad in ("--at", "2031-02-30T00:00:00Z"), ("--at", "noon"), ("--ttl", "0s"):
        lab.error("CAIRN-0706", 2, "kv", "put", "timed", "x", *bad)
    lab.ctl("kv", "put", "timed-unasked", "x", "--ttl", "1ms", code=0)
    until(lambda: "cairn_keys_expired_total 4\n" in lab.ctl("metrics", *lab.socket(0)).out, 60,
          "the sweep deletes a key that no client reads, and each expired key counts once")
    expect(lab.ctl("kv", "list", "timed-unasked", code=0).out == "", "the key is not listed")


def lock(lab):
    """The example, twice: the second one gets the lock of the first one, which is killed."""
    def start(steps):
        lab.children.append(subprocess.Popen(
            [os.path.join(lab.bin, "..", "dataplane", "client", "cairn-example-lock"),
             ",".join("gw:" + e for e in lab.description()["gateway"]), str(steps)],
            stdout=subprocess.PIPE, text=True))
        return lab.children[-1]

    def token(program):
        return int(program.stdout.readline().split()[-1].split(".")[0])

    began = time.monotonic()
    first = start(10000)
    earlier = token(first)
    second = start(1)
    first.kill()
    expect(token(second) > earlier, "tokens grow")
    expect(time.monotonic() - began > LEASE_SECS * 0.999, "not before the lease has ended")


def all_die(lab):
    lab.ctl("kv", "put", "timed-hour", "-", "--ttl", "1h", data=LARGE, code=0)
    lab.ctl("kv", "put", "timed", "x", "--ttl", "1s", code=0)
    due = time.monotonic() + 1 + LATE_SECS
    lab.ctl("lab", "kill", "all", code=0)
    until(lambda: time.monotonic() > due, 10, "the TTL passes during the outage")
    lab.ctl("lab", "start", code=0)
    lab.ctl("kv", "get", "timed", "--timeout", "60s", code=3)
    lab.serving()
    has_an_hour(lab, "timed-hour")


def backup(lab):
    path, util = lab.path("backup"), [os.path.join(lab.bin, "cairnutil"), "get"]
    lab.ctl("kv", "put", "timed-never", "x", code=0)
    lab.ctl("kv", "put", "timed", "brief", "--ttl", "3s", code=0)
    lab.ctl("backups", "export", path, code=0)
    brief = subprocess.run([*util, "timed", path], capture_output=True, text=True, check=False)
    expect((brief.returncode, brief.stdout) in ((0, "brief"), (3, "")), f"cairnutil get: {brief}")
    expect(subprocess.check_output([*util, "\tescaped\ttimed\\x2dhour", path], text=True) == LARGE,
           "all of it")
    expect(subprocess.run([*util, "timed", path + "-none"], capture_output=True,
                          check=False).returncode == 1, "no such file is not: no such key")
    await_gone(lab, "timed")
    lab.ctl("lab", "down", code=0)
    lab.up()
    said = lab.ctl("backups", "restore", path, code=0).err
    expect(brief.returncode == 3 or "1 keys have expired" in said, f"it is counted: {said}")
    lab.ctl("kv", "get", "timed", code=3)
    has_an_hour(lab, "timed-hour")
    lab.ctl("backups", "restore", path, "--force", code=0)
    lab.ctl("kv", "get", "timed", code=3)
    has_an_hour(lab, "timed-hour")
    expect(left_ms(lab, "timed-never") is None, "no deadline is made up")


def fill(lab, ns_of):
    """KEYS keys; ns_of(i) is the time that each is given."""
    lib = libcairn.library(os.path.dirname(lab.bin))
    handle = libcairn.connect(lib, libcairn.endpoints_of(lab), timeout_ns=60 * 10**9,
                              operations_max=128)
    op = libcairn.Edit(EDIT, libcairn.SPREAD, change=CHANGE_PUT, expiry=EXPIRY_IN)
    results, sent, done = (libcairn.Outcome * 128)(), 0, 0
    while done < KEYS:
        while sent < min(KEYS, done + 128):
            key = b"timed%d" % sent
            op.key, op.time_ns = libcairn.Key(key, len(key)), ns_of(sent)
            expect(lib.cairn_submit(handle, byref(op)) == libcairn.OK, "submit")
            sent += 1
        lib.cairn_wait(handle, 10**8)
        count = lib.cairn_poll(handle, results, 128)
        expect(all(r.status == libcairn.OK for r in results[:count]), "each is stored")
        done += count
    lib.cairn_close(handle)


def measure(lab, lead_secs=45):
    """RATE keys expire in one second, none in the next ones, and so on: SECS of each kind."""
    turn, pause = 10, 4  # a pause lets the sweep end its round
    period, first = 2 * (turn + pause), time.monotonic() + lead_secs
    pids = [lab.pid("cairn-dataplane", node) for node in range(3)]

    def ns_of(i):
        at = first + i // (RATE * turn) * period + i % (RATE * turn) / RATE
        return int(1e9 * (at - time.monotonic() if i < RATE * SECS else 3600))

    fill(lab, ns_of)
    expect(time.monotonic() < first, "all were stored before the first one expires")
    taken = [], []
    for i in range(2 * SECS // turn):
        time.sleep(max(0, first + i * (turn + pause) - time.monotonic()))
        before, began = sum(map(spent_ns, pids)), time.monotonic_ns()
        p99 = lab.bench("--rate", 2000, "--keys", 1000, secs=turn - 1)[2]
        share = (sum(map(spent_ns, pids)) - before) / (time.monotonic_ns() - began)
        taken[i % 2].append((share, p99))
        metrics = [line for line in lab.ctl("metrics", *lab.socket(0)).out.splitlines()
                   if line.startswith(("cairn_keys", "cairn_store_used_bytes"))]
        note(f"  {share:.2f} cores, p99 {p99:.0f} us, {metrics}")
    for name, turns in zip(("expiring", "none"), taken):
        note("{}, {}: {:.2f} cores for three nodes, p99 {:.0f} us".format(
            ENGINE, name, *map(statistics.median, zip(*turns))))


def test(build, args):
    with Lab(build) as lab:
        if args:
            lab.up("--keys", 1500000, "--wal-bytes", "1GiB")
            measure(lab)
            return
        lab.up()
        lab.serving()
        for part in commands, lock, all_die, backup:
            part(lab)
            note(f"{part.__name__}: good")


main(test)
