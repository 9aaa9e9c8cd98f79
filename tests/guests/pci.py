#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""pci.py BUILD_DIR matrix|reset: runs a one-node cluster on the PCI NICs of a QEMU guest.

matrix: cycles the frame buffers with and without huge pages, with one and several workers.
reset:  resets each NIC while a client writes. The node must serve again within RECOVERY_SECONDS,
        with every acknowledged write, and must not keep restarting while idle or unplugged.

Needs root."""
import concurrent.futures
import contextlib
import json
import pathlib
import re
import shutil
import socket
import subprocess
import sys
import time

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))
import initrd
from harness.buffers import POOL_CYCLES, cycle_buffers
from harness.cabling import run
from harness.isolation import prefer
from harness.lab import Lab, Skipped, expect, main, note, until
from harness.namespaces import isolate

HERE = pathlib.Path(__file__).resolve().parent
MODULES = "irqbypass vfio_virqfd vfio vfio_iommu_type1 vfio-pci-core vfio-pci".split()
VIRTIO = "virtio-net-pci,mq=on,vectors=14,iommu_platform=on,disable-legacy=on"
NICS = {"virtio": VIRTIO, "standby": VIRTIO, "vmxnet3": "vmxnet3"}
ADDRESS = {name: f"0000:0{bus}:00.0" for bus, name in enumerate(NICS, 1)}
CURL = "/usr/lib/x86_64-linux-gnu/libcurl.so.4"  # cairnctl loads it at run time
RECOVERY_SECONDS = 10
IDLE_SECONDS = 15  # covers two of the watchdog's tests
UNPLUGGED_SECONDS = 90  # long enough for two restarts
CONFIG = """[node]
id = 0
data = "/tmp/node"
runtime = "/run/node"
[cluster]
id = "c0ffee"
keys = "none"
shards = 8
[cpu]
workers = {workers}
[memory]
keys_max = 40000
value_bytes = "16MiB"
hugepages = "{pages}"
[storage]
wal_bytes = "32MiB"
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
device = "pci:{device}"
"""


def pack(lab, kernel):
    files = {"init": HERE / "pci_init.sh", CURL: CURL}
    programs = [f"{lab.bin}/{name}"
                for name in ("cairnd", "cairn-dataplane", "cairnctl", "cairnutil")]
    for program in shutil.which("busybox"), CURL, *programs:
        files.update(initrd.with_libraries(program))
    initrd.pack_files(lab, files, kernel, MODULES)


class Guest:
    """Each NIC has its own PCIe root port, through which Linux can reset it."""

    def __init__(self, lab, kernel):
        self.lab = lab
        self.console = pathlib.Path(lab.path("console.log"))
        self.monitor, monitor = socket.socketpair()
        run("ip link add br0 up type bridge")
        run("ip address add 10.99.0.254/24 dev br0")
        args = ("qemu-system-x86_64 -accel tcg -M q35 -cpu max -smp 2 -m 1800 -nodefaults "
                "-display none -no-reboot -serial stdio -mon monitor "
                f"-chardev socket,id=monitor,fd={monitor.fileno()} "
                "-device intel-iommu,intremap=off,caching-mode=on,aw-bits=48 "
                f"-kernel {next(kernel.glob('boot/vmlinuz-*'))} -initrd {lab.path('initrd')}")
        for i, (name, model) in enumerate(NICS.items()):
            several = model == VIRTIO
            run(f"ip tuntap add tap{i} mode tap {'multi_queue' * several}")
            run(f"ip link set tap{i} master br0 up")
            args += (f" -netdev tap,id=n{i},ifname=tap{i},script=no,downscript=no"
                     f"{',queues=6' * several} -device pcie-root-port,id=p{i},chassis={i + 1}"
                     f" -device {model},id={name},netdev=n{i},bus=p{i},romfile=")
        with self.console.open("wb") as output:
            self.qemu = subprocess.Popen(
                [*args.split(), "-append", "console=ttyS0 quiet intel_iommu=on panic=-1"],
                pass_fds=[monitor.fileno()], stdin=subprocess.PIPE, stdout=output, bufsize=0)
        lab.children.append(self.qemu)
        until(lambda: b"ready\n" in self.console.read_bytes(), 300, "the guest boots")

    def shell(self, command):
        start = self.console.stat().st_size
        self.qemu.stdin.write(f"{command}\n".encode())
        done = until(lambda: re.search(rb"(?s)(.*)finished with (\d+)\n",
                                       self.console.read_bytes()[start:]), 120, command)
        expect(done[2] == b"0", f"{command}: {done[1]}")
        return done[1].decode(errors="replace")

    def status(self):
        return json.loads(self.shell("cairnctl status -o json 2> /dev/null; true"))["nodes"][0]

    def await_state(self, state):
        until(lambda: self.status()["state"] == state, 60, f"the node is {state}")

    def start(self, nic, workers, huge, extra=""):
        pages = "auto" if huge else "never"
        text = CONFIG.format(device=ADDRESS[nic], workers=workers, pages=pages)
        self.shell(f"echo {400 if huge else 0} > /proc/sys/vm/nr_hugepages")
        self.shell("rm -rf /tmp/node /run/node")
        self.shell("printf '%s' > /tmp/node.toml" % (text + extra).replace("\n", r"\n"))
        self.shell("cairnutil format -c /tmp/node.toml")
        self.shell("cairnd -c /tmp/node.toml < /dev/null > /tmp/log 2>&1 &")
        self.shell("until grep -q 'state=SERVING\\|start_failed' /tmp/log; do sleep 0.2; done")
        self.shell("! grep start_failed /tmp/log")
        self.await_state("SERVING")
        dataplane = self.status()["dataplane"]
        expect(dataplane["hugepages"] == huge, f"the node uses the intended pages: {dataplane}")
        return dataplane["pid"]

    def stop(self):
        self.shell("cairnctl node stop --yes && kill $! && wait")

    def ctl(self, *args, data):
        return self.lab.ctl(*args, "--endpoints", "10.99.0.1:7400", data=data, code=0).out


def matrix(guest):
    bond = f'bond_device = "pci:{ADDRESS["standby"]}"\n'
    for workers, buffers, extra in (1, 8192, ""), (5, 31744, ""), (2, 26624, bond):
        for huge in False, True:
            pid = guest.start("virtio", workers, huge, extra)
            cycle_buffers(guest.ctl, buffers)
            status = guest.status()
            expect(status["ports"][0]["rx_frames"] >= POOL_CYCLES * buffers, str(status["ports"]))
            expect(status["dataplane"]["pid"] == pid, "the dataplane did not restart")
            guest.stop()
            note(f"{'bond' if extra else 'pci'}, {'huge' if huge else 'normal'} pages, "
                 f"{workers} workers: ok")


def write_until(guest, done, written):
    """Appends (time, rows) to `written` for each batch that is acknowledged."""
    batch = 0
    while not done:
        batch += 1
        rows = "".join(f"key{batch}.{i}\t{batch:0100}\n" for i in range(16))
        if guest.lab.ctl("kv", "import", "-", "--timeout", "500ms", "--endpoints",
                         "10.99.0.1:7400", data=rows).code == 0:
            written.append((time.monotonic(), rows))


@contextlib.contextmanager
def preferred(pid):
    """An emulated node starts slowly if it has to share the host's CPUs."""
    with contextlib.ExitStack() as stack:
        with contextlib.suppress(Skipped):
            stack.enter_context(prefer([pid]))
        yield


