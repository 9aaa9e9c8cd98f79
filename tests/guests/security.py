#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""security.py BUILD_DIR IMAGE_DIR [SCENARIO]...: boots appliances in QEMU, with a TPM and
with Secure Boot. IMAGE_DIR holds the output of ./quickstart image. Needs root."""
import dataclasses
import hashlib
import re
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from attended import DISK_MIB, AttendedGuest, find_on_disk, install_from
from deployment import BOOT_SECS, SCRIPTS, Appliance, previous_image, run_scenarios
from guest_cluster import expect, note, run, until

LATER = Path(__file__).resolve().with_name("later_update.sh")
MARKER = "marker-5b1f0c9e7d"
DATA_OFFSET = 514 << 20
EFIVARS = "/sys/firmware/efi/efivars"


class Attended(Appliance):
    def __init__(self, build, images):
        super().__init__(build, "amd64", f"{images}/cairn-amd64.img")
        sticks = self.guest.sticks
        self.guest = self.guests[0] = AttendedGuest(self.path("attended"), "amd64",
                                                    self.images["amd64"], self.guest.ports)
        self.guest.sticks = sticks
        self.update = f"{images}/cairn-amd64.efi"

    def status(self):
        return self.at(0, "system", "status", "-o", "json", code=0).json()

    def power_cycle(self):
        self.guest.cut_power()
        self.guest.start()

    def later_update(self, version):
        run(LATER, self.update, self.path(f"{version}.efi"), version)
        return self.path(f"{version}.efi")

    def relabelled(self, version):
        """Only the header of the update, which suffices for a refusal."""
        data = re.sub(rb"\nVERSION_ID=.*", f"\nVERSION_ID={version}".encode(),
                      Path(self.update).read_bytes()[:1 << 20])
        path = Path(self.path("relabelled.efi"))
        path.write_bytes(data + f"cairn-sha256 {hashlib.sha256(data).hexdigest()}\n".encode())
        return path

    def refuses(self, text, *command):
        error = self.at(0, "system", *command, code=5, timeout=900).err
        expect(text in error, f"{command}: {error}")

    def write_image(self, image):
        self.guest.cut_power()
        run("dd", f"if={image}", f"of={self.guest.disk}", "bs=4M", "conv=notrunc")


class Encrypted(Attended):
    """A secured node with a TPM and an NVMe data disk."""

    def __init__(self, build, images):
        super().__init__(build, images)
        self.nvme, self.key = self.path("nvme.img"), None
        run("truncate", "-s", "400M", self.nvme)
        self.guest.tpm = "first"
        self.guest.options = ["-drive", f"if=none,id=log,format=raw,file={self.nvme}",
                              "-device", "nvme,drive=log,serial=log1,addr=0x9"]
        self.ctl("keys", "new", self.path("keys"), code=0)
        self.ctl("client", "add", "app", "--read", "", "--write", "", "--file", self.path("keys"),
                 "--out", self.path("app"), code=0)
        self.env["CAIRN_KEY"] = self.path("app")
        self.make_stick(0, {
            "cluster.keys": Path(self.path("keys")).read_text(),
            "disk": "id = nvme-QEMU_NVMe_Ctrl_log1\n",
            "node.toml": self.configuration(0).replace('"adaptive"', '"wait"').replace(
                'keys = "none"', 'keys = "/data/keys/cluster.keys"')})

    def volumes(self):
        return (self.guest.disk, DATA_OFFSET), (self.nvme, 0)

    def digest(self):
        """Covers both volumes, but not the boot partition, where the boot loader counts boots."""
        digest = hashlib.sha256()
        for path, offset in self.volumes():
            with open(path, "rb") as disk:
                disk.seek(offset)
                digest.update(disk.read()[:-(1 << 20)])
        return digest.digest()

    def opens(self, key):
        """For each volume, whether this machine's cryptsetup accepts the key as a passphrase."""
        results = []
        for path, offset in self.volumes():
            run("dd", f"if={path}", f"of={self.path('header')}", "bs=1M", f"skip={offset >> 20}",
                "count=17")
            done = subprocess.run(["cryptsetup", "open", "--test-passphrase", self.path("header")],
                                  input=key + "\n", text=True, capture_output=True, check=False)
            results.append(done.returncode == 0)
        return results

    def fetch_key(self):
        self.key = self.at(0, "system", "recovery-key", code=0).out.strip()
        expect(re.fullmatch(r"\d{6}(-\d{6}){7}", self.key), self.key)
        expect(self.opens(self.key) == [True, True], "the recovery key opens both volumes")
        expect(self.status()["encryption"] == "on", self.status())


