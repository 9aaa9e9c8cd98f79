# SPDX-License-Identifier: Apache-2.0
"""The devices and the cases of the rig."""
import itertools
from typing import NamedTuple


class Device(NamedTuple):
    kind: str  # of the device string
    nic: str  # the kernel's driver
    xdp: str = ""  # the mode with a standard MTU


DEVICES = {
    "pci-igb": Device("pci", "igb"),
    "pci-igbvf": Device("pci", "igbvf"),
    "pci-virtio": Device("pci", "virtio-pci"),
    "pci-vmxnet3": Device("pci", "vmxnet3"),
    "xdp-virtio": Device("af_xdp", "virtio-pci", "zero-copy"),
    "xdp-igb": Device("af_xdp", "igb", "zero-copy"),
    "xdp-vmxnet3": Device("af_xdp", "vmxnet3", "native"),
    "xdp-e1000e": Device("af_xdp", "e1000e", "generic"),
    "packet-igb": Device("af_packet", "igb"),
}


class Case(NamedTuple):
    architecture: str
    device: str
    iommu: str
    pages: str
    link: str
    workers: str
    fault: str

    @property
    def name(self):
        return "/".join(self)

    @property
    def xdp(self):
        """The mode with a standard MTU. For zero-copy, virtio_net maps a static variable for DMA.
        Behind an IOMMU, arm64 refuses that, because modules are in its vmalloc area."""
        is_denied = (self.architecture, self.device) == ("arm64", "xdp-virtio")
        return "native" if is_denied else DEVICES[self.device].xdp

    @property
    def is_refused(self):
        return DEVICES[self.device].kind == "af_xdp" and self.link == "bond"


# With af_xdp:, "jumbo" raises only the interface's MTU, because the node cannot use such frames.
CASES = [Case(*line.split()) for line in """
    amd64 pci-igb     translating huge   bond  1 flap
    amd64 pci-igb     passthrough normal vlan  2 reset
    amd64 pci-igb     translating huge   jumbo 2 kill
    amd64 pci-igbvf   passthrough huge   bond  1 kill
    amd64 pci-igbvf   translating normal vlan  1 flap
    amd64 pci-igbvf   translating huge   jumbo 2 reset
    amd64 pci-virtio  translating normal bond  2 reset
    amd64 pci-virtio  translating huge   vlan  1 kill
    amd64 pci-virtio  passthrough huge   jumbo 1 flap
    amd64 pci-vmxnet3 passthrough huge   bond  1 kill
    amd64 pci-vmxnet3 passthrough huge   vlan  2 flap
    amd64 pci-vmxnet3 translating normal jumbo 1 reset
    amd64 xdp-virtio  translating huge   plain 2 kill
    amd64 xdp-virtio  passthrough normal vlan  1 flap
    amd64 xdp-virtio  passthrough normal jumbo 1 reset
    amd64 xdp-virtio  translating normal bond  1 kill
    amd64 xdp-igb     translating huge   plain 2 flap
    amd64 xdp-igb     passthrough normal vlan  1 reset
    amd64 xdp-igb     translating normal jumbo 1 kill
    amd64 xdp-igb     passthrough huge   bond  2 flap
    amd64 xdp-vmxnet3 passthrough normal plain 1 reset
    amd64 xdp-vmxnet3 translating huge   vlan  2 kill
    amd64 xdp-vmxnet3 translating normal jumbo 1 flap
    amd64 xdp-vmxnet3 passthrough huge   bond  1 reset
    amd64 xdp-e1000e  translating normal plain 1 flap
    amd64 xdp-e1000e  passthrough normal vlan  1 kill
    amd64 xdp-e1000e  passthrough huge   jumbo 2 reset
    amd64 xdp-e1000e  translating huge   bond  2 kill
    amd64 packet-igb  passthrough normal bond  2 flap
    amd64 packet-igb  translating huge   vlan  1 reset
    amd64 packet-igb  passthrough normal jumbo 1 kill
    arm64 pci-virtio  translating huge   plain 1 kill
    arm64 xdp-virtio  translating huge   plain 2 flap
""".strip().splitlines()]


def missing_pairs():
    """Returns the pairs of values that no x86-64 case combines. A plain link is only a baseline,
    and a refused case tests nothing but its device and link."""
    cases = [case for case in CASES if case.architecture == "amd64"]
    missing = []
    for a, b in itertools.combinations(Case._fields[1:], 2):
        covered = {(getattr(case, a), getattr(case, b)) for case in cases
                   if not case.is_refused or (a, b) == ("device", "link")}
        values = ({getattr(case, field) for case in cases} - {"plain"} for field in (a, b))
        missing += sorted(set(itertools.product(*values)) - covered)
    return missing
