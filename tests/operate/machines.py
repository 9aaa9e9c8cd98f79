# SPDX-License-Identifier: Apache-2.0
"""The servers of the operator test. This process is the administrator's machine.

The servers are those of tests/provision, with the packaged systemd unit. Two shortcuts keep a step
cheap: the programs are copied instead of installed, and ssh is a script that enters the server's
namespaces. All machines share /srv."""
import contextlib
import json
import os
import re
import shutil
import struct
import sys
import tempfile
import uuid
from pathlib import Path

from harness import ROOT, namespaces
from harness.lab import expect
from harness.upgrade.machine import Network, run

sys.path.insert(1, str(ROOT / "tests/provision"))
from hosts import Host, on_all

PROGRAMS = "cairnctl", "cairnutil", "cairnd", "cairn-dataplane", "cairn-redis", "cairn-host"
HOME = Path("/srv/desk")
DESTINATION = "/srv/share/backups"

SSH = """#!/bin/sh
while [ "$1" != -- ]; do [ "$1" != -G ] && shift || exit; done
host=${2#*@}
shift 2
if ! read -r pid 2> /dev/null < "/srv/reachable/$host"; then
    echo "ssh: connect to host $host port 22: No route to host" >&2
    exit 255
fi
env -i HOME=/root PATH=/usr/bin:/usr/sbin LD_PRELOAD=/srv/bin/libskew.so SKEW_FILE=/etc/skew \\
    setsid nsenter -t "$pid" -m -u -i -n -p -C -r -w sh -c "$*"
code=$?
exit $((code > 128 ? 255 : code))
"""


class Server(Host):
    def __init__(self, directory, number, network):
        super().__init__(directory, number, network)
        os.symlink("/srv", f"{self.folder}/srv")
        self.second_address = f"10.77.0.{151 + number}"
        self.disk = Path(f"/srv/disks/{self.name}")
        self.disk.mkdir(parents=True)
        self.clock = self.disk.with_suffix(".skew")
        self.clock.touch()
        self.reachable = Path(f"/srv/reachable/{self.name}")
        for address in self.address, self.second_address:
            self.reachable.with_name(address).symlink_to(self.name)

    def is_on(self):
        return self.process is not None and self.process.poll() is None

    def is_configured(self):
        return os.path.isfile(f"{self.folder}/upper/etc/cairn/node.toml")

    def has(self, address):
        routes = Path(f"/proc/{self.pid}/net/fib_trie")
        return self.is_on() and f" {address}\n" in routes.read_text()

    def install(self):
        unit = (ROOT / "mgmt/packaging/cairn.service.in").read_text()
        unit = unit.replace("@bindir@", "/usr/bin").replace("@sysconfdir@", "/etc")
        # The node starts once power_on has connected the network and the disk.
        unit = re.sub(r"^\[Unit]$", "[Unit]\nConditionPathExists=/run/boot_id", unit, flags=re.M)
        unit += "[Service]\nEnvironment=LD_PRELOAD=/srv/bin/libskew.so SKEW_FILE=/etc/skew\n"
        self.write("/etc/systemd/system/cairn.service", unit)
        os.symlink(self.clock, self.path("/etc/skew"))
        # Booting then starts only the journal, and creates the standard directories.
        self.shell("cd /etc/systemd/system && for unit in /lib/systemd/system/*.target.wants/*; do "
                   "case $unit in *journald*|*tmpfiles-setup.service) ;; "
                   '*) ln -sf /dev/null "${unit##*/}";; esac; done')
        self.write("/etc/sysusers.d/cairn.conf",
                   (ROOT / "mgmt/packaging/debian/cairn.sysusers").read_text())
        self.shell("ln -sf /srv/bin/cairn* /usr/bin && systemd-sysusers && "
                   "rm -rf /etc/cairn /var/lib/cairn .config && mkdir /etc/cairn /var/lib/cairn")

    def power_on(self, with_disk=True):
        is_new = self.process is None
        self.boot()
        if is_new:
            self.install()
        self.shell(f"ip address add {self.second_address}/24 dev eth0 && "
                   f"echo {uuid.uuid4()} > /run/boot_id && "
                   "mount --bind /run/boot_id /proc/sys/kernel/random/boot_id" +
                   (f" && mount --bind {self.disk} /var/lib/cairn" if with_disk else ""))
        self.connect()
        self.shell("! systemctl -q is-enabled cairn || systemctl start cairn", code=None)

    def power_off(self):
        self.reachable.unlink(missing_ok=True)
        if self.is_on():
            super().power_off()

    def switch_port(self, *command):
        """Runs a command of iproute2, in which PORT is the switch's end of the server's cable."""
        run(*(f"m{self.pid}p0" if word == "PORT" else word for word in command))

    def connect(self):
        self.switch_port("ip", "link", "set", "PORT", "master", "br0")
        self.reachable.with_suffix(".new").write_text(f"{self.pid}\n")
        self.reachable.with_suffix(".new").rename(self.reachable)

    def disconnect(self):
        self.reachable.unlink()
        self.switch_port("ip", "link", "set", "PORT", "nomaster")

    def pids(self, program):
        """Returns the IDs that the server's processes with this name have on the real machine."""
        own, found = os.readlink(f"/proc/{self.pid}/ns/pid"), []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                if (os.readlink(f"/proc/{pid}/ns/pid") == own and
                        os.readlink(f"/proc/{pid}/exe") == f"/srv/bin/{program}"):
                    found.append(int(pid))
        return found

    def skew_clock(self, seconds):
        with open(self.clock, "r+b") as f:  # the running programs have mapped the file
            f.write(struct.pack("q", seconds))

    def erase_disk(self):
        run("find", self.disk, "-mindepth", 1, "-delete")

    def erase(self):
        """Leaves the server off and blank, whatever state it is in."""
        self.power_off()
        run("sh", "-c", 'rm -rf "$0"/etc/cairn/* "$0"/etc/systemd/system/*.wants/cairn.service '
            '"$0"/var/lib/cairn/* "$0"/var/log/journal/*', f"{self.folder}/upper")
        self.erase_disk()

    def reset(self):
        self.erase()
        self.skew_clock(0)
        self.power_on()