def first_boot(a):
    a.guest.start()
    a.serving(BOOT_SECS)
    a.guest.shows("disks encrypted")
    a.fetch_key()
    journal = a.shell(0, "journalctl -o cat")
    expect("system recovery-key" in journal and a.key not in journal, "the audit record")
    a.ctl("kv", "put", MARKER, MARKER, code=0)
    a.write_records()
    secrets = [MARKER, a.key, *re.findall(r"\b[0-9a-f]{64}\b", Path(a.path("keys")).read_text()),
               a.shell(0, "sed -n 4p /data/ssh/ssh_host_ed25519_key").strip()]
    for secret in secrets:
        a.shell(0, f"grep -rqaF -e '{secret}' /data /var/lib/cairn")
    a.shell(0, "sync")
    a.guest.cut_power()
    for path, _ in a.volumes():
        expect(not find_on_disk(path, *secrets), f"{path} has plain text")
    note(f"passed: neither disk reveals the marker or any of {len(secrets) - 1} secrets")
    a.guest.start()
    a.check_records("a power cut")


def update_and_back(a):
    a.records = ""
    a.write_records()
    a.refuses("cannot open this machine's encrypted", "update", a.relabelled("0.5.9"))
    a.at(0, "system", "update", a.later_update("99.0.0"), code=0, timeout=900)
    a.reboot()
    a.check_records("an update")
    a.wait_for_system(r"99\.0\.0\tGOOD\tyes")
    a.at(0, "system", "back", code=0)
    a.reboot()
    a.check_records("a rollback")
    a.wait_for_system(r"99\.0\.0\t\w+\tno")


def reinstall(a, previous):
    """The previous release opens the volumes, but refuses the log and leaves it intact."""
    a.write_image(previous)
    a.guest.start()
    a.guest.shows("CAIRN-0212 .*written by a newer release.*then Enter")
    a.write_image(a.images["amd64"])
    shutil.copyfile(a.guest.kind.variables, a.guest.path("variables.fd"))
    a.guest.kind = dataclasses.replace(a.guest.kind, firmware="/usr/share/OVMF/OVMF_CODE_4M.ms.fd")
    a.guest.options += ["-M", "smm=on"]
    a.guest.start()
    a.check_records("writing the previous image, then this one, and changing the firmware")


def replace_tpm(a):
    a.guest.cut_power()
    before, a.guest.tpm = a.digest(), "second"
    a.guest.start()
    a.guest.shows("is encrypted, and the TPM does not release its key.*then Enter")
    a.guest.select("unlock a disk", "Recovery key of /dev/vd.2: ")
    a.guest.answer("0" * 48, "was not unlocked.*back to the menu", may_fail=True)
    expect(a.digest() == before, "a locked volume has changed")
    note("passed: another TPM and a wrong key open nothing, and change nothing")
    a.guest.select("unlock a disk", "Recovery key of /dev/vd.2: ")
    a.guest.answer(a.key.replace("-", " "), "this machine's TPM opens it.*back to the menu")
    a.check_records("entering the recovery key")
    a.power_cycle()
    a.check_records("an unattended boot with the new TPM")


def replace_system_disk(a):
    a.guest.cut_power()
    a.guest.install(a.images["amd64"])
    a.guest.start()
    a.check_records("replacing the system disk")
    old = a.key
    a.fetch_key()
    expect(a.key != old, "the new system disk has its own recovery key")
    refusal = a.shell(0, "cd /usr/lib/cairn && . ./volume && echo wrong > /run/wrong && "
                      "d=$(< $data_partition) && ! enroll_tpm $d /run/wrong && "
                      "cryptsetup open --test-passphrase --token-only $d && echo intact")
    expect("intact" in refusal, "a wrong key does not cost the TPM its slot")


def reset(a):
    old = a.key
    a.judge(a.dir)  # the node that follows starts a new history
    a.guest.factory_reset()
    for path, offset in a.volumes():
        run("dd", f"if={path}", f"of={a.path('header')}", "bs=1M", f"skip={offset >> 20}",
            "count=17")
        expect("Keyslots:\nTokens" in run("cryptsetup", "luksDump", a.path("header")), path)
    a.guest.start()
    a.serving(BOOT_SECS)
    a.ctl("kv", "get", MARKER, code=3)
    a.fetch_key()
    expect(a.opens(old) == [False, False], "the previous recovery key is useless")
    note("passed: a factory reset destroys the keys, and both disks are encrypted again")


