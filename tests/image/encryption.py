#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""encryption.py BUILD_DIR [CASE...]: power failures at each step of encrypting and erasing the data
partition, and of changing its keys. The LUKS headers are real, but the TPM and the device mapper
are stand-ins, which tests/guests/security.py does without. Needs root."""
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
        open) [ "$3" != --test-passphrase ] || exec $real "$@"
            key=/test/tpm; [ "$5" != --key-file ] || key=$6
            [ $key != /test/tpm ] || slot=$($real luksDump "$2" | sed -n 's/^\\tKeyslot: *//p')
            $real open --test-passphrase --disable-external-tokens --key-file "$key" \\
                ${slot:+--key-slot $slot} "$2" || exit
            [ "$3" != --token-only ] || exit 0
            contents=/test/$($real luksUUID "$2")
            truncate -s 16M "$contents" && ln -s "$contents" "/dev/mapper/$3" ;;
        close) rm "$2" ;;
        *) exec $real "$@" ;;
        esac""",
    # Like the real one, it does nothing if there is a token, and wipes slots without the TPM.
    "systemd-cryptenroll": STEP + """real=/usr/sbin/cryptsetup disk=${*: -1}
        slot=$($real luksDump $disk | sed -n 's/^\\tKeyslot: *//p')
        if [ "$1" = --wipe-slot=tpm2 ]; then
            [ -n "$slot" ] || exit 0
            $real luksKillSlot -q $disk $slot < /dev/null && $real token remove --token-id 0 $disk
        elif [ -z "$slot" ]; then
            slot=$($real luksAddKey -v --pbkdf pbkdf2 --pbkdf-force-iterations 1000 -d "${1#*=}" \\
                $disk /test/tpm | sed -n 's/Key slot \\(.*\\) created.*/\\1/p')
            [ -n "$slot" ] && echo '{"type": "systemd-tpm2", "keyslots": ["'$slot'"]}' |
                $real token import --disable-external-tokens $disk
        fi""",
    "blkdiscard": STEP + 'fallocate -p -o "$5" -l $(($(stat -c %s "$6") - (16 << 20))) "$6"',
    "mkfs.ext4": STEP + 'exec /usr/sbin/mkfs.ext4 "$@"',
    "dd": '[[ $1 == if=/run/* ]] || exec /bin/dd "$@"\n' + STEP + 'exec /bin/dd "$@"',
    "sleep": "",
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


def interrupted_plain_format(new_machine):
    """An erased volume is formatted without a TPM, and the power fails after its header is gone."""
    machine = new_machine()
    machine.add_tpm()
    machine.boot()
    machine.patch(24, b"CAIRN-NEW\0")  # the label
    os.unlink(machine.path("sys/class/tpm/tpm0/tpm_version_major"))
    expect(machine.boot(0) is None, "the power has failed")
    expect("formatted" in machine.boot() and machine.code == 0, "the next boot formats it")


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


class Volumes(Machine):
    """Its partition and its data disk stay files between commands."""
    DEVICES = PARTITION, "/dev/log"

    def prepare(self):
        self.add_tpm()
        self.boot()
        self.do("partx", "--add", "/dev/vda")
        run("truncate", "-s", "32M", self.path("dev/log"))
        self.volume("begin_volume /dev/log $recovery_key && enroll_tpm /dev/log $recovery_key")
        self.write("run/cairn-setup/data-disk", "/dev/log\n")
        self.write("test/old", self.read("data/recovery-key"))
        self.do("sh", "-c", f"cp {' '.join(self.DEVICES)} /tmp")

    def rewind(self):
        self.do("sh", "-c", "cp /tmp/vda2 /tmp/log /dev; cp /test/old /data/recovery-key")

    def shell(self, command, steps=-1):
        """Returns None if the power failed after that number of steps."""
        self.write("test/steps", str(steps))
        done = self.do("bash", "-c", command)
        return None if steps >= 0 > int(self.read("test/steps")) else done

    def volume(self, command, steps=-1):
        return self.shell(f". /usr/lib/cairn/volume && {command}", steps)

    def opens(self, key, device=PARTITION):
        return self.volume(f"is_key_of {device} {key}").returncode == 0

    def tpm_opens(self, secret, device=PARTITION):
        self.write("test/tpm", secret)
        return self.volume(f"tpm_opens {device}").returncode == 0

    def slots(self):
        return self.volume(f"describe_header {PARTITION}").stdout.count("slot ")


