#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""volumes.py BUILD_DIR: cuts the power of a guest whose nodes log to real storage stacks.

Each stack has a one-node cluster, to which a client writes until the cut. After the next boot, the
node must have every acknowledged write. The cut loses the guest's caches, but not the disks'.
The guest has the distribution's own kernel. Needs root."""
import concurrent.futures
import pathlib
import subprocess
import sys
import threading
from typing import NamedTuple

sys.path[1:1] = map(str, pathlib.Path(__file__).resolve().parents[1:3])
import machine
from harness.cabling import run
from harness.lab import Lab, expect, main, note, until
from harness.namespaces import isolate

MODULES = ("virtio_blk virtio_net crc32c_generic ext4 xfs btrfs dm-mod dm-mirror ecb xts "
           "dm-crypt").split()
CUTS, BATCHES, KEYS, VALUE_BYTES = 2, 5, 2, 16000  # the batches of each boot
SECTORS = 320 * 2048  # XFS needs 300 MiB
CONFIG = """[node]
id = 0
data = "/mnt/{name}/node"
runtime = "/run/{name}"
[cluster]
id = "c0ffee"
keys = "none"
shards = 1
[cpu]
workers = 1
idle = "wait"
[memory]
keys_max = 20000
value_bytes = "16MiB"
hugepages = "never"
[storage]
wal_bytes = "16MiB"
spill = false
[timers]
heartbeat_us = 100000
election_us = 1500000
detect_us = 3000000
lease_us = 3500000
recover_ms = 4000
holddown_ms = 4000
slow_ms = 30000
[net]
address = "10.99.0.1/24"
device = "udp:"
port = {port}
"""


class Stack(NamedTuple):
    name: str
    mkfs: str  # without one, the log is on the volume itself
    table: str = ""  # for the device mapper
    disks: int = 1

    def endpoint(self):
        return f"10.99.0.1:{7400 + 10 * STACKS.index(self)}"

    def devices(self):
        first = sum(stack.disks for stack in STACKS[:STACKS.index(self)])
        return [f"/dev/vd{chr(ord('a') + first + i)}" for i in range(self.disks)]


STACKS = [
    Stack("ext4", "mkfs.ext4 -q"),
    Stack("xfs", "mkfs.xfs -q"),
    Stack("btrfs", "mkfs.btrfs -q"),
    Stack("btrfs-mirror", "mkfs.btrfs -q -d raid1 -m raid1", disks=2),
    Stack("striped", "", "0 65536 striped 2 16 {0} 0 {1} 0", 2),
    Stack("mirrored", "mkfs.ext4 -q", "0 131072 mirror core 1 1024 2 {0} 0 {1} 0", 2),
    Stack("encrypted", "mkfs.xfs -q", f"0 {SECTORS} crypt aes-xts-plain64 {'0123abcd' * 4}"
          f"{'4567cdef' * 4} 0 {{0}} 0"),
]


def boot(lab, build, fetched):
    run("ip tuntap add tap0 mode tap")
    run("ip address add 10.99.0.254/24 dev tap0")
    run("ip link set tap0 up")
    options = ("-m 2000 -netdev tap,id=n,ifname=tap0,script=no,downscript=no "
               "-device virtio-net-pci,netdev=n,romfile=")
    for i, stack in enumerate(stack for stack in STACKS for _ in range(stack.disks)):
        run(f"truncate --size {SECTORS * 512} {lab.path(f'disk{i}')}")
        limit = ",throttling.iops-total=50" * (stack.name == "striped")
        options += (f" -drive file={lab.path(f'disk{i}')},id=d{i},if=none,format=raw,cache=unsafe"
                    f"{limit} -device virtio-blk-pci,drive=d{i}")
    return machine.Machine(lab, build, fetched, MODULES, options)


def attach(guest, stack, is_new):
    """Assembles and mounts the stack, and returns its top device."""
    devices, mount = stack.devices(), f"/mnt/{stack.name}"
    if stack.table:
        guest.shell(f"dmsetup create {stack.name} --noudevsync "
                    f"--table '{stack.table.format(*devices)}' && dmsetup mknodes")
        devices = [f"/dev/mapper/{stack.name}"]
    if stack.mkfs and is_new:
        guest.shell(f"{stack.mkfs} {' '.join(devices)} 2>&1")
    guest.shell(f"mkdir -p {mount}")
    if stack.mkfs:
        others = "".join(f",device={device}" for device in devices[1:])
        guest.shell(f"mount -t {stack.mkfs.split()[0][5:]} -o rw{others} {devices[0]} {mount}")
    return devices[0]


