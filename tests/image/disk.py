#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""disk.py BUILD_DIR: where the appliance keeps its data: made at the first start, and kept,
whatever system is written over the old one and whenever the power is cut. Disks are files here, and
so are their partitions while the machine runs. Needs root."""
import os
import re
import sys
import tempfile
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from machine import ROOT, Machine, enter, run
from harness.lab import Failed, expect, note

ORIGIN = "sys/firmware/efi/efivars/LoaderDevicePartUUID-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f"
IMAGE_ID = "0CA1126A-0000-4000-8000-000000000002"
PLAYED = {
    "lsblk": r"""[ "$1" = -rno ] || exit 1
        cd /dev; for disk in vd?; do
        sfdisk -d $disk | sed -n -E "s|^(\S+) :.* uuid=([^,]*), name=\"(.*)\"|\1 $disk \L\2 \3 |p
            s|^(\S+([12])) :.* type=(..?)(, bootable)?$|\1 $disk 0ca1126a-0\2   0x\3|p"
        done""",
    # The kernel learns of new partitions: they get their files.
    "partx": r"""sfdisk -d $2 |
        sed -n -E 's/^(\S+) : start= *([0-9]+), size= *([0-9]+),.*/\1 \2 \3/p' |
        while read -r part start size; do
            [ -e $part ] || dd if=$2 of=$part bs=1M skip=$((start / 2048)) \
                count=$((size / 2048)) conv=sparse status=none
        done""",
    "mountpoint": "",
    "mount": 'echo "$*" >> /test/mounts',
}


class Disks(Machine):
    def __init__(self, folder, build):
        super().__init__(folder, build)
        self.image = folder + "/image"
        os.makedirs(folder + "/files/EFI")
        run(ROOT + "/mgmt/image/disk.sh", folder + "/files", self.image)
        self.play(PLAYED)
        self.write("etc/machine-id", "a" * 32 + "\n")
        self.write(ORIGIN, b"\6\0\0\0" + (IMAGE_ID + "\0").encode("utf-16-le"))

    def write_over(self, source, target, first, mib):
        """With dd, and zeros are no less written than the rest."""
        run("fallocate", "--punch-hole", "-o", first << 20, "-l", mib << 20, target)
        run("dd", f"if={source}", f"of={target}", "bs=1M", f"seek={first}", "conv=notrunc,sparse",
            "status=none")

    def install(self, name="vda", mib=640):
        """The image, as the manual says."""
        disk = self.path("dev/" + name)
        run("truncate", "-s", f"{mib}M", disk)
        self.write_over(self.image, disk, 0, os.path.getsize(self.image) >> 20)

    def start(self):
        """(exit code, what it says, mounts); then the power is cut."""
        names = [n for n in self.names("dev") if re.fullmatch("vd.", n)]
        for name in names:
            self.do("partx", "--add", "/dev/" + name)
        done = self.do("/usr/lib/cairn/disk")
        for name in names:
            part = self.path(f"dev/{name}2")
            if os.path.exists(part):
                self.write_over(part, self.path("dev/" + name), self.first(name),
                                os.path.getsize(part) >> 20)
                os.unlink(part)
            os.unlink(self.path(f"dev/{name}1"))
        mounts = self.read("test/mounts")
        self.write("test/mounts", "")
        return done.returncode, done.stdout + done.stderr, mounts

    def first(self, name):
        """MiB before the data partition."""
        table = run("sfdisk", "-d", self.path("dev/" + name), capture_output=True).stdout
        return int(re.search(r"vd.2 : start= *(\d+)", table)[1]) >> 11

    def debugfs(self, command, name="vda"):
        where = f"{self.path('dev/' + name)}?offset={self.first(name) << 20}"
        return run("debugfs", "-w", "-R", command, where, capture_output=True).stdout

    def is_there(self, name="vda"):
        return self.debugfs("cat precious", name) == "data\n"

    def put(self, name="vda"):
        self.write("test/precious", "data\n")
        self.debugfs(f"write {self.path('test/precious')} precious", name)


def test_kept(machine):
    """A first start, others, and a new image over the old one."""
    machine.install()
    code, text, mounts = machine.start()
    expect(code == 0 and "formatted /dev/vda2" in text, f"made at the first start: {code} {text}")
    expect("/dev/vda2 /data" in mounts and "/dev/vda1 /boot" in mounts, f"mounted: {mounts}")
    machine.put()
    code, text, mounts = machine.start()
    expect(code == 0 and "formatted" not in text and machine.is_there(), f"the next one: {text}")
    machine.install()
    code, text, mounts = machine.start()
    expect(code == 0 and "formatted" not in text and machine.is_there(), f"a new image: {text}")
    expect("/dev/vda2 /data" in mounts, f"mounted: {mounts}")


def test_mbr(machine):
    """Some boards need an MBR."""
    run(ROOT + "/mgmt/image/disk.sh", machine.folder + "/files", machine.image, 64, 512, "dos")
    test_half(machine)
    os.unlink(machine.path("dev/vda"))
    test_kept(machine)


def test_damage(machine):
    """A file system that lost its beginning is repaired, not made anew."""
    machine.install()
    machine.start()
    machine.put()
    run("dd", "if=/dev/zero", "of=" + machine.path("dev/vda"), "bs=1k", "count=4",
        f"seek={machine.first('vda') << 10}", "conv=notrunc", "status=none")
    code, text, _ = machine.start()
    expect(code == 0 and machine.is_there(), f"repaired: {code} {text}")


def test_damage_and_new_image(machine):
    """A new image erases the partition entry, so only the backup superblock identifies the data."""
    machine.install()
    machine.start()
    machine.put()
    run("dd", "if=/dev/zero", "of=" + machine.path("dev/vda"), "bs=1k", "count=4",
        f"seek={machine.first('vda') << 10}", "conv=notrunc", "status=none")
    machine.install()
    code, text, _ = machine.start()
    expect(code == 0 and machine.is_there(), f"repaired, not formatted: {code} {text}")


def test_half(machine):
    """A power cut before the new partition was formatted."""
    machine.install()
    machine.play({"mkfs.ext4": "kill -9 $PPID"})
    code, text, _ = machine.start()
    expect(code != 0, f"cut short: {text}")
    os.unlink(machine.path("test/bin/mkfs.ext4"))
    code, text, _ = machine.start()
    expect(code == 0 and "formatted" in text, f"done now: {code} {text}")


def test_two_disks(machine):
    """The data are taken from where they are, and no disk is formatted that may be another's."""
    machine.install("vda")
    machine.install("vdb")
    code, text, _ = machine.start()
    expect(code == 1 and "  fix: remove all but one" in text, f"which one? {code} {text}")
    os.rename(machine.path("dev/vda"), machine.path("dev/away"))
    machine.start()
    machine.put("vdb")
    os.rename(machine.path("dev/away"), machine.path("dev/vda"))
    code, text, mounts = machine.start()
    expect(code == 0 and "/dev/vdb2 /data" in mounts and "/dev/vdb1 /boot" in mounts and
           machine.is_there("vdb"), f"that with data: {code} {text} {mounts}")


