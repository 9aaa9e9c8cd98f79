#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""recovered.py BUILD_DIR: hosts that outlive their cluster's state. After an outage the owner keeps
its server. After a disaster recovery that lost writes, it discards its server."""
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.resp import answers
from rig import Client, Lab, expect, is_running, labs, until


def outage(lab, database):
    host = database.report(0).pid
    with database.connect() as client:
        client.says(1, "RPUSH", "list", "before")
        dataplane = lab.pid("cairn-dataplane", 0)
        os.kill(dataplane, signal.SIGSTOP)
        try:
            expect(client.has_ended(), "a client is disconnected")
            until(lambda: database.report(0).cut_off, 30, "the host reports the outage")
            expect(answers(database.address(0), "PING") is None, "the port is closed")
        finally:
            os.kill(dataplane, signal.SIGCONT)
    with database.connect() as client:
        client.says(2, "RPUSH", "list", "after")
    expect(database.report(0).pid == host, "the same host serves again")


def stop_node(lab):
    for process in "daemon", "dataplane", "redis":
        lab.ctl("lab", "kill", 0, "--only", process, code=0)


def recovery(lab, database):
    node = os.path.join(lab.dir, "node0")
    data, config, old = os.path.join(node, "data"), os.path.join(node, "node.toml"), lab.path("old")
    stop_node(lab)
    subprocess.run(["cp", "-a", "--sparse=always", data, old], check=True)
    lab.ctl("lab", "start", 0, code=0)
    until(lambda: answers(database.address(0), "PING") == "PONG", 60, "the host has contact again")
    with database.connect() as client:
        client.says(3, "RPUSH", "list", "lost")
    host = database.report(0).pid
    stop_node(lab)
    shutil.rmtree(data)
    os.rename(old, data)
    said = subprocess.run([os.path.join(lab.bin, "cairnutil"), "recover", "--unsafe", "--yes",
                           "--config", config], capture_output=True, text=True, check=False)
    cluster = re.search("new cluster id: ([0-9a-f]+)", said.stdout + said.stderr)
    expect(cluster and is_running(host), f"the host outlives the recovery: {said}")
    before = lab.description()["cluster"]
    for path in config, os.path.join(lab.dir, "lab.json"):
        with open(path) as f:
            text = f.read()
        with open(path, "w") as f:
            f.write(text.replace(before, cluster[1]))
    lab.ctl("lab", "start", 0, code=0)
    until(lambda: not is_running(host), 60, "the host exits")
    with Client(database.address(database.owner())) as client:
        client.says([b"before", b"after"], "LRANGE", "list", 0, -1)
        client.says(3, "RPUSH", "list", "recovered")


def test(build, _):
    with Lab(build) as lab:
        lab.up("--nodes", 1)
        database = lab.create("jobs", "--memory", "16MiB")
        outage(lab, database)
        recovery(lab, database)


labs.main(test)
