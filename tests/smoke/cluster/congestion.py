#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""congestion.py BUILD_DIR [PART...]: a routed lab behind links of 10 Mbit/s with a 100 ms queue.

It needs root. tests/unit/dataplane/test_congestion.c covers long round trips, in virtual time.
"""
import json
import os
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness import namespaces
from harness.lab import Lab, expect, main, note, until

TIMERS = "lab,lease_us=1000000,detect_us=800000,election_us=600000"
HOSTS = 1, 2, 3, 254  # in 10.77.0.0/24: the nodes and the client


class RoutedLab(Lab):
    def namespace(self, name):
        return f"cairn-{self.description()['tag']}-{name}"

    def router(self, program, *args):
        return subprocess.check_output([program, "-n", self.namespace("r"), *args], text=True)

    def narrow(self, host):
        self.router("tc", "qdisc", "replace", "dev", f"to{host}", "root", "tbf", "rate", "10mbit",
                    "burst", "16k", "latency", "100ms")

    def traffic(self, direction, *hosts):
        """The bytes that the router has received from these hosts (rx), or sent to them (tx)."""
        return sum(link["stats64"][direction]["bytes"]
                   for link in json.loads(self.router("ip", "-s", "-j", "link"))
                   if link["ifname"] in [f"to{host}" for host in hosts])

    def expect_no_exclusion(self):
        self.await_word("HEALTHY", seconds=90)
        for path in Path(self.dir).glob("node*/cairnd.log"):
            expect("dataplane_left_out" not in path.read_text(), f"{path.parent.name} was excluded")

    def write(self, count):
        """Returns the bytes that all hosts send per write. Every write must succeed."""
        before = self.traffic("rx", *HOSTS)
        self.ctl("kv", "import", "-", "--window", 1000, code=0,
                 data="".join(f"f/{n}\t{n:0100}\n" for n in range(count)))
        return (self.traffic("rx", *HOSTS) - before) / count


def writes(lab):
    free = lab.write(40000)
    for name, hosts in ("one link", [3]), ("all links", HOSTS):
        for host in hosts:
            lab.narrow(host)
        began, narrow = time.monotonic(), lab.write(40000)
        note(f"{name}: {narrow:.0f} bytes per write against {free:.0f} ({narrow / free:.2f}), "
             f"in {time.monotonic() - began:.1f} s")
        # The ratio depends on the machine's load, and a collapse makes it 3 or more. The unit
        # test has the exact bound.
        expect(narrow <= 1.7 * free, "congestion multiplies the traffic")
        expect("UNKNOWN" not in Path(lab.histories[lab.dir]).read_text(), "a write has timed out")
        lab.expect_no_exclusion()


def tcp_share(lab, size):
    """Sends that many bytes to node 2's host, and returns their share of its link meanwhile."""
    with open("/proc/self/ns/net", "rb") as own:
        namespaces.enter_network(f"/run/netns/{lab.namespace('n2')}")
        listener = socket.create_server(("10.77.0.3", 0))
        namespaces.enter_network(f"/proc/self/fd/{own.fileno()}")
    with listener, socket.create_connection(listener.getsockname()) as sender:
        before = lab.traffic("tx", 3)
        threading.Thread(target=sender.sendall, args=(bytes(size),), daemon=True).start()
        with listener.accept()[0] as receiver:
            received = len(receiver.recv(size, socket.MSG_WAITALL))
    return received / (lab.traffic("tx", 3) - before)


def catch_up(lab):
    lab.ctl("lab", "kill", 2, code=0)
    lab.ctl("kv", "put", "first", "write", "--timeout", "30s", code=0)
    lab.write(100000)
    lab.narrow(3)
    before = lab.traffic("tx", 3)
    lab.ctl("lab", "start", 2, "-w", "1s")
    until(lambda: lab.traffic("tx", 3) > before + (2 << 20), 60, "the catch-up is running")
    share = tcp_share(lab, 4 << 20)
    note(f"TCP has {share:.0%} of the link")
    expect(lab.word() != "HEALTHY", "the catch-up ended before the TCP flow")
    expect(share >= 0.25, "the catch-up starves the TCP flow")
    lab.expect_no_exclusion()


PARTS = {"writes": (writes, 4), "shards": (writes, 16), "catch_up": (catch_up, 4)}


def test(build, args):
    if os.geteuid() != 0:
        note("skipped: needs root")
        return 77
    namespaces.isolate()
    for name in args or PARTS:
        part, shards = PARTS[name]
        with RoutedLab(build) as lab:
            note(name)
            lab.up("--links", "routed", "--shards", shards, "--timers", TIMERS)
            part(lab)
    return 0


main(test)
