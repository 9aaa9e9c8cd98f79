#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""known_nodes.py BUILD_DIR: a client is given one node's name and stays idle while all nodes are
replaced. Every kind of handle must then work, but never with another cluster. An outage must not
look like a taken lock. Needs root."""
import ctypes
import os
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness import libcairn
from harness.cabling import run
from harness.lab import Lab, expect, main, note, until
from harness.namespaces import isolate

ROOT = Path(__file__).resolve().parents[3]
FIRST = "10.77.0.1:7400"
WAIT = 30
DISCOVERY_SECONDS = 12  # two rounds; in the first, the node that the client asks may be dead


def load_package(build):
    ctypes.CDLL(os.path.abspath(f"{build}/dataplane/client/libcairn.so.0"))
    sys.path.insert(1, str(ROOT / "dataplane/client/python"))
    sys.dont_write_bytecode = True
    return __import__("cairn")


def use_every_handle(client, name):
    expect([entry.key for entry in client.range("orders/")] == [b"orders/1", b"orders/2"], name)
    expect(len({entry.key for entry in client.scan("orders/")}) == 2, name)
    expect(client.count("orders/") == 2, name)
    with client.lease() as lease:
        expect(lease.id in client.list_leases(), name)
    lock = client.lock("free")
    expect(lock.acquire(WAIT) and lock.release(), name)
    with client.watch("orders/1") as watch:
        expect(watch.next(WAIT).value == b"paid", name)
    note(f"{name}: ok")


def use_c_session(build):
    lib, session, lease = libcairn.library(build), ctypes.c_void_p(), ctypes.c_uint64()
    os.environ["CAIRN_ENDPOINTS"] = FIRST
    options = ctypes.create_string_buffer(56)
    expect(lib.cairn_session_open(options, ctypes.c_uint64(0), ctypes.byref(session)) == 0, "open")
    del os.environ["CAIRN_ENDPOINTS"]
    status = lib.cairn_session_lease(session, ctypes.c_uint64(WAIT * 10**9), ctypes.byref(lease))
    lib.cairn_session_close(session)
    expect(status == libcairn.OK, f"a new session in C reports {status}")


def replace(lab, node):
    lab.ctl("lab", "kill", node, code=0)
    lab.await_state(node, "DEAD", "SILENT")
    lab.ctl("lab", "add", "--replaces", node, code=0)
    until(lambda: node not in lab.members() and
          all(m["state"] == "SERVING" for m in lab.members().values()), 60, f"{node} is replaced")
    time.sleep(DISCOVERY_SECONDS)  # any call would make the client busy


def outage(lab):
    """The waiter is in the queue when the majority fails, and one node still responds."""
    lab.spawn("lock", "job", "--ttl", "1h", stdout=subprocess.DEVNULL)
    until(lambda: "job" in lab.ctl("locks").out, WAIT, "the lock is held")
    waiter = lab.spawn("lock", "job", "--ttl", "1h", "--wait", "15s")
    patient = lab.spawn("lock", "job", "--ttl", "1h", "--timeout", "10s")
    until(lambda: lab.ctl("locks").out.count("job") == 3, WAIT, "both waiters are queued")
    for node in 4, 5:
        lab.ctl("lab", "kill", node, code=0)
    expect(waiter.wait(60) == 6, f"a wait that ends in an outage exits with {waiter.returncode}")
    expect(patient.poll() is None, "without --wait, a waiter outlasts the outage")


def other_cluster(lab, cairn):
    """A new cluster has the addresses that the process remembers, but not the listed one."""
    lab.ctl("lab", "down", code=0)
    lab.up("--links", "veth", "--nodes", 5)
    lab.ctl("lab", "kill", 0, code=0)
    lab.ctl("kv", "put", "orders/1", "other", "--timeout", "30s", code=0)
    try:
        with cairn.Client(FIRST, timeout=3) as client:
            expect(False, f"a remembered address led to {client.get('orders/1')}")
    except cairn.NotServingError:
        pass
    lab.ctl("lab", "start", 0, code=0)
    with cairn.Client(FIRST, timeout=WAIT) as client:
        expect(client.get("orders/1") == b"other", "the listed node decides the cluster")


def test(build, _):
    isolate()
    cairn = load_package(build)
    with Lab(build) as lab:
        hosts = Path(lab.path("hosts"))
        hosts.write_text("10.77.0.1 first.invalid\n")
        run(f"mount --bind {hosts} /etc/hosts")
        lab.up("--links", "veth", "--spare", 3)
        with cairn.Client(FIRST, timeout=WAIT) as client, \
                cairn.Client("first.invalid:7400", timeout=WAIT) as named:
            client.put("orders/1", "paid")
            named.put("orders/2", "paid")
            expect(client.count("orders/") == 2, "one scanner's handle is open from the start")
            for node in 1, 0, 2:
                replace(lab, node)
            hosts.write_text("")
            use_c_session(build)
            use_every_handle(client, "by address")
            use_every_handle(named, "by a name that no longer resolves")
        outage(lab)
        other_cluster(lab, cairn)


main(test)
