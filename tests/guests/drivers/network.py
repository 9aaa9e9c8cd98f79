# SPDX-License-Identifier: Apache-2.0
"""The guest's NICs, their cables, and the guest kernel's configuration for a case.

Every tap is a port of the bridge "wire". A case connects that bridge to its lab's."""
import contextlib
import pathlib
import re
import subprocess
import sys

from cases import DEVICES
from harness.cabling import run
from machine import Machine

HOST_IP, VLAN = "10.77.0.200", 77
VIRTIO = "virtio-net-pci,mq=on,vectors=6,iommu_platform=on,disable-legacy=on,speed=1000,duplex=full"
MODELS = {"igb": "igb", "virtio-pci": VIRTIO, "vmxnet3": "vmxnet3", "e1000e": "e1000e"}
MODULES = "vfio_iommu_type1 vfio-pci igb igbvf virtio_net vmxnet3 e1000e bonding 8021q".split()
PCI = "/sys/bus/pci/devices"


def add_tap(name, flags=""):
    run(f"ip tuntap add {name} mode tap {flags}")
    run(f"ip link set {name} mtu 9000 txqueuelen 4096 up")


class Guest(Machine):
    """Has two NICs of each model, for bonds. Each can be reset through its own root port.

    It has one CPU, because several would wait for each other on a busy machine."""

    def __init__(self, lab, build, fetched, iommu):
        run("ip link add wire up type bridge")
        self.nics = [(driver, member) for driver in MODELS for member in (0, 1)]
        # Behind an IOMMU, QEMU 10.0 corrupts the guest's memory when an element of a split ring
        # crosses a page boundary. No element of a packed ring does.
        packed = "on" if iommu == "translating" else "off"
        options = f"-m 2500 -global virtio-net-device.packed={packed}"
        for i, (driver, _) in enumerate(self.nics):
            has_queues = MODELS[driver] == VIRTIO
            add_tap(f"tap{i}", "multi_queue" * has_queues)
            options += (f" -netdev tap,id=n{i},ifname=tap{i},script=no,downscript=no"
                        f"{',queues=2' * has_queues} -device pcie-root-port,id=p{i},chassis={i + 1}"
                        f" -device {MODELS[driver]},id=nic{i},netdev=n{i},bus=p{i},romfile=")
        super().__init__(lab, build, fetched, MODULES, options,
                         f"iommu.passthrough={int(iommu == 'passthrough')} ipv6.disable=1")
        self.shell("echo -bond0 > /sys/class/net/bonding_masters")
        self.release_all()

    def read_from(self, offset):
        """QEMU prints vmxnet3's warnings into the console's output."""
        return re.sub(rb"\[vmxnet3\]\[WR\].*\n", b"", super().read_from(offset))

    def release_all(self):
        self.shell(f"for n in {PCI}/0000:0[1-9]:*/sriov_numvfs; do echo 0 > $n; done; "
                   f"for n in {PCI}/0000:0[1-9]:*/driver; do n=${{n%/*}}; "
                   "echo ${n##*/} > $n/driver/unbind; done; true")

    def bind(self, address, driver):
        nic = f"{PCI}/{address}"
        self.shell(f"[ ! -e {nic}/driver ] || echo {address} > {nic}/driver/unbind")
        self.shell(f"echo {driver} > {nic}/driver_override && "
                   f"echo {address} > /sys/bus/pci/drivers_probe && test -e {nic}/driver")

    def interface(self, address):
        return self.shell(f"ls {PCI}/{address}/net {PCI}/{address}/virtio*/net 2> /dev/null | "
                          "grep -o 'eth[0-9]*'").split()[0]


