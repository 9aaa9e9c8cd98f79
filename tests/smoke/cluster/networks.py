#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""networks.py BUILD_DIR: nodes on networks as they are: a cloud's small frames, one link with
smaller ones, a VLAN, a router between two subnets. In a network of its own; needs root."""
import os
import re
import socket
import struct
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Failed, Lab, expect, main, note, until

LARGEST = 848
ETH_P_ALL, SOL_PACKET, PACKET_AUXDATA = 3, 263, 8


def ip(*args, node=None, lab=None):
    inside = ["ip", "netns", "exec", f"cairn-{tag(lab)}-n{node}"] if node is not None else []
    done = subprocess.run([*inside, "ip", *map(str, args)], capture_output=True, text=True,
                          timeout=30, check=False)
    expect(done.returncode == 0, f"ip {args}: {done.stderr}")


def tag(lab):
    return lab.description()["tag"]


def mtu(lab, node, size):
    ip("link", "set", "eth0", "mtu", size, node=node, lab=lab)
    ip("link", "set", f"cairn-{tag(lab)}-v{node}", "mtu", size)


def largest(lab, name, *args, **more):
    key = name.ljust(512, "k")
    return lab.ctl("kv", "put", key, "-", *args, data="v" * LARGEST, **more)


def small_frames(lab):
    """1460 bytes, as in a large cloud: everything works. One link with 1280: it is named.
    All with 1280: what is too large is refused."""
    for node in range(3):
        mtu(lab, node, 1460)
    for i in range(10):
        largest(lab, f"cloud{i}", code=0)
    expect(lab.word() == "HEALTHY", f"all are members at 1460: {lab.ctl('health')}")
    # A leader sends its shard's updates itself: with engine raft the narrow port is not one's.
    until(lambda: 2 not in (lab.ctl("leader", "show", "-o", "json").json().get("shards") or []),
          30, "node 2 leads no shard")
    mtu(lab, 2, 1280)
    largest(lab, "small", code=0)

    def named():
        health = lab.ctl("health", judge=False)
        return "is 1280 bytes" in health.out + health.err
    until(named, 20, "health names the frame size")
    for node in range(3):
        mtu(lab, node, 1280)

    def refused():
        put = largest(lab, "narrow")
        return put.code == 2 and "CAIRN-0406" in put.err and "1360 bytes) are too large" in put.err
    until(refused, 20, "with all links at 1280 the largest update is refused, by its size")
    lab.ctl("kv", "put", "narrow", "v", code=0)
    for node in range(3):
        mtu(lab, node, 1460)
    lab.serving()


def change(lab, node, *pairs):
    path = os.path.join(lab.dir, f"node{node}", "node.toml")
    with open(path, encoding="utf-8") as f:
        text = f.read()
    for before, after in pairs:
        expect(before in text, f"{before} is in {path}")
        text = text.replace(before, after)
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)


def answers(bridge, vlan):
    """Asks for node 0 by ARP, with that tag (0: none). The tag of the answer, None without one."""
    me, ask = b"\x02\x00\x00\x00\x00\x99", b"\x08\x06\x00\x01\x08\x00\x06\x04\x00\x01"
    tagged = struct.pack("!HH", 0x8100, vlan) if vlan else b""
    frame = (b"\xff" * 6 + me + tagged + ask + me + bytes((10, 77, 0, 99)) + bytes(6) +
             bytes((10, 77, 0, 1)))
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL)) as s:
        s.setsockopt(SOL_PACKET, PACKET_AUXDATA, 1)
        s.bind((bridge, ETH_P_ALL))
        s.send(frame)
        end = time.monotonic() + 1
        while time.monotonic() < end:
            s.settimeout(max(0.001, end - time.monotonic()))
            try:
                data, extra, _, _ = s.recvmsg(2048, 256)
            except TimeoutError:
                return None
            tag_word = struct.unpack("=IIIHHHH", extra[0][2])[5]  # the kernel took it off
            if data[12:14] == b"\x81\x00":
                tag_word, data = struct.unpack("!H", data[14:16])[0], data[:12] + data[16:]
            if data[:6] == me and data[12:14] == b"\x08\x06" and data[21] == 2:
                return tag_word & 0xfff
    return None


def vlan(lab):
    """The data network is VLAN 7; what comes without the tag, or with another one, is nobody's."""
    bridge = lab.description()["bridge"]
    ip("link", "set", bridge, "promisc", "on")
    expect(answers(bridge, 0) == 0 and answers(bridge, 7) is None, "no VLAN")
    lab.ctl("lab", "kill", "all", code=0)
    for node in range(3):
        change(lab, node, ("[net]\n", "[net]\nvlan = 7\n"))
    lab.ctl("lab", "start")  # which waits for a client's answer: there is none in that VLAN
    lab.serving()
    heard = {tag: answers(bridge, tag) for tag in (7, 0, 8)}
    expect(heard == {7: 7, 0: None, 8: None}, f"only VLAN 7 is answered: {heard}")
    lab.ctl("lab", "kill", "all", code=0)
    for node in range(3):
        change(lab, node, ("vlan = 7\n", ""))


def router(lab):
    """Node 2 is in a subnet of its own; this machine is the router between the two."""
    with open("/proc/sys/net/ipv4/ip_forward", "w", encoding="utf-8") as f:
        f.write("1")
    port = f"cairn-{tag(lab)}-v2"
    ip("link", "set", port, "nomaster")
    ip("address", "add", "10.78.0.254/24", "dev", port)
    for node in range(3):
        net = "10.78.0" if node == 2 else "10.77.0"
        change(lab, node, ("[net]\n", f'[net]\ngateway = "{net}.254"\n'),
               ("10.77.0.3", "10.78.0.3"))
    lab.ctl("lab", "start", code=0)
    lab.serving()
    events = lab.ctl("events", code=0).out
    told = set(re.findall(r"path MTU to node ([0-9])", events))
    expect(told and told <= set("012"), f"only nodes that exist are named: {events}")
    for node, at in enumerate(("10.77.0.1", "10.77.0.2", "10.78.0.3")):
        largest(lab, f"routed{node}", "-e", f"{at}:7400", code=0)


def test(build, _args):
    if os.geteuid() != 0:
        raise Failed("namespaces and veth need root")
    if "CAIRN_NETWORKS" not in os.environ:
        os.environ["CAIRN_NETWORKS"] = "1"
        os.execvp("unshare", ["unshare", "-nm", "--propagation", "private", sys.executable,
                              *sys.argv])
    os.makedirs("/run/netns", exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "none", "/run/netns"], check=True)
    ip("link", "set", "lo", "up")
    with Lab(build) as lab:
        lab.up("--links", "veth", "--shards", 2, "--workers", 2)
        small_frames(lab)
        vlan(lab)
        router(lab)
        note("networks: 1460 and 1280 bytes, a VLAN, a router")
        lab.ctl("lab", "down", code=0)


main(test)
