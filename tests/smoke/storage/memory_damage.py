#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""memory_damage.py BUILD_DIR [CASE...]: a bit of a value flips in a node's memory. The node exits
once with CAIRN-0172, recovers the value from its log, and passes the damage to no other node."""
import ctypes
import os
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until

KEY = "account"
BALANCE = 7300001000
CHUNK_BYTES = 1 << 20
PR_SET_CHILD_SUBREAPER = 36


def store_memory(pid):
    with open(f"/proc/{pid}/maps") as maps:
        regions = [line.split()[0] for line in maps if "/memfd:cairn-store" in line]
    for region in regions:
        start, end = (int(address, 16) for address in region.split("-"))
        yield from ((at, end) for at in range(start, end, CHUNK_BYTES))


def flip_bit(lab, node):
    """Changes the last digit of the value in the node's store to another valid digit."""
    pid, text = lab.pid("cairn-dataplane", node), f"{KEY}{BALANCE}".encode()
    found = []
    with open(f"/proc/{pid}/mem", "r+b", buffering=0) as memory:
        for start, end in store_memory(pid):
            data = os.pread(memory.fileno(), min(CHUNK_BYTES + len(text) - 1, end - start), start)
            at = -1
            while (at := data.find(text, at + 1)) >= 0:
                found.append(start + at + len(text) - 1)
        expect(found, f"the store of node {node} holds the value")
        for address in found:
            os.pwrite(memory.fileno(), bytes([text[-1] ^ 8]), address)


def exits(lab, node):
    """Returns the reasons for which the node's dataplane has died."""
    with open(os.path.join(lab.dir, f"node{node}", "cairnd.log"), errors="replace") as log:
        return [line for line in log if "dataplane_died" in line]


def values(lab, nodes):
    return [int(lab.export(node, [KEY])[KEY][0]) for node in nodes]


def start(lab, count):
    lab.up("--nodes", count, "--keys", 20000, "--wal-bytes", "16MiB")
    lab.ctl("kv", "put", KEY, BALANCE, code=0)
    expect(values(lab, range(count)) == [BALANCE] * count, "every node has applied the write")


def await_recovery(lab, node, count):
    until(lambda: exits(lab, node), 60, f"node {node} exits")
    lab.serving(60)
    until(lambda: lab.ctl("cluster", "verify").code == 0, 60, "the replicas are equal")
    died = [exits(lab, n) for n in range(count)]
    expect([len(lines) for lines in died] == [int(n == node) for n in range(count)] and
           "CAIRN-0172" in died[node][0], f"only node {node} exits, once, with CAIRN-0172: {died}")


def idle(lab):
    """No client uses the key, so the background verification finds the damage."""
    start(lab, 3)
    flip_bit(lab, 1)
    await_recovery(lab, 1, 3)
    expect(values(lab, range(3)) == [BALANCE] * 3, "every node serves the intact value")


def increment(lab, count=3):
    """An increment at the damaged node starts from the intact value, or does not take effect."""
    node = count - 1
    start(lab, count)
    flip_bit(lab, node)
    acknowledged = lab.ctl("kv", "incr", KEY, "--node", node).code == 0
    await_recovery(lab, node, count)
    found = values(lab, range(count))
    expect(found == [BALANCE + 1] * count or (found == [BALANCE] * count and not acknowledged),
           f"the nodes serve {found}; the increment was acknowledged: {acknowledged}")


def read(lab):
    """A client that may use any node gets the intact value, whichever node is damaged."""
    start(lab, 3)
    for node in range(3):
        flip_bit(lab, node)
        result = lab.ctl("kv", "get", KEY, code=0)
        expect(int(result.out) == BALANCE, f"the read: {result}")
        result = lab.ctl("kv", "get", KEY, "--node", node, "--timeout", "1s")
        expect(result.code != 0 or int(result.out) == BALANCE, f"the damaged node: {result}")
        until(lambda node=node: exits(lab, node), 60, f"node {node} exits")
        lab.serving(60)


def alone(lab):
    """A single node needs no peer to recover."""
    increment(lab, 1)


def test(build, args):
    # With Yama, a process may write only to the memory of its descendants. This keeps the lab's
    # daemons among them.
    expect(ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, ctypes.c_ulong(1)) == 0, "prctl")
    for case in (idle, increment, read, alone):
        if not args or case.__name__ in args:
            with Lab(build) as lab:
                case(lab)
            note(f"{case.__name__}: passed")


main(test)
