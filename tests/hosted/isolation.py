# SPDX-License-Identifier: Apache-2.0
"""isolation.py: a lab that can cut a node off together with its hosts and its gateway.

`lab partition` cuts only the links between dataplanes. A host would continue through another node,
so here it reaches the other nodes through relays that can drop its datagrams.
"""
import contextlib
import selectors
import threading

import rig


class Lab(rig.Lab):
    def up(self, *args):
        self.isolated, self.selector = None, selectors.DefaultSelector()
        self.env["CAIRN_TRANSPORT"] = "udp"  # shared memory would bypass the relays
        super().up(*args)
        description = self.description()
        addresses = description["gateway"][:description["nodes"]]
        for node in range(len(addresses)):
            self.configure([node], endpoints='"%s"' % ",".join(
                "gw:" + (address if other == node else self.relay(node, address))
                for other, address in enumerate(addresses)))
        threading.Thread(target=self.run, daemon=True).start()

    def open(self, node, forward):
        link = rig.relay_socket()
        self.selector.register(link, selectors.EVENT_READ, (node, forward))
        return link

    def relay(self, node, address):
        """Returns the address at which the node's programs reach `address`."""
        host, port = address.rsplit(":", 1)
        backs = {}

        def forward(data, client):
            if client not in backs:
                backs[client] = self.open(node, lambda reply, _: front.sendto(reply, client))
            backs[client].sendto(data, (host, int(port)))

        front = self.open(node, forward)
        return "%s:%d" % front.getsockname()

    def run(self):
        while True:
            for key, _ in self.selector.select():
                (node, forward), datagram = key.data, key.fileobj.recvfrom(65536)
                if node != self.isolated:
                    forward(*datagram)

    @contextlib.contextmanager
    def isolating(self, node):
        others = ",".join(str(n) for n in range(self.description()["nodes"]) if n != node)
        self.isolated = node
        self.ctl("lab", "partition", f"{node}|{others}", code=0)
        yield
        self.ctl("lab", "partition", "off", code=0)
        self.isolated = None
