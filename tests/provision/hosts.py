# SPDX-License-Identifier: Apache-2.0
"""Debian servers in namespaces, each with systemd and OpenSSH, and an administrator's machine."""
import contextlib
import glob
import os
import re
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.lab import Failed, expect, note, until
from harness.upgrade.machine import Machine, Network, run
from openssh import fetch_openssh, install_openssh

ROOT = Path(__file__).resolve().parents[2]

SSHD_UNIT = """[Service]
ExecStart=/usr/sbin/sshd -D -f /dev/null -o UsePAM=no
Type=notify
KillMode=process
RuntimeDirectory=sshd
[Install]
WantedBy=multi-user.target
"""
SSH_CONFIG = "StrictHostKeyChecking accept-new\nLogLevel ERROR\n"
# The nodes share the cores with each other and with whatever else this machine does.
TIMERS = " ".join(f"--set timers.{setting}" for setting in (
    "heartbeat_us=50000", "election_us=750000", "lease_us=1500000", "detect_us=1000000",
    "recover_ms=3000", "holddown_ms=1500", "slow_ms=4000", "slow_floor_us=500000"))
SMALL = f"{TIMERS} --set memory.value_bytes=4MiB --set storage.wal_bytes=16MiB"


def documented(page, heading):
    """Return the commands in the first code block under a heading of the manual."""
    section = (ROOT / "docs" / page).read_text().split(f"# {heading}\n", 1)[1]
    return [line.strip() for line in re.search(r"\n((?:    .*\n)+)", section)[1].splitlines()]


class Host(Machine):
    MEMORY_MIB = 380

    def __init__(self, folder, number, network):
        super().__init__(folder, number, network)
        self.name = f"node{number}"

    def boot(self):
        super().boot()
        self.write("/run/meminfo", f"MemAvailable: {self.MEMORY_MIB << 10} kB\n")
        self.do("mount", "--bind", "/run/meminfo", "/proc/meminfo")

    def power_off(self):
        """Closing TCP connections keep the old network namespace alive, so unplug it."""
        super().power_off()
        for port in 0, 1:
            subprocess.run(["ip", "-n", self.network.name, "link", "del", f"m{self.pid}p{port}"],
                           stderr=subprocess.DEVNULL, check=False)

    def write(self, path, text, mode="644"):
        self.do("sh", "-c", 'mkdir -p "${0%/*}" && cat > "$0" && chmod "$1" "$0"', path, mode,
                data=text)

    def shell(self, command, code=0):
        """Run a command as root in /root. With code=None, accept any exit code."""
        done = self.try_do("sh", "-c", f"cd /root && {command}")
        expect(code in (None, done.returncode),
               f"{self.name}: {command}: exit {done.returncode}: {done.stdout}{done.stderr}")
        return done

    def serve_ssh(self, key):
        install_openssh(self.path("/"))
        self.write("/root/.ssh/authorized_keys", key, "600")
        self.write("/etc/systemd/system/test-sshd.service", SSHD_UNIT)
        self.shell("(id sshd || useradd -r sshd) && usermod -p '*' root && ssh-keygen -q -N '' "
                   "-t ed25519 -f /etc/ssh/ssh_host_ed25519_key && "
                   "systemctl enable --now test-sshd")

    def add_sudo_user(self, name):
        self.shell(f"useradd -m -p '*' {name} && cp -r .ssh ~{name} && chown -R {name}: ~{name}")
        self.write(f"/etc/sudoers.d/{name}", f"{name} ALL=NOPASSWD: ALL\n", "440")

    def wipe(self):
        """Leave the machine as it was after the packages were installed."""
        self.shell("systemctl stop cairn && ! pidof cairn-dataplane && "
                   "rm -rf /var/lib/cairn/* /run/cairn/* /etc/sysctl.d/cairn.conf && "
                   "find /etc/cairn -type f ! -name example.toml -delete")

    def files(self):
        """Omits the files that a running node writes by itself."""
        return self.shell("find /etc/cairn /var/lib/cairn /etc/sysctl.d -type f "
                          "! -name '*keys.state*' ! -name '*trusted*' ! -name 'shared.state*' "
                          "-printf '%p %i\\n' | sort", code=None).stdout


def on_all(machines, action):
    with ThreadPoolExecutor(len(machines) or 1) as pool:
        return list(pool.map(action, machines))


