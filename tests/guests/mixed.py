#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""mixed.py BUILD_DIR ARM64_BUILD_DIR: x86-64 and arm64 nodes form an encrypted cluster.

Node 2 of a secure veth lab moves into an arm64 guest. It runs first with the CPU's cryptographic
instructions and then without them (see mixed_init.sh). User-mode emulation over memif cannot do
this, because DPDK aligns the rings to each architecture's cache line size. Needs root."""
import pathlib
import re
import subprocess
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))
import initrd
from harness.cabling import config, run
from harness.lab import Lab, expect, main, note, until
from harness.namespaces import isolate

HERE = pathlib.Path(__file__).resolve().parent
MODULES = ("virtio_ring virtio virtio_pci_modern_dev virtio_pci_legacy_dev virtio_pci failover "
           "net_failover virtio_net").split()
# An emulated CPU can stall for a long time.
TIMERS = ("heartbeat_us=100000,election_us=1500000,detect_us=2000000,lease_us=2500000,"
          "recover_ms=3000,holddown_ms=3000,slow_ms=3000,slow_factor=0")


def with_libraries(build):
    """Returns the dataplane and its libraries by their paths in the guest."""
    sysroot = re.search(r"--sysroot=(\S+)", (build / "compile_commands.json").read_text())[1]
    program = build / "mgmt/cairn-dataplane"
    linked = subprocess.check_output(
        ["qemu-aarch64-static", "-L", sysroot, "-E", "LD_TRACE_LOADED_OBJECTS=1",
         "-E", "LD_PRELOAD=libnettle.so.8", program], text=True)
    return {"bin/cairn-dataplane": program,
            **{path: sysroot + path for path in re.findall(r"/\S+", linked)}}


def boot(lab, kernel, console):
    """Returns QEMU's process, whose standard input is the serial console."""
    run("ip tuntap add tap0 mode tap")
    run(f"ip link set tap0 master {lab.description()['bridge']} up")
    args = ("qemu-system-aarch64 -accel tcg -M virt -cpu cortex-a72 -m 1200 -nodefaults "
            "-display none -no-reboot -serial stdio "
            f"-kernel {next(kernel.glob('boot/vmlinuz-*'))} -initrd {lab.path('initrd')} "
            "-netdev tap,id=up,ifname=tap0,script=no,downscript=no,vnet_hdr=off "
            "-device virtio-net-pci,netdev=up,romfile=")
    with console.open("wb") as out:
        qemu = subprocess.Popen(
            [*args.split(), "-append", "console=ttyAMA0 quiet cryptomgr.notests panic=-1"],
            stdin=subprocess.PIPE, stdout=out, bufsize=0)
    lab.children.append(qemu)
    return qemu


def exchange(lab, written):
    """Writes through each node, then reads all writes so far from each node."""
    for node in range(3):
        batch = {f"k{len(written)}-{size}": (f"{node}:{size}," * size)[:size]
                 for size in (*range(1, 1100, 17), 4000, 100000)}
        lab.ctl("kv", "import", "-", "--retry", "--window", 8, "--node", node, code=0,
                data="".join(f"{key}\t{value}\n" for key, value in batch.items()))
        written.update(batch)
    for node in range(3):
        stored = {key: row[0] for key, row in lab.export(node, written, "--window", 8).items()}
        expect(stored == written, f"node {node} has all {len(written)} values")


def check_run(lab, qemu, console, number, written):
    """Checks the guest's nth dataplane process, and returns its output."""
    def output():
        runs = console.read_text(errors="replace").split("libnettle: cpu features:")
        return "".join(runs[number:])

    until(lambda: "state=SERVING" in output() or qemu.poll() is not None or
          b"start_failed" in console.read_bytes(), 300, "the guest starts")
    expect("state=SERVING" in output(), "the arm64 node joins")
    expect("nodes=required clients=required encrypt=yes" in output(), "it requires encryption")
    for node in 0, 1:
        lab.await_state(node, "SERVING")
    exchange(lab, written)
    note(f"{len(written)} values match on all nodes; Nettle uses "
         f"{output().splitlines()[0].strip() or 'no cryptographic instructions'}")
    return output()


def test(build, args):
    kernel, busybox = map(pathlib.Path, subprocess.check_output([HERE / "arm64_files.sh"],
                                                                text=True).splitlines())
    isolate()
    with Lab(build) as lab:
        lab.up("--secure", "--links", "veth", "--keys", 20000, "--wal-bytes", "32MiB",
               "--timers", TIMERS)
        lab.ctl("lab", "kill", "all", code=0)
        files = {"init": HERE / "mixed_init.sh", "bin/busybox": busybox / "usr/bin/busybox",
                 **with_libraries(pathlib.Path(args[0]))}
        initrd.pack(lab, files, kernel, MODULES,
                    re.sub(r"(?m)^runtime = .*", 'runtime = "/run/n"', config(lab, 2).read_text()))
        console, written = pathlib.Path(lab.dir, "node2", "cairnd.log"), {}
        qemu = boot(lab, kernel, console)
        for node in 0, 1:
            lab.ctl("lab", "start", node, code=0)
        expect("accelerated AES" in check_run(lab, qemu, console, 1, written), "AES in hardware")
        qemu.stdin.write(b"\n")
        expect("accelerated" not in check_run(lab, qemu, console, 2, written), "AES in software")
        for log in pathlib.Path(lab.dir).glob("node*/cairnd.log"):
            expect(b"reason=forged" not in log.read_bytes(), f"{log} reports no invalid tag")


main(test)
