#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""cables.py BUILD_DIR: direct cables, jumbo frames and af_packet rings. Needs root."""
import itertools
import os
import signal
import socket
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.cabling import add_setting, enable_jumbo, epoch, load, run
from harness.lab import Lab, expect, main, note, until
from harness.namespaces import isolate

OPTIONS = ("--shards", 2, "--workers", 2, "--keys", 50000, "--wal-bytes", "32MiB", "--timers",
           "election_us=1000000,detect_us=1500000,lease_us=2000000,recover_ms=2000,slow_factor=0")


def ports(lab, *args):
    return lab.ctl("nic", "status", "-o", "json", *args, code=0).json()["ports"]


def port(lab, node, name):
    return next(p for p in ports(lab, *lab.socket(node)) if p["device"] == f"af_packet:{name}")


def await_mesh(lab):
    until(lambda: [p["link"] for p in ports(lab)] == ["up"] * 9, 30, "all ports are up")
    lab.serving(60)


def inside(lab, node, command):
    run(f"ip netns exec {lab.description()['netns'][node]} {command}")


def plug(lab, a, b):
    inside(lab, a, f"ip link add to{b} type veth peer name to{a} "
           f"netns {lab.description()['netns'][b]}")
    inside(lab, a, f"ip link set to{b} mtu 9000 up")
    inside(lab, b, f"ip link set to{a} mtu 9000 up")


def outlast_detection(progress):
    end = time.monotonic() + 3
    while time.monotonic() < end:
        progress()


def shared_memory(lab):
    lab.up("--links", "mesh", *OPTIONS)
    await_mesh(lab)
    lab.ctl("lab", "partition", "0|1|2", code=0)
    for node in range(2):  # node 0 only listens, and node 1 also connects
        lab.ctl("lab", "kill", node, code=0)
        lab.ctl("lab", "start", code=0)
        await_mesh(lab)
    with load(lab, "memif"):
        note("a memif mesh reconnects and replicates without the switch")
    lab.ctl("lab", "down", code=0)


def cable_up(lab):
    lab.up("--links", "veth", *OPTIONS)
    lab.ctl("lab", "kill", "all", code=0)
    for a, b in itertools.combinations(range(3), 2):
        plug(lab, a, b)
    for a, b in itertools.permutations(range(3), 2):
        add_setting(lab, a, f'addr = "10.77.0.{b + 1}"', f'device = "af_packet:to{b}"')
    for node in range(3):
        enable_jumbo(lab, node)
    lab.ctl("lab", "start", code=0)
    await_mesh(lab)


def jumbo_frames(lab):
    def bundled():
        before = port(lab, 1, "to0")
        lab.ctl("kv", "put", "large", "-", "--node", 0, data=value, code=0)
        frames = port(lab, 1, "to0")["rx_frames"] - before["rx_frames"]
        arrived = port(lab, 1, "to0")["rx_bytes"] - before["rx_bytes"]
        return arrived > len(value) and 0 < frames < len(value) / 1500

    value = os.urandom(400000).hex()
    until(bundled, 30, "a value arrives in fewer frames than the standard MTU allows")
    inside(lab, 1, "ip link set to0 mtu 1500")  # node 0 is not notified
    lab.ctl("kv", "put", "large", "-", "--node", 0, data=value[::-1], code=0)
    expect(lab.ctl("kv", "get", "large", "--node", 1, code=0).out.strip() == value[::-1],
           "the value crosses a path that has stopped carrying jumbo frames")
    inside(lab, 1, "ip link set to0 mtu 9000")


def cuts_with_fallback(lab):
    before = epoch(lab)
    with load(lab, "fallback") as progress:
        inside(lab, 0, "ip link set to1 down")
        outlast_detection(progress)
        until(lambda: "10.77.0.1 on af_packet:to0 is down" in str(lab.status()), 10,
              "node 1 warns about the cable")
        expect('cairn_port_up{device="af_packet:to0"} 0' in
               lab.ctl("metrics", *lab.socket(1), code=0).out, "the metric shows the cut")
        inside(lab, 0, "ip link del to1")
        plug(lab, 0, 1)
        await_mesh(lab)
    expect(epoch(lab) == before, "no node was excluded")


def cut_without_fallback(lab):
    for node in range(3):
        run(f"bridge link set dev {lab.description()['bridge']}-v{node} isolated on")
    before = epoch(lab)
    with load(lab, "switchless") as progress:
        outlast_detection(progress)
        expect(epoch(lab) == before, "the cables alone keep the cluster together")
        inside(lab, 1, "ip link set to2 down")
        outlast_detection(progress)
        inside(lab, 1, "ip link set to2 up")
        await_mesh(lab)


def missing_cable(lab):
    lab.ctl("lab", "kill", 2, code=0)
    inside(lab, 2, "ip link del to0")
    for node in range(3):
        run(f"bridge link set dev {lab.description()['bridge']}-v{node} isolated off")
    lab.ctl("lab", "start", code=0)
    lab.serving(60)
    expect(port(lab, 2, "to0")["link"] == "missing", "the node serves without one of its cables")


def ring_overflow(lab):
    def send_while_frozen(address):
        pid = lab.pid("cairn-dataplane", 0)
        os.kill(pid, signal.SIGSTOP)
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
            for _ in range(4000):
                s.sendto(b"x", (address, 7400))
        os.kill(pid, signal.SIGCONT)
        seen = port(lab, 0, "eth0")["rx_frames"]
        until(lambda: port(lab, 0, "eth0")["rx_frames"] > seen, 10, "the statistics are updated")
        return port(lab, 0, "eth0")["rx_dropped"]

    for address in "10.77.0.1", "10.77.0.99":
        run(f"ip neigh replace {address} lladdr 02:ca:1a:00:00:01 "
            f"dev {lab.description()['bridge']}")
    expect(send_while_frozen("10.77.0.99") == 0, "traffic for other addresses is filtered out")
    expect(send_while_frozen("10.77.0.1") > 1000, "frames that overflow the ring are counted")


def test(build, _args):
    isolate()
    with Lab(build) as lab:
        for step in (shared_memory, cable_up, jumbo_frames, cuts_with_fallback,
                     cut_without_fallback, missing_cable, ring_overflow):
            note(step.__name__)
            step(lab)
        note(lab.ctl("nic", "status", "-o", "table", code=0).out)


main(test)
