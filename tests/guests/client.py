#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""client.py BUILD_DIR: runs an authenticated DPDK client on the PCI NIC of a QEMU guest.

The nodes run outside the guest, and one of them is killed under load. No operation may fail, and
the history must be linearizable. Needs root."""
import json
import pathlib
import re
import shutil
import subprocess
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))
import initrd
from harness import dpdk_client
from harness.cabling import run
from harness.dpdk_client import ADDRESS, ENDPOINTS
from harness.lab import Lab, expect, main, until
from harness.namespaces import isolate

HERE = pathlib.Path(__file__).resolve().parent
MODULES = "irqbypass vfio_virqfd vfio vfio_iommu_type1 vfio-pci-core vfio-pci".split()
NETTLE = "/usr/lib/x86_64-linux-gnu/libnettle.so.8"  # libcairn loads it at run time
DEVICE = "pci:0000:01:00.0"


def pack(lab, kernel, key):
    build = pathlib.Path(lab.bin).parent
    files = {"init": HERE / "pci_init.sh", "key": key, NETTLE: NETTLE}
    for program in (shutil.which("busybox"), build / "perf/cairn-bench",
                    build / "dataplane/client/dpdk/cairn-example-dpdk"):
        for name, source in initrd.with_libraries(program).items():
            base = pathlib.Path(name).name
            files[f"lib/{base}" if base.startswith("libcairn") else name] = source
    initrd.pack_files(lab, files, kernel, MODULES)


def boot(lab, kernel):
    """Returns a function that runs a command in the guest and returns its output."""
    console = pathlib.Path(lab.path("console.log"))
    run("ip tuntap add tap0 mode tap multi_queue")
    run(f"ip link set tap0 master {lab.description()['bridge']} up")
    args = ("qemu-system-x86_64 -accel tcg -M q35 -cpu max -m 700 -nodefaults -display none "
            "-no-reboot -serial stdio -device intel-iommu,intremap=off,caching-mode=on,aw-bits=48 "
            f"-kernel {next(kernel.glob('boot/vmlinuz-*'))} -initrd {lab.path('initrd')} "
            "-netdev tap,id=n,ifname=tap0,script=no,downscript=no,queues=2 "
            "-device pcie-root-port,id=p,chassis=1 -device virtio-net-pci,mq=on,vectors=6,"
            "iommu_platform=on,disable-legacy=on,netdev=n,bus=p,romfile=")
    with console.open("wb") as output:
        qemu = subprocess.Popen(
            [*args.split(), "-append", "console=ttyS0 loglevel=1 intel_iommu=on panic=-1"],
            stdin=subprocess.PIPE, stdout=output, bufsize=0)
    lab.children.append(qemu)
    until(lambda: b"ready\n" in console.read_bytes(), 300, "the guest boots")

    def shell(command):
        start = console.stat().st_size
        qemu.stdin.write(f"{command}\n".encode())
        done = until(lambda: re.match(rb"(?s)(.*)finished with (\d+)\n",
                                      console.read_bytes()[start:]), 180, command)
        expect(done[2] == b"0", f"{command}: {done[1]}")
        return done[1].decode()
    return shell


def test(build, _):
    kernel = pathlib.Path(subprocess.check_output([HERE / "kernel.sh", build], text=True).strip())
    isolate()
    with Lab(build) as lab:
        pack(lab, kernel, dpdk_client.start_lab(lab, "veth"))
        shell = boot(lab, kernel)
        shell("export CAIRN_KEY=/key")
        greeting = shell(f"cairn-example-dpdk {DEVICE} {ADDRESS} {ENDPOINTS}")
        expect(greeting == "hello\n", f"the example reads its value: {greeting}")
        shell(f"cairn-bench run --device {DEVICE} --address {ADDRESS} --endpoints {ENDPOINTS} "
              f"{dpdk_client.LOAD} --record /tmp/history > /tmp/report &")
        killed = dpdk_client.kill_node_under_load(lab)
        shell("kill -USR1 $! && wait $!")
        history = pathlib.Path(lab.path("load.history"))
        history.write_text(shell("cat /tmp/history"))
        dpdk_client.check_result(lab, json.loads(shell("cat /tmp/report")), history, killed)


main(test)
