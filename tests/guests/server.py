#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""server.py BUILD_DIR [CASE...]: a bonded node in a QEMU guest with two sockets.

The guest has no systemd, so it runs the commands of cairn.service itself. Needs root."""
import pathlib
import re
import shutil
import socket
import subprocess
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))
import initrd
from harness.cabling import run
from harness.lab import Lab, expect, main, note, until
from harness.namespaces import isolate
from shell_guest import ShellGuest

HERE = pathlib.Path(__file__).resolve().parent
UNIT = (HERE.parents[1] / "mgmt/packaging/cairn.service.in").read_text()
MODULES = "irqbypass vfio_virqfd vfio vfio_iommu_type1 vfio-pci-core vfio-pci".split()
FIRST, SECOND = "0000:00:04.0", "0000:00:05.0"
SYSFS = "/sys/bus/pci/devices"
CAIRND = "cairnd -c /etc/cairn/node.toml"
CONFIG = f"""[node]
id = 0
data = "/tmp/node"
runtime = "/run/node"
[cluster]
id = "c0ffee"
keys = "none"
[cpu]
cores = [1]
idle = "wait"
[memory]
keys_max = 20000
value_bytes = "300MiB"
[storage]
wal_bytes = "8MiB"
[timers]
heartbeat_us = 50000
election_us = 750000
lease_us = 1500000
detect_us = 1000000
recover_ms = 2000
holddown_ms = 4000
slow_ms = 4000
[net]
address = "10.99.0.1/24"
device = "pci:{FIRST}"
bond_device = "pci:{SECOND}"
"""


def unit_line(name):
    line = re.search(rf"^{name}=[-+]*(.*)", UNIT, re.M)[1]
    return line.replace("@bindir@", "/bin").replace("@sysconfdir@", "/etc")


class Server(ShellGuest):
    """Both NICs are on the second socket. The second NIC cannot carry jumbo frames."""

    def __init__(self, lab, kernel):
        run("ip link add br0 up type bridge")
        run("ip address add 10.99.0.254/24 dev br0")
        args = "-smp 2,sockets=2 -m 2000 -device intel-iommu,intremap=off,aw-bits=48"
        for i, mtu in enumerate((9000, 1500)):
            run(f"ip tuntap add tap{i} mode tap")
            run(f"ip link set tap{i} master br0 up")
            args += (f" -object memory-backend-ram,id=m{i},size=1000M"
                     f" -numa node,cpus={i},memdev=m{i}"
                     f" -netdev tap,id=n{i},ifname=tap{i},script=no,downscript=no"
                     f" -device virtio-net-pci,id=nic{i},netdev=n{i},addr={4 + i},host_mtu={mtu},"
                     "iommu_platform=on,disable-legacy=on,romfile=,speed=10000,duplex=full")
        config = pathlib.Path(lab.path("node.toml"))
        config.write_text(CONFIG)
        files = {"etc/cairn/node.toml": config, "original": config}
        for name in "cairnd", "cairn-dataplane", "cairnctl", "cairnutil":
            files.update(initrd.with_libraries(f"{lab.bin}/{name}"))
        files.update(initrd.with_libraries(shutil.which("busybox")))
        super().__init__(lab, kernel, files, MODULES, args)

    def await_boot(self):
        super().await_boot()
        self.shell("d=/lib/modules/$(uname -r); mkdir -p $d; echo vfio-pci.ko: > $d/modules.dep")
        for nic in FIRST, SECOND:
            self.shell(f"echo 1 > {SYSFS}/{nic}/numa_node")
        self.shell("cairnutil format -c /etc/cairn/node.toml")

    def await_log(self, pattern):
        def find():
            # The serial console is too slow for all of the drivers' messages.
            log = self.shell("sleep 2; grep -v '] driver ' /tmp/log; "
                             "grep -m 9 -E 'PANIC|busy|25000' /tmp/log; true")
            expect(not re.search("start_failed|PANIC", log), f"the node keeps running: {log}")
            return re.search(pattern, log, re.S) and log
        return until(find, 180, pattern)

    def start(self, *settings, environment=unit_line("Environment")):
        self.shell("cp /original /etc/cairn/node.toml; : > /tmp/log")
        for setting in settings:
            self.shell(f"{CAIRND} --set {setting}")
        self.shell(unit_line("ExecStartPre"))
        self.shell(f"{environment} {unit_line('ExecStart')} < /dev/null > /tmp/log 2>&1 &")
        return self.await_log(" started .*driver=")

    def set_links(self, word):
        self.monitor.sendall(f"set_link nic0 {word}\nset_link nic1 {word}\n".encode())

    def spread_pages(self):
        """The kernel divides vm.nr_hugepages equally between the sockets."""
        self.shell("mkdir -p /etc/sysctl.d; touch /etc/sysctl.d/cairn.conf")
        self.shell("echo 0 > /proc/sys/vm/nr_hugepages")
        return self.shell(f"{CAIRND} --print-hugepages | tee /proc/sys/vm/nr_hugepages")

    def serves(self):
        until(lambda: self.lab.ctl("kv", "put", "k", "v", "--endpoints", "10.99.0.1:7400").code
              == 0, 120, "the node accepts a write")


def late_links(server):
    """The worker exhausts its socket before DPDK allocates the members' LACP buffers."""
    server.spread_pages()
    server.set_links("off")
    log = server.start("net.bond_mode=lacp", environment="")
    expect("memory_elsewhere" in log, f"the socket has no free pages: {log}")
    server.set_links("on")
    for tap in "tap0", "tap1":
        with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3)) as listener:
            listener.bind((tap, 0))
            listener.settimeout(120)
            while listener.recv(2048)[12:14] != b"\x88\x09":  # LACP
                pass
    server.await_log(" started ")


