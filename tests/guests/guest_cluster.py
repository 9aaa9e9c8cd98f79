# SPDX-License-Identifier: Apache-2.0
"""guest_cluster.py: guests that make a cluster by themselves: networks, a configuration disk for
each, and load, history and judgement of the rig of real processes (tests/cluster)."""
import os
import subprocess
import sys
import time

from guest import DATA_PORT, MANAGEMENT_SLOT, Guest, Ports
from promises import Stop

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from rig import Failed, Rig, expect, note, until  # noqa: E402

CLUSTER = "c0ffee"
LEASE_NS = 1_500_000_000
# An emulated processor on a busy machine may lose a tenth of a second at any moment.
TIMERS = {"retransmit_us": 50_000, "replay_us": 200_000, "heartbeat_us": 50_000,
          "election_us": 750_000, "lease_us": LEASE_NS // 1000, "detect_us": 1_000_000,
          "recover_ms": 3000, "holddown_ms": 1500, "slow_ms": 4000, "slow_floor_us": 500_000}


def run(*command: object, given: str = os.devnull, timeout: int = 900) -> str:
    """given: a file, its standard input."""
    with open(given, "rb") as stdin:
        done = subprocess.run([str(word) for word in command], stdin=stdin, text=True,
                              capture_output=True, timeout=timeout, check=False)
    expect(done.returncode == 0, f"{' '.join(map(str, command))}: {done.stdout}{done.stderr}")
    return done.stdout


def enter() -> None:
    """Goes on in namespaces of its own: whatever ends this process ends guests and networks."""
    if "CAIRN_GUESTS_INSIDE" in os.environ:
        return
    os.environ["CAIRN_GUESTS_INSIDE"] = "1"
    os.execvp("unshare", ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child",
                          "--mount-proc", sys.executable, *sys.argv])


