#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure what a three-node cluster costs without clients. Needs root.

The nodes use authentication, udp: on loopback and the automatic timers. Each figure is the mean of
the three nodes. Traffic includes Ethernet headers. Disk writes are those of the dataplane.
"""
import collections
import os
import re
import socket
import struct
import time
from pathlib import Path

from benchlib import command, network
from benchlib.servers import DISKS, Lab, program
from benchlib.workspace import Workspace
from harness.ports import free_port

NODES, SETTLE_S, GB_PER_DAY = 3, 5, 86400 / 1e9
ETH_P_IP, UDP_END, FRAME_END, RAFT_HEAD_BYTES = 0x0800, 42, 74, 48
KINDS = {1: "HELLO and other peer frames", 2: "request", 3: "reply", 5: "path probe"}
RAFT_TYPES = {7: "heartbeat", 8: "heartbeat response", 32: "report", 33: "grant",
              48: "identity probe", 49: "verdict", 61: "pulse", 62: "key file", 63: "summary"}


def messages(packet: bytes) -> list[tuple[str, int]]:
    """Split a packet's bytes by message type (docs/design/wire-format.md)."""
    kind = packet[UDP_END + 3] & 0x7f
    if kind != 4:
        return [(KINDS.get(kind, "other"), len(packet))]
    group = "view service" if packet[FRAME_END - 2:FRAME_END] == b"\xff\xff" else "shard"
    found, at = [], FRAME_END
    while at + RAFT_HEAD_BYTES <= len(packet):
        number, _, data_bytes = struct.unpack_from("<BBH", packet, at)
        found.append((f"{group}: {RAFT_TYPES.get(number, 'other')}", RAFT_HEAD_BYTES + data_bytes))
        at += RAFT_HEAD_BYTES + data_bytes
    return [*found, (f"{group}: frame headers", len(packet) - sum(n for _, n in found))]


def capture(secs: float) -> list[bytes]:
    """Return the UDP packets that travel between different addresses."""
    packets, end = [], time.monotonic() + secs
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_IP)) as tap:
        tap.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
        tap.settimeout(1)
        while time.monotonic() < end:
            packets.append(tap.recv(65536))
    return [p for p in packets if p[23] == socket.IPPROTO_UDP and p[26:30] != p[30:34]]


def usage(lab: Lab) -> collections.Counter[tuple[str, str]]:
    """Return each thread's CPU time and wake-ups, and the bytes written, summed over the nodes."""
    total: collections.Counter[tuple[str, str]] = collections.Counter()
    for process in lab.processes:
        root = Path(f"/proc/{process['PID']}")
        for task in (root / "task").iterdir():
            name = f"{process['PROGRAM']}: {(task / 'comm').read_text().strip()}"
            status = (task / "status").read_text()
            total[name, "ns"] += int((task / "schedstat").read_text().split()[0])
            total[name, "wakes"] += int(status.split("\nvoluntary_ctxt_switches:")[1].split()[0])
        if process["PROGRAM"] == "cairn-dataplane":
            io = (root / "io").read_text()
            total["", "written"] += int(io.split("\nwrite_bytes:")[1].split()[0])
    return total


def measure(lab: Lab, secs: float) -> None:
    """The capture has its own interval, because it would add to the nodes' CPU time."""
    before = usage(lab)
    time.sleep(secs)
    used, packets, scale = usage(lab) - before, capture(secs), 1 / secs / NODES
    found = [message for packet in packets for message in messages(packet)]
    for name in sorted({name for name, _ in found}):
        sizes = [size for other, size in found if other == name]
        print(f"{name:42} {len(sizes) * scale:7.1f} per second {sum(sizes) * scale:8.0f} B/s")
    for name in sorted(name for name, unit in used if unit == "ns"):
        print(f"{name:42} {used[name, 'wakes'] * scale:7.1f} wake-ups/s "
              f"{used[name, 'ns'] * scale / 1e9:8.2%} of a core")
    cpu_ns, wakes = (sum(n for (_, u), n in used.items() if u == unit) for unit in ("ns", "wakes"))
    print(f"per node: {len(packets) * scale:.0f} packets/s, "
          f"{sum(map(len, packets)) * scale * GB_PER_DAY:.2f} GB sent per day, "
          f"{wakes * scale:.0f} wake-ups/s, {cpu_ns * scale / 1e9:.2%} of a core, "
          f"{used['', 'written'] * scale * GB_PER_DAY:.2f} GB written per day")


def main() -> None:
    parser = command.parser(__doc__, 1, 10)
    parser.add_argument("--engine", choices=DISKS, default="hermes")
    parser.add_argument("--shards", type=command.at_least(1), default=1)
    parser.add_argument("--hosted", metavar="SERVER",
                        help="add an empty hosted database, such as of redis-server")
    args = parser.parse_args()
    if os.geteuid() != 0:
        parser.error("capturing packets needs root")
    host = network.private_host()
    with Workspace(args.build, args.dir) as work, network.visiting(host.namespace), \
            Lab(work, "--engine", args.engine, "--shards", args.shards, "--links", "udp",
                "--wal-bytes", "512MiB") as lab:
        hosted = f'\n[hosted]\nserver = "{program(args.hosted)}"\n' if args.hosted else ""
        lab.reconfigure(lambda _, text: re.sub(r"\[timers\]\n[^[]*", "", text) + hosted)
        if args.hosted:
            lab.ctl("hosted", "create", "idle", "--port", free_port(), "--memory", "16MiB")
        time.sleep(SETTLE_S)
        lab.find_processes()
        for _ in range(args.rounds):
            measure(lab, args.secs)


if __name__ == "__main__":
    command.execute(main)