def two_sockets(server):
    pages = server.spread_pages()
    log = server.start()
    expect("memory=huge" in log and "memory_elsewhere" not in log, f"local pages: {log}")
    expect(server.shell("cat /proc/sys/vm/nr_hugepages") == pages, "the pages only moved")
    server.serves()


def nic_fails_probe(server):
    """VFIO lets only one process open a group."""
    server.shell(unit_line("ExecStartPre"))
    server.shell(f"exec 7< /dev/vfio/$(basename $(readlink {SYSFS}/{FIRST}/iommu_group))")
    log = server.start("memory.value_bytes=8MiB")
    expect(re.search(f"port_missing.*virtio driver cannot initialise NIC {FIRST}", log) and
           re.search(" driver text=.*busy", log), f"the log has the cause: {log}")
    server.serves()
    server.shell("exec 7<&-")


def nic_fails_start(server):
    log = server.start("memory.value_bytes=8MiB", "net.mtu=9000")
    expect(re.search(f"(?s)bond_failed.*port_missing.*{SECOND}", log), f"one member: {log}")
    server.serves()


def reboot(server):
    server.monitor.sendall(b"system_reset\n")
    server.await_boot()
    server.shell(f"test ! -e {SYSFS}/{SECOND}/driver")
    log = server.start("memory.value_bytes=8MiB", "net.driver_debug=true",
                       "net.driver_args=virtio:speed=25000")
    expect("memory=huge" in log and "port_missing" not in log, f"NICs and pages are back: {log}")
    expect(re.search("speed.*25000", log), f"the driver has its argument: {log}")
    server.serves()


def test(build, args):
    kernel = pathlib.Path(subprocess.check_output([HERE / "kernel.sh", build], text=True).strip())
    isolate()
    with Lab(build) as lab:
        server = Server(lab, kernel)
        for case in late_links, two_sockets, nic_fails_probe, nic_fails_start, reboot:
            if case.__name__ in args or not args:
                case(server)
                server.shell("kill $! && wait")
                note(f"passed: {case.__name__}")


main(test)
