#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""bond.py BUILD_DIR active-backup|lacp: cuts each link of a bond while clients write.

Node 2 of a veth lab moves into a QEMU guest with two virtio NICs (see bond_init.sh). No write may
be lost and no node excluded. Needs root."""
import http.client
import pathlib
import re
import shutil
import socket
import subprocess
import sys
import time

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))
import initrd
from harness.cabling import config, enable_jumbo, epoch, load, run
from harness.lab import Lab, expect, main, note, until
from harness.namespaces import isolate

HERE = pathlib.Path(__file__).resolve().parent
MEMBERS = "pci:0000:00:06.0", "pci:0000:00:07.0"
MODULES = ("irqbypass vfio_virqfd vfio vfio_iommu_type1 vfio-pci-core vfio-pci virtio_ring virtio "
           "virtio_pci_modern_dev virtio_pci_legacy_dev virtio_pci failover net_failover "
           "virtio_net llc stp bridge tls bonding").split()
# An emulated CPU can stall for a long time. Each cut lasts longer than these timers.
TIMERS = ("heartbeat_us=100000,election_us=1500000,detect_us=2000000,lease_us=2500000,"
          "recover_ms=3000,holddown_ms=3000,slow_ms=3000,slow_factor=0")
CUT_SECONDS = 5


def make_initrd(lab, kernel, mode):
    files = {"init": HERE / "bond_init.sh"}
    for program in shutil.which("busybox"), f"{lab.bin}/cairnd", f"{lab.bin}/cairn-dataplane":
        files.update(initrd.with_libraries(program))
    text = config(lab, 2).read_text().partition("[redis]")[0].replace('"never"', '"auto"').replace(
        '"af_packet:eth0"', f'"{MEMBERS[0]}"\nbond_device = "{MEMBERS[1]}"\nbond_mode = "{mode}"')
    initrd.pack(lab, files, kernel, MODULES, text + '[metrics]\nlisten = "10.77.0.200:7391"\n')


def boot(lab, kernel):
    """Returns QEMU's process, whose standard input is the monitor."""
    run("ip tuntap add tap0 mode tap")
    run(f"ip link set tap0 master {lab.description()['bridge']} mtu 9000 up")
    nic = "virtio-net-pci,disable-legacy=on,romfile=,speed=1000,duplex=full"
    args = ("qemu-system-x86_64 -accel tcg -M q35 -cpu max -m 1200 -nodefaults -display none "
            f"-no-reboot -monitor stdio -serial file:{lab.dir}/node2/cairnd.log "
            "-device intel-iommu,intremap=off,caching-mode=on,aw-bits=48 "
            f"-kernel {next(kernel.glob('boot/vmlinuz-*'))} -initrd {lab.path('initrd')} "
            f"-netdev tap,id=up,ifname=tap0,script=no,downscript=no -device {nic},netdev=up,addr=3")
    cables = [socket.socketpair() for _ in MEMBERS]
    for i, (near, far) in enumerate(cables):
        args += (f" -netdev socket,id=s{i},fd={far.fileno()}"
                 f" -device {nic},netdev=s{i},id=switch{i},addr={4 + i}"
                 f" -netdev socket,id=n{i},fd={near.fileno()}"
                 f" -device {nic},netdev=n{i},id=node{i},addr={6 + i},iommu_platform=on")
    qemu = subprocess.Popen(
        [*args.split(), "-append", "console=ttyS0 quiet intel_iommu=on hugepages=220 panic=-1"],
        pass_fds=[end.fileno() for cable in cables for end in cable], stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL, bufsize=0)
    lab.children.append(qemu)
    return qemu


def metric(name, devices=MEMBERS):
    connection = http.client.HTTPConnection("10.77.0.200", 7391, timeout=20)
    connection.request("GET", "/metrics")
    text = connection.getresponse().read().decode()
    connection.close()
    values = dict(re.findall(rf'cairn_port_{name}{{device="(.*)"}} (\d+)', text))
    return [int(values.get(device, -1)) for device in devices]


def set_link(qemu, member, up):
    word = "on" if up else "off"
    qemu.stdin.write(f"set_link node{member} {word}\nset_link switch{member} {word}\n".encode())
    until(lambda: metric("up")[member] == up, 60, f"member {member} is reported as {word}")


def cut_each(lab, qemu):
    before = epoch(lab)
    with load(lab, "bond") as progress:
        for member in 0, 1:
            set_link(qemu, member, False)
            sent, end = metric("sent_frames_total"), time.monotonic() + CUT_SECONDS
            while time.monotonic() < end:
                progress()
            carried = metric("sent_frames_total")[1 - member] - sent[1 - member]
            expect(carried > 0, "the other member carries the traffic")
            expect(epoch(lab) == before, f"cutting member {member} excludes no node")
            note(f"member {member} cut: the other sent {carried} frames")
            set_link(qemu, member, True)
            progress()
    expect(epoch(lab) == before, "restoring the links excludes no node")


def remove_first(lab, qemu, console):
    set_link(qemu, 0, False)
    start = len(console.read_bytes())
    socket.create_connection(("10.77.0.200", 7392), timeout=20).close()
    until(lambda: re.search(b"(?s)port_opened.*state=SERVING", console.read_bytes()[start:]), 120,
          "the node restarts with one member")
    expect(metric("up") == [0, 1], "the missing member is reported")
    lab.ctl("kv", "get", "bond0", "--node", 2, code=0)


def test(build, args):
    kernel = pathlib.Path(subprocess.check_output([HERE / "kernel.sh", build], text=True).strip())
    isolate()
    with Lab(build) as lab:
        lab.up("--links", "veth", "--keys", 50000, "--wal-bytes", "32MiB", "--timers", TIMERS)
        lab.ctl("lab", "kill", "all", code=0)
        for node in range(3):
            enable_jumbo(lab, node)
        make_initrd(lab, kernel, args[0])
        qemu = boot(lab, kernel)
        for node in 0, 1:
            lab.ctl("lab", "start", node, code=0)
        console = pathlib.Path(lab.dir, "node2", "cairnd.log")
        until(lambda: re.search(b"state=SERVING|start_failed|_died", console.read_bytes()) or
              qemu.poll() is not None, 300, "the guest starts")
        lab.await_state(2, "SERVING")
        until(lambda: metric("up") == [1, 1], 60, "both members are up")
        cut_each(lab, qemu)
        lab.ctl("kv", "put", "large", "-", "--node", 2, data="v" * 200000, code=0)
        until(lambda: metric("sent_jumbo_frames_total", ["bond"])[0] > 0, 10, "jumbo frames leave")
        remove_first(lab, qemu, console)


main(test)
