# SPDX-License-Identifier: Apache-2.0
"""The servers of the operator test. This process is the administrator's machine.

The servers are those of tests/provision, with the packaged systemd unit. Two shortcuts keep a step
cheap: the programs are copied instead of installed, and ssh is a script that enters the server's
namespaces. All machines share /srv. The cluster and SSH use eth0, and eth1 leads to a separate
network for clients."""
import contextlib
import os
import shutil
import struct
import sys
import tempfile
import uuid
from pathlib import Path

import releases
from harness import ROOT, namespaces
from harness.lab import expect
from harness.upgrade.machine import Network, run

sys.path.insert(1, str(ROOT / "tests/provision"))
from hosts import Host, on_all

HOME = Path("/srv/desk")
DESTINATION = "/srv/share/backups"
MANY_QUEUES = 32  # a driver starts with one queue for each CPU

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


class Switches(Network):
    """br0 connects the servers' eth0, and br1 their eth1."""

    def __init__(self):
        super().__init__()
        run("ip", "-n", self.name, "link", "add", "br1", "up", "address", "02:00:00:00:01:64",
            "type", "bridge", "mcast_snooping", 0)

    def plug(self, pid, port):
        run("ip", "-n", self.name, "link", "add", f"m{pid}p{port}", "up", "master", f"br{port}",
            "type", "veth", "peer", "name", f"eth{port}", "netns", pid,
            "numrxqueues", MANY_QUEUES, "numtxqueues", MANY_QUEUES)


class Server(Host):
    def __init__(self, directory, number, network):
        super().__init__(directory, number, network)
        os.symlink("/srv", f"{self.folder}/srv")
        self.second_address = f"10.77.0.{151 + number}"
        self.client_address = f"10.79.0.{101 + number}"
        self.queues = 1  # of eth0, after a boot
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
        os.symlink(self.clock, self.path("/etc/skew"))
        # Booting then starts only the journal, and creates the standard directories.
        self.shell("cd /etc/systemd/system && for unit in /lib/systemd/system/*.target.wants/*; do "
                   "case $unit in *journald*|*tmpfiles-setup.service) ;; "
                   '*) ln -sf /dev/null "${unit##*/}";; esac; done')
        self.write("/etc/sysusers.d/cairn.conf",
                   (ROOT / "mgmt/packaging/debian/cairn.sysusers").read_text())
        self.shell("systemd-sysusers && rm -rf /etc/cairn /var/lib/cairn .config && "
                   "mkdir /etc/cairn /var/lib/cairn")
        # redis-tools includes the server, whose mode depends on its program name.
        self.shell("command -v redis-server || ln -s redis-check-rdb /usr/bin/redis-server")
        self.install_release(releases.CURRENT)

    def release(self):
        return Path(os.readlink(f"{self.folder}/upper/usr/bin/cairnd")).parent

    def install_release(self, directory):
        self.do(directory / "install.sh")

    def set_queues(self, count):
        self.do("ethtool", "-L", "eth0", "rx", count, "tx", count)

    def set_available_memory(self, mib):
        self.write("/run/meminfo", f"MemAvailable: {mib << 10} kB\n")

    def power_on(self, with_disk=True):
        is_new = self.process is None
        self.boot()
        if is_new:
            self.install()
        self.set_queues(self.queues)
        self.shell(f"ip address add {self.second_address}/24 dev eth0 && "
                   f"ip address add {self.client_address}/24 dev eth1 && "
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
        """Runs a command of iproute2, in which PORT and CLIENT_PORT are the switches' ends of the
        server's cables."""
        ports = {"PORT": f"m{self.pid}p0", "CLIENT_PORT": f"m{self.pid}p1"}
        run(*(ports.get(word, word) for word in command))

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
                        os.path.basename(os.readlink(f"/proc/{pid}/exe")) == program):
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
            '"$0"/var/lib/cairn/* "$0"/var/log/journal/* "$0"/var/cache/cairn-upgrade',
            f"{self.folder}/upper")
        self.erase_disk()

    def reset(self, release=releases.CURRENT):
        self.erase()
        self.skew_clock(0)
        self.power_on()
        if self.release() != release:
            self.install_release(release)


def prepare_desk(build, directory):
    namespaces.isolate()
    for name in "bin", "reachable":
        os.makedirs(f"{directory}/srv/{name}")
    shutil.copy(f"{build}/dataplane/client/libcairn.so", f"{directory}/srv/bin")
    shutil.copytree(releases.source_of(build) / "dataplane/client/python/cairn",
                    f"{directory}/srv/python/cairn")
    run("cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", f"{directory}/srv/bin/libskew.so",
        ROOT / "tests/hosted/skew.c")
    run("mount", "--bind", f"{directory}/srv", "/srv")
    releases.provide(build, releases.CURRENT)
    releases.pack_current(build)
    Path("/srv/bin/ssh").write_text(SSH)
    Path("/srv/bin/ssh").chmod(0o755)


@contextlib.contextmanager
def machines(build, count):
    """Yields the servers by name. They are off until their first reset."""
    expect(os.geteuid() == 0, "namespaces need root: this test did not run")
    name = os.environ.get("CAIRN_TEST_RUN", "operate")  # see tests/runner/cleanup.py
    with tempfile.TemporaryDirectory(prefix=f"cairn-{name}-", dir="/var/tmp") as directory:
        prepare_desk(build, directory)
        network = Switches()
        namespaces.enter_network(f"/run/netns/{network.name}")
        run("ip", "link", "set", "lo", "up")
        run("ip", "address", "add", "10.77.0.100/24", "dev", "br0")
        run("ip", "address", "add", "10.79.0.100/24", "dev", "br1")
        servers = [Server(directory, number, network) for number in range(count)]
        try:
            yield {server.name: server for server in servers}
        finally:
            on_all(servers, Server.power_off)
            network.close()
