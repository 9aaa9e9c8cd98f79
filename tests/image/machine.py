# SPDX-License-Identifier: Apache-2.0
"""machine.py: a machine as the appliance's own scripts see it, without a guest: a root folder of
its own over this machine's, with two network ports and sticks that are folders. What would touch
the real machine (systemctl, mount, modprobe) is played, and taken down."""
import base64
import ctypes
import os
import pty
import re
import select
import shutil
import subprocess
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
from harness.lab import Failed, expect

PATH = "/test/bin:/test/build/mgmt:/usr/sbin:/usr/bin:/sbin:/bin"
CARD = "sys/bus/pci/devices/0000:03:00.0"
PLAYED = {
    "systemctl": 'echo "$*" >> /test/calls',
    "udevadm": "",
    "journalctl": """[ "$1" != --sync ] || echo "on the disk" >> /test/calls""",
    "systemd-cat": """shift 4; echo "on record: $*" >> /test/calls""",
    "lsblk": 'for disk in /dev/disk/by-label/*; do echo "${disk##*/} $disk"; done',
    "modprobe": """for last; do :; done
        for port in /sys/bus/pci/devices/*; do
            ln -sfn "/sys/bus/pci/drivers/$last" "$port/driver"
        done""",
    # A stick is a folder below /test; nothing else is mounted, whatever is asked for.
    "mount": """case $1 in -o) options=$2,bind; shift 2 ;; *) options=bind ;; esac
        case $1 in
        /dev/disk/by-label/*) exec /bin/mount -o "$options" "$(readlink -f "$1")" "$2" ;;
        *) echo "mount: $1 is no stick" >&2; exit 32 ;;
        esac""",
}


def run(*command, **options):
    return subprocess.run([str(word) for word in command], text=True, check=True, **options)


LIBC = ctypes.CDLL(None, use_errno=True)


def mount(kind, source, target, options=""):
    """kind: a file system's type, or "bind"."""
    words = [word.encode() for word in (source, target, kind, options)]
    if LIBC.mount(*words[:3], 4096 if kind == "bind" else 0, words[3]) != 0:
        error = ctypes.get_errno()
        raise OSError(error, f"{os.strerror(error)}: mount {kind} {source} {target} {options}")


def enter(arguments):
    """Goes on in namespaces of its own, where mounts, names and ports are nobody else's."""
    if "CAIRN_TEST_INSIDE" in os.environ:
        return
    if os.geteuid() != 0:
        raise Failed("needs root, for namespaces and mounts")
    os.environ["CAIRN_TEST_INSIDE"] = "1"
    os.execvp("unshare", ["unshare", "--mount", "--net", "--uts", "--ipc", "--pid", "--fork",
                          "--kill-child", "--mount-proc", sys.executable, *arguments])


def make_ports():
    """eth0 for management, the others for data."""
    for port in ("eth0", "eth1", "eth2"):
        run("ip", "link", "add", port, "type", "veth", "peer", "name", port + "-far")
        run("ip", "link", "set", port + "-far", "up")
    run("ip", "link", "set", "lo", "up")


