#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""guide.py BUILD_DIR: following docs/getting-started.md yields a HEALTHY cluster. The
configuration and the number of huge pages are those of the page; sizes are smaller here, and timers
are those of a lab, since three nodes share the cores. Needs root."""
import os
import re
import subprocess
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lab import ENGINE, Failed, Lab, expect, main, note, until  # noqa: E402

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", "..", ".."))
PAGES = "/proc/sys/vm/nr_hugepages"
TIMERS = """
[timers]
heartbeat_us = 50000
election_us = 1500000
lease_us = 3000000
detect_us = 2000000
recover_ms = 4000
holddown_ms = 4000
slow_ms = 4000
"""
SMALLER = {'"4GiB"': '"16MiB"', '"16GiB"': '"64MiB"'}


def read_guide():
    """(configuration of the first node, huge pages)"""
    with open(os.path.join(ROOT, "docs/getting-started.md"), encoding="utf-8") as f:
        text = f.read()
    config = re.search(r"^    \[node\]\n(?:(?:    .*)?\n)+", text, re.M)
    pages = re.search(r"^    echo vm\.nr_hugepages=(\d+) > /etc/sysctl.d/", text, re.M)
    expect(config and pages, "the guide has a configuration, and reserves huge pages")
    return re.sub(r"^    ", "", config[0], flags=re.M), int(pages[1])


class Node:
    """A machine: its network has the port eth1 alone."""

    def __init__(self, lab, config, number):
        self.lab, self.space = lab, f"cairn-guide{os.getpid()}n{number}"
        self.home = os.path.join(lab.dir, str(number))
        os.makedirs(self.home + "/data")
        self.config = self.home + "/node.toml"
        for old, new in {**SMALLER, "id = 0 ": f"id = {number} ", '"/var/lib/cairn"':
                         f'"{self.home}/data"\nruntime = "{self.home}/run"',
                         "/etc/cairn/cluster.keys": lab.path("cluster.keys"),
                         "10.77.0.1/24": f"10.77.0.{number + 1}/24"}.items():
            expect(old in config, f"the guide has {old}")
            config = config.replace(old, new, 1)
        with open(self.config, "w", encoding="utf-8") as f:
            f.write(config + TIMERS)

    def run(self, program, *args, code=0):
        done = subprocess.run(["ip", "netns", "exec", self.space, f"{self.lab.bin}/{program}",
                               *args], capture_output=True, text=True, timeout=120, check=False,
                              env=dict(self.lab.env, CAIRN_SOCKET=self.home + "/run/cairnd.sock"))
        expect(code is None or done.returncode == code, f"{done}")
        return done

    def start(self):
        with open(self.home + "/log", "w", encoding="utf-8") as log:
            self.lab.children.append(subprocess.Popen(
                ["ip", "netns", "exec", self.space, f"{self.lab.bin}/cairnd", "-c", self.config],
                stderr=log))


def pages_of(node):
    """What --check says that it takes."""
    said = node.run("cairnd", "-c", node.config, "--check").stderr
    found = re.search(r"this node needs (\d+);.*\n  fix: echo vm\.nr_hugepages=\1 ", said)
    expect(found, f"it counts the huge pages: {said}")
    return int(found[1])


def reserves_enough(lab, config, pages):
    """For the sizes of the page. --check tells the number only while the machine has fewer."""
    whole = lab.path("guide.toml")
    with open(whole, "w", encoding="utf-8") as f:
        f.write(config.replace("/etc/cairn/cluster.keys", lab.path("cluster.keys")))
    said = subprocess.run([f"{lab.bin}/cairnd", "-c", whole, "--check"], capture_output=True,
                          text=True, check=False).stderr
    expect(f"needs {pages};" in said, f"the guide reserves {pages}: {said}")


def is_healthy(nodes):
    """But for what is slow about the disk of the machine that this is tried on."""
    done = nodes[0].run("cairnctl", "health", code=None)
    reasons = set(re.findall(r"CAIRN-\d+", done.stderr))
    return done.stdout.strip() in ("HEALTHY", "WARNINGS") and reasons <= {"CAIRN-0110"}


def play(lab, nodes, switch):
    ip = ["ip", "-n", switch]
    subprocess.run(["ip", "netns", "add", switch], check=True)
    subprocess.run([*ip, "link", "add", "br0", "up", "type", "bridge"], check=True)
    for number, node in enumerate(nodes):
        subprocess.run(["ip", "netns", "add", node.space], check=True)
        subprocess.run([*ip, "link", "add", f"n{number}", "type", "veth", "peer", "name", "eth1",
                        "netns", node.space], check=True)
        subprocess.run([*ip, "link", "set", f"n{number}", "master", "br0", "up"], check=True)
        for link in "lo", "eth1":
            subprocess.run(["ip", "-n", node.space, "link", "set", link, "up"], check=True)
    wanted = sum(pages_of(node) for node in nodes)
    with open(PAGES, "w", encoding="ascii") as f:
        f.write(str(wanted))
    for node in nodes:
        node.run("cairnctl", "cluster", "init", "--config", node.config, "--engine", ENGINE)
        node.start()
    until(lambda: is_healthy(nodes), 60, "HEALTHY")
    nodes[0].run("cairnctl", "kv", "put", "greeting", "hello")
    note(f"guide: HEALTHY with {wanted} huge pages")
    for child in lab.children:
        child.terminate()
        child.wait(30)


def test(build, _args):
    if os.geteuid() != 0:
        raise Failed("namespaces and huge pages need root: this test did not run")
    config, pages = read_guide()
    with open(PAGES, encoding="ascii") as f:
        before = f.read()
    switch = f"cairn-guide{os.getpid()}"
    with Lab(build) as lab:
        lab.ctl("keys", "new", lab.path("cluster.keys"), code=0)
        nodes = [Node(lab, config, number) for number in range(3)]
        try:
            with open(PAGES, "w", encoding="ascii") as f:
                f.write("0")
            reserves_enough(lab, config, pages)
            play(lab, nodes, switch)
        finally:
            for child in lab.children:
                if child.poll() is None:
                    child.terminate()
                    child.wait(30)
            with open(PAGES, "w", encoding="ascii") as f:
                f.write(before)
            for space in [switch] + [node.space for node in nodes]:
                subprocess.run(["ip", "netns", "del", space], check=False)


main(test)
