#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""deployment.py BUILD_DIR IMAGE_DIR [server|board|keys|update]...: boots appliances in QEMU.
IMAGE_DIR holds the output of ./quickstart image for both architectures. Needs root."""
import dataclasses
import hashlib
import os
import re
import signal
import sys
import tempfile
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from broken import SUM_BYTES, break_system
from guest import DATA_SLOT, MANAGEMENT_SLOT
from guest_cluster import Cluster, enter, expect, note, run, until
from harness.upgrade import release

ROOT = Path(__file__).resolve().parents[2]

SCRIPTS = ROOT / "mgmt/image"
BOOT_SECS = 1800


class Appliance(Cluster):
    """A cluster of one node, so that no peer can replace data that the node loses."""

    def __init__(self, build, architecture, image):
        super().__init__(build, {architecture: image}, [architecture])
        self.make_guests()
        self.guest, self.records = self.guests[0], ""

    def __exit__(self, kind, value, trace):
        if kind:
            note(self.guest.said()[-3000:])
        super().__exit__(kind, value, trace)

    def wait_for(self, pattern):
        """Return the match from the console."""
        def found():
            self.guest.look()
            return re.search(pattern, self.guest.said())
        until(found, BOOT_SECS, pattern)
        return found()

    def write_records(self):
        first = self.records.count("\n")
        new = "".join(f"record{i}\tvalue {i * 7919}\n" for i in range(first, first + 500))
        self.ctl("kv", "import", "-", "--retry", "--patience", "300s", data=new, code=0)
        self.records += new

    def check_records(self, event):
        self.serving(BOOT_SECS)
        Path(self.path("records")).write_text(self.records)
        found = self.ctl("kv", "export", "--keys", self.path("records"), "--patience", "300s",
                         code=0).out
        expect(found == self.records, f"records are missing after {event}")
        note(f"passed: {len(found.splitlines())} records after {event}")

    def wait_for_system(self, pattern):
        until(lambda: re.search(pattern, self.at(0, "system", "status", "-o", "plain").out),
              BOOT_SECS, pattern)

    def reboot(self):
        self.at(0, "system", "restart", "--force", "--yes", code=0)
        self.guest.process.wait(BOOT_SECS)
        self.wait_for("Number, then Enter")

    def configure(self, files):
        """Load a new configuration, in which omitted files keep their contents."""
        directory = Path(tempfile.mkdtemp(dir=self.tmp))
        for name, text in files.items():
            (directory / name).write_text(text)
        run("tar", "-C", directory, "-cf", self.path("files.tar"), *files)
        self.shell(0, "cd $(mktemp -d) && cp /data/config/node.toml . && tar -xm && "
                   "/usr/lib/cairn/setup $PWD", given=self.path("files.tar"))


def check_isolation(a):
    a.wait_for_system(r"\.1\tGOOD\tyes")
    found = a.shell(0, "cat /sys/devices/system/cpu/{isolated,nohz_full} "
                    "/proc/irq/default_smp_affinity /proc/sys/kernel/printk").split()
    expect(found[:4] == ["1", "1", "1", "3"], f"isolation and log level: {found}")
    tasks = a.shell(0, "for t in $(grep -lP '^Cpus_allowed_list:.*1$' /proc/*/task/*/status); do "
                    "readlink ${t%/*}/exe; done; true").split()
    expect(tasks == ["/usr/bin/cairn-dataplane"], f"user threads that may use core 1: {tasks}")
    note("passed: only the worker runs on its core")


def server(build, images):
    """4,096-byte sectors, an NVMe data disk, an isolated core, and IPv6 management on a bond."""
    with Appliance(build, "amd64", f"{images}/cairn-amd64.img") as a:
        guest, image, nvme = a.guest, a.path("4096.img"), a.path("nvme.img")
        run(SCRIPTS / "variant.sh", a.images["amd64"], image, 4096)
        run("truncate", "-s", "400M", nvme)
        run("ip", "tuntap", "add", "second", "mode", "tap")
        run("ip", "link", "set", "second", "master", "management", "up")
        run("ip", "address", "add", "fd77::fe/64", "dev", "management", "nodad")
        guest.cores, guest.sector_bytes = 2, 4096
        guest.options = [
            "-drive", f"if=none,id=log,format=raw,file={nvme}", "-device",
            "nvme,drive=log,serial=log1,addr=0x9,logical_block_size=4096,physical_block_size=4096",
            "-netdev", "tap,id=second,ifname=second,script=no,downscript=no",
            "-device", "virtio-net-pci,netdev=second,addr=0xa,romfile="]
        files = {"disk": "id = nvme-QEMU_NVMe_Ctrl_log1\n",
                 "network": f"bond = enp0s{MANAGEMENT_SLOT} enp0s10\naddress = fd77::1/64\n"}
        a.make_stick(0, {**files, "kernel": "loglevel=3\n",
                         "node.toml": a.configuration(0).replace("[cpu]", "[cpu]\ncores = [1]")})
        a.management = lambda _: "fd77::1"
        guest.install(image)
        guest.start()
        a.serving(BOOT_SECS)
        check_isolation(a)
        for port in ("management", "second"):
            guest.link(port, False)
            expect("/dev/nvme0n1" in a.shell(0, "df /var/lib/cairn/stream-0.wal"), "not on NVMe")
            guest.link(port, True)
        note("passed: management works with either port of the bond down")

        a.configure({"kernel": "rdinit=/missing panic=1\n"})
        a.write_records()
        guest.cut_power()
        guest.start()
        a.check_records("a power cut, and kernel arguments that do not boot")
        a.wait_for_system(r"\.2\tFAILED\tno")

        a.write_records()
        guest.cut_power()
        guest.install(image)
        a.make_stick(0, {**files, "network": files["network"] + "vlan = 7\n"})
        guest.start()
        a.check_records("replacing the system disk")
        a.wait_for(r"mgmt-vlan@mgmt-bond fd77::1/64")


def debian_package(name):
    """Return the directory of an unpacked Debian 13 package."""
    with tempfile.TemporaryDirectory() as work:
        return run("env", "arch=arm64", f"work={work}", "bash", "-c",
                   '. "$0" && debian_unpack "$1"', SCRIPTS / "debian.sh", name).strip()


def board(build, images):
    """The Raspberry Pi's disk layout, booted by U-Boot with QEMU's device tree."""
    with Appliance(build, "arm64", f"{images}/cairn-arm64.img") as a:
        run(SCRIPTS / "variant.sh", a.images["arm64"], a.path("board.img"), 512, "rpi4")
        a.guest.bios = debian_package("u-boot-qemu") + "/usr/lib/u-boot/qemu_arm64/u-boot.bin"
        a.guest.kind = dataclasses.replace(a.guest.kind,
                                           machine=("-M", "virt,acpi=off", "-cpu", "cortex-a72"))
        a.make_stick(0, {"node.toml": re.sub(r'pci:[^"]*', f"af_packet:enp0s{DATA_SLOT}",
                                             a.configuration(0))})
        a.guest.install(a.path("board.img"))
        a.guest.start()
        a.wait_for(r"(?s)U-Boot 20.*Number, then Enter")
        a.serving(BOOT_SECS)
        a.write_records()
        a.check_records("booting through U-Boot to the serial menu")
        a.shell(0, "cd /sys/firmware && test -e devicetree/base/chosen/u-boot,version && ! ls acpi")


def previous_image(images):
    """Build the last release's image once."""
    commit = release.releases()[-1][0]
    image = f"{images}/{commit}-amd64.img"
    if not os.path.exists(image):
        with tempfile.TemporaryDirectory(dir=images) as directory:
            release.source(commit, f"{directory}/source")
            run(f"{directory}/source/quickstart", "image", timeout=3600)
            os.rename(f"{directory}/source/.build/image/cairn-amd64.img", image)
    return image


