#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""installer.py BUILD_DIR: runs the appliance's installer in a QEMU guest, from a read-only disk and
from a CD. The images hold placeholder files; first_day.py installs and boots the real system."""
import os
import pathlib
import re
import shutil
import subprocess
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))
import initrd
from guest import KINDS
from harness.lab import Lab, expect, main, note
from shell_guest import ShellGuest

HERE = pathlib.Path(__file__).resolve().parent
IMAGE = HERE.parents[1] / "mgmt/image"
MODULES = ("virtio_ring virtio virtio_pci_modern_dev virtio_pci_legacy_dev virtio_pci virtio_blk "
           "loop cdrom isofs nls_cp437 nls_ascii fat vfat crc16 crc32c_generic mbcache jbd2 ext4 "
           "efivarfs")
PROGRAMS = ("busybox bash lsblk sfdisk mkfs.vfat mkfs.ext4 fsck.ext4 blockdev tar diff head mount "
            "umount flock findfs blkid mountpoint efibootmgr e2label wipefs mktemp cmp resize2fs")
# lsblk reads labels and UUIDs from udev's database.
UDEVADM = """#!/bin/bash
mkdir -p /run/udev/data
for d in /sys/class/block/vd*; do
    blkid -p -o udev /dev/${d##*/} | sed 's/^/E:/' > /run/udev/data/b$(< $d/dev)
done
"""
INSTALL, DISK = "/usr/lib/cairn/install", "/usr/lib/cairn/disk"
# No disk has a system, and the CD appears only after 40 pauses of the script.
LATE_CD = ("bash -c 'lsblk() { :; }; udevadm() { :; }; n=0; sleep() { n=$((n + 1)); }; "
           f"findfs() {{ [ $n -ge 40 ] && command findfs $1; }}; . {DISK}'")
ORIGIN = "/sys/firmware/efi/efivars/LoaderDevicePartUUID-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f"
DRIVES = {"stick": 0, "cd": 0, "plain": 2048, "native": 2048, "small": 1024}  # vda to vde, in MiB


def boot(lab, kernel):
    for name in "BOOT/BOOTX64.EFI", "Linux/cairn-1.efi":
        path = pathlib.Path(lab.path(f"files/EFI/{name}"))
        path.parent.mkdir(parents=True)
        path.write_text(name * 5000)
    subprocess.run([IMAGE / "disk.sh", lab.path("files"), lab.path("stick")], check=True)
    subprocess.run([IMAGE / "iso.sh", lab.path("stick"), lab.path("cd")], check=True)
    files = {f"usr/lib/cairn/{name}": IMAGE / "files/usr/lib/cairn" / name
             for name in ("answers", "disk", "filesystem", "install", "template", "volume")}
    for program in PROGRAMS.split():
        files.update(initrd.with_libraries(shutil.which(program)))
    pathlib.Path(lab.path("udevadm")).write_text(UDEVADM)
    os.chmod(lab.path("udevadm"), 0o755)
    files |= {"bin/udevadm": lab.path("udevadm"), "usr/lib/cairn/system": "/bin/true"}
    shutil.copyfile(KINDS["amd64"].variables, lab.path("variables"))
    args = (f"-m 400 -drive if=pflash,format=raw,readonly=on,file={KINDS['amd64'].firmware} "
            f"-drive if=pflash,format=raw,file={lab.path('variables')}")
    for name, mib in DRIVES.items():
        if mib:
            pathlib.Path(lab.path(name)).write_text("precious")
            os.truncate(lab.path(name), mib << 20)
        sector = {"native": 4096, "cd": 2048}.get(name, 512)
        args += (f" -drive if=none,id={name},format=raw,cache=unsafe,file={lab.path(name)}"
                 f"{'' if mib else ',readonly=on'} -device virtio-blk-pci,drive={name},"
                 f"logical_block_size={sector},physical_block_size={sector}")
    guest = ShellGuest(lab, kernel, files, MODULES.split(), args)
    guest.shell(f"mount -t tmpfs none /sys/firmware; mkdir -p /boot /data /etc $(dirname {ORIGIN})")
    guest.shell(f"mount -t tmpfs none $(dirname {ORIGIN})")
    guest.shell("ln -s /proc/self/fd /dev/fd; echo 1 > /etc/machine-id")
    return guest


def start_from(guest, partition, script=DISK):
    """Returns the output of the boot script. The firmware names no partition on a CD."""
    guest.shell("/bin/umount /var/log/journal/1 /var/lib/cairn /data /boot /run/cairn-iso; "
                f"rm -f {ORIGIN}")
    if partition:
        guest.shell(f"udevadm settle; lsblk -no PARTUUID {partition} > {ORIGIN}")
    return guest.shell(f"{script}; true")


def write(disk):
    return f"{INSTALL} write {disk} $({INSTALL} code {disk})"


def expect_boot_entries(guest, *disks):
    """The firmware has exactly one entry for each of these disks, and tries them first."""
    text = guest.shell("efibootmgr -v")
    entries = dict(re.findall(r"Boot(\w{4})\* Cairn\tHD\(1,GPT,([^,]+),.*\\BOOT\\BOOTX64.EFI",
                              text))
    order = re.search(r"BootOrder: (\S+)", text)[1].split(",")[:len(entries)]
    expect([entries.get(number) for number in order] ==
           [guest.shell(f"lsblk -no PARTUUID {disk}1").strip() for disk in disks], text)


def installs(guest, disk, *others):
    """`others` are the disks that already have a system."""
    guest.shell(f"mount -t efivarfs none {os.path.dirname(ORIGIN)}")
    output = guest.shell(write(disk))
    expect("WARNING" not in output, output)
    expect_boot_entries(guest, disk, *others)
    guest.shell(f"umount {os.path.dirname(ORIGIN)}")
    start_from(guest, disk + "1")
    guest.shell(f"grep '^{disk}2 /data' /proc/mounts && test -s /boot/EFI/BOOT/BOOTX64.EFI")
    guest.shell("test ! -e /data/old && touch /data/old")
    expect("not an unused" in guest.shell(f"! {write(disk)}"), "the boot disk is refused")
    note(f"passed: installed on {disk}")


def test(build, _):
    kernel = pathlib.Path(subprocess.check_output([HERE / "kernel.sh", build], text=True).strip())
    with Lab(build) as lab:
        guest = boot(lab, kernel)
        expect("ISO" in start_from(guest, None, LATE_CD), "a late CD is found")
        expect("read-only" in start_from(guest, "/dev/vda1"), "the medium is recognised")
        offered = re.findall(r"/dev/\w+", guest.shell(f"{INSTALL} list"))
        expect(offered == ["/dev/vdc", "/dev/vdd"], f"the suitable disks: {offered}")
        guest.shell(f"! {INSTALL} write /dev/vdc $({INSTALL} code /dev/vdd)")
        expect(guest.shell("head -c 8 /dev/vdc") == "precious", "a wrong code changes nothing")
        expect("no UEFI boot entry" in guest.shell(write("/dev/vdc")),
               "without UEFI variables, the installation succeeds with a warning")
        installs(guest, "/dev/vdc")
        guest.shell(f"echo node > /data/config/node.toml; ! {write('/dev/vdd')}")
        for disks in ("/dev/vdd", "/dev/vdc"), ("/dev/vdc", "/dev/vdd"):
            expect("ISO" in start_from(guest, None), "the CD does not start the installed node")
            installs(guest, *disks)


main(test)
