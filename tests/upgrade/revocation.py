#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""revocation.py BUILD_DIR [BUILD_DIR_OF_PREVIOUS_RELEASE]: a revoked client stays revoked through
an upgrade, restarts, a partition, stale copies, a restore, an unsafe recovery and a node
replacement. Each node has its own key file, as on separate machines."""
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
import release
from harness.lab import ENGINE, Lab, expect, main, note, until


class Cluster(Lab):
    def __init__(self, build):
        super().__init__(build)
        self.live, self.revoked, self.served = [0, 1, 2], [], []
        self.done = threading.Event()

    def file(self, node):
        return Path(self.dir, f"node{node}", "cluster.keys")

    def at(self, node, *words, code=0):
        return self.ctl(*words, *self.socket(node), code=code)

    def add(self, node, name):
        self.at(node, "client", "add", name, "--read", "app/", "--write", "app/", "--out",
                self.path(name))

    def put(self, name, node):
        """Bypasses the recorded history, because a revoked client's outcome may be unknown."""
        return subprocess.run([self.ctl_path, "kv", "put", f"app/{name}", "x", "--node", str(node),
                               "--timeout", "500ms"], capture_output=True, check=False,
                              env=dict(self.env, CAIRN_KEY=self.path(name))).returncode

    def remove(self, node, name):
        self.at(node, "client", "remove", name)
        self.revoked.append(name)

    def probe(self):
        """Keeps trying the most recently revoked client on the node that will miss that."""
        while not self.done.wait(0.05):
            self.served += [name for name in self.revoked[-1:] if self.put(name, 2) == 0]

    def verify(self, step):
        until(lambda: self.ctl("health", "--full").code in (0, 8), 60, f"{step}: full health")
        for node in self.live:
            until(lambda: self.put("good", node) == 0, 20, f"{step}: node {node} serves")
            for name in self.revoked:
                expect(self.put(name, node) != 0, f"{step}: node {node} served {name}")
        expect(not self.served, f"{step}: node 2 served {self.served}")
        note(f"{step}: {len(self.revoked)} clients are still revoked")

    def warnings(self, node):
        status = self.at(node, "api", "/v1/status").json()
        return {warning["id"] for warning in status["warnings"]}

    def restart(self, node):
        self.ctl("lab", "kill", node, code=0)
        self.ctl("lab", "start", node, code=0)

    def config(self, node):
        return Path(self.dir, f"node{node}", "node.toml")

    def format(self, node, *options):
        """Discards only the logs, as the recovery procedures do."""
        for log in Path(self.dir, f"node{node}").rglob("stream-*"):
            log.unlink()
        self.ctl("cluster", "init", "--engine", ENGINE, "--config", self.config(node), *options,
                 code=0)

    def discard_file(self, node):
        until(lambda: "CAIRN-0010" in self.warnings(node), 20, "a warning about the ignored file")
        self.ctl("keys", "install", "-", *self.socket(node),
                 data=self.at(node, "keys", "export").out, code=0)
        until(lambda: "CAIRN-0010" not in self.warnings(node), 20, "the warning has cleared")


def upgrade(lab, build):
    """Node 2 is down during a revocation, and is upgraded with its outdated file."""
    for node in lab.live:
        shutil.copy(Path(lab.dir, "cluster.keys"), lab.file(node))
        config = lab.config(node)
        config.write_text(config.read_text().replace(f"{lab.dir}/cluster.keys",
                                                     str(lab.file(node))))
    lab.restart("all")
    for name in ("good", "before", "added", "down", "apart", "restored", "recovered",
                 "replaced"):
        lab.add(0, name)
    shutil.copy(lab.file(0), lab.path("stale"))
    lab.verify("the previous release")
    lab.ctl("lab", "kill", 2, code=0)
    lab.remove(0, "before")
    lab.ctl("lab", "kill", "all", code=0)
    lab.ctl_path = os.path.join(build, "mgmt", "cairnctl")
    lab.ctl("lab", "start", code=0)
    lab.verify("upgrade")


def restarts(lab):
    lab.ctl("lab", "kill", 2, code=0)
    lab.remove(0, "down")
    lab.at(1, "keys", "rotate")
    lab.error("CAIRN-0631", 5, "keys", "retire", *lab.socket(1))
    lab.ctl("lab", "start", 2, code=0)
    lab.verify("a node that was down")
    lab.ctl("lab", "kill", "all", code=0)
    for node in lab.live:
        shutil.copy(lab.path("stale"), lab.file(node))
    lab.ctl("lab", "start", code=0)
    lab.verify("a restart with stale files")
    for node in lab.live:
        until(lambda: "client down" not in lab.file(node).read_text(), 20, "a rewritten file")