def reset_under_load(guest, nic):
    written, done = [], []
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(write_until, guest, done, written)
        try:
            until(lambda: len(written) >= 20, 60, "writes are acknowledged")
            with preferred(guest.qemu.pid):
                guest.shell(f"echo 1 > /sys/bus/pci/devices/{ADDRESS[nic]}/reset")
                goal = len(written) + 5
                until(lambda: len(written) >= goal, 120, "writes are acknowledged after the reset")
        finally:
            done.append(True)
        writer.result()
    times, batches = zip(*written)
    outage = max(later - earlier for earlier, later in zip(times, times[1:]))
    stored = guest.ctl("kv", "export", "--keys", "-", data=re.sub("\t.*", "", "".join(batches)))
    expect(stored == "".join(batches), "every acknowledged write is stored")
    log = guest.shell("cat /tmp/log")
    expect(log.count("port_restart") == 1, f"the node restarted once: {log}")
    note(f"{nic}: {16 * len(batches)} writes kept, no service for {outage:.1f} s")
    expect(outage <= RECOVERY_SECONDS, f"the node serves again within {RECOVERY_SECONDS} s: {log}")


def stays_up_without_traffic(guest):
    pid = guest.start("virtio", 2, True)
    run("ip link set tap0 nomaster")
    time.sleep(IDLE_SECONDS)
    guest.await_state("SERVING")
    expect(guest.status()["dataplane"]["pid"] == pid, "an isolated node keeps running")
    guest.monitor.sendall(b"set_link virtio off\n")
    guest.await_state("WAITING")
    time.sleep(UNPLUGGED_SECONDS)
    log = guest.shell("cat /tmp/log")
    expect(log.count("port_restart") == 1, f"an unplugged node restarts only once: {log}")
    guest.monitor.sendall(b"set_link virtio on\n")
    run("ip link set tap0 master br0")
    guest.await_state("SERVING")
    guest.stop()


def reset(guest):
    stays_up_without_traffic(guest)
    for nic in "virtio", "vmxnet3":
        guest.start(nic, 2, True)
        reset_under_load(guest, nic)
        guest.stop()


def test(build, args):
    kernel = pathlib.Path(subprocess.check_output([HERE / "kernel.sh", build], text=True).strip())
    isolate()
    with Lab(build) as lab:
        pack(lab, kernel)
        {"matrix": matrix, "reset": reset}[args[0]](Guest(lab, kernel))


main(test)
