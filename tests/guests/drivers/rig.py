#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""rig.py BUILD_DIR [OPTION]... [PATTERN]...: runs a node on real NIC drivers.

In each case (cases.py), node 2 of a veth lab moves into a QEMU guest. While a client writes, the
node receives ten times as many frames as it has buffers, and then suffers a fault. All three nodes
must finally have every acknowledged write.

--guest BUILD_DIR  the build for the guest, which may be for arm64
--cycles N         sends N times as many frames as the node has buffers, instead of ten
--record           stores the results, and regenerates the manual's table from them
PATTERN            selects the cases whose names match this regular expression

Needs root."""
import argparse
import json
import pathlib
import re
import subprocess
import sys
import time

sys.path[1:1] = map(str, pathlib.Path(__file__).resolve().parents[1:3])
import machine
import table
from cases import CASES, DEVICES
from harness.cabling import config, enable_jumbo, load
from harness.lab import Failed, Lab, expect, main, note, until
from harness.namespaces import isolate
from network import HOST_IP, Guest, Network
from traffic import PORTS, Pinger, send_bursts

NODE_IP = "10.77.0.3"
# An emulated CPU can stall for a long time.
TIMERS = ("heartbeat_us=100000,election_us=1500000,detect_us=8000000,lease_us=8500000,"
          "recover_ms=9000,holddown_ms=9000,slow_ms=20000,slow_factor=0")
# On a busy machine, the default rate of hellos and retransmissions alone saturates that CPU, and
# the receive ring overflows. `lab up` does not accept these timers.
INTERVALS = "[timers]\nhello_us = 500000\nretransmit_us = 200000\nreplay_us = 400000"
# The results of netdev_plan_buffers for one and two workers, with a queue for each.
BUFFERS = {"pci": (8192, 13312), "af_xdp": (9216, 15360), "af_packet": (8192, 8192)}
HUGE_PAGES = 600
START_SECONDS = 90


class Node:
    """The node in the guest."""

    def __init__(self, lab, guest):
        self.lab, self.shell = lab, guest.shell

    def install(self, case, settings):
        text = config(self.lab, 2).read_text().partition("[redis]")[0]
        text = re.sub(r"(?m)^runtime = .*", 'runtime = "/run/node"', text)
        text = text.replace('device = "af_packet:eth0"', settings)
        config(self.lab, 2).write_text(text.replace('"never"', '"auto"'))
        self.shell(f"echo {HUGE_PAGES * (case.pages == 'huge')} > /proc/sys/vm/nr_hugepages")
        self.shell(f"rm -rf /var/tmp /run/node; mkdir -p {self.lab.dir}; cd /host{self.lab.dir}; "
                   f"cp -a node2 cluster.keys {self.lab.dir}; cp node2/node.toml /; cd /")

    def refusal(self):
        output = self.shell("cairnd -c /node.toml --check 2>&1; echo code=$?")
        return "" if output.endswith("code=0\n") else output

    def start(self):
        self.shell("cairnd -c /node.toml < /dev/null > /tmp/log 2>&1 &")

    def stop(self):
        self.shell("kill $!; wait; killall -9 cairn-dataplane 2> /dev/null; true")

    def log(self):
        return self.shell("cat /tmp/log")

    def status(self):
        return json.loads(self.shell("cairnctl status -o json 2> /dev/null; true"))["nodes"][0]

    def counter(self, name):
        return int(self.shell(f"cairnctl metrics | grep 'name=\"{name}\"'").split()[-1])

    def await_serving(self, starts=1):
        """Waits until a dataplane serves that is at least the nth."""
        def serves():
            time.sleep(0.5)
            runs = self.shell("grep -o ' started .*driver=\\|state=SERVING' /tmp/log; true")
            return runs.count("driver=") >= starts and runs.endswith("SERVING\n")

        until(serves, START_SECONDS, "the node serves")
        self.lab.await_state(2, "SERVING", seconds=START_SECONDS)


def check_port(case, status):
    """Returns what the node reports about its port."""
    port = status["ports"][0]
    expect(status["dataplane"]["hugepages"] == (case.pages == "huge"), f"it has {case.pages} pages")
    expect(case.link == "jumbo" or (port["xdp"] or "") == case.xdp, f"XDP is {port['xdp']}")
    expect(port["steering"] in ("none", "flow") or port["fallback"], "a fallback has a reason")
    return {key: port[key] for key in ("xdp", "queues", "steering", "fallback") if port[key]}


def cycle_pool(case, cycles, node, host):
    kind = DEVICES[case.device].kind
    members = 2 if kind == "pci" and case.link == "bond" else 1
    frames = cycles * members * BUFFERS[kind][int(case.workers) - 1]
    before = node.status()
    send_bursts(NODE_IP, host, frames)
    after = node.status()
    expect(after["dataplane"]["pid"] == before["dataplane"]["pid"], "the dataplane keeps running")
    links = [[port["link"] for port in status["ports"]] for status in (before, after)]
    expect(links[0] == links[1], f"no link changes before the fault: {links}")
    counts = {key: after["ports"][0][key] - before["ports"][0][key]
              for key in ("rx_frames", "rx_dropped", "tx_dropped")}
    expect(counts["rx_frames"] >= frames, f"it receives all {frames} frames: {counts}")
    expect(counts["rx_dropped"] == counts["tx_dropped"] == 0, f"it drops no frame: {counts}")
    if after["ports"][0]["steering"] == "flow":
        handed_off = node.counter("port.handed_off")
        expect(handed_off < frames // 8, f"flow rules are reported, but {handed_off} frames moved")
    return check_port(case, after) | {"cycles": cycles} | counts


def inject_fault(case, node, network, host):
    starts = node.log().count(" driver=")
    if case.fault == "flap":
        network.set_link(False)
        until(lambda: case.link == "bond" or "link=down" in node.log(), 60, "the link is reported")
        time.sleep(2)
        network.set_link(True)
    elif case.fault == "reset":
        network.reset()
    else:
        node.shell("killall -9 cairn-dataplane")
        starts += 1
    expect(host.await_answer(), f"the host answers after the {case.fault}")
    node.await_serving(starts)


def exercise(case, cycles, lab, node, network):
    pinger, host = Pinger(NODE_IP), Pinger(HOST_IP)
    until(host.answers, 60, "the host answers")
    node.await_serving()
    with load(lab, "key", pause_seconds=0.25) as progress:
        result = cycle_pool(case, cycles, node, host)
        inject_fault(case, node, network, host)
        until(pinger.answers, START_SECONDS, f"the node answers after the {case.fault}")
        node.await_serving()
        progress()
    if network.has_jumbo_node():
        lab.ctl("kv", "put", "large", "-", "--node", 2, data="v" * 200000, code=0)
        until(lambda: node.status()["ports"][0]["tx_jumbo"] > 0, 30, "jumbo frames leave")
    return result


def start_peers(lab, case, network):
    """Creates the cluster, and leaves node 2 stopped."""
    lab.up("--links", "veth", "--shards", len(PORTS), "--workers", case.workers,
           "--keys", 20000, "--value-bytes", "24MiB", "--wal-bytes", "16MiB", "--timers", TIMERS)
    lab.ctl("lab", "kill", "all", code=0)
    for path in (config(lab, node) for node in range(3)):
        path.write_text(path.read_text().replace("[timers]", INTERVALS))
    for peer in 0, 1:
        if network.has_jumbo_node():
            enable_jumbo(lab, peer)
        lab.ctl("lab", "start", peer, code=0)


def run_case(build, guest, case, cycles):
    network = Network(guest, case)
    with Lab(build) as lab:
        start_peers(lab, case, network)
        node = Node(lab, guest)
        with network.connected(lab.description()["bridge"]):
            node.install(case, network.settings())
            if refusal := node.refusal():
                expect(case.is_refused and "udp:" in refusal, f"it is refused: {refusal}")
                return {"result": "refused"}
            node.start()
            try:
                return {"result": "works", **exercise(case, cycles, lab, node, network)}
            except Failed:
                sys.stderr.write(guest.shell("tail -n 40 /tmp/log; dmesg | tail -n 15"))
                raise
            finally:
                node.stop()


def run_boot(build, guest_build, fetched, cases, cycles):
    """Runs and removes the first cases, until one fails or needs another IOMMU mode. A failure may
    have damaged the guest."""
    isolate()
    with Lab(build) as files:
        iommu = cases[0].iommu
        guest = Guest(files, guest_build, fetched, iommu)
        versions = guest.versions()
        while cases and cases[0].iommu == iommu:
            case, start = cases.pop(0), time.monotonic()
            try:
                result = run_case(build, guest, case, cycles)
            except (Failed, subprocess.TimeoutExpired) as failure:
                result = {"result": "fails", "reason": str(failure)}
            note(f"{case.name}: {json.dumps(result)} ({time.monotonic() - start:.0f} s)")
            yield case.name, result | versions
            if result["result"] == "fails":
                return


def test(build, args):
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--guest", default=build)
    parser.add_argument("--cycles", type=int, default=10)
    parser.add_argument("--record", action="store_true")
    parser.add_argument("patterns", nargs="*", default=[""])
    options = parser.parse_intermixed_args(args)
    guest_build = pathlib.Path(options.guest).resolve()
    cases = [case for case in CASES if case.architecture == machine.architecture_of(guest_build)[0]
             and any(re.search(pattern, case.name) for pattern in options.patterns)]
    expect(cases, f"no case matches {options.patterns}: see cases.py")
    fetched, failed = machine.fetch(guest_build), []
    pending = sorted(cases, key=lambda case: case.iommu)
    while pending:
        for name, result in run_boot(build, guest_build, fetched, pending, options.cycles):
            if options.record:
                table.record(name, result)
            if result["result"] == "fails":
                failed.append(name)
    expect(not failed, f"{len(failed)} of {len(cases)} cases fail: {' '.join(failed)}")


main(test)
