#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""values.py BUILD_DIR: no value from a configuration, drive or other program may make the
appliance's scripts run shell text or access an unintended file. Needs neither root nor a guest:
copies of the scripts use a directory as their root, and commands that would change the machine are
mocked and recorded."""
import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.lab import expect, main, note

HERE = os.path.dirname(os.path.abspath(__file__))
SCRIPTS = os.path.join(HERE, "..", "..", "mgmt", "image", "files", "usr", "lib", "cairn")

ROOT_PATHS = r"(?<![\w}/])/(?=(?:sys|run|proc|data|dev/disk|etc|var/lib/cairn|usr/lib/cairn)\b)"
MOCKED = ("ip", "systemctl", "modprobe", "mount", "umount", "udevadm", "lsblk", "cairnutil",
          "journalctl", "systemd-cat", "dmesg", "busybox", "lspci", "chronyc")
CARD = "sys/bus/pci/devices/0000:03:00.0"
HYPERV = "000d3a12-3456-0000-0000-000d3a123456"
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43
CONFIG = """[node]
id = 0
data = "/var/lib/cairn"
[cluster]
id = "c0ffee"
keys = "none"
[net]
device = "%s"
address = "10.77.0.1/24"
"""


class Machine:
    """A mock machine with two kernel interfaces, a PCI NIC and a Hyper-V NIC."""

    def __init__(self, root, build):
        self.root, self.hacked = root, os.path.join(root, "hacked")
        for name in sorted(set(os.listdir(SCRIPTS)) - {"drive"}):
            with open(os.path.join(SCRIPTS, name), encoding="utf-8") as f:
                self.write("usr/lib/cairn/" + name, re.sub(ROOT_PATHS, root + "/", f.read()), 0o755)
        for name in MOCKED:
            self.write("bin/" + name, f'#!/bin/sh\necho "{name} $*" >> {root}/calls\n', 0o755)
        self.write("bin/cairnctl", f"#!/bin/sh\ncat {root}/nics\n", 0o755)
        for name in ("sys/class/net/eth0/device/x", "sys/class/net/eth1/device/x",
                     "sys/bus/pci/drivers_probe", f"{CARD}/net/eth2/x", f"{CARD}/driver/unbind",
                     f"sys/bus/vmbus/devices/{HYPERV}/x", "sys/bus/vmbus/drivers/hv_netvsc/unbind",
                     "sys/bus/vmbus/drivers/uio_hv_generic/x", "elsewhere/net/eth9/x", "run/x",
                     "calls"):
            self.write(name, "")
        self.nics([])
        self.path = os.pathsep.join((f"{root}/bin", f"{os.path.abspath(build)}/mgmt",
                                     os.environ["PATH"]))

    def write(self, name, text, mode=0o644):
        path = os.path.join(self.root, name)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w", encoding="utf-8") as f:
            f.write(text)
        os.chmod(path, mode)

    def read(self, name):
        with open(os.path.join(self.root, name), encoding="utf-8") as f:
            return f.read()

    def nics(self, problems):
        """Set the problems that cairnctl reports for each NIC. Their fixes are prose."""
        fix = f"touch {self.hacked}"
        missing = [{"what": what, "cure": fix} for what in problems]
        self.write("nics", json.dumps({"nics": [
            {"device": "af_packet:eth0", "interface": "eth0", "address": None, "missing": [
                {"what": "driver mlx5_core", "cure": fix}]},
            {"device": None, "interface": "eth2", "address": "0000:03:00.0", "missing": missing},
            {"device": None, "interface": None, "address": HYPERV, "missing": missing}]}, indent=2))

    def run(self, script, *arguments, cwd=".", data=""):
        """Return the exit code, the output and the recorded commands."""
        self.write("calls", "")
        done = subprocess.run([f"{self.root}/usr/lib/cairn/{script}", *arguments], text=True,
                              env={"PATH": self.path, "LC_ALL": "C.UTF-8"}, capture_output=True,
                              cwd=os.path.join(self.root, cwd), input=data,
                              timeout=300, check=False)
        expect(not os.path.exists(self.hacked), f"{script} {arguments}: a shell executed a value")
        return done.returncode, done.stdout + done.stderr, self.read("calls")

    def files(self):
        """Return every file that a script may have written, with its size."""
        found = {}
        for directory, _, names in os.walk(self.root):
            for name in names:
                path = os.path.join(directory, name)
                found[path] = os.path.getsize(path)
        return found


def bad_devices(machine):
    """Values that would act as a command, a pattern or a path traversal."""
    touch = f"touch {machine.hacked}"
    names = ["", "..", ".", "*", "eth?", "eth[01]", "../../../../elsewhere", "eth1/../eth0", "-a",
             f"$({touch})", f"`{touch}`", f"x;{touch}", f"x\n{touch}", ".*", "eth1 eth0",
             "eth1\nName=eth0", "x/;s/.*/reboot/e;#"]
    return [f"{kind}:{name}" for kind in ("af_packet", "af_xdp", "pci", "vmbus")
            for name in names] + ["", "eth1", "/", f"$({touch})", "usb:eth1"]


def test_port(machine):
    machine.nics(["driver vfio-pci"])
    before = machine.files()
    for device in bad_devices(machine):
        for action in ("take", "give"):
            code, output, calls = machine.run("port", action, device)
            expect(code == 1 and f'"{device}" is not a valid device\n  fix: ' in output,
                   f"{action} {device!r} must be refused with a fix: {code} {output}")
            expect(calls == "" and machine.files() == before, f"{device!r} changes {calls}")
    for action in ("take", "give"):
        done = machine.run("port", action, "udp:")
        expect(done == (0, "", "") and machine.files() == before, f"udp: needs no port: {done}")
    code, output, calls = machine.run("port", "take", "af_packet:eth1")
    shown = machine.read("run/systemd/network/10-data-af_packet-eth1.network")
    expect(code == 0 and "\nName=eth1\n" in shown, f"the port is not configured: {output} {shown}")
    expect("ip link set eth1 up" in calls and "modprobe" not in calls, f"wrong commands: {calls}")


def test_nics(machine):
    """NICs are bound to the driver that they need, without running the text of a fix."""
    for problems, called in ((["driver vfio-pci", "huge pages"], "modprobe vfio-pci\n"),
                             ([f"driver $(touch {machine.hacked})", "driver ../x"], ""),
                             (["IOMMU"], ""), ([], "")):
        machine.write(CARD + "/driver_override", "")
        machine.nics(problems)
        code, output, calls = machine.run("port", "take", "pci:0000:03:00.0")
        expect(code == 0 and [line for line in calls.splitlines(True) if "modprobe" in line] ==
               [called] * (called != ""), f"{problems}: {output} {calls}")
        expect(machine.read(CARD + "/driver_override") == ("vfio-pci\n" if called else ""),
               f"{problems}: wrong driver_override")
    expect(machine.read(CARD + "/driver/unbind") == "0000:03:00.0\n" ==
           machine.read("sys/bus/pci/drivers_probe"), "the NIC was not rebound")
    machine.nics(["driver uio_hv_generic"])
    machine.run("port", "take", "vmbus:" + HYPERV)
    for name in ("hv_netvsc/unbind", "uio_hv_generic/bind"):
        expect(machine.read("sys/bus/vmbus/drivers/" + name) == HYPERV + "\n", f"Hyper-V: {name}")


def test_setup(machine):
    """An invalid configuration is refused before any of its values is used."""
    os.makedirs(os.path.join(machine.root, "var/lib/cairn"))
    touch = f"touch${{IFS}}{machine.hacked}"
    for device in ("pci:../../../../elsewhere", "af_packet:*", f"pci:x;{touch}"):
        machine.write("stick/node.toml", CONFIG % device)
        code, output, calls = machine.run("setup", f"{machine.root}/stick")
        expect(code == 1 and f'node.toml:8:10: "device" = "{device}" is not a valid' in output and
               "\n  fix: " in output and calls == "",
               f"{device} must be refused: {code} {output} {calls}")
    for name in ("node.toml join", "network operators", "\033[2J$(reboot)"):
        machine.write("stick/" + name, "")
    os.remove(os.path.join(machine.root, "stick/node.toml"))
    os.mkfifo(os.path.join(machine.root, "stick/node.toml"))
    code, output, _ = machine.run("setup", f"{machine.root}/stick")
    expect(code == 1 and "node.toml cannot be read" in output, f"a FIFO must be refused: {output}")
    taken = os.listdir(os.path.join(machine.root, "run/cairn-setup/new"))
    expect(taken == [], f"files with invalid names were copied: {taken}")


def test_other_inputs(machine):
    """Two ports in one value; text in the name of a key; a file's name on the screen."""
    for port in ("eth0 eth1", "eth*", "$(reboot)", "../eth0"):
        machine.write("network", f"port = {port}\n")
        code, output, calls = machine.run("network", "check", "network")
        expect(code == 1 and "not a management port" in output and calls == "",
               f"{port!r} must be refused: {code} {output} {calls}")
    for size in ("024", "0x18", "24;reboot", "a[$(reboot)]"):
        machine.write("network", f"address = 192.168.1.10/{size}\nport = eth0\n"
                                 "gateway = 192.168.1.1\n")
        code, output, _ = machine.run("network", "check", "network")
        expect(code == 1 and "not a valid prefix length" in output,
               f"/{size} must be refused: {output}")
    machine.write("keys/viewers", f'{KEY} --role"$(touch {machine.hacked})\n')
    code, output, _ = machine.run("keys", "use", cwd="keys")
    line = machine.read("run/cairn-setup/keys/cairn")
    expect(re.match(r'restrict,command="cairnctl remote --role viewer --name [A-Za-z0-9._@]'
                    r'[A-Za-z0-9._@-]*" ssh-ed25519 ', line),
           f"unsafe name: {code} {output} {line}")
    shown = subprocess.run(["bash", "-c", '. "$0"; printable "$1"', f"{SCRIPTS}/answers",
                            "a\033[2J\rb"], capture_output=True, text=True, check=True).stdout
    expect(shown == "a?[2J?b\n", f"control characters were not replaced: {shown!r}")


