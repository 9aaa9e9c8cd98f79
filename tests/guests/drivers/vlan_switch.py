#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""vlan_switch.py ACCESS TRUNK VLAN: forwards frames between two tap interfaces, tagged on TRUNK.

The kernel that runs the tests need not support VLANs."""
import fcntl
import os
import select
import struct
import sys

TUNSETIFF, IFF_TAP, IFF_NO_PI = 0x400454ca, 0x0002, 0x1000
ADDRESSES_BYTES = 12


def open_tap(name):
    tap = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TAP | IFF_NO_PI))
    return tap


def forward(access, trunk, tag):
    while True:
        for tap in select.select([access, trunk], [], [])[0]:
            frame = os.read(tap, 65536)
            addresses, rest = frame[:ADDRESSES_BYTES], frame[ADDRESSES_BYTES:]
            if tap == access:
                os.write(trunk, addresses + tag + rest)
            elif rest.startswith(tag):
                os.write(access, addresses + rest[len(tag):])


forward(open_tap(sys.argv[1]), open_tap(sys.argv[2]), struct.pack("!HH", 0x8100, int(sys.argv[3])))
