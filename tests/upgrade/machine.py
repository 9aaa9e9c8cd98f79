# SPDX-License-Identifier: Apache-2.0
"""machine.py: machines with systemd on this one: namespaces, and a root folder that is a copy of
this machine's own (machine.sh). Each has two ports on one network: eth0, the kernel's, and eth1,
the node's."""
import os
import shutil
import signal
import subprocess

HERE = os.path.dirname(os.path.abspath(__file__))
from harness.lab import Failed, expect, until

ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C.UTF-8"}


def run(*command, **options):
    return subprocess.run([str(word) for word in command], text=True, check=True, **options)


class Network:
    """A bridge in a namespace of its own."""

    def __init__(self):
        self.name = f"cairn-pkg-{os.getpid()}"
        run("ip", "netns", "add", self.name)
        run("ip", "-n", self.name, "link", "add", "br0", "up", "type", "bridge",
            "mcast_snooping", 0)

    def plug(self, pid, port):
        """eth<port> of that machine."""
        here = f"m{pid}p{port}"
        run("ip", "-n", self.name, "link", "add", here, "type", "veth", "peer",
            "name", f"eth{port}", "netns", pid)
        run("ip", "-n", self.name, "link", "set", here, "master", "br0", "up")

    def close(self):
        subprocess.run(["ip", "netns", "del", self.name], check=False)


class Machine:
    def __init__(self, folder, number, network):
        self.folder, self.number, self.network = os.path.join(folder, f"m{number}"), number, network
        self.address = f"10.77.0.{101 + number}"  # the kernel's; the node has another one
        self.process = self.pid = None
        os.makedirs(self.folder)

    def boot(self):
        log = open(os.path.join(self.folder, "console"), "a")
        self.process = subprocess.Popen(
            ["unshare", "--pid", "--fork", "--mount", "--cgroup", "--uts", "--ipc", "--net",
             "--kill-child", os.path.join(HERE, "machine.sh"), self.folder, f"m{self.number}"],
            stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        log.close()
        self.pid = int(until(self.first_process, 120, f"machine {self.number} begins"))
        for port in (0, 1):
            self.network.plug(self.pid, port)
        until(lambda: self.try_do("systemctl", "is-system-running").stdout.strip()
              in ("running", "degraded"), 120, f"machine {self.number} is up")
        # If eth1 answered ARP for eth0, neighbours would lose contact whenever eth1 goes down.
        run("nsenter", "-t", self.pid, "--net", "sh", "-c",
            "echo 1 > /proc/sys/net/ipv4/conf/eth1/arp_ignore")
        # Neighbours keep their ARP entries across a reboot.
        for port in (0, 1):
            self.do("ip", "link", "set", f"eth{port}", "address",
                    f"02:00:00:00:{port:02x}:{self.number:02x}")
        self.do("ip", "link", "set", "lo", "up")
        self.do("ip", "link", "set", "eth1", "up")
        self.do("ip", "address", "add", f"{self.address}/24", "dev", "eth0")
        self.do("ip", "link", "set", "eth0", "up")

    def first_process(self):
        expect(self.process.poll() is None, f"machine {self.number} ended: {self.console()}")
        with open(f"/proc/{self.process.pid}/task/{self.process.pid}/children") as f:
            child = f.read().strip()
        try:
            return os.readlink(f"/proc/{child}/exe").endswith("/systemd") and child
        except OSError:
            return None

    def console(self):
        with open(os.path.join(self.folder, "console")) as f:
            return f.read()[-1000:]

    def try_do(self, *command, data=None):
        return subprocess.run(
            ["nsenter", "-t", str(self.pid), "--mount", "--uts", "--ipc", "--net", "--pid",
             "--cgroup", "--root", "--wdns=/", *map(str, command)],
            input=data, text=True, capture_output=True, env=ENVIRONMENT, check=False,
            timeout=900)  # longer than any command waits, so that it can report its own error

    def do(self, *command, data=None):
        done = self.try_do(*command, data=data)
        if done.returncode:
            raise Failed(f"machine {self.number}: {' '.join(map(str, command))}: exit "
                         f"{done.returncode}: {done.stdout[-1000:]}{done.stderr[-2000:]}")
        return done.stdout

    def path(self, name):
        """That file of it, for programs of this machine."""
        return f"/proc/{self.pid}/root{name}"

    def power_off(self):
        """As when the plug is pulled; its disk stays."""
        if self.process and self.process.poll() is None:
            if self.pid:
                os.kill(self.pid, signal.SIGKILL)
            else:
                self.process.kill()
            self.process.wait(60)

    def remove(self):
        self.power_off()
        shutil.rmtree(self.folder, ignore_errors=True)