def test_bundle(machine):
    """The support bundle is written to the drive, whatever the host name is."""
    machine.write("bin/uname", "#!/bin/sh\necho '../../../elsewhere/$(reboot) x'\n", 0o755)
    before = machine.files()
    code, output, _ = machine.run("bundle", "/dev/disk/by-label/STICK")
    expect(code == 0 and re.search(r"^Saved as cairn-[A-Za-z0-9._-]+\.tar\.gz\.", output, re.M),
           f"unsafe name: {code} {output}")
    expect(set(machine.files()) == set(before), "the script left stray files")


def test_audit_log(machine):
    """The requesting user is recorded on disk before the action runs."""
    _, output, calls = machine.run("request", data="restart otto\n")
    expect(re.fullmatch(r"systemd-cat .*\n? otto: system restart\njournalctl --sync\n"
                        r"systemctl reboot\n", calls, re.S), f"{output} {calls}")


def test_stray_signer(machine):
    """An update key under another name is rejected instead of ignored, unless it is in use."""
    key = "untrusted comment: signify public key\nRW" + "Q" * 54 + "\n"
    machine.write("stick/node.toml", CONFIG % "af_packet:eth0")
    machine.write("stick/update.pub", key)
    machine.write("stick/id.pub", KEY + "\n")
    code, output, _ = machine.run("setup", os.path.join(machine.root, "stick"))
    expect(code == 1 and "update.pub" in output and "rename it to signers" in output, output)
    machine.write("data/config/signers", key)
    _, output, _ = machine.run("setup", os.path.join(machine.root, "stick"))
    expect(".pub" not in output, output)


def test_ipv6(machine):
    def check(address, gateway="fe80::1"):
        machine.write("settings", f"address = {address}\ngateway = {gateway}\nport = eth0\n"
                                  "dns = fd00:0:0:0:0:0:0:53\n")
        return machine.run("network", "check", "settings")[0]

    for bad in "fd00::1", "fd00::1/129", "fd00::1::2/64", "fd00:1/64", "ff02::1/64", "::/64":
        expect(check(bad) == 1, f"{bad} must be refused")
    expect(check("fd00::10/64", "192.168.1.1") == 1, "the router must use the same IP version")
    expect(check("fd00::10/64") == 0, "a static IPv6 address was refused")
    machine.run("network", "use", "settings")
    expect("Address=fd00::10/64\nGateway=fe80::1\n" in
           machine.read("run/systemd/network/20-management.network"), "wrong networkd settings")


def test(build, _):
    for one in (test_port, test_nics, test_setup, test_other_inputs, test_bundle,
                test_audit_log, test_stray_signer, test_ipv6):
        with tempfile.TemporaryDirectory(prefix="cairn-values-") as root:
            one(Machine(root, build))
        note(f"passed: {one.__name__}")


main(test)
