# SPDX-License-Identifier: Apache-2.0
"""Shared by the tests in which a DPDK client generates load while a node dies."""
import collections
import pathlib
import subprocess

from harness.lab import expect, note, until

ADDRESS = "10.77.0.100/24"
ENDPOINTS = "10.77.0.1:7400,10.77.0.2:7400,10.77.0.3:7400"
# The options of `cairn-bench run`. SIGUSR1 ends the load.
LOAD = ("--threads 2 --idle adaptive --mix get:4,put:2,cas:1,casv:1,incr:1,del:1 --keys 20 "
        "--rate 300 --secs 300 --warmup 0 --timeout 60 -o json")


def start_lab(lab, links):
    """Starts a lab that requires authentication, and returns the path of a credential."""
    lab.up("--links", links, "--secure", "--keys", 20000, "--wal-bytes", "64MiB")
    key = lab.path("client.key")
    lab.ctl("client", "add", "dpdk", "--read", "", "--write", "", "--out", key, code=0)
    return key


def await_progress(lab):
    def counter():
        return int(lab.ctl("kv", "get", "bench0-c0").out or 0)
    goal = counter() + 4
    until(lambda: counter() >= goal, 120, "the client increments its counter")
    lab.histories.clear()  # they lack the writes that these reads have seen


def kill_node_under_load(lab):
    """Kills and returns the busiest node, because a Raft follower may receive no requests."""
    await_progress(lab)
    before = lab.counted("port.rx_frames")
    await_progress(lab)
    received = [new - old for old, new in zip(before, lab.counted("port.rx_frames"))]
    killed = received.index(max(received))
    lab.ctl("lab", "kill", killed, code=0)
    await_progress(lab)
    await_progress(lab)
    return killed


def check_result(lab, report, history, killed):
    subprocess.run([lab.check_path, "--log", history], check=True)
    rows = [line.split() for line in pathlib.Path(history).read_text().splitlines()
            if not line.startswith("#")]
    served = collections.Counter(row[0] for row in rows)
    note(f"operations by node: {dict(served)}; {report['retransmits']} retransmissions")
    expect(report["linearizable"] and report["checked"] == len(rows), str(report))
    expect(report["failed"] == 0, f"every operation fails over: {report['ops']}")
    expect(served[str(killed)] > 0 and len(served) > 1, "the killed node and others were used")
