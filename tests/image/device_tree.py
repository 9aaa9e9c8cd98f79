# SPDX-License-Identifier: Apache-2.0
"""Reads a flattened device tree, as defined in chapter 5 of the Devicetree Specification."""
import struct

BEGIN_NODE, END_NODE, PROPERTY, END = 1, 2, 3, 9
# Properties that refer to other nodes, with the property that gives their argument count.
REFERENCES = {"clocks": "#clock-cells", "resets": "#reset-cells", "phys": "#phy-cells",
              "dmas": "#dma-cells", "power-domains": "#power-domain-cells", "mboxes": "#mbox-cells",
              "pwms": "#pwm-cells", "nvmem-cells": None, "pinctrl-0": None, "mmc-pwrseq": None}


class DeviceTree:
    def __init__(self, blob):
        magic, _, at, names = struct.unpack_from(">4I", blob)
        assert magic == 0xd00dfeed
        self.nodes, path = {}, []  # properties by path; the root's path is empty
        while (token := struct.unpack_from(">I", blob, at)[0]) != END:
            at += 4
            if token == BEGIN_NODE:
                path.append(blob[at:blob.index(0, at)].decode())
                self.nodes["/".join(path)] = {}
                at += len(path[-1]) + 1
            elif token == END_NODE:
                path.pop()
            elif token == PROPERTY:
                size, offset = struct.unpack_from(">2I", blob, at)
                name = blob[names + offset:blob.index(0, names + offset)].decode()
                self.nodes["/".join(path)][name] = blob[at + 8:at + 8 + size]
                at += 8 + size
            at += -at % 4
        self.handles = {handle: node for node in self.nodes
                        for handle in self.cells(node, "phandle")}

    def strings(self, node, name):
        return self.nodes[node].get(name, b"").decode().split("\0")[:-1]

    def cells(self, node, name):
        return [cell for cell, in struct.iter_unpack(">I", self.nodes[node].get(name, b""))]

    def is_enabled(self, node):
        return not node or (self.strings(node, "status") in ([], ["okay"])
                            and self.is_enabled(node.rpartition("/")[0]))

    def console(self):
        name = self.strings("/chosen", "stdout-path")[0].split(":")[0]
        return name if name in self.nodes else self.strings("/aliases", name)[0]

    def suppliers(self, node):
        """Yield the node's bus and the nodes that its driver waits for."""
        yield node.rpartition("/")[0]
        for name in self.nodes[node]:
            cells = self.cells(node, name) if name in REFERENCES or name.endswith("-supply") else []
            while cells:
                supplier = self.handles[cells[0]]
                yield supplier
                del cells[:1 + sum(self.cells(supplier, REFERENCES.get(name)))]