class Cluster(Rig):
    """`with` cuts the power and removes everything, whatever happened."""

    SLOTS, PINNED, READERS = 3, 1, 1

    def __init__(self, build: str, images: dict[str, str], kinds: list[str], reads: str = "lease"):
        super().__init__(build, nodes=len(kinds))
        self.images, self.kinds, self.reads = images, kinds, reads
        self.guests: list[Guest] = []
        self.stops: list[Stop] = []
        self.env["CAIRN_ENDPOINTS"] = self.endpoints()
        self.env["CAIRN_SSH"] = (f"ssh -F none -i {self.path('key')} -o BatchMode=yes -o "
                                 "StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o "
                                 "LogLevel=ERROR -o ConnectTimeout=60")

    def __exit__(self, kind, value, trace):
        for guest in self.guests:
            guest.cut_power()
        super().__exit__(kind, value, trace)

    # ---- what the rig asks of a lab ----

    def description(self) -> dict[str, str]:
        return {"cluster": CLUSTER}

    def endpoints(self, nodes=None) -> str:
        nodes = self.data_nodes() if nodes is None else nodes
        return ",".join(f"{self.address(n)}:7400" if n in nodes else ""
                        for n in range(max(nodes) + 1))

    # ---- networks and configurations ----

    @staticmethod
    def address(node: int) -> str:
        return f"10.77.0.{node + 1}"

    @staticmethod
    def management(node: int) -> str:
        return f"192.168.77.{node + 1}"

    def make_networks(self) -> list[Ports]:
        """This machine is in both, as a client and as an operator."""
        run("ip", "link", "set", "lo", "up")
        for bridge, address in (("data", "10.77.0.254/24"), ("management", "192.168.77.254/24")):
            run("ip", "link", "add", bridge, "type", "bridge")
            run("ip", "address", "add", address, "dev", bridge)
            run("ip", "link", "set", bridge, "up")
        ports = [Ports(node, f"management{node}", f"data{node}")
                 for node in range(self.nodes_count)]
        for port in ports:
            for tap, bridge in ((port.management, "management"), (port.data, "data")):
                run("ip", "tuntap", "add", tap, "mode", "tap")
                run("ip", "link", "set", tap, "master", bridge, "up")
        return ports

    def configuration(self, node: int) -> str:
        peers = "".join(f'[[peer]]\nid = {n}\naddr = "{self.address(n)}"\n'
                        for n in range(self.nodes_count))
        timers = "".join(f"{name} = {value}\n" for name, value in TIMERS.items())
        return (f'[node]\nid = {node}\ndata = "/var/lib/cairn"\n'
                f'[cluster]\nid = "{CLUSTER}"\nkeys = "none"\nreads = "{self.reads}"\n'
                f'[cpu]\nidle = "adaptive"\n'
                f'[memory]\nkeys_max = 200000\nvalue_bytes = "48MiB"\n'
                f'[net]\ndevice = "pci:{DATA_PORT}"\naddress = "{self.address(node)}/24"\n'
                f'[storage]\nwal_bytes = "128MiB"\n[timers]\n{timers}{peers}')

    def make_stick(self, node: int, changes: dict[str, str] | None = None) -> str:
        """A disk with the label CAIRN-CONFIG, as far as FAT has room for it."""
        folder, stick = self.path(f"stick{node}"), self.path(f"stick{node}.img")
        with open(self.path("key.pub"), encoding="ascii") as key:
            public = key.read()
        files = {"node.toml": self.configuration(node), "operators": public, "shell": public,
                 "network": f"port = enp0s{MANAGEMENT_SLOT}\n"
                            f"address = {self.management(node)}/24\n", **(changes or {})}
        os.makedirs(folder, exist_ok=True)
        for name, text in files.items():
            with open(os.path.join(folder, name), "w", encoding="ascii") as f:
                f.write(text)
        with open(stick, "wb") as f:
            f.truncate(1 << 20)
        run("mkfs.vfat", "-n", "CAIRN-CONF", stick)
        run("mcopy", "-i", stick, *(os.path.join(folder, name) for name in files), "::/")
        return stick

    def make_guests(self) -> None:
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "test", "-f", self.path("key"))
        for node, ports in enumerate(self.make_networks()):
            kind = self.kinds[node]
            guest = Guest(self.path(f"guest{node}"), kind, self.images[kind], ports)
            guest.sticks.append(self.make_stick(node))
            self.guests.append(guest)

    # ---- as an operator and as a client ----

    def start(self, *nodes: int) -> None:
        """Two at a time: each has one core to itself, and no timer starves."""
        guests = [self.guests[node] for node in nodes or range(self.nodes_count)]
        for place, guest in enumerate(guests):
            for earlier in guests[:max(place - 1, 0)]:
                until(earlier.has_menu, 1200, f"{earlier.name()} has started")
            guest.start()
        for guest in guests:
            until(guest.has_menu, 1200, f"{guest.name()} has started")

    def stop(self, node: int, seconds: float) -> None:
        began = time.monotonic_ns()
        self.guests[node].stop()
        time.sleep(seconds)
        self.guests[node].go_on()
        self.stops.append(Stop(node, began, time.monotonic_ns()))

    def serves(self, node: int) -> bool:
        """A client gets an answer there."""
        self.guests[node].look()
        return self.ctl("kv", "get", "nothing", "--node", node, "--timeout", "2s").code in (0, 3)

    def serving(self, seconds: float = 1200) -> None:
        for node in range(self.nodes_count):
            until(lambda node=node: self.serves(node), seconds, f"node {node} serves")

    healthy = serving

    def read_all(self):
        """A machine that lost its core for a second is no member until it has caught up."""
        for _ in range(5):
            self.serving()
            try:
                return super().read_all()
            except Failed as failure:
                note(f"again: {str(failure)[-80:]}")
        return super().read_all()

    def at(self, node: int, *command: object, **more):
        """cairnctl on that machine, by ssh."""
        return self.ctl("--host", f"cairn@{self.management(node)}", *command, **more)

    def shell(self, node: int, command: str, given: str = os.devnull) -> str:
        words = self.env["CAIRN_SSH"].split()
        return run(*words, f"root@{self.management(node)}", command, given=given)


__all__ = ["Cluster", "Failed", "LEASE_NS", "enter", "expect", "note", "run", "until"]
