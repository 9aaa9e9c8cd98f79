#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""growth.py BUILD_DIR: the data partition takes the space of an enlarged disk, and keeps its files.
tests/guests/lifecycle.py covers mounted, encrypted and separate disks. Needs root."""
import os
import re
import sys
import tempfile
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from disk import PLAYED, Disks
from harness.lab import expect, main, note
from machine import ROOT, enter, run

# As in the kernel, partitions follow a changed table.
PARTX = f"({PLAYED['partx']})" + r"""
    sfdisk -d /dev/vda | sed -n -E 's/^(\S+) :.* size= *([0-9]+),.*/\1 \2/p' |
        while read -r part size; do truncate -c -s $((size * 512)) $part; done"""


class Enlarged(Disks):
    def enlarge(self, size=(900 << 20) + 512):
        self.play({"partx": PARTX})
        self.install()
        self.start()
        self.put()
        os.truncate(self.path("dev/vda"), size)

    def table(self):
        return run("sfdisk", "-d", self.path("dev/vda"), capture_output=True).stdout

    def expect_mib(self, wanted):
        code, text, _ = self.start()
        count, size = (int(re.search(rf"Block {field}: *(\d+)", self.debugfs("stats -h"))[1])
                       for field in ("count", "size"))
        expect(code == 0 and self.is_there() and wanted - 2 <= count * size >> 20 <= wanted,
               f"{count * size >> 20} MiB instead of {wanted}: {text}")


def gpt(machine):
    machine.enlarge()
    machine.expect_mib(385)
    sectors = int(re.search(r"vda2 :.* size= *(\d+)", machine.table())[1])
    expect(sectors % 2048 == 0, f"{sectors} sectors are not whole MiB")
    machine.play({"sfdisk": '[[ $1 == -[dl] ]] || : > /test/written; exec /usr/sbin/sfdisk "$@"'})
    machine.expect_mib(385)
    expect(machine.read("test/written") is None, "a later boot leaves the table alone")


def mbr(machine):
    run(ROOT + "/mgmt/image/disk.sh", machine.folder + "/files", machine.image, 64, 512, "dos")
    machine.enlarge()
    machine.expect_mib(385)


def another_partition(machine):
    machine.enlarge()
    run("sfdisk", "-q", "--append", machine.path("dev/vda"), input="start=700MiB, size=50MiB",
        capture_output=True)
    machine.expect_mib(186)


def interrupted(machine):
    """The power fails before each step, and the step fails once, which must not stop the boot."""
    for program, when in ("sfdisk", "*relocate*"), ("sfdisk", "*-N*"), ("resize2fs", "*"):
        machine.enlarge()
        for action in "kill -9 $PPID", "exit 1":
            machine.play({program: f'[[ $* != {when} ]] || {action}; /usr/sbin/{program} "$@"'})
            expect(machine.start()[0] == 0 or "kill" in action, f"{program} stops the boot")
        os.unlink(machine.path(f"test/bin/{program}"))
        machine.expect_mib(385)
        os.unlink(machine.path("dev/vda"))


def torn_table(machine):
    """The new entries are written, but not their header. Linux then sees no partitions."""
    machine.enlarge()
    disk = machine.path("dev/vda")
    run("sfdisk", "-q", "--relocate", "gpt-bak-std", disk, capture_output=True)
    with open(disk, "r+b") as file:
        header = file.read(1024)
        run("sfdisk", "-q", "-N", 2, disk, input="size=385MiB", capture_output=True)
        os.pwrite(file.fileno(), header, 0)
    machine.play({"sleep": "", "lsblk": '[ "$1" != -dnro ] || exec echo vda\n'
                  'sfdisk -d /dev/vda 2>&1 | grep -q corrupt && exit\n' + PLAYED["lsblk"]})
    machine.expect_mib(385)


def test(build, _):
    enter(sys.argv)
    for case in gpt, mbr, another_partition, interrupted, torn_table:
        with tempfile.TemporaryDirectory() as directory:
            run("mount", "-t", "tmpfs", "tmpfs", directory)
            try:
                case(Enlarged(directory, build))
            finally:
                run("umount", "-R", "-l", directory)
        note(f"passed: {case.__name__}")


main(test)