class Network:
    """The NICs of one case."""

    def __init__(self, guest, case):
        self.guest, self.case, self.device = guest, case, DEVICES[case.device]
        self.mtu = 9000 if case.link == "jumbo" else 1500
        self.driver = "igb" if self.device.nic == "igbvf" else self.device.nic
        members = (0, 1) if case.link == "bond" else (0,)
        self.slots = [guest.nics.index((self.driver, member)) for member in members]
        # A pci: node leaves the host another NIC, or the physical function of its own.
        needs_other = self.device.kind == "pci" and self.device.nic != "igbvf"
        self.host_slots = [guest.nics.index(("e1000e", 1))] if needs_other else self.slots
        self.addresses = []  # of the node's PCI functions
        self.interface = ""  # of the host

    @staticmethod
    def address(slot):
        return f"0000:0{slot + 1}:00.0"

    @contextlib.contextmanager
    def connected(self, bridge):
        taps = [f"tap{slot}" for slot in {*self.slots, *self.host_slots}]
        with contextlib.ExitStack() as undo:
            if self.case.link == "vlan":
                for tap in "access", "trunk":
                    add_tap(tap)
                    undo.callback(run, f"ip link delete {tap}")
                switch = subprocess.Popen([sys.executable, pathlib.Path(__file__).with_name(
                    "vlan_switch.py"), "access", "trunk", str(VLAN)])
                undo.callback(switch.wait)
                undo.callback(switch.kill)
                run("ip link set trunk master wire")
                run(f"ip link set access master {bridge}")
            for tap in taps:
                run(f"ip link set {tap} master {'wire' if self.case.link == 'vlan' else bridge}")
                undo.callback(run, f"ip link set {tap} nomaster")
            undo.callback(self.guest.release_all)
            undo.callback(self.delete_bond)
            self.configure_host()
            self.bind_node()
            yield

    def delete_bond(self):
        self.guest.shell("ip link delete bond0 2> /dev/null; true")

    def configure_host(self):
        """Also initialises the host's NICs again, which resets them."""
        shell, names = self.guest.shell, []
        for slot in self.host_slots:
            self.guest.bind(self.address(slot), self.guest.nics[slot][0])
            names.append(self.guest.interface(self.address(slot)))
        if self.case.link == "bond" and self.device.kind != "pci":
            shell("echo +bond0 > /sys/class/net/bonding_masters; cd /sys/class/net/bond0/bonding; "
                  "echo active-backup > mode; echo 100 > miimon; " +
                  "".join(f"echo +{name} > slaves; " for name in names) + "cd /")
            names = ["bond0"]
        for name in names:
            shell(f"ip link set {name} mtu {self.mtu} up")
        if self.has_two_queues():
            shell(f"ethtool -L {names[0]} combined 2")
        self.interface = addressed = names[0]
        if self.case.link == "vlan":
            addressed = f"{self.interface}.{VLAN}"
            shell(f"ip link add link {self.interface} name {addressed} type vlan id {VLAN}")
        shell(f"ip address add {HOST_IP}/24 dev {addressed} && ip link set {addressed} up")

    def bind_node(self):
        for slot in self.slots if self.device.kind == "pci" else ():
            address = self.address(slot)
            if self.device.nic == "igbvf":
                self.guest.shell(f"echo 1 > {PCI}/{address}/sriov_numvfs")
                link = self.guest.shell(f"readlink {PCI}/{address}/virtfn0")
                address = link.strip().rpartition("/")[2]
            self.guest.bind(address, "vfio-pci")
            self.addresses.append(address)

    def settings(self):
        """The node's [net] settings."""
        if self.device.kind == "pci":
            lines = [f'{key} = "pci:{address}"'
                     for key, address in zip(("device", "bond_device"), self.addresses)]
        else:
            lines = [f'device = "{self.device.kind}:{self.interface}"']
        if self.case.link == "vlan":
            lines.append(f"vlan = {VLAN}")
        if self.has_jumbo_node():
            lines.append("mtu = 9000")
        return "\n".join(lines)

    def has_two_queues(self):
        """Only virtio has more kernel queues than CPUs. On arm64, the second stays spare."""
        case = self.case
        return (case.architecture, case.device, case.workers) == ("amd64", "xdp-virtio", "2")

    def has_jumbo_node(self):
        return self.case.link == "jumbo" and self.device.kind != "af_xdp"

    def set_link(self, is_up):
        self.guest.monitor.sendall(f"set_link nic{self.slots[0]} {'on' if is_up else 'off'}\n"
                                   .encode())

    def reset(self):
        if self.device.kind == "pci":
            self.guest.shell(f"echo 1 > {PCI}/{self.addresses[0]}/reset")
        else:
            self.configure_host()
