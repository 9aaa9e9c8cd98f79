#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""secure.py BUILD_DIR: a cluster of the last release is upgraded, secured, encrypted and rotated,
one node at a time, as docs/guides/authentication.md describes. Clients increment a counter
throughout. No request may fail, and the counter must equal the number of requests."""
import os
import signal
import subprocess
import sys
import threading
from collections import Counter
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
import release
from harness import libcairn
from harness.lab import Lab, expect, main, note, until

NODES = range(3)


class Client(threading.Thread):
    """One libcairn handle with default options, which never repeats a failed request."""

    def __init__(self, lab, build, credential=""):
        super().__init__(daemon=True)
        self.lib = libcairn.library(build)
        self.statuses, self.done = Counter(), threading.Event()
        os.environ["CAIRN_KEY"] = credential
        self.handle = libcairn.connect(self.lib, libcairn.endpoints_of(lab))
        self.start()

    def run(self):
        result = libcairn.Outcome()
        while not self.done.wait(0.001):
            status = self.lib.cairn_incr(self.handle, libcairn.Key(b"app/n", 5), 1, result)
            self.statuses[status] += 1

    def stop(self):
        self.done.set()
        self.join()


class Cluster(Lab):
    clients = ()

    def settle(self, step):
        self.serving(60)
        for client in filter(Client.is_alive, self.clients):
            goal = client.statuses[0] + 50
            until(lambda: client.statuses[0] > goal, 30, f"progress after {step}")
            expect(set(client.statuses) == {0}, f"{step}: statuses {client.statuses}")

    def restart(self, node):
        self.ctl("node", "drain", node, code=0)
        pid = self.pid("cairnd", node)
        expect(pid in self.processes(), f"node {node} is running")
        os.kill(pid, signal.SIGTERM)
        until(lambda: pid not in self.processes(), 20, f"node {node} has stopped")
        self.ctl("lab", "start", node, code=0)
        self.ctl("node", "undrain", node, code=0)
        self.settle(f"the restart of node {node}")

    def change(self, *command):
        self.ctl(*command, *self.socket(0), code=0)
        self.settle(" ".join(command))


def test(build, _args):
    build = os.path.abspath(build)
    old = release.build(release.releases()[-1][0], build)
    for target in "dataplane/client/cairn-example", "mgmt/cairn-redis":
        if not os.path.exists(os.path.join(old, target)):
            subprocess.run(["ninja", "-C", old, target], check=True, capture_output=True)
    with Cluster(old) as lab:
        lab.up("--no-auth", "--shards", 2, "--keys", 20000, "--wal-bytes", "32MiB")
        lab.ctl_path = os.path.join(build, "mgmt", "cairnctl")
        lab.clients = [Client(lab, old)]
        for node in NODES:
            lab.restart(node)
        expect("CAIRN-0160" in lab.ctl("status", code=0).err, "a notice while there are no keys")
        lab.ctl("keys", "new", lab.path("keys0"), "--nodes", "optional", code=0)
        for node in NODES:
            path, config = lab.path(f"keys{node}"), Path(lab.dir, f"node{node}", "node.toml")
            lab.ctl("keys", "install", lab.path("keys0"), "--file", path, code=0)
            setting = f'[cluster]\nkeys = "{path}"'
            config.write_text(config.read_text().replace("[cluster]", setting))
            lab.restart(node)
        key = lab.path("app.key")
        lab.change("keys", "set", "--nodes", "required")
        lab.change("client", "add", "app", "--read", "app/", "--write", "app/", "--out", key)
        lab.clients.append(Client(lab, build, key))
        lab.clients[0].stop()
        lab.change("keys", "set", "--clients", "required", "--encrypt", "yes")
        lab.change("keys", "rotate")
        lab.change("keys", "retire")
        lab.change("client", "rotate", "app", "--out", key + "2")
        os.replace(key + "2", key)
        lab.change("client", "retire", "app")
        lab.clients[1].stop()
        statuses = sum((client.statuses for client in lab.clients), Counter())
        stored = int(lab.ctl("redis", "get", "app/n", code=0).out)
        expect(statuses == {0: stored}, f"the counter is {stored} after {statuses}")
        note(f"{stored} requests, none failed")


main(test)