def partition(lab):
    """The cairnd of node 1 is stopped, which must not keep that node from voting."""
    daemon = lab.pid("cairnd", 1)
    lab.ctl("lab", "partition", "0,1|2", code=0)
    lab.error("CAIRN-0638", 7, "client", "grant", "apart", "--read", "more/", *lab.socket(2))
    lab.error("CAIRN-0638", 7, "client", "remove", "absent", *lab.socket(2))
    expect("more/" not in lab.at(2, "client", "list").out, "only what is in force is listed")
    os.kill(daemon, signal.SIGSTOP)
    try:
        lab.remove(0, "apart")
    finally:
        os.kill(daemon, signal.SIGCONT)
    lab.ctl("lab", "partition", "off", code=0)
    lab.verify("a partition with an administrator on each side")
    lab.discard_file(2)


def second_administrator(lab):
    for number in range(10):
        lab.ctl("client", "add", f"c{number}", "--read", "c/", "--out", "-", "--file",
                lab.path("stale"), code=0)
    lab.error("CAIRN-0636", 5, "keys", "install", lab.path("stale"), *lab.socket(2))
    shutil.copy(lab.path("stale"), lab.file(2))
    until(lambda: "CAIRN-0010" in lab.warnings(2), 20, "a warning about the ignored file")
    lab.verify("a stale copy with a higher serial")
    lab.at(2, "client", "grant", "good", "--read", "more/")


def restore(lab):
    lab.ctl("backups", "export", lab.path("backup"), code=0)
    lab.ctl("lab", "kill", "all", code=0)
    shutil.copy(lab.path("stale"), lab.file(2))
    for node in lab.live:
        lab.format(node, "--for-backup", lab.path("backup"))
    lab.ctl("lab", "start", code=0)
    lab.ctl("backups", "restore", lab.path("backup"), code=0)
    lab.remove(1, "restored")
    lab.verify("a restore with a stale file on one node")
    lab.discard_file(2)


def unsafe_recovery(lab):
    """The nodes that rejoin have higher ballots than the survivor, but lack its revocation."""
    lab.ctl("lab", "kill", 1, code=0)
    for number in range(3):
        lab.at(0, "client", "grant", "good", "--read", f"lost{number}/")
    lab.ctl("lab", "kill", "all", code=0)
    out = subprocess.run([Path(lab.ctl_path).with_name("cairnutil"), "recover", "--unsafe",
                          "--config", lab.config(1), "--confirm", "lab"], text=True,
                         stdout=subprocess.PIPE, check=True).stdout
    before, after = lab.description()["cluster"], re.search(r"new cluster id: (\w{16})", out)[1]
    for path in Path(lab.dir, "lab.json"), *map(lab.config, lab.live):
        path.write_text(path.read_text().replace(before, after))
    lab.ctl("lab", "start", 1, code=0)
    lab.remove(1, "recovered")
    for node in 0, 2:
        lab.format(node, "--join")
        lab.ctl("lab", "start", node, code=0)
        lab.ctl("node", "register", f"node{node}", "--address", f"10.77.0.{node + 1}", "--id", node,
                code=0)
        lab.discard_file(node)
    lab.verify("an unsafe recovery")


def stopped_node(lab):
    """A revocation on a stopped node is not reported as complete."""
    lab.at(2, "node", "stop")
    lab.error("CAIRN-0638", 7, "client", "remove", "added", *lab.socket(2))
    lab.error("CAIRN-0638", 7, "client", "remove", "added", *lab.socket(2))
    lab.at(2, "node", "start")
    until(lambda: "added" not in lab.at(1, "client", "list").out, 30, "the change is adopted")


def replacement(lab):
    """The new node starts with a key file from before the last revocation."""
    shutil.copy(lab.file(0), Path(lab.dir, "cluster.keys"))
    lab.ctl("lab", "kill", 0, code=0)
    lab.remove(1, "replaced")
    lab.ctl("lab", "add", "--replaces", 0, code=0)
    lab.live = [1, 2, 3]
    lab.verify("a replacement")


def missed_rotation(lab):
    lab.ctl("lab", "kill", 2, code=0)
    lab.at(3, "keys", "retire", "--force")
    lab.at(3, "keys", "rotate")
    lab.at(1, "keys", "retire", "--force")
    lab.ctl("lab", "start", 2, "--wait", "1s")
    until(lambda: "CAIRN-0161" in lab.warnings(1), 30, "node 2 is cut off")
    lab.ctl("keys", "install", "-", "--force", *lab.socket(2),
            data=lab.at(1, "keys", "export").out, code=0)
    lab.verify("a missed rotation")


def test(build, args):
    build = os.path.abspath(build)
    old = args[0] if args else release.build_targets(release.previous(build), build,
                                                     "mgmt/cairn-redis")
    with Cluster(old) as lab:
        lab.up("--secure", "--shards", 2, "--keys", 20000, "--wal-bytes", "32MiB")
        prober = threading.Thread(target=lab.probe)
        prober.start()
        try:
            upgrade(lab, build)
            for part in (restarts, partition, second_administrator, restore, unsafe_recovery,
                         replacement, missed_rotation, stopped_node):
                part(lab)
        finally:
            lab.done.set()
            prober.join()


main(test)
