#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""ports.py BUILD_DIR: interfaces that are missing at the start, vanish and return under a running
node, with another address. Through packet sockets the same process goes on; through AF_XDP, on
all queues of the interface, the next one does. Needs root."""
import json
import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, Failed, Lab, expect, main, note, until

CONFIG = """[node]
id = 0
data = "{home}/data"
runtime = "{home}/run"
[cluster]
id = "9087"
keys = "none"
[cpu]
workers = 2
[memory]
keys_max = 10000
value_bytes = "8MiB"
[net]
device = "{kind}:eth0"
address = "10.98.0.1/24"
[storage]
wal_bytes = "8MiB"
"""
QUEUES = "2"


class Node:
    """One node in a network namespace of its own, and a namespace of kernel clients beside it."""

    def __init__(self, lab, kind):
        self.lab, self.daemon = lab, None
        self.inner, self.outer = f"cairn-port{os.getpid()}n", f"cairn-port{os.getpid()}c"
        self.home = os.path.join(lab.dir, kind)
        os.makedirs(self.home)
        self.config = os.path.join(self.home, "node.toml")
        with open(self.config, "w") as f:
            f.write(CONFIG.format(home=self.home, kind=kind))

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def start(self):
        for space in (self.inner, self.outer):
            self.run("ip", "netns", "add", space)
            self.run("ip", "-n", space, "link", "set", "lo", "up")
        self.run(self.program("cairnutil"), "format", "--engine", ENGINE, "-c", self.config)
        with open(os.path.join(self.home, "cairnd.log"), "w") as log:
            self.daemon = subprocess.Popen(["ip", "netns", "exec", self.inner,
                                            self.program("cairnd"), "-c", self.config], stderr=log)

    def __exit__(self, *_):
        try:
            if self.daemon:
                self.daemon.terminate()
                self.daemon.wait(30)
        finally:
            for space in (self.inner, self.outer):
                self.run("ip", "netns", "del", space, check=False)

    def program(self, name):
        return os.path.join(self.lab.bin, name)

    def run(self, *args, check=True):
        done = subprocess.run(args, capture_output=True, text=True, timeout=60, check=False)
        expect(done.returncode == 0 or not check, f"{done}")
        return done

    def client(self, *args, check=True):
        return self.run("ip", "netns", "exec", self.outer, self.program("cairnctl"), "kv",
                        args[0], "-e", "10.98.0.1:7400", *args[1:], check=check).stdout

    def own_client(self, *args):
        """On the node's own machine."""
        return self.run("ip", "netns", "exec", self.inner, "env",
                        f"CAIRN_SOCKET={self.home}/run/cairnd.sock", f"CAIRN_LAB_DIR={self.home}",
                        self.program("cairnctl"), "kv", *args).stdout.strip()

    def ask(self, what):
        done = self.run("curl", "-s", "--unix-socket", f"{self.home}/run/cairnd.sock",
                        f"http://node/v1/{what}", check=False)
        return json.loads(done.stdout) if done.returncode == 0 and done.stdout else {}

    def named(self):
        """The warning that names the interface."""
        return [w for w in self.ask("status").get("warnings", [])
                if w["id"] == "CAIRN-0209" and "eth0" in w["text"]]

    def serves(self):
        return self.ask("status").get("state") == "SERVING" and not self.named()

    def pid(self):
        return self.ask("status")["dataplane"]["pid"]

    def plug(self, mac):
        self.run("ip", "-n", self.outer, "link", "add", "eth0", "numrxqueues", QUEUES,
                 "numtxqueues", QUEUES, "type", "veth", "peer", "name", "eth0", "address", mac,
                 "numrxqueues", QUEUES, "numtxqueues", QUEUES, "netns", self.inner)
        self.run("ip", "-n", self.outer, "addr", "add", "10.98.0.254/24", "dev", "eth0")
        for space in (self.inner, self.outer):
            self.run("ip", "netns", "exec", space, "ethtool", "-L", "eth0", "rx", QUEUES, "tx",
                     QUEUES, check=False)
            self.run("ip", "-n", space, "link", "set", "eth0", "up")

    def unplug(self):
        self.run("ip", "-n", self.inner, "link", "del", "eth0")


def many_keys(node, value):
    """From so many ports of the client that every queue of the interface gets some."""
    for i in range(12):
        node.client("put", f"key{i}", value)
        expect(node.client("get", f"key{i}").strip() == value, f"{value} is read")


def goes_and_comes(lab, kind, same_process):
    with Node(lab, kind) as node:
        until(node.named, 20, "the missing interface is named")
        expect(node.ask("status")["state"] == "STARTING", "and waited for")
        node.plug("02:00:00:00:00:01")
        until(node.serves, 20, "the node serves on the interface that was made later")
        many_keys(node, "before")
        expect(node.own_client("get", "key0") == "before", "its own machine reads, too")
        pid = node.pid()
        node.unplug()
        until(node.named, 20, "the interface that vanished is named")
        node.plug("02:00:00:00:00:02")
        until(node.serves, 20, "the node serves on the new interface")
        expect(node.client("get", "key0").strip() == "before", "nothing is lost")
        many_keys(node, "after")
        node.own_client("put", "own", "after")
        expect(node.client("get", "own").strip() == "after", "and writes")
        if same_process:
            until(lambda: node.ask("counters")["counters"]["port.link_restarts"] == 1, 5,
                  "it is counted, once")
        expect((node.pid() == pid) == same_process, f"{kind}: the process: {pid}, {node.pid()}")
        events = [e["event"] for e in node.ask("events")["events"]]
        expect("port_missing" in events and "port_back" in events, f"events: {events}")
        note(f"{kind}: an interface came, vanished and returned")


def test(build, _args):
    if os.geteuid() != 0:
        raise Failed("namespaces and veth need root: this test did not run")
    with Lab(build) as lab:
        os.makedirs(lab.dir)
        goes_and_comes(lab, "af_packet", True)
        goes_and_comes(lab, "af_xdp", False)


main(test)