def start_node(guest, stack, is_new):
    volume, config = attach(guest, stack, is_new), f"/tmp/{stack.name}.toml"
    text = CONFIG.format(name=stack.name, port=stack.endpoint().partition(":")[2])
    if not stack.mkfs:  # its data directory, with the link to the log, must survive too
        text = text.replace(f"/mnt/{stack.name}/node", f"/mnt/{STACKS[0].name}/{stack.name}")
    guest.shell(f"printf '%s' > {config}" % text.replace("\n", r"\n"))
    if is_new:
        guest.shell(f"cairnutil format -c {config} {'' if stack.mkfs else f'--device {volume}'}")
    guest.shell(f"cairn-dataplane -c {config} < /dev/null > /tmp/{stack.name}.log 2>&1 &")


def congest(guest, disk):
    """With a full queue, one piece of a split transfer finds no free request."""
    guest.shell(f"echo 4 > /sys/block/{disk.rpartition('/')[2]}/queue/nr_requests")
    for _ in range(5):
        guest.shell(f"while dd if={disk} of=/dev/null bs=4k iflag=direct; do :; done "
                    "2> /dev/null &")


def value(key, batch):
    return f"{batch}:{key}:" + f"{batch:x}{key}" * (VALUE_BYTES // 4)


class Client:
    def __init__(self, lab, stack):
        self.lab, self.stack, self.sent, self.acknowledged = lab, stack, 0, 0

    def ctl(self, *args, data):
        return self.lab.ctl("kv", *args, "--endpoints", self.stack.endpoint(), data=data)

    def write_until(self, stop):
        while not stop.is_set():
            self.sent += 1
            rows = "".join(f"k{key}\t{value(f'k{key}', self.sent)}\n" for key in range(KEYS))
            result = self.ctl("import", "-", "--timeout", "20s", data=rows)
            if result.code == 0:
                self.acknowledged = self.sent
            elif not stop.is_set():
                note(f"{self.stack.name}: {result}")
            stop.wait(0.1)

    def check(self):
        read = self.ctl("export", "--keys", "-", "--timeout", "60s",
                        data="".join(f"k{key}\n" for key in range(KEYS)))
        rows = dict(line.split("\t") for line in read.out.splitlines())
        expect(len(rows) == KEYS, f"{self.stack.name} has every key: {read}")
        for key, stored in rows.items():
            batch = int(stored.partition(":")[0])
            expect(stored == value(key, batch) and self.acknowledged <= batch <= self.sent,
                   f"{self.stack.name}: {key} is from batch {batch}, not {self.acknowledged}")


def start_all(guest, is_new):
    guest.shell("ip address add 10.99.0.1/24 dev eth0 && ip link set eth0 up")
    for stack in STACKS:
        start_node(guest, stack, is_new)
    for stack in STACKS:
        log = f"/tmp/{stack.name}.log"
        guest.shell(f"until grep -q 'state=SERVING\\|start_failed' {log}; do sleep 1; done; "
                    f"! grep start_failed {log}")


def write_and_cut(guest, clients):
    goals, stop = [client.acknowledged + BATCHES for client in clients], threading.Event()
    congest(guest, next(stack for stack in STACKS if stack.name == "striped").devices()[1])

    def is_done():
        guest.shell("sleep 1; ! grep DISK_FAILED /tmp/*.log")
        return all(client.acknowledged >= goal for client, goal in zip(clients, goals))

    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        writers = [pool.submit(client.write_until, stop) for client in clients]
        try:
            until(is_done, 300, "every node acknowledges writes")
            guest.monitor.sendall(b"system_reset\n")
        finally:
            stop.set()
        for writer in writers:
            writer.result()
    guest.await_boot()


def test(build, _):
    build = pathlib.Path(build).resolve()
    qemu, _, busybox = machine.fetch(build)
    script = pathlib.Path(__file__).resolve().parents[1] / "kernel.sh"
    kernel = pathlib.Path(subprocess.check_output([script, build], text=True).strip())
    isolate()
    with Lab(build) as lab:
        guest = boot(lab, build, (qemu, kernel, busybox))
        clients = [Client(lab, stack) for stack in STACKS]
        start_all(guest, True)
        for name, copies_on_write in ("btrfs", False), ("btrfs-mirror", True):
            attributes = guest.shell(f"/usr/bin/lsattr /mnt/{name}/node/stream-0.wal").split()[0]
            expect(("C" not in attributes) == copies_on_write, f"{name}: the log has {attributes}")
        for cut in range(CUTS):
            write_and_cut(guest, clients)
            start_all(guest, False)
            for client in clients:
                client.check()
            note(f"cut {cut + 1}: " + ", ".join(f"{client.stack.name} kept {client.acknowledged} "
                                                "batches" for client in clients))


main(test)
