#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""rolling.py BUILD_DIR: planned stops hand a database over. Under load, every push that was
executed gets its reply, so the list ends with exactly the acknowledged elements."""
import os
import signal
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from rig import SERVER, Lab, Workers, expect, free_port, is_running, labs, note, until


def handed_over(lab, jobs, what, stop, start):
    """The owner exits by itself, and before its dataplane does."""
    owner = jobs.settle()
    host = jobs.report(owner).pid
    stop(owner)
    until(lambda: not is_running(host), 30, f"{what} stops the host")
    jobs.settle([n for n in jobs.nodes if n != owner])
    expect(jobs.report(owner) is None, f"a host runs after {what}")
    with open(os.path.join(lab.dir, f"node{owner}", "cairnd.log"), errors="replace") as f:
        log = f.read()
    after = log.partition(f"host_stopped host_pid={host} ")[2]
    expect(after, f"cairnd did not stop the host for {what}")
    if what != "node drain":
        until(lambda: lab.pid("cairn-dataplane", owner) == 0, 30, "the dataplane stops")
        expect("dataplane_stopped" not in log.partition(f"host_started host_pid={host} ")[2]
               .partition(f"host_stopped host_pid={host} ")[0], "the dataplane stopped first")
    start(owner)
    lab.serving(120)
    jobs.settle()
    note(what)


def stop_daemon(lab, node):
    pid = lab.pid("cairnd", node)
    os.kill(pid, signal.SIGTERM)
    until(lambda: not is_running(pid), 60, "cairnd exits")


def shown_roles(lab):
    shown = lab.ctl("hosted", "status", "jobs", "-o", "json").json()
    return sorted(node["role"] for node in shown["nodes"])


def test(build, _):
    with Lab(build) as lab:
        lab.up("--wal-bytes", "512MiB")
        jobs = lab.create("jobs", "--memory", "24MiB")
        acknowledged = []

        def push(client, worker, number):
            element = b"%d.%d" % (worker, number)
            reply = client("LPUSH", "queue", element)
            expect(isinstance(reply, int), reply)
            acknowledged.append(element)

        with Workers(jobs, 4, push, timeout=60) as workers:
            workers.await_steps()
            hosts = [jobs.report(n).pid for n in jobs.nodes]
            lab.ctl("cluster", "restart", code=0, timeout=600)
            roles = sorted(jobs.role(n) or "" for n in jobs.nodes)
            expect(roles == ["owner", "standby", "standby"],
                   "the rolling restart returned before the standbys were ready")
            expect(not any(map(is_running, hosts)), "a host was not restarted")
            note("cluster restart")
            for what, stop, start in (
                ("node stop", lambda n: lab.ctl("node", "stop", n, code=0),
                 lambda n: lab.ctl("node", "start", n, code=0)),
                ("node drain", lambda n: lab.ctl("node", "drain", n, code=0),
                 lambda n: lab.ctl("node", "undrain", n, code=0)),
                ("SIGTERM", lambda n: stop_daemon(lab, n),
                 lambda n: lab.ctl("lab", "start", n, code=0))):
                workers.await_steps()
                handed_over(lab, jobs, what, stop, start)
            workers.await_steps()
        with jobs.connect() as client:
            stored = client("LRANGE", "queue", 0, -1)
        expect(sorted(stored) == sorted(acknowledged),
               f"{len(acknowledged)} pushes were acknowledged, but the list has {len(stored)}")
        jobs.expect_equal_servers()
        expect(all(n["hosted"][0]["restarts"] == 0 for n in lab.nodes()), "a host crashed")

    with Lab(build) as lab:
        labs.Lab.up(lab, "--witness", "--wal-bytes", "512MiB")
        for node in range(3):
            lab.set_hosted(node, server=lab.program(SERVER) if node < 2 else lab.path("missing"))
        lab.ctl("hosted", "create", "jobs", "--port", free_port(), "--memory", "16MiB", "--force",
                code=0)
        until(lambda: shown_roles(lab) == ["owner", "standby"], 30, "the data nodes have roles")
        expect("hosted" not in lab.nodes()[2], "the witness runs a host")
        note("a witness runs no host")


labs.main(test)
