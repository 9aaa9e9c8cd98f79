# SPDX-License-Identifier: Apache-2.0
"""Moves the calling thread, and the threads and processes that it starts later, to other Linux
namespaces. Without root, each function raises PermissionError."""
import ctypes
import os
import subprocess

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000

_libc = ctypes.CDLL(None, use_errno=True)


def _check(result: int, action: str) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), f"cannot {action}: {os.strerror(ctypes.get_errno())}")


def new_mounts() -> None:
    """Later mounts are invisible to other processes, and do not outlive this one's children."""
    _check(_libc.unshare(CLONE_NEWNS), "create a mount namespace")
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)


def new_network() -> str:
    """Returns a path of the new namespace, which is valid until this process exits."""
    _check(_libc.unshare(CLONE_NEWNET), "create a network namespace")
    return f"/proc/{os.getpid()}/fd/{os.open('/proc/thread-self/ns/net', os.O_RDONLY)}"


def enter_network(path: str) -> None:
    with open(path, "rb") as f:
        _check(_libc.setns(f.fileno(), CLONE_NEWNET), f"enter {path}")


def isolate() -> None:
    """Enters a private network with a loopback interface, where fixed ports and addresses are
    safe. The names of `ip netns` are private too."""
    new_mounts()
    new_network()
    os.makedirs("/run/netns", exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "none", "/run/netns"], check=True)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
