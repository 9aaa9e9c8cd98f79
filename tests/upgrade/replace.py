# SPDX-License-Identifier: Apache-2.0
"""replace.py: a machine is lost for good, and another one takes its place. An operator sits at a
third one, with ssh and cairnctl, and types what docs/guides/replace.md says,
line by line."""
import os
import re

from harness.lab import expect

HERE = os.path.dirname(os.path.abspath(__file__))
PAGE = os.path.join(HERE, "..", "..", "docs/guides/replace.md")
# Any name will do that ssh finds: there, the machines are called as their nodes are.
SSH_CONFIG = "Host *\nStrictHostKeyChecking accept-new\nLogLevel ERROR\n"
# These machines have no NIC for kernel bypass, and the other nodes use this device.
DEVICE = " --device af_packet:eth1"


def documented():
    """The commands of the page."""
    with open(PAGE) as f:
        section = f.read().split("# Replacing a failed machine", 1)[1]
    block = re.search(r"\n\n((?:    .*\n)+)\n", section).group(1)
    return [line.strip() for line in block.splitlines()]


def serve_ssh(machine, key):
    """As on any server: who has the key comes in."""
    machine.do("install", "-d", "-m", "700", "/root/.ssh", "/etc/dropbear")
    machine.do("tee", "/root/.ssh/authorized_keys", data=key)
    machine.do("systemd-run", "--unit=ssh", "--property=KillMode=process",
               "dropbear", "-F", "-E", "-R", "-s", "-p", f"{machine.address}:22")


def sit_down(desk, servers):
    """Keys and names, as operators have them."""
    desk.do("install", "-d", "-m", "700", "/root/.ssh")
    desk.do("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "/root/.ssh/id_ed25519")
    desk.do("tee", "/root/.ssh/config", data=SSH_CONFIG)
    desk.do("tee", "-a", "/etc/hosts",
            data="".join(f"{m.address} node{m.number}\n" for m in servers))
    key = desk.do("cat", "/root/.ssh/id_ed25519.pub")
    for machine in servers:
        serve_ssh(machine, key)


def replace(desk, living, new):
    """The new machine has the packages, and no configuration."""
    sit_down(desk, [living, new])
    commands = documented()
    expect(len(commands) == 1 and "node replace" in commands[0], f"{commands}")
    desk.do("sh", "-c", commands[0] + DEVICE)
    desk.do("cairnctl", "--host", f"root@node{new.number}", "health", "--full", "-w", "60s")