def lose_tpm(a):
    """Without the TPM and the recovery key, the operator starts over as with a new disk."""
    a.guest.cut_power()
    a.guest.tpm = None
    a.guest.start()
    a.guest.shows("is encrypted, and this machine has no TPM.*then Enter")
    a.guest.factory_reset()
    a.guest.start()
    code = a.guest.shows(r"the disk \S+ is encrypted.* erase = (\w{8})")[1]
    a.guest.cut_power()
    a.make_stick(0, {"disk": f"id = nvme-QEMU_NVMe_Ctrl_log1\nerase = {code}\n",
                     "node.toml": Path(a.path("stick0/node.toml")).read_text(),
                     "cluster.keys": Path(a.path("keys")).read_text()})
    a.guest.start()
    a.serving(BOOT_SECS)
    a.guest.shows(r"disks not encrypted \(no TPM")
    expect(a.status()["encryption"] == "off", a.status())
    a.refuses("not encrypted", "recovery-key")
    a.ctl("kv", "put", MARKER, MARKER, code=0)
    note("passed: a locked machine is reset, and reports that it has no encryption without a TPM")


def convert(a):
    a.guest.cut_power()
    expect(find_on_disk(a.nvme, MARKER), "the search finds the marker on an unencrypted disk")
    secret = re.search(r"secret (\w+)", Path(a.path("keys")).read_text())[1]
    a.guest.tpm = "third"
    a.guest.start()
    a.serving(BOOT_SECS)
    a.ctl("kv", "get", MARKER, code=0)
    expect(a.status()["encryption"] == "off", "a new TPM does not affect a disk that holds data")
    a.guest.factory_reset()
    a.guest.start()
    a.serving(BOOT_SECS)
    a.fetch_key()
    a.guest.cut_power()
    for path, _ in a.volumes():
        expect(not find_on_disk(path, MARKER, secret), f"{path} still has plain text")
    note("passed: with a TPM, a factory reset overwrites and encrypts both disks")


def encrypted(build, images):
    with Encrypted(build, images) as a:
        first_boot(a)
        reinstall(a, previous_image(images))
        for step in replace_tpm, replace_system_disk, reset, update_and_back:
            step(a)


def lost_tpm(build, images):
    with Encrypted(build, images) as a:
        a.guest.start()
        a.serving(BOOT_SECS)
        lose_tpm(a)
        convert(a)


def installed(build, images):
    """The installer's target has the unencrypted data partition of an earlier appliance."""
    with Attended(build, images) as a:
        guest, image = a.guest, a.images["amd64"]
        guest.install(image, DISK_MIB)
        run("sh", "-c", f"echo start=514MiB | sfdisk -q --wipe always {guest.disk}")
        Path(a.path("old")).mkdir()
        Path(a.path("old/secret")).write_text(MARKER)
        run("mkfs.ext4", "-q", "-F", "-L", "CAIRN-DATA", "-d", a.path("old"), "-E",
            f"offset={DATA_OFFSET}", guest.disk, "1G")
        expect(find_on_disk(guest.disk, MARKER), "the search finds the marker")
        guest.tpm = "first"
        install_from(guest, Path(image).with_suffix(".iso"), "cdrom")
        expect(not find_on_disk(guest.disk, MARKER), "the earlier data is still readable")
        guest.start()
        a.serving(BOOT_SECS)
        expect(a.status()["encryption"] == "on", a.status())
        note("passed: the installer overwrites unencrypted data, and encrypts the disk")


def make_key(a, name):
    """Uses the manual's command."""
    page = (SCRIPTS.parents[1] / "docs/guides/secure-boot.md").read_text()
    command = re.search(r"^    (openssl req .*)", page, re.M)[1]
    run("sh", "-c", command.replace("owner.pem", a.path(f"{name}.pem")))
    return a.path(f"{name}.pem")


def enroll(a, owner, vendor):
    """Firmware in setup mode accepts keys from the system. The owner's is not the first in db."""
    run("mcopy", "-i", f"{a.guest.disk}@@1M", "::cairn.cer", a.path("cairn.cer"))
    run("openssl", "x509", "-inform", "DER", "-in", a.path("cairn.cer"), "-out", owner + ".crt")
    for key, certificate in (owner, owner + ".crt"), (vendor, vendor):
        run("cert-to-efi-sig-list", certificate, key + ".esl")
    Path(a.path("db.esl")).write_bytes(b"".join(Path(key + ".esl").read_bytes()
                                                for key in (vendor, owner)))
    for name, contents, guid in (("db", a.path("db.esl"), "d719b2cb-3d3a-4596-a3bc-dad00e67656f"),
                                 ("KEK", vendor + ".esl", "8be4df61-93ca-11d2-aa0d-00e098032b8c"),
                                 ("PK", vendor + ".esl", "8be4df61-93ca-11d2-aa0d-00e098032b8c")):
        auth = Path(a.path("auth"))
        run("sign-efi-sig-list", "-k", vendor, "-c", vendor, name, contents, auth)
        auth.write_bytes(b"\x27\0\0\0" + auth.read_bytes())  # the variable's attributes
        a.shell(0, f"dd of={EFIVARS}/{name}-{guid} bs=64K iflag=fullblock", given=auth)