def refused(desk, servers, command, code, text):
    before = on_all(servers, Host.files)
    done = desk.shell(command, code=code)
    expect(text in done.stderr, f"{command}: {done.stderr}")
    changes = [set(old.splitlines()) ^ set(new.splitlines())
               for old, new in zip(before, on_all(servers, Host.files))]
    expect(not any(changes), f"{command} changes nothing: {changes}")
    return done


def make_packages(build, directory):
    architecture = run("dpkg", "--print-architecture", capture_output=True).stdout.strip()
    run(ROOT / "mgmt/packaging/build.sh", build, architecture, directory,
        env=dict(os.environ, DPKG_DEB_COMPRESSOR_TYPE="gzip", DPKG_DEB_COMPRESSOR_LEVEL="1"))


def install(machine, *names):
    machine.shell("dpkg -i --force-depends " + " ".join(f"./{name}_*.deb" for name in names))


def repack(desk, suffix, script=""):
    """Make the packages of a later release. The script runs in the contents of the package cairn.
    Their only dependency is between them, because the machines have no package archive."""
    desk.shell(f"""set -e; mkdir {suffix}; for name in cairn-tools cairn; do
        rm -rf tree; dpkg-deb -R ${{name}}_*.deb tree
        version=$(dpkg-deb -f ${{name}}_*.deb Version).{suffix}
        sed -i "s/^Version: .*/Version: $version/; /^Depends:/d" tree/DEBIAN/control
        [ $name != cairn ] || (cd tree; echo "Depends: cairn-tools (= $version)" >> DEBIAN/control
            {script})
        dpkg-deb -Znone -b tree {suffix}; done""")
    return f"cairnctl cluster upgrade {suffix}/*.deb"


def upgraded(servers, suffix):
    return [server for server in servers if server.shell(
        "dpkg-query -W -f '${Version} ${db:Status-Status}' cairn").stdout.endswith(
            f".{suffix} installed")]


def prepare(desk, servers, packages):
    on_all([desk, *servers], Host.boot)
    for machine in desk, *servers:
        run("cp", *glob.glob(f"{packages}/cairn_*.deb"), *glob.glob(f"{packages}/cairn-tools_*"),
            machine.path("/root/"))
        # There is no package archive, and apt would parse its lists again in every command.
        machine.shell("rm -rf /etc/apt/sources.list* /var/lib/apt/lists/*")
        machine.shell("rm -rf .config/cairn .config/rclone")  # those of the real machine's root
    run("cp", *glob.glob(f"{packages}/cairn-lab_*"), desk.path("/root/"))
    desk.write("/root/.ssh/config", SSH_CONFIG)
    desk.write("/etc/hosts", "".join(f"{m.address} {m.name}\n" for m in servers))
    desk.shell("ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519")
    key = desk.do("cat", "/root/.ssh/id_ed25519.pub")
    fetch_openssh()
    on_all(servers, lambda server: server.serve_ssh(key))


@contextlib.contextmanager
def machines(build, count):
    """Yield the administrator's machine and the servers. Each has the packages in /root."""
    expect(os.geteuid() == 0, "namespaces need root: this test did not run")
    with tempfile.TemporaryDirectory(prefix="cairn-provision-", dir="/var/tmp") as directory:
        packages = os.environ.get("CAIRN_PACKAGES", directory + "/packages")
        if "CAIRN_PACKAGES" not in os.environ:
            make_packages(build, packages)
        network = Network()
        everything = [Host(directory, number, network) for number in (9, *range(count))]
        try:
            prepare(everything[0], everything[1:], packages)
            yield everything[0], everything[1:]
        finally:
            for machine in everything:
                machine.remove()
            network.close()


def await_health(desk, servers):
    """The overlay file system of these machines causes the warning CAIRN-0110."""
    def healthy(server):
        done = desk.shell(f"cairnctl --host root@{server.name} health --full", code=None)
        return done.returncode in (0, 8) and set(
            re.findall(r"CAIRN-\d+", done.stderr)) <= {"CAIRN-0110"}
    for server in servers:
        until(lambda server=server: healthy(server), 180, f"{server.name} is healthy")


def main(test):
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    try:
        test(os.path.abspath(sys.argv[1]), sys.argv[2:])
    except Failed as failure:
        note(f"FAILED: {failure}")
        sys.exit(1)