def replaced_tpm(new_machine):
    machine = new_machine(Volumes)
    machine.prepare()
    enroll = f"enroll_tpm {PARTITION} $recovery_key"
    for steps in itertools.count():
        machine.rewind()
        machine.write("test/tpm", "second")
        finished = machine.volume(enroll, steps)
        expect(machine.opens("/test/old"), f"the recovery key fails after step {steps}")
        expect(machine.tpm_opens("second") or machine.tpm_opens("first"), f"no TPM, step {steps}")
        if finished:
            break
    expect(steps > 8 and machine.tpm_opens("second") and machine.slots() == 2, "the old TPM stays")
    before = Path(machine.path(PARTITION)).read_bytes()
    expect(machine.volume(enroll).returncode == 0, "the same TPM is accepted")
    os.unlink(machine.path("test/tpm"))
    expect(machine.volume(enroll).returncode != 0, "an unavailable TPM is not enrolled")
    machine.write("test/tpm", "third")
    machine.play({"systemd-cryptenroll": "echo forgetful > /test/other; /usr/sbin/cryptsetup "
                  'luksAddKey --pbkdf pbkdf2 -i 1 -d "${1#*=}" "$4" /test/other'})
    expect(machine.volume(enroll).returncode != 0, "a TPM that releases no key is not enrolled")
    expect(Path(machine.path(PARTITION)).read_bytes() == before, "the header has changed")


def rotated_key(new_machine):
    machine = new_machine(Volumes)
    machine.prepare()
    request = "echo recovery-key alice rotate | /usr/lib/cairn/request"
    for steps in itertools.count():
        machine.rewind()
        finished = machine.shell(request, steps)
        for device in machine.DEVICES:
            expect(machine.opens("$recovery_key", device) and machine.tpm_opens("first", device),
                   f"{device} is locked after step {steps}")
        done = finished or machine.shell(request)
        key = machine.read("data/recovery-key")
        expect(done.stdout == f"{key}\ndone\n" and key not in done.stderr, done.stdout)
        expect(machine.slots() == 2 and not any(
            machine.opens("/test/old", device) for device in machine.DEVICES), "an old key remains")
        if finished:
            break
    expect(steps > 10, f"only {steps} steps were interrupted")

    def refuses(reason):
        text = machine.shell(request).stdout
        expect(reason in text and "failed 5" in text, text)
        expect(machine.read("data/recovery-key") == key and machine.opens("$recovery_key") and
               machine.slots() == 2, f"the keys have changed: {reason}")

    machine.write("test/tpm", "second")
    refuses("the TPM does not open")
    machine.write("test/tpm", "first")
    os.mkdir(machine.path("data/recovery-key.next"))
    refuses("cannot be written")
    os.unlink(machine.path("run/cairn-setup/data-disk"))
    machine.write("data/config/disk", "id = absent\n")
    refuses("the data disk is not available")


class Cloned(Machine):
    """/data is a directory here, so this gives each file system its own."""

    def __init__(self, folder, build):
        super().__init__(folder, build)
        os.makedirs(self.path("boot"), exist_ok=True)
        self.play({"mkfs.ext4": STEP + 'rm -rf /data/*; exec /usr/sbin/mkfs.ext4 "$@"',
                   "tar": STEP + 'exec /bin/tar "$@"', "mv": STEP + 'exec /bin/mv "$@"'})

    def prepare(self):
        """Returns the template's recovery key."""
        self.boot()
        for name in "config/operators", "config/signers", "ssh/key", "renew-volume":
            self.write(f"data/{name}", name)
        self.add_tpm()
        return self.read("data/recovery-key")