def check_enforced(a):
    expect(a.status()["secure_boot"], a.status())
    expect("[integrity]" in a.shell(0, "cat /sys/kernel/security/lockdown"), "kernel lockdown")
    expect("vfio-pci" in a.shell(0, "readlink /sys/bus/pci/devices/0000:00:10.0/driver"), "VFIO")
    tasks = a.shell(0, "for t in $(grep -lP '^Cpus_allowed_list:.*1$' /proc/*/task/*/status); do "
                    "readlink ${t%/*}/exe; done; true").split()
    expect(tasks == ["/usr/bin/cairn-dataplane"], f"user threads that may use core 1: {tasks}")
    masks = a.shell(0, "cat /proc/irq/default_smp_affinity /sys/devices/virtual/workqueue/cpumask")
    expect(masks.split() == ["1", "1"], f"interrupts and kernel work: {masks}")
    note("passed: under lockdown, the node uses VFIO, and only its worker runs on its core")


def signed_updates(a, owner):
    stranger, secret = make_key(a, "stranger"), a.path("signer.sec")
    update = a.later_update("99.0.0")
    a.refuses("Secure Boot would refuse", "update", a.relabelled("99.0.0"))
    run(SCRIPTS / "secure_boot.sh", stranger, update)
    a.refuses("Secure Boot would refuse", "update", update)
    run("signify-openbsd", "-G", "-n", "-p", a.path("signer.pub"), "-s", secret)
    a.shell(0, "cat > /data/config/signers", given=a.path("signer.pub"))
    run(SCRIPTS / "secure_boot.sh", owner, update)
    a.refuses("not signed", "update", update)
    run(SCRIPTS / "sign.sh", secret, update)
    a.at(0, "system", "update", update, code=0, timeout=900)
    a.reboot()
    a.check_records("a signed update")
    a.wait_for_system(r"99\.0\.0\tGOOD\tyes")
    a.at(0, "system", "back", code=0)


def change_one_byte(a):
    """The middle of each system is within its root file system."""
    a.guest.cut_power()
    boot = f"{a.guest.disk}@@1M"
    for name in run("mdir", "-b", "-i", boot, "::/EFI/Linux").split():
        run("mcopy", "-n", "-i", boot, name, a.path("system"))
        data = bytearray(Path(a.path("system")).read_bytes())
        data[len(data) // 2] ^= 1
        Path(a.path("system")).write_bytes(data)
        run("mcopy", "-o", "-i", boot, a.path("system"), name)
    a.guest.start()
    a.guest.shows(r"(?i)Error loading \S*cairn.*(access denied|security violation)")
    expect("Cairn: loading" not in a.guest.said(), "the altered system has started")
    note("passed: one changed byte prevents booting")


def secure_boot(build, images):
    with Attended(build, images) as a:
        guest, owner, image = a.guest, make_key(a, "owner"), a.path("signed.img")
        run("cp", "--sparse=always", a.images["amd64"], image)
        run(SCRIPTS / "secure_boot.sh", owner, image)
        guest.kind = dataclasses.replace(guest.kind,
                                         firmware="/usr/share/OVMF/OVMF_CODE_4M.secboot.fd")
        guest.options = ["-M", "smm=on", "-global", "driver=cfi.pflash01,property=secure,value=on"]
        guest.cores, guest.tpm = 2, "first"
        a.make_stick(0, {"node.toml": a.configuration(0).replace(
            'idle = "adaptive"', 'idle = "wait"\ncores = [1]')})
        guest.install(image)
        guest.start()
        a.serving(BOOT_SECS)
        a.write_records()
        expect(not a.status()["secure_boot"] and len(a.status()["systems"]) == 1, a.status())
        enroll(a, owner, make_key(a, "vendor"))
        a.reboot()
        a.check_records("turning Secure Boot on")
        check_enforced(a)
        refusal = a.shell(0, "cd $(mktemp -d) && cp /data/config/node.toml . && echo a=1 > kernel "
                          "&& ! /usr/lib/cairn/setup $PWD")
        expect("Secure Boot rules out kernel arguments" in refusal, refusal)
        until(lambda: a.serves(0), BOOT_SECS, "the node still serves")
        signed_updates(a, owner)
        change_one_byte(a)


if __name__ == "__main__":
    run_scenarios(__doc__, encrypted, lost_tpm, installed, secure_boot)
