#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""power_failure.py BUILD_DIR [default]: the wait for missing nodes after machines have stopped.

A machine's restart is simulated by emptying the node's runtime directory and changing the boot ID
that it has recorded. Without `default`, the cluster has lossy_disks = 1. With it, the test sits out
the one-minute timer, which must end only the waits that protect no write."""
import glob
import os
import pathlib
import re
import shutil
import signal
import sys
import time

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, Lab, expect, main, note, until

BLOCK = 4096
BOOT = pathlib.Path("/proc/sys/kernel/random/boot_id").read_text().strip()
WAITING = "CAIRN-0176"


def config(lab, node):
    return os.path.join(lab.dir, f"node{node}", "node.toml")


def runtime(lab, node):
    with open(config(lab, node)) as f:
        return re.search(r'^runtime *= *"(.*)"', f.read(), re.M)[1]


def trust_file(lab, node):
    return pathlib.Path(lab.dir, f"node{node}", "data", "trusted")


def await_trust(lab, *nodes):
    for node in nodes:
        until(lambda: BOOT in trust_file(lab, node).read_text(), 30, f"node {node} trusts its disk")


def forget_boot(lab, node):
    trust_file(lab, node).write_text(trust_file(lab, node).read_text().replace(BOOT, "earlier"))
    for path in glob.glob(os.path.join(runtime(lab, node), "*")):
        shutil.rmtree(path) if os.path.isdir(path) else os.unlink(path)


def reboot_all(lab):
    lab.ctl("lab", "kill", "all", code=0)
    for node in range(3):
        forget_boot(lab, node)


def stop_all(lab):
    await_trust(lab, 0, 1, 2)
    for pid in [lab.pid("cairnd", node) for node in range(3)]:
        os.kill(pid, signal.SIGTERM)
    until(lambda: not any(lab.pid("cairnd", node) for node in range(3)), 30, "the nodes stop")


def start(lab, *nodes):
    for node in nodes:
        started = lab.ctl("lab", "start", node, "-w", "100ms")
        expect(started.code == 0 or "CAIRN-0518" in started.err, f"it runs: {started}")


def lose_tail(lab, node, value):
    with open(os.path.join(lab.dir, f"node{node}", "data", "stream-0.wal"), "r+b") as log:
        log.seek(log.read().index(value.encode()) // BLOCK * BLOCK)
        log.write(bytes(256 * BLOCK))


def await_write(lab, value, seconds=30):
    until(lambda: lab.ctl("kv", "put", "k", value, "--timeout", "1s").code == 0, seconds,
          f"the cluster accepts {value}")


def await_wait(lab, text):
    def reason():
        health = lab.ctl("health", *lab.socket(0))
        return next((line for line in (health.out + health.err).splitlines() if WAITING in line),
                    "")

    until(lambda: re.search(f"waiting for node 1 .*{text}", reason()), 30,
          f"health reports a wait for node 1 {text}")
    expect(lab.ctl("kv", "get", "k", "--node", 0, "--timeout", "3s").code not in (0, 3),
           "no read is served during the wait")


def lossy(lab):
    for node in range(3):
        with open(config(lab, node), "r+") as f:
            text = f.read().replace("[cluster]\n", "[cluster]\nlossy_disks = 1\n")
            f.seek(0)
            f.write(text)
    lab.ctl("lab", "kill", "all", code=0)
    start(lab, 0, 1)
    await_write(lab, "after a restart of the processes")
    await_write(lab, "ACKNOWLEDGED")

    note("node 0 loses that write, and node 1 returns last")
    reboot_all(lab)
    lose_tail(lab, 0, "ACKNOWLEDGED")
    start(lab, 0, 2)
    await_wait(lab, "without a time limit")
    start(lab, 1)
    lab.serving()
    for node in range(3):
        got = lab.ctl("kv", "get", "k", "--node", node, code=0).out
        expect(got.strip() == "ACKNOWLEDGED", f"node {node} has the write: {got!r}")

    note("node 0 gets an older log after a clean stop, without a reboot")
    await_write(lab, "NEWER THAN THE COPY")
    stop_all(lab)
    lose_tail(lab, 0, "NEWER THAN THE COPY")
    start(lab, 0)
    until(lambda: trust_file(lab, 0).read_text() == "", 30, "node 0 suspects its disk")
    start(lab, 1, 2)
    lab.serving()
    got = lab.ctl("kv", "get", "k", "--node", 0, code=0).out
    expect(got.strip() == "NEWER THAN THE COPY", f"node 0 has the write again: {got!r}")
    logs = pathlib.Path(lab.dir, "node0", "cairnd.log").read_text(errors="replace")
    expect(" log_replaced " in logs, "node 0 logs the reason")
    expect(" dataplane_died " not in logs.partition(" log_replaced ")[2], "cairnd sees no crash")

    note("a clean stop and a reboot cause no wait")
    stop_all(lab)
    reboot_all(lab)
    start(lab, 0, 2)
    await_write(lab, "after a clean reboot")

    note("the operator ends the wait")
    reboot_all(lab)
    start(lab, 0)
    until(lambda: "only 1 of 3" in lab.ctl("cluster", "resume", "--yes", *lab.socket(0)).err, 30,
          "resume needs a majority")
    info = lab.ctl("cluster", "info", "-H", *lab.socket(0), code=0).out
    expect("version_held_by\t-\n" in info and "0.3.0" not in info, f"no old version: {info}")
    start(lab, 2)
    await_wait(lab, "without a time limit")
    lab.error("CAIRN-0606", 2, "cluster", "resume", *lab.socket(0), data="")
    lab.ctl("cluster", "resume", "--yes", *lab.socket(0), code=0)
    await_write(lab, "after resume")
    await_trust(lab, 0, 2)


def default(lab):
    await_write(lab, "before")
    await_trust(lab, 0, 1, 2)
    if ENGINE == "raft":
        note("node 1 is down, and node 0 loses power while node 2 keeps running")
        lab.ctl("lab", "kill", 1, code=0)
        await_write(lab, "without node 1")
        lab.ctl("lab", "kill", 0, code=0)
        forget_boot(lab, 0)
    else:
        note("all three members lose power, and node 1 does not return")
        reboot_all(lab)
    began = time.monotonic()
    start(lab, *([0] if ENGINE == "raft" else [0, 2]))
    await_wait(lab, "for up to 60 s")
    await_write(lab, "after", 100)
    expect(time.monotonic() - began >= 60, "the cluster waits for a minute")
    expect("no longer waiting for node 1" in "".join(
        lab.ctl("events", *lab.socket(node), code=0).out for node in (0, 2)), "an event records it")

    note("node 2 has left, and node 1 has the only other copy of a write that node 0 loses")
    start(lab, 1)
    lab.serving()
    await_trust(lab, 0, 1, 2)
    lab.ctl("lab", "kill", 2, code=0)
    await_write(lab, "without node 2")
    await_write(lab, "ACKNOWLEDGED")
    reboot_all(lab)
    lose_tail(lab, 0, "ACKNOWLEDGED")
    start(lab, 0, 2)
    await_wait(lab, "without a time limit")
    for node in 0, 2:
        until(lambda: re.search("without a time limit.*cairnctl cluster resume",
                                lab.ctl("health", *lab.socket(node)).err, re.S), 30,
              f"node {node} names the remedy")
    start(lab, 1)
    lab.serving()
    got = lab.ctl("kv", "get", "k", "--node", 0, code=0).out
    expect(got.strip() == "ACKNOWLEDGED", f"node 0 has the write: {got!r}")


def test(build, args):
    with Lab(build) as lab:
        lab.up("--wal-bytes", "16MiB", "--keys", "20000")
        (default if args == ["default"] else lossy)(lab)


main(test)