def prepare_desk(build, directory):
    namespaces.isolate()
    for name in "bin", "reachable":
        os.makedirs(f"{directory}/srv/{name}")
    for name in PROGRAMS:  # copies, so that a build during the test does not disturb it
        shutil.copy(f"{build}/mgmt/{name}", f"{directory}/srv/bin")
    shutil.copy(f"{build}/dataplane/client/libcairn.so", f"{directory}/srv/bin")
    source = json.loads(Path(build, "meson-info/meson-info.json").read_text())["directories"]
    shutil.copytree(f"{source['source']}/dataplane/client/python/cairn",
                    f"{directory}/srv/python/cairn")
    run("cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", f"{directory}/srv/bin/libskew.so",
        ROOT / "tests/hosted/skew.c")
    run("mount", "--bind", f"{directory}/srv", "/srv")
    Path("/srv/bin/ssh").write_text(SSH)
    Path("/srv/bin/ssh").chmod(0o755)


@contextlib.contextmanager
def machines(build, count):
    """Yields the servers by name. They are off until their first reset."""
    expect(os.geteuid() == 0, "namespaces need root: this test did not run")
    name = os.environ.get("CAIRN_TEST_RUN", "operate")  # see tests/runner/cleanup.py
    with tempfile.TemporaryDirectory(prefix=f"cairn-{name}-", dir="/var/tmp") as directory:
        prepare_desk(build, directory)
        network = Network()
        namespaces.enter_network(f"/run/netns/{network.name}")
        run("ip", "link", "set", "lo", "up")
        run("ip", "address", "add", "10.77.0.100/24", "dev", "br0")
        servers = [Server(directory, number, network) for number in range(count)]
        try:
            yield {server.name: server for server in servers}
        finally:
            on_all(servers, Server.power_off)
            network.close()
