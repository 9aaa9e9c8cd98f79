# SPDX-License-Identifier: Apache-2.0
"""Bursts of frames for the node, and pings for its host."""
import contextlib
import itertools
import socket
import struct

from harness.lab import crc32c, expect
from harness.txn_steps import OPEN, RELEASE_FLOOR

NODE_ID, PORTS, CLIENT_ID = 2, range(7400, 7404), 77
BURST = 256  # leaves most of a ring to the peers, which retransmit to a slow guest
ECHO_REQUEST, ECHO_REPLY = 8, 0
IP_HEADER_BYTES = 20
PING_SECONDS, PINGS_LOST_MAX = 2, 10


class Pinger:
    def __init__(self, address):
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP)
        self.socket.connect((address, 0))
        self.socket.settimeout(PING_SECONDS)
        self.sequence = 0

    def answers(self):
        self.sequence = (self.sequence + 1) % 0x8000
        checksum = 0xffff - (ECHO_REQUEST << 8) - self.sequence
        try:
            self.socket.send(struct.pack("!BxH2xH56x", ECHO_REQUEST, checksum, self.sequence))
            while True:
                reply = struct.unpack_from("!B5xH", self.socket.recv(2048), IP_HEADER_BYTES)
                if reply == (ECHO_REPLY, self.sequence):
                    return True
        except OSError:
            return False

    def await_answer(self):
        return any(self.answers() for _ in range(PINGS_LOST_MAX))


def opens_session(udp, address, shard):
    """The reply proves that the shard's worker has taken every earlier datagram of this socket."""
    frame = bytearray(struct.pack("<HBB24xBBH", 0x4e43, 4, 2, 0xff, NODE_ID, shard))
    frame += struct.pack("<BxHH18xQQ4xB19x", OPEN, 0, 32, CLIENT_ID, 1, RELEASE_FLOOR)
    struct.pack_into("<I", frame, 4, crc32c(frame))
    for _ in range(PINGS_LOST_MAX):
        udp.sendto(frame, (address, PORTS[shard]))
        with contextlib.suppress(TimeoutError):
            while udp.recvfrom(2048)[1][1] != PORTS[shard]:
                pass
            return True
    return False


def send_bursts(address, host, frames):
    """Sends that many frames to the node. After each burst, every shard and the host must answer.

    The datagrams are invalid, which makes them cheap for an emulated CPU. A frame for another
    worker returns to the pool through that worker's cache, so the whole pool circulates."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp:
        udp.settimeout(PING_SECONDS)
        for sent in range(0, frames, BURST):
            for port in itertools.islice(itertools.cycle(PORTS), BURST):
                udp.sendto(bytes(64), (address, port))
            node_answers = all(opens_session(udp, address, shard) for shard in range(len(PORTS)))
            host_answers = host.await_answer()
            expect(node_answers and host_answers,
                   f"after {sent + BURST} frames, the node and its host answer: {node_answers} and "
                   f"{host_answers}")
