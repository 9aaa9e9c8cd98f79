#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""upgraded.py BUILD_DIR: a database under load survives a rolling upgrade from the previous
release, and then gets a short log. Hosts of both releases take over from each other."""
import os
import random
import signal
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from rig import Lab, Workers, expect, is_running, labs, note, until

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "upgrade"))
import release  # noqa: E402


def upgrade(lab, jobs, node):
    pid = lab.pid("cairnd", node)
    os.kill(pid, signal.SIGTERM)
    until(lambda: not is_running(pid), 60, "cairnd exits")
    lab.ctl("lab", "start", node, code=0)
    lab.serving(120)
    jobs.settle()
    expect(os.path.samefile(f"/proc/{jobs.report(node).pid}/exe", f"{lab.bin}/cairn-host"),
           f"node {node} runs the new host")
    note(f"node {node} is upgraded")


def hand_over(lab, jobs, node):
    if jobs.settle() != node:
        lab.ctl("hosted", "handover", "jobs", node, code=0)
    jobs.settle()


def kill_owner(jobs):
    node = jobs.settle()
    epoch = jobs.report(node).epoch
    jobs.signal(node, signal.SIGKILL)
    jobs.await_takeover(epoch)
    note(f"node {jobs.settle()} has taken over from node {node}")


def mixed(lab, jobs, workers, new, old):
    """The old hosts apply what the new one writes, and load its snapshot."""
    hand_over(lab, jobs, new)
    workers.await_steps()
    lab.ctl("hosted", "snapshot", "jobs", *lab.socket(new), code=0)
    host = jobs.signal(old, signal.SIGKILL)
    until(lambda: (r := jobs.report(old)) and r.pid != host, 60, "the old host restarts")
    kill_owner(jobs)
    workers.await_steps()
    hand_over(lab, jobs, old)
    workers.await_steps()
    kill_owner(jobs)
    workers.await_steps()


def test(build, _args):
    old = release.build_targets(release.previous(build), build, "mgmt/cairn-host",
                                "mgmt/cairn-redis")
    acknowledged = []

    def push(client, worker, number):
        element, least = b"%d.%d" % (worker, number), len(acknowledged)
        length, reply = client("LLEN", "queue"), client("LPUSH", "queue", element)
        expect(isinstance(reply, int) and length >= least, f"{length} of {least}; {reply}")
        acknowledged.append(element)

    with Lab(old) as lab:
        lab.up()
        jobs = lab.create("jobs", "--memory", "24MiB")
        with jobs.connect() as client:
            client.says("OK", "SET", "chunks", random.Random(1).randbytes(2 << 20))
        lab.bin = os.path.join(os.path.abspath(build), "mgmt")
        lab.ctl_path = os.path.join(lab.bin, "cairnctl")
        first = jobs.settle()
        second, last = (node for node in jobs.nodes if node != first)
        with Workers(jobs, 2, push) as workers:
            workers.await_steps()
            for node in first, second:
                upgrade(lab, jobs, node)
                mixed(lab, jobs, workers, node, last)
            hand_over(lab, jobs, first)
            upgrade(lab, jobs, last)
            lab.ctl("hosted", "set", "jobs", "--log", "short", code=0)
            kill_owner(jobs)
            workers.await_steps()
            result, = lab.ctl("cluster", "verify", "-o", "json", code=0).json()["hosted"]
            expect(len(result["compared"]) == 3, f"{result}")
        with jobs.connect() as client:
            stored = client("LRANGE", "queue", 0, -1)
        expect(set(acknowledged) <= set(stored), "an acknowledged push is lost")
        expect(len(set(stored)) == len(stored), "a push was applied twice")
        jobs.expect_equal_servers()
        note(f"all {len(acknowledged)} acknowledged pushes are there")


labs.main(test)