def keys(build, images):
    """Authentication from the first boot, and the qualification command."""
    with Appliance(build, "amd64", f"{images}/cairn-amd64.img") as a:
        a.ctl("keys", "new", a.path("keys"), code=0)
        a.make_stick(0, {"cluster.keys": Path(a.path("keys")).read_text(),
                         "node.toml": a.configuration(0).replace('"adaptive"', '"wait"').replace(
                             'keys = "none"', 'keys = "/data/keys/cluster.keys"')})
        a.guest.start()
        a.wait_for("Node node0 of cluster")
        until(lambda: a.at(0, "kv", "get", "absent").code == 3, BOOT_SECS, "an operator's read")
        expect(not a.serves(0), "a client without a credential was served")
        a.ctl("client", "add", "app", "--read", "", "--write", "record", "--file", a.path("keys"),
              "--out", a.path("app"), code=0)
        a.at(0, "keys", "install", a.path("keys"), code=0)
        a.env["CAIRN_KEY"] = a.path("app")
        a.serving()
        a.write_records()
        a.check_records("adding a credential")
        report = a.shell(0, "cairn-bench qualify 2>&1 || [ $? -eq 1 ]")
        expect("virtio" in report and "fix" in report, report)
        note(report)


def update(build, images):
    """From the last release, whose boot loader and partitions stay in place."""
    with Appliance(build, "amd64", previous_image(images)) as a:
        new, broken, secret = a.path("new.efi"), a.path("broken.efi"), a.path("signer.sec")
        run("signify-openbsd", "-G", "-n", "-p", a.path("signer.pub"), "-s", secret)
        run("cp", f"{images}/cairn-amd64.efi", new)
        break_system(new, broken)
        run(SCRIPTS / "sign.sh", secret, new)
        # Release 0.7.0 accepts only a path in this setting.
        a.make_stick(0, {"node.toml": a.configuration(0).replace('keys = "none"\n', "")})
        a.guest.start()
        a.serving(BOOT_SECS)
        a.write_records()
        a.at(0, "system", "update", broken, code=0, timeout=900)
        a.reboot()
        a.check_records("falling back from an update that does not boot")
        a.wait_for_system(r"FAILED\tno")
        a.at(0, "system", "update", new, code=0, timeout=900)
        a.reboot()
        a.check_records("the update")
        a.wait_for_system(r"GOOD\tyes")
        expect(a.shell(0, "cat /usr/share/cairn/manifest") ==
               Path(images, "cairn-amd64.manifest").read_text(), "the new system is not running")
        expect(a.shell(0, "uname -r").startswith("6.12"), "the new kernel is not running")

        a.configure({"signers": Path(a.path("signer.pub")).read_text()})
        run(SCRIPTS / "sign.sh", secret, broken)
        altered = Path(broken).read_bytes()[:-SUM_BYTES].replace(b"/nothing", b"/altered", 1)
        altered += f"cairn-sha256 {hashlib.sha256(altered).hexdigest()}\n".encode()
        Path(new).write_bytes(altered)
        expect("was altered" in a.at(0, "system", "update", new, code=5, timeout=900).err,
               "the altered update was refused for another reason")
        a.at(0, "system", "update", broken, code=0, timeout=900)
        note("passed: an altered update is refused, and its original is accepted")


def download(name, images):
    """Fill the caches before a scenario loses access to the network."""
    if name in ("update", "encrypted", "rollback"):
        previous_image(images)
    if name == "board":
        for package in ("u-boot-qemu", "u-boot-rpi", "raspi-firmware"):
            debian_package(package)


def run_scenarios(usage, *functions):
    if len(sys.argv) < 3 or os.geteuid() != 0:
        sys.exit(usage)
    scenarios = {f.__name__: f for f in functions}
    build_dir, image_dir = map(os.path.abspath, sys.argv[1:3])
    names = sys.argv[3:] or list(scenarios)
    if "CAIRN_GUESTS_INSIDE" in os.environ:
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
        scenarios[names[0]](build_dir, image_dir)
        sys.exit()
    for name in names:
        download(name, image_dir)
        if os.fork() == 0:  # each scenario needs new networks
            sys.argv[3:] = [name]
            enter()
        if os.wait()[1] != 0:
            sys.exit(f"FAILED: {name}")


if __name__ == "__main__":
    run_scenarios(__doc__, server, board, keys, update)
