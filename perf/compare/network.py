#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The network of `./quickstart compare`. Where namespaces are permitted, each server has its own,
linked by a veth pair to a bridge, as in a lab with `--links veth`. Otherwise all use loopback."""
import ctypes
import os
import shutil
import subprocess
from dataclasses import dataclass

from workspace import Failed

CLONE_NEWNET = 0x40000000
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


def configure(*command: str, lines: str = "") -> None:
    done = subprocess.run(command, input=lines, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Failed(f"{' '.join(command)}: {done.stderr.strip()[:200]}")


def new_namespace() -> str:
    """Move this process to a new network namespace. Return a path that is valid until it exits."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "cannot create a network namespace")
    return f"/proc/{os.getpid()}/fd/{os.open('/proc/self/ns/net', os.O_RDONLY)}"


def create(mtu: int = STANDARD_MTU) -> Network:
    """Build the best network available. The clients' side is a private namespace too, so no server
    is reachable from outside, and the kernel removes everything when the comparison ends."""
    if os.geteuid() != 0 or not shutil.which("ip") or not shutil.which("nsenter"):
        return Network()
    try:
        namespaces = [new_namespace() for _ in range(HOST_COUNT)]
    except PermissionError:
        return Network()
    new_namespace()
    configure("ip", "-batch", "-", lines="link set lo up\n"
              "link add peers type bridge mcast_snooping 0\n"
              "address add 10.78.0.254/24 dev peers\nlink set peers up\n")
    hosts = tuple(Host(f"10.78.0.{i + 1}", namespace) for i, namespace in enumerate(namespaces))
    for i, (host, namespace) in enumerate(zip(hosts, namespaces)):
        configure("ip", "-batch", "-",
                  lines=f"link add peer{i} type veth peer name eth0 netns {namespace}\n"
                  f"link set peer{i} mtu {mtu} master peers up\n")
        configure(*host.enter, "ip", "-batch", "-", lines="link set lo up\n"
                  f"address add {host.address}/24 dev eth0\nlink set eth0 mtu {mtu} up\n")
    return Network("veth", hosts, mtu)