def test_small(machine):
    machine.install(mib=514)
    code, text, _ = machine.start()
    expect(code == 1 and "no space" in text and "  fix: " in text, f"too small: {code} {text}")


def test_counted(machine):
    """Firmware that cannot rename files leaves it to the system on trial to count its starts, also
    those that fail for want of a data partition."""
    machine.write("boot/EFI/Linux/cairn-1.2.3+3.efi", "")
    for mib, wanted, name in ((514, 1, "cairn-1.2.3+2.efi"), (640, 0, "cairn-1.2.3+1.efi")):
        machine.install(mib=mib)
        code, text, _ = machine.start()
        names = machine.names("boot/EFI/Linux")
        expect(code == wanted and name in names, f"counted, to {name}: {names} {code} {text}")


def main():
    enter(sys.argv)
    folder = tempfile.mkdtemp(prefix="cairn-disk-")
    run("mount", "-t", "tmpfs", "tmpfs", folder)
    try:
        for test in (test_kept, test_damage, test_damage_and_new_image, test_half, test_two_disks,
                     test_small, test_counted, test_mbr):
            test(Disks(os.path.join(folder, test.__name__), os.path.abspath(sys.argv[1])))
            note(f"passed: {test.__name__}")
    finally:
        run("umount", "-R", "-l", folder)
        os.rmdir(folder)


if __name__ == "__main__":
    try:
        main()
    except Failed as failure:
        note(f"FAILED: {failure}")
        sys.exit(1)
