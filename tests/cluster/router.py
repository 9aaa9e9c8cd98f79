# SPDX-License-Identifier: Apache-2.0
"""Network faults for a routed lab, which has no cairn-switch. It accepts the switch's commands
(mgmt/lab/switch_control.h). Partitions are routing rules. For loss, delay and damage, a thread
forwards the packets in place of the router's kernel."""
import collections
import contextlib
import heapq
import itertools
import os
import random
import select
import socket
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from harness.namespaces import enter_network

ETH_P_IP = 0x0800
UDP_LENGTH, UDP_CHECKSUM, PAYLOAD = 24, 26, 28  # offsets in an IP packet


def open_in(namespace):
    """Moves the calling thread to the namespace, and opens what the router needs there."""
    enter_network(f"/run/netns/{namespace}")
    incoming = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ETH_P_IP))
    return (incoming, socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW),
            os.open("/proc/sys/net/ipv4/ip_forward", os.O_WRONLY))


def node_sets(text, separator):
    return [set(map(int, part.split(","))) for part in text.split(separator)]


class Router:
    def __init__(self, namespace):
        self.namespace = namespace
        self.spec, self.blocked = {}, set()
        self.random = random.Random(1)
        self.thread, self.stopping = None, False

    def block(self, links):
        rules = [f"rule {verb} from 10.77.0.{a + 1} to 10.77.0.{b + 1} blackhole\n"
                 for verb, pairs in (("add", links - self.blocked), ("del", self.blocked - links))
                 for a, b in pairs]
        subprocess.run(["ip", "-n", self.namespace, "-batch", "-"], input="".join(rules),
                       text=True, check=True)
        self.blocked = links

    def command(self, line):
        verb, _, text = line.partition(" ")
        if verb == "fault":
            self.spec = {} if text == "off" else dict(item.split("=") for item in text.split(","))
            self.random.seed(int(self.spec.get("seed", 1)))
        elif verb == "heal":
            self.block(set())
        elif verb == "block":
            self.block(self.blocked | set(itertools.product(*node_sets(text, ">"))))
        else:
            groups = itertools.permutations(node_sets(text, "|"), 2)
            self.block({pair for a, b in groups for pair in itertools.product(a, b)})
        if not self.spec:
            self.close()
        elif not self.thread:
            with ThreadPoolExecutor(1) as inside:
                handles = inside.submit(open_in, self.namespace).result()
            self.stopping = False
            self.thread = threading.Thread(target=self.run, args=handles, daemon=True)
            self.thread.start()

    def close(self):
        if self.thread:
            self.stopping = True
            self.thread.join()
            self.thread = None

    def happens(self, spec, name):
        return name in spec and self.random.random() * 100 < float(spec[name].rstrip("%"))

    def fate(self, packet, history):
        """Returns the copies to deliver, each with its delay in seconds."""
        spec, link = self.spec, (packet[15] - 1, packet[19] - 1)
        if link in self.blocked:
            return []
        # A veth leaves the checksum unfilled. Without one, damage also reaches the node's checks.
        packet[UDP_CHECKSUM:PAYLOAD] = bytes(2)
        if not spec or int(spec.get("port", link[0])) not in link:
            return [(0, packet)]
        history[link].append(bytes(packet))
        if self.happens(spec, "drop"):
            return []
        if self.happens(spec, "corrupt") and len(packet) > PAYLOAD:
            packet[self.random.randrange(PAYLOAD, len(packet))] ^= 1 << self.random.randrange(8)
        if self.happens(spec, "truncate"):
            del packet[self.random.randint(PAYLOAD, len(packet)):]
            packet[UDP_LENGTH:UDP_CHECKSUM] = (len(packet) - 20).to_bytes(2, "big")
        copies = [packet] * (2 if self.happens(spec, "dup") else 1)
        if self.happens(spec, "replay"):
            copies.append(self.random.choice(history[link]))
        low, high = map(int, spec.get("hold", "50-500").split("-"))
        return [(self.random.uniform(low, high) / 1e6 if self.happens(spec, "delay") else 0, copy)
                for copy in copies]

    def run(self, incoming, outgoing, forwarding):
        history = collections.defaultdict(lambda: collections.deque(maxlen=64))
        held, order = [], itertools.count()
        with incoming, outgoing:
            os.pwrite(forwarding, b"0", 0)
            while not self.stopping:
                while held and held[0][0] <= time.monotonic():
                    packet = heapq.heappop(held)[2]
                    with contextlib.suppress(OSError):  # its destination is gone
                        outgoing.sendto(packet, socket.MSG_DONTWAIT,
                                        (socket.inet_ntoa(packet[16:20]), 0))
                timeout = max(0, held[0][0] - time.monotonic()) if held else 0.01
                if not select.select([incoming], [], [], min(timeout, 0.01))[0]:
                    continue
                packet = bytearray(incoming.recv(65536))
                del packet[int.from_bytes(packet[2:4], "big"):]  # Ethernet padding
                if packet[9] != socket.IPPROTO_UDP:
                    continue
                for delay, copy in self.fate(packet, history):
                    heapq.heappush(held, (time.monotonic() + delay, next(order), bytes(copy)))
            os.pwrite(forwarding, b"1", 0)
        os.close(forwarding)
