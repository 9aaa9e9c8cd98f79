# SPDX-License-Identifier: Apache-2.0
"""Helpers for tests that rewire a veth lab inside a private network namespace."""
import array
import contextlib
import fcntl
import pathlib
import socket
import struct
import subprocess
import threading

from harness.lab import expect, until

SIOCETHTOOL, ETHTOOL_STXCSUM = 0x8946, 0x17


def run(command):
    subprocess.run(command.split(), check=True, timeout=60)


def config(lab, node):
    return pathlib.Path(lab.dir, f"node{node}", "node.toml")


def add_setting(lab, node, after, setting):
    text = config(lab, node).read_text()
    expect(after in text, f"node {node} has no line {after}")
    config(lab, node).write_text(text.replace(after, f"{after}\n{setting}"))


def enable_jumbo(lab, node):
    """Takes effect when the node restarts."""
    about = lab.description()
    run(f"ip -n {about['netns'][node]} link set eth0 mtu 9000")
    run(f"ip link set {about['bridge']}-v{node} mtu 9000")
    add_setting(lab, node, "[net]", "mtu = 9000")


def enable_offload(bridge: str) -> None:
    """A lab disables checksum offload on its bridge, for tcpdump. The kernel then segments or
    refuses the trains of clients, unlike on other virtual links."""
    value = array.array("I", [ETHTOOL_STXCSUM, 1])
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
        fcntl.ioctl(s, SIOCETHTOOL, struct.pack("16sP16x", bridge.encode(), value.buffer_info()[0]))


def epoch(lab):
    """The epoch changes whenever a node is excluded."""
    return lab.status(*lab.socket(0))["nodes"][0]["cluster"]["epoch"]


@contextlib.contextmanager
def load(lab, prefix, pause_seconds=0.05):
    """Writes continuously, and finally reads every write back from all three nodes.

    Yields a function that waits until further writes have been acknowledged."""
    written, failures, stop = {}, [], threading.Event()

    def write():
        while not failures and not stop.wait(pause_seconds):
            keys = [f"{prefix}{len(written) + i}" for i in range(16)]
            batch = {key: key.ljust(700, ".") for key in keys}
            done = lab.ctl("kv", "import", "-", "--retry",
                           data="".join(f"{k}\t{v}\n" for k, v in batch.items()))
            if done.code == 0:
                written.update(batch)
            else:
                failures.append(str(done))

    def progress():
        goal = len(written) + 64
        until(lambda: failures or len(written) >= goal, 60, "writes are acknowledged")
        expect(not failures, f"a write failed: {failures}")

    writer = threading.Thread(target=write)
    writer.start()
    try:
        progress()
        yield progress
        progress()
    finally:
        stop.set()
        writer.join()
    for node in range(3):
        stored = {key: row[0] for key, row in lab.export(node, written).items()}
        expect(stored == written, f"node {node} has all {len(written)} acknowledged writes")
