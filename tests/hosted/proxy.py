# SPDX-License-Identifier: Apache-2.0
"""proxy.py: withholds some of a host's requests from its node."""
import contextlib
import os
import re
import select
import threading

from rig import relay_socket, until

ENTRIES = re.compile(b"/e/")
HEAD_UPDATES = re.compile(b"carnlog1")
SCANS = re.compile(rb"/log/hosted\.\w+/(?!head|[esp]/)")


def udp_ports(pid):
    sockets = set()
    for fd in os.listdir(f"/proc/{pid}/fd"):
        with contextlib.suppress(FileNotFoundError):
            sockets.add(os.readlink(f"/proc/{pid}/fd/{fd}"))
    with open(f"/proc/{pid}/net/udp") as f:
        rows = [line.split() for line in f]
    return {int(row[1].split(":")[1], 16) for row in rows if f"socket:[{row[9]}]" in sockets}


class Proxy:
    """Forwards the host's datagrams to its node, except matching ones during a stall."""

    def __init__(self, node):
        host, port = node.rsplit(":", 1)
        self.node, self.stalls, self.dropped = (host, int(port)), None, 0
        self.ports = None
        self.front = relay_socket()
        self.endpoint = f"gw:127.0.0.1:{self.front.getsockname()[1]}"
        threading.Thread(target=self.forward, daemon=True).start()

    def forward(self):
        backs, clients = {}, {}
        while True:
            for ready in select.select([self.front, *clients], [], [])[0]:
                data, sender = ready.recvfrom(65536)
                if ready is not self.front:
                    self.front.sendto(data, clients[ready])
                elif (stalls := self.stalls) and stalls.search(data) and (
                        self.ports is None or sender[1] in self.ports):
                    self.dropped += 1
                else:
                    if sender not in backs:
                        backs[sender] = relay_socket()
                        clients[backs[sender]] = sender
                    backs[sender].sendto(data, self.node)

    @contextlib.contextmanager
    def stall(self, pattern=ENTRIES, pid=None):
        """With a process ID, the requests of other processes pass."""
        self.ports = udp_ports(pid) if pid else None
        self.stalls, self.dropped = pattern, 0
        try:
            yield
        finally:
            self.stalls = None

    def await_entry(self):
        until(lambda: self.dropped, 30, "the host tries to append")
