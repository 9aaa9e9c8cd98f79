# SPDX-License-Identifier: Apache-2.0
"""The network of a comparison. Where namespaces are permitted, each server has its own,
linked by a veth pair to a bridge, as in a lab with `--links veth`. Otherwise all use loopback."""
import contextlib
import os
import shutil
from collections.abc import Iterator
from dataclasses import dataclass

from benchlib.workspace import Failed, run
from harness.namespaces import enter_network, new_network

HOST_COUNT = 3
STANDARD_MTU = 1500


@dataclass(frozen=True)
class Host:
    address: str = "127.0.0.1"
    namespace: str = ""  # path of its network namespace, if it has its own

    @property
    def enter(self) -> tuple[str, ...]:
        """The prefix of a command that runs on this host."""
        return ("nsenter", f"--net={self.namespace}") if self.namespace else ()


@dataclass(frozen=True)
class Network:
    kind: str = "loopback"
    hosts: tuple[Host, ...] = (Host(),) * HOST_COUNT
    mtu: int = STANDARD_MTU  # of the veth links

    def describe(self) -> str:
        return f"veth, MTU {self.mtu}" if self.kind == "veth" else self.kind


@contextlib.contextmanager
def visiting(namespace: str) -> Iterator[None]:
    """Enter a namespace, if one is named, and return to the present one afterwards."""
    with open("/proc/self/ns/net", "rb") as home:
        if namespace:
            enter_network(namespace)
        try:
            yield
        finally:
            if namespace:
                enter_network(f"/proc/self/fd/{home.fileno()}")


def private_host() -> Host:
    """Return a host with its own namespace, which has only a loopback interface."""
    with visiting("/proc/self/ns/net"):
        host = Host(namespace=new_network())
        run("ip", "link", "set", "lo", "up")
    return host


def loopback(mtu: int) -> Network:
    if mtu != STANDARD_MTU:
        raise Failed(f"--mtu {mtu} needs veth links; run as root, with iproute2 installed")
    return Network()


def create(mtu: int = STANDARD_MTU) -> Network:
    """Build the best network available. The clients' side is a private namespace too, so no server
    is reachable from outside, and the kernel removes everything when the comparison ends."""
    if os.geteuid() != 0 or not shutil.which("ip") or not shutil.which("nsenter"):
        return loopback(mtu)
    try:
        namespaces = [new_network() for _ in range(HOST_COUNT)]
    except PermissionError:
        return loopback(mtu)
    new_network()
    run("ip", "-batch", "-", lines="link set lo up\nlink add peers type bridge mcast_snooping 0\n"
        "address add 10.78.0.254/24 dev peers\nlink set peers up\n")
    hosts = tuple(Host(f"10.78.0.{i + 1}", namespace) for i, namespace in enumerate(namespaces))
    for i, host in enumerate(hosts):
        run("ip", "-batch", "-",
            lines=f"link add peer{i} type veth peer name eth0 netns {host.namespace}\n"
            f"link set peer{i} mtu {mtu} master peers up\n")
        run(*host.enter, "ip", "-batch", "-", lines="link set lo up\n"
            f"address add {host.address}/24 dev eth0\nlink set eth0 mtu {mtu} up\n")
    return Network("veth", hosts, mtu)