def cloned_template(new_machine):
    for steps in itertools.count():
        machine = new_machine(Cloned)
        machine.add_tpm()
        old = machine.prepare()
        finished = machine.boot(steps)
        machine.expect_encrypted()
        expect(machine.read("data/recovery-key") != old and not machine.read("data/ssh/key"),
               f"the template's secrets remain after step {steps}")
        expect(machine.read("data/config/signers") and machine.read("data/config/operators") and
               not machine.read("boot/template.tar"), f"the settings after step {steps}")
        if finished:
            break
    machine = new_machine(Cloned)
    machine.prepare()
    expect("Overwriting" not in machine.boot(), "an unencrypted template is overwritten")
    machine.expect_encrypted()
    for data in "config/node.toml", "cairn/stream-0.wal", "an-operators-backup":
        machine.write(f"data/{data}", "data")
        machine.write("data/renew-volume", "")
        expect("formatted" not in machine.boot() and machine.read(f"data/{data}"), f"lost {data}")
        os.unlink(machine.path(f"data/{data}"))
    for name in "identity", "recovery-key.next", "keys/cluster.keys", "journal/system.journal":
        machine.write(f"data/{name}", name)
    expect("formatted" in machine.boot(), "the appliance's own files prevent the renewal")


def damaged_settings(new_machine):
    """A factory reset ends the attempts to restore a template's settings."""
    machine = new_machine(Cloned)
    machine.add_tpm()
    machine.write("boot/template.tar", "damaged" * 100)
    expect("settings cannot be copied" in machine.boot(), "the boot ignores the damage")
    machine.do("/usr/lib/cairn/reset", "everything")
    machine.expect_encrypted()


def inherited_disk(new_machine):
    """The data partition has a new key, and the data disk appears later or under another ID."""
    machine = new_machine(Volumes)
    machine.prepare()
    machine.volume("open_with_key /dev/log $recovery_key && finish_volume /dev/log CAIRN-LOG && "
                   "cp /dev/log /tmp/log && mkdir /dev/disk/by-id && "
                   "ln -s /dev/log /dev/disk/by-id/other")
    template = machine.shell("cryptsetup luksUUID /dev/log").stdout
    machine.write("data/config/disk", "id = other\n")
    machine.write("test/key", "the clone's key")
    # With --token-type, cryptsetup takes the existing passphrase from the TPM.
    machine.play({"cryptsetup": '[[ $* != *--token-type* ]] || '
                  'set -- "${@:1:6}" -d /test/tpm /dev/log /data/recovery-key\n'
                  + STAND_INS["cryptsetup"], "lsblk": ""})

    def attach(steps=-1):
        machine.do("sh", "-c", "cp /test/key /data/recovery-key; "
                   "rm -f /dev/mapper/* /run/cairn-setup/data-disk")
        return machine.shell("/usr/lib/cairn/data-disk attach /data/config/disk", steps)

    def is_renewed():
        done = attach()
        expect(done.returncode == 0 and machine.opens("/test/key", "/dev/log"), done.stdout)
        return machine.shell("cryptsetup luksUUID /dev/log").stdout != template

    for steps in itertools.count():
        machine.rewind()
        finished = attach(steps)
        expect(is_renewed() and not machine.opens("/test/old", "/dev/log"),
               f"the template's key remains after step {steps}")
        if finished:
            break
    for data in "data/config/node.toml", "var/lib/cairn/stream-0.wal.quarantined":
        machine.rewind()
        machine.write(data, "data")
        expect(not is_renewed(), f"the disk is formatted despite {data}")
        os.unlink(machine.path(data))


def test(build, names):
    enter(sys.argv)
    with tempfile.TemporaryDirectory(prefix="cairn-encryption-") as folder:
        def new_machine(kind=Machine):
            run("umount", "-R", "-l", folder)
            run("mount", "-t", "tmpfs", "tmpfs", folder)
            return kind(f"{folder}/machine", os.path.abspath(build))

        run("mount", "-t", "tmpfs", "tmpfs", folder)
        try:
            for case in (first_boot, conversion, data_is_never_converted, failing_tpm,
                         interrupted_plain_format, damaged_or_locked, replaced_tpm, rotated_key,
                         cloned_template, damaged_settings, inherited_disk):
                if case.__name__ in names or not names:
                    case(new_machine)
                    note(f"passed: {case.__name__}")
        finally:
            run("umount", "-R", "-l", folder)


main(test)
