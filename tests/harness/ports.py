# SPDX-License-Identifier: Apache-2.0
"""Chooses ports for servers that cannot bind port 0 and report the result."""
import contextlib
import random
import socket

FIRST = 10000  # above the default ports of Cairn and the other servers

_taken: set[int] = set()


def free_port() -> int:
    """Returns a port that is free for TCP and UDP, and that no earlier call has returned.

    If possible, the port is outside the ephemeral range. The kernel then cannot give it to another
    socket before the server starts, or while the server restarts."""
    with open("/proc/sys/net/ipv4/ip_local_port_range", encoding="ascii") as f:
        low, high = map(int, f.read().split())
    candidates = range(FIRST, low) or range(high + 1, 65536) or range(FIRST, 65536)
    for port in random.SystemRandom().sample(candidates, min(len(candidates), 1000)):
        with (socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp,
              contextlib.suppress(OSError)):
            if port not in _taken:
                tcp.bind(("0.0.0.0", port))
                udp.bind(("0.0.0.0", port))
                _taken.add(port)
                return port
    raise OSError(f"no free port between {candidates[0]} and {candidates[-1]}")


def free_ports(count: int) -> list[int]:
    return [free_port() for _ in range(count)]
