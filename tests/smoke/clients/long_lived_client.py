#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""long_lived_client.py BUILD_DIR [REPLACEMENTS [SECONDS]]: a client connects once, to two nodes,
and increments a counter. It is suspended beyond its timeout, all nodes are replaced in turn, and
the cluster is rebuilt from a backup. Every acknowledged increment must count exactly once. Needs
root."""
import os
import shutil
import signal
import subprocess
import sys
import time
from ctypes import byref
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness import libcairn
from harness.lab import ENGINE, Failed, Lab, expect, main, note, until

INCR, ANY_SERVER = 5, 0xff
NODES, NODE_IDS = 3, 7
ROUNDS = 5
STOPPED = 8  # seconds; an operation has 5


def run_client(build, endpoints, path):
    """After each operation, print the numbers of successful and unknown outcomes."""
    lib = libcairn.library(build)
    handle, result = libcairn.connect(lib, endpoints), libcairn.Outcome()
    one = libcairn.Op(INCR, ANY_SERVER, libcairn.Key(b"count", 5), delta=1)
    acked, unknown = 0, 0
    while not os.path.exists(path + ".end"):
        status = lib.cairn_call(handle, byref(one), byref(result))
        acked += status == libcairn.OK
        unknown += status in (libcairn.UNKNOWN, libcairn.EVICTED)
        with open(path + ".new", "w") as f:
            f.write(f"{acked} {unknown}")
        os.rename(path + ".new", path)
    lib.cairn_close(handle)


def counts(path):
    with open(path) as f:
        return list(map(int, f.read().split()))


def await_progress(path, what):
    acked = counts(path)[0]
    began = time.monotonic()
    until(lambda: counts(path)[0] > acked + 10, 60, f"the client resumes: {what}")
    note(f"{what}: {time.monotonic() - began:.1f} s")


def reformat(lab, node):
    """Reuse a replaced node's machine with an empty disk."""
    home = os.path.join(lab.dir, f"node{node}")
    shutil.rmtree(os.path.join(home, "data"))
    os.mkdir(os.path.join(home, "data"))
    lab.ctl("cluster", "init", "--join", "--engine", ENGINE, "--config",
            os.path.join(home, "node.toml"), code=0)
    lab.ctl("lab", "start", node, "-w", "1s")


def replace(lab, turn):
    """Replace the oldest member. Node IDs are reused."""
    node, new = turn % NODE_IDS, (turn + NODES) % NODE_IDS
    lab.ctl("lab", "kill", node, code=0)
    lab.await_state(node, "DEAD", "SILENT")
    if turn + NODES < NODE_IDS:
        lab.ctl("lab", "add", "--replaces", node, code=0)
    else:
        reformat(lab, new)
        lab.ctl("node", "register", f"node{new}", "--replaces", node, "--id", new, "--address",
                f"10.77.0.{new + 1}", "--yes", code=0)
    until(lambda: node not in lab.members() and
          all(m["state"] == "SERVING" for m in lab.members().values()), 60, f"{node} is replaced")


def rebuild(lab, child):
    """The client keeps running while the new cluster is empty, and must not restart from 0."""
    child.send_signal(signal.SIGSTOP)  # what is written after a backup is lost with the cluster
    lab.ctl("backups", "export", lab.path("backup"), code=0)
    lab.ctl("lab", "down", code=0)
    lab.up("--links", "veth", "--for-backup", lab.path("backup"))
    child.send_signal(signal.SIGCONT)
    time.sleep(STOPPED)
    expect(lab.word() == "RECOVERING", f"an empty cluster reports {lab.word()}")
    lab.ctl("backups", "restore", lab.path("backup"), code=0)


def test(build, args):
    if args[:1] == ["program"]:
        run_client(build, *args[1:])
        return
    if os.geteuid() != 0:
        raise Failed("needs root: clients can discover only nodes that have their own addresses")
    rounds = int(args[0]) if args else ROUNDS
    with Lab(build) as lab:
        path = lab.path("events")
        lab.up("--links", "veth", "--spare", min(rounds, NODE_IDS - NODES))
        child = subprocess.Popen([sys.executable, __file__, build, "program",
                                  "10.77.0.1:7400,10.77.0.2:7400", path], env=lab.env)
        lab.children.append(child)
        until(lambda: os.path.exists(path) and counts(path)[0] > 10, 60, "the client starts")
        child.send_signal(signal.SIGSTOP)
        time.sleep(int(args[1]) if args[1:] else STOPPED)
        child.send_signal(signal.SIGCONT)
        await_progress(path, "stopped")
        expect(counts(path)[1] == 0, f"an in-flight update ended as unknown: {counts(path)}")
        for turn in range(rounds):
            replace(lab, turn)
            await_progress(path, f"replacement {turn + 1}")
        rebuild(lab, child)
        await_progress(path, "the cluster is rebuilt")
        with open(path + ".end", "w"):
            child.wait(60)
        acked, unknown = counts(path)
        address = lab.members()[min(lab.members())]["address"]
        count = int(lab.ctl("kv", "get", "count", "-e", f"{address}:7400", code=0).out)
        expect(acked <= count <= acked + unknown, f"{acked} OK, {unknown} unknown: {count}")
        note(f"increments: {acked} acknowledged, {unknown} unknown, {count} counted")


main(test)
