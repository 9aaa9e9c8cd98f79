#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""encryption.py BUILD_DIR: power failures at each step of encrypting and erasing the data
partition. The LUKS headers are real, but the TPM and the device mapper are stand-ins, which
tests/guests/security.py does without. Needs root."""
import itertools
import os
import shutil
import sys
import tempfile
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from disk import Disks
from harness.lab import expect, main, note
from machine import enter, run

PARTITION = "/dev/vda2"
MARKER = b"unencrypted secret"
# Each of these programs counts down /test/steps. From zero on, none of them runs.
STEP = """left=$(< /test/steps); echo $((left - 1)) > /test/steps
[ "$left" -ne 0 ] || exec kill -9 0
"""
# The TPM is a further passphrase. A volume's contents are a file that is named after its UUID.
STAND_INS = {
    "cryptsetup": STEP + """real=/usr/sbin/cryptsetup
        case $1 in
        open) key=/test/tpm; [ "$4" != --key-file ] || key=$5
            $real open --test-passphrase --key-file "$key" "$2" || exit
            contents=/test/$($real luksUUID "$2")
            truncate -s 16M "$contents" && ln -s "$contents" "/dev/mapper/$3" ;;
        close) rm "$2" ;;
        *) exec $real "$@" ;;
        esac""",
    "systemd-cryptenroll": STEP + """[ "$1" = --wipe-slot=tpm2 ] || /usr/sbin/cryptsetup \\
        luksAddKey --pbkdf pbkdf2 --pbkdf-force-iterations 1000 -d "${1#*=}" "$4" /test/tpm""",
    "blkdiscard": STEP + 'fallocate -p -o "$5" -l $(($(stat -c %s "$6") - (16 << 20))) "$6"',
    "mkfs.ext4": STEP + 'exec /usr/sbin/mkfs.ext4 "$@"',
    "blockdev": '[ "$1" = --getro ] || stat -c %s "$2"',
    "umount": "",
    # /data is a directory here, so only the recovery key is copied into it.
    "mount": """[ "${*: -1}" = /data ] || exit 0
        debugfs -R "dump recovery-key /data/recovery-key" "${*: -2:1}" 2> /dev/null""",
}


class Machine(Disks):
    def __init__(self, folder, build):
        super().__init__(folder, build)
        self.play(STAND_INS)
        os.symlink("urandom", self.path("dev/random"))
        self.write("test/tpm", "first")
        self.install()

    def add_tpm(self):
        self.write("sys/class/tpm/tpm0/tpm_version_major", "2\n")

    def do(self, *words):
        return super().do("setsid", "--wait", *words)

    def boot(self, steps=-1):
        """Returns the output, or None if the power failed after that number of steps."""
        shutil.rmtree(self.path("dev/mapper"), ignore_errors=True)
        os.mkdir(self.path("dev/mapper"))
        Path(self.path("data/recovery-key")).unlink(missing_ok=True)
        self.write("test/steps", str(steps))
        self.code, text, _ = self.start()
        return None if steps >= 0 > int(self.read("test/steps")) else text

    def partition(self):
        with open(self.path("dev/vda"), "rb") as disk:
            disk.seek(514 << 20)
            return disk.read()[:-(1 << 20)]

    def patch(self, offset, data):
        with open(self.path("dev/vda"), "r+b") as disk:
            disk.seek((514 << 20) + offset)
            disk.write(data)

    def expect_encrypted(self):
        text = self.boot()
        key = self.read("data/recovery-key")
        expect(self.code == 0 and key and self.partition().startswith(b"LUKS"), text)
        expect("formatted" not in self.boot() and self.read("data/recovery-key") == key,
               "the next boot keeps the volume")


def at_each_step(new_machine, prepare):
    for steps in itertools.count():
        machine = new_machine()
        prepare(machine)
        finished = machine.boot(steps)
        machine.expect_encrypted()
        expect(MARKER not in machine.partition(), f"plain text remains after step {steps}")
        if finished:
            expect(steps > 5, f"only {steps} steps were interrupted")
            return


def first_boot(new_machine):
    at_each_step(new_machine, Machine.add_tpm)


def conversion(new_machine):
    def prepare(machine):
        machine.boot()
        for mib in 7, 15, 100:
            machine.patch(mib << 20, MARKER)
        machine.add_tpm()

    at_each_step(new_machine, prepare)


def data_is_never_converted(new_machine):
    machine = new_machine()
    machine.boot()
    machine.put()
    machine.write("data/config/node.toml", "")
    machine.add_tpm()
    expect("formatted" not in machine.boot() and machine.is_there(), "the data is lost")


def failing_tpm(new_machine):
    machine = new_machine()
    machine.add_tpm()
    machine.play({"systemd-cryptenroll": "exit 1"})
    expect("is not encrypted" in machine.boot() and machine.code == 0, "it runs unencrypted")
    machine.put()
    expect(machine.is_there(), "the partition has a plain file system")


def damaged_or_locked(new_machine):
    """Both with the partition's entry and after a new image has removed it."""
    machine = new_machine()
    machine.add_tpm()
    machine.expect_encrypted()
    machine.patch(0, bytes(4096))
    machine.install()
    expect("formatted" not in machine.boot() and machine.code == 0, "the second header serves")
    machine.write("test/tpm", "second")
    for damage, message in (0, "the TPM does not release"), (1 << 20, "header of the data"):
        machine.patch(0, bytes(damage))
        before = machine.partition()
        for _ in range(2):
            expect(message in machine.boot() and machine.code == 1, message)
            expect(machine.partition() == before, "the partition has changed")
            machine.install()


def test(build, _):
    enter(sys.argv)
    with tempfile.TemporaryDirectory(prefix="cairn-encryption-") as folder:
        def new_machine():
            run("umount", "-R", "-l", folder)
            run("mount", "-t", "tmpfs", "tmpfs", folder)
            return Machine(f"{folder}/machine", os.path.abspath(build))

        run("mount", "-t", "tmpfs", "tmpfs", folder)
        try:
            for case in (first_boot, conversion, data_is_never_converted, failing_tpm,
                         damaged_or_locked):
                case(new_machine)
                note(f"passed: {case.__name__}")
        finally:
            run("umount", "-R", "-l", folder)


main(test)
