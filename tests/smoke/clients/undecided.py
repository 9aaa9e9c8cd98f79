#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""undecided.py BUILD_DIR: an undecided key affects only the requests for that key."""
import ctypes
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness import libcairn
from harness.lab import expect, main, note, until
from harness.resp import Client, Lab, encode
from harness.undecided import connect, counted, losing_node_1, python_package

KEYS = [f"order/{i:03}" for i in range(200)]
UNDECIDED = {"order/000", "order/100", "order/150"}
OTHERS = [key for key in KEYS if key not in UNDECIDED]
LOCK_QUEUE = ".redis/{lease}/qjob"
UNREACHABLE = 6  # the exit code
NOT_SERVING = 5  # enum cairn_status
IN_FLIGHT = [("SET", "order/000", "paid"), ("SET", "order/100", "paid"), ("DEL", "order/150"),
             ("ACL", "SETUSER", "clerk", "on", ">secret", "~*", "+@all")]


class UndecidedLab(Lab):
    def recorded(self, args):
        return list(map(str, args))  # the history would lack the gateway's writes


def interrupt_writes(lab):
    """Leaves node 0 as the only member, with three keys, the users and a lock undecided."""
    clients = [Client(lab.redis(0)) for _ in IN_FLIGHT]
    for client in clients:
        client("PING")
    with losing_node_1(lab, [LOCK_QUEUE]):
        for client, command in zip(clients, IN_FLIGHT):
            client.socket.sendall(encode(*command))
    until(lambda: counted(lab) > len(IN_FLIGHT), 60, "health counts the undecided keys")
    for client in clients:
        client.socket.close()


def check_cairnctl(lab):
    failed = lab.error("CAIRN-0405", UNREACHABLE, "kv", "get", "order/000", "--timeout", "3s")
    expect("undecided" in failed.err, f"the error does not name its cause: {failed}")
    listed = lab.ctl("kv", "list", "order/", code=0).out.split()
    expect(set(listed) - UNDECIDED == set(OTHERS), f"the listing has {len(listed)} keys")
    ranged = lab.ctl("kv", "list", "order/", "--start", "order/000", "--timeout", "3s")
    expect(ranged.out.split() == OTHERS, f"the range has {len(ranged.out.split())} keys")
    expect(ranged.code == UNREACHABLE and all(key in ranged.err for key in UNDECIDED),
           f"the range does not report that it is incomplete: {ranged}")
    first = lab.ctl("kv", "list", "order/", "--start", "order/100", "--limit", 1,
                    "--timeout", "3s")
    expect(first.code != 0 and not first.out, f"the limit omits an undecided key: {first}")
    clear = lab.ctl("kv", "list", "order/", "--after", "order/150", code=0)
    expect(clear.out.split() == KEYS[151:], "a range without undecided keys is incomplete")
    lab.ctl("backups", "export", lab.path("backup"), code=0)
    locks = lab.ctl("locks", "-H", "--timeout", "3s", code=0).out.split()
    expect(locks[:2] == ["job", "holder"], f"the locks are {locks}")


def read_range(lab, **options):
    """Returns the keys that a Python range yields, and the text of the error that ends it."""
    keys = []
    with connect(lab, timeout=2) as client:
        try:
            for entry in client.range("order/", **options):
                keys += [entry.key.decode()]
        except python_package(lab).NotServingError as error:
            return keys, str(error)
    return keys, ""


def check_python(lab):
    keys, error = read_range(lab, after="order/000")
    expect(keys == KEYS[1:100], f"the range has {len(keys)} keys")
    expect("the undecided key 'order/100'" in error, f"it ends with '{error}'")
    keys, error = read_range(lab, start="order/100", limit=1)
    expect(not keys and "'order/100'" in error, f"the limit hides an undecided key: {keys}")
    expect(read_range(lab, after="order/150") == (KEYS[151:], ""), "a complete range fails")


def check_c(lab, build):
    """A program that retries after an error stays at the key, until it asks to skip it."""
    lib = libcairn.library(build)
    handle = libcairn.connect(lib, libcairn.endpoints_of(lab), timeout_ns=2 * 10**9)
    options = (libcairn.Key * 8)(libcairn.Key(b"order/", 6))  # a prefix, and otherwise zeros
    scan, found, key = ctypes.c_void_p(), ctypes.c_void_p(), libcairn.Bytes()
    expect(lib.cairn_range_open(handle, options, ctypes.byref(scan)) == 0, "the range opens")
    for attempt in range(2):
        status = lib.cairn_scan_next(scan, ctypes.byref(found))
        expect(status == NOT_SERVING, f"attempt {attempt} returns the status {status}")
    expect(lib.cairn_range_skip(scan, ctypes.byref(key)) == 1, "the key cannot be skipped")
    expect(ctypes.string_at(key.data, key.bytes) == b"order/000", "another key was skipped")
    expect(lib.cairn_scan_next(scan, ctypes.byref(found)) == libcairn.OK, "the range continues")
    expect(lib.cairn_range_skip(scan, ctypes.byref(key)) == 0, "a readable key was skipped")
    lib.cairn_scan_close(scan)
    lib.cairn_close(handle)


def check_gateway(lab):
    """The gateway reads its users every second, and closes its port after two failed seconds."""
    end = time.monotonic() + 8
    while time.monotonic() < end:
        with Client(lab.redis(0)) as client:
            reply = client("GET", "order/001")
            expect(reply == b"open", f"the gateway does not serve other keys: {reply}")
            reply = client("SCAN", 0, "MATCH", "order/*", "COUNT", 10000, "TYPE", "string")
            expect(isinstance(reply, list) and b"order/001" in reply[1], f"SCAN returns {reply}")
        time.sleep(0.2)
    with Client(lab.redis(0)) as client:
        replies = client.many([("GET", "order/000"), ("GET", "order/001")])
        expect("CLUSTERDOWN" in str(replies[0]) and replies[1] == b"open", f"replies: {replies}")
        replies = client.many([("MGET", "order/001", "order/002"), ("GET", "order/001"),
                               ("MGET", "order/001", "order/100"), ("GET", "order/002")] * 10)
        expect(all("CLUSTERDOWN" in str(reply) for reply in replies[2::4]), f"replies: {replies}")
        del replies[2::4]
        expect(replies == [[b"open", b"open"], b"open", b"open"] * 10, f"replies: {replies}")


def test(build, _args):
    with UndecidedLab(build) as lab:
        lab.up_patient("--witness")
        lab.ctl("cluster", "copies", 2, "--yes", code=0)
        lab.await_gateway(0)
        with Client(lab.redis(0)) as client:
            client.many([("SET", key, "open") for key in KEYS])
        expect(counted(lab) == 0, "a healthy cluster has undecided keys")
        lab.spawn("lock", "job", "--ttl", "10m", "--", "sleep", "600")
        until(lambda: lab.ctl("locks", "-H").out, 60, "the lock is held")
        interrupt_writes(lab)
        note(lab.ctl("health").err)
        check_cairnctl(lab)
        check_python(lab)
        check_c(lab, build)
        check_gateway(lab)
        lab.ctl("lab", "start", code=0)
        until(lambda: lab.ctl("kv", "get", "order/000").out.strip() == "paid", 60,
              "the write completes")
        until(lambda: counted(lab) == 0, 60, "health counts no undecided key")


main(test)