class Machine:
    def __init__(self, folder, build):
        self.folder, self.root = folder, os.path.join(folder, "root")
        for name in ("upper", "work", "root"):
            os.makedirs(os.path.join(folder, name))
        mount("overlay", "overlay", self.root,
              f"lowerdir=/,upperdir={folder}/upper,workdir={folder}/work")
        for name in ("run", "tmp", "dev", "sys", "data", "test"):
            os.makedirs(self.path(name), exist_ok=True)
            mount("tmpfs", "tmpfs", self.path(name), "mode=755")
        mount("proc", "proc", self.path("proc"))
        self.write("test/nr_hugepages", "0\n")
        mount("bind", self.path("test/nr_hugepages"), self.path("proc/sys/vm/nr_hugepages"))
        self.make_devices()
        self.make_ports()
        self.bind(build, "test/build")
        self.bind(os.path.join(ROOT, "mgmt/image/files/usr/lib/cairn"), "usr/lib/cairn")
        self.play(PLAYED)
        self.write("usr/share/cairn/manifest", "cairn 1.2.3 amd64\n")
        for name in ("data/config", "data/ssh", "var/lib/cairn"):
            os.makedirs(self.path(name), exist_ok=True)

    def play(self, programs):
        """In place of the machine's own."""
        for name, text in programs.items():
            self.write("test/new", "#!/bin/bash\n" + text + "\n")
            os.chmod(self.path("test/new"), 0o755)
            os.makedirs(self.path("test/bin"), exist_ok=True)
            os.replace(self.path("test/new"), self.path("test/bin/" + name))  # it may be running

    def make_devices(self):
        for name in ("null", "zero", "urandom", "tty"):
            self.write("dev/" + name, "")
            mount("bind", "/dev/" + name, self.path("dev/" + name))
        os.symlink("/proc/self/fd", self.path("dev/fd"))
        os.makedirs(self.path("dev/disk/by-label"))

    def make_ports(self):
        """eth0, eth1, and a card of Intel's (ixgbe) behind an IOMMU that the kernel calls eth2."""
        for port in ("eth0", "eth1"):
            os.makedirs(self.path(f"sys/class/net/{port}/device"))
        for name, text in {"class": "0x020000", "vendor": "0x8086", "device": "0x10fb",
                           "iommu_group/name": "", "net/eth2/address": ""}.items():
            self.write(f"{CARD}/{name}", text + "\n")
        os.makedirs(self.path("sys/class/net/eth2"))
        os.symlink("/" + CARD, self.path("sys/class/net/eth2/device"))
        os.symlink("/sys/bus/pci", self.path(CARD + "/subsystem"))
        self.bind_card("ixgbe")
        for driver in ("ixgbe", "vfio-pci"):
            os.makedirs(self.path("sys/bus/pci/drivers/" + driver))
        for core in range(2):
            os.makedirs(self.path(f"sys/devices/system/cpu/cpu{core}"))

    def bind_card(self, driver):
        run("ln", "-sfn", "/sys/bus/pci/drivers/" + driver, self.path(CARD + "/driver"))

    def bind(self, source, name):
        os.makedirs(self.path(name), exist_ok=True)
        mount("bind", source, self.path(name))

    def path(self, name):
        return os.path.join(self.root, name.lstrip("/"))

    def write(self, name, text):
        os.makedirs(os.path.dirname(self.path(name)), exist_ok=True)
        with open(self.path(name), "wb") as f:
            f.write(text if isinstance(text, bytes) else text.encode())

    def read(self, name):
        try:
            with open(self.path(name), encoding="utf-8") as f:
                return f.read()
        except FileNotFoundError:
            return None

    def names(self, folder):
        return sorted(os.listdir(self.path(folder)))

    def plug(self, label="CAIRN-CONFIG", **files):
        """A stick with those files: "node_toml" is node.toml."""
        self.unplug(label)
        os.makedirs(self.path("test/" + label))
        for name, text in files.items():
            self.write(f"test/{label}/{name.replace('_', '.')}", text)
        os.symlink("/test/" + label, self.path("dev/disk/by-label/" + label))

    def unplug(self, label="CAIRN-CONFIG"):
        if os.path.islink(self.path("dev/disk/by-label/" + label)):
            os.unlink(self.path("dev/disk/by-label/" + label))
            shutil.rmtree(self.path("test/" + label))

    def firmware(self, **strings):
        """SMBIOS strings, between other entries of the table."""
        text = [f"cairn.{name}=".encode() + base64.b64encode(value.encode())
                for name, value in strings.items()]
        self.write("sys/firmware/dmi/tables/DMI",
                   b"\x00\x18\x00\x00Some Vendor\0\0\x0b\x05\x0a\x01\x02" + b"\0".join(text) +
                   b"\0\0\x7f\x04\x00\xfe\0\0")

    def command(self, *words):
        return ["env", "-i", "PATH=" + PATH, "TERM=linux", "LC_ALL=C.UTF-8",
                "chroot", self.root, *map(str, words)]

    def do(self, *words):
        return subprocess.run(self.command(*words), text=True, capture_output=True, timeout=300,
                              stdin=subprocess.DEVNULL, check=False)

    def setup(self, *arguments):
        """Exit code, and what it said, which the console shows, too."""
        done = self.do("/usr/lib/cairn/setup", *(arguments or ["once"]))
        expect(done.stderr == "", f"setup: {done.stderr}")
        return done.returncode, done.stdout

    def calls(self):
        """What was asked of systemd since the last time."""
        text = self.read("test/calls") or ""
        self.write("test/calls", "")
        return text.splitlines()


class Menu:
    """The console, at a terminal."""

    def __init__(self, machine):
        self.text = ""
        pid, self.terminal = pty.fork()
        if pid == 0:
            command = machine.command("/usr/lib/cairn/console")
            os.execvp(command[0], command)
        self.pid = pid

    def see(self, pattern, seconds=120):
        """Until it has shown that; what was before is forgotten."""
        end = time.monotonic() + seconds
        while not (found := re.search(pattern, self.text, re.S)):
            left = end - time.monotonic()
            if left <= 0 or not select.select([self.terminal], [], [], left)[0]:
                raise Failed(f"the menu does not show {pattern!r}: {self.text[-3000:]}")
            try:
                self.text += os.read(self.terminal, 65536).decode(errors="replace")
            except OSError:
                raise Failed(f"the menu ended before {pattern!r}: {self.text[-3000:]}") from None
        self.text = self.text[found.end():]
        return found

    def answer(self, question, text):
        self.see(question)
        os.write(self.terminal, (text + "\r").encode())

    def close(self):
        os.close(self.terminal)
        os.waitpid(self.pid, 0)
