#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""created.py BUILD_DIR IMAGE: boots three unconfigured appliances, makes them a cluster with
cairnctl cluster create, writes from this machine, and cuts their power. Needs root."""
import base64
import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

from guest import DATA_PORT, MANAGEMENT_SLOT, Guest
from guest_cluster import TIMERS, Cluster, Failed, enter, expect, note, run, until
from time_service import TimeService

BOOT_SECS = 1800
DESK = "192.168.77.254"  # this machine, on the management network
# ssh runs this instead of prompting. The prompt starts with "(USER@ADDRESS)".
ASKPASS = """#!/bin/sh
address=${1#*@}
cat "${0%/*}/code-${address%%)*}"
"""


class Fresh(Cluster):
    """The last guest gets an SSH key from the hypervisor. The others get nothing."""

    def __init__(self, build, image):
        super().__init__(build, {"amd64": image}, ["amd64"] * 3)
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.path("key"))
        self.guests = [Guest(self.path(f"guest{node}"), "amd64", image, ports)
                       for node, ports in enumerate(self.make_networks())]
        key = base64.b64encode(Path(self.path("key.pub")).read_bytes()).decode()
        self.guests[2].options += ["-smbios", f"type=11,value=cairn.operators={key}"]
        run("ip", "address", "flush", "dev", "data")
        self.time_service = TimeService(DESK)
        self.serve_dhcp()
        Path(self.path("askpass")).write_text(ASKPASS)
        os.chmod(self.path("askpass"), 0o755)
        self.ssh = self.env["CAIRN_SSH"].replace(" -o BatchMode=yes", "")

    def __exit__(self, kind, value, trace):
        for guest in self.guests if kind else []:
            note(f"{guest.name()}: {guest.said()[-2500:]}")
        super().__exit__(kind, value, trace)

    def serve_dhcp(self):
        leases = "".join(f"static_lease 02:00:00:00:{MANAGEMENT_SLOT:02x}:{node:02x} "
                         f"{self.management(node)}\n" for node in range(3))
        Path(self.path("dhcp.conf")).write_text(
            "interface management\nstart 192.168.77.100\nend 192.168.77.200\nmax_leases 10\n"
            f"option subnet 255.255.255.0\noption dns {DESK}\nlease_file {self.path('leases')}\n"
            f"pidfile {self.path('dhcp.pid')}\n{leases}")
        self.children.append(subprocess.Popen(["busybox", "udhcpd", "-f", self.path("dhcp.conf")],
                                              stderr=subprocess.DEVNULL))

    def console(self, node, pattern):
        def found():
            self.guests[node].look()
            return re.search(pattern, self.guests[node].said(), re.S)
        return until(found, BOOT_SECS, f"guest {node} shows {pattern}")

    def desk(self, command, code=0):
        """Run a command as the administrator. With code=None, accept any exit code."""
        env = {"PATH": f"{self.bin}:{os.environ['PATH']}", "CAIRN_SSH": self.ssh,
               "CAIRN_CONFIG_DIR": self.path("contexts"),
               "SSH_ASKPASS": self.path("askpass"), "SSH_ASKPASS_REQUIRE": "force"}
        done = subprocess.run(["sh", "-c", command], cwd=self.path(""), env=env, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=BOOT_SECS,
                              check=False)
        expect(code in (None, done.returncode), f"{command}: {done.stdout}{done.stderr}")
        return done


def boot(c):
    c.start()
    for node in range(3):
        c.console(node, "Cairn: loading the system.*Cairn: creating the data partition.*Number")
        c.console(node, f"Management:[^\n]* {c.management(node)}/24[^\n]*\nSSH host key")
        until(lambda node=node: c.desk(f"ssh-keyscan -T 20 -t ed25519 {c.management(node)}",
                                       code=None).stdout, BOOT_SECS, "the SSH server")
    Path(c.path(f"code-{c.management(0)}")).write_text("AAAA-AAAA-AAAA\n")
    c.desk(f"{c.ssh} -o NumberOfPasswordPrompts=1 cairn@{c.management(0)} cairnctl remote", 255)
    for node in 0, 1:
        code = c.console(node, r"One-time code: +(\S+) ")[1]
        Path(c.path(f"code-{c.management(node)}")).write_text(code + "\n")
    note("passed: the consoles show progress and a code, and a wrong code is refused")


def check_clocks(c):
    """The firmware's clock counts whole seconds, which is too coarse for a hosted database."""
    until(lambda: c.time_service.clients == {c.management(node) for node in range(3)}, BOOT_SECS,
          "every appliance asks for the time")
    note("passed: the appliances find a time server")


def create(c):
    hosts = " ".join(f"cairn@{c.management(node)}" for node in range(3))
    timers = " ".join(f"--set timers.{name}={value}" for name, value in TIMERS.items())
    done = c.desk(f"cairnctl cluster create {hosts} {timers} --redis --device bypass")
    note(done.stderr + done.stdout)
    expect(done.stdout.count(f"pci:{DATA_PORT}") == 3, "the nodes bypass the kernel")
    expect("The cluster is HEALTHY" in done.stdout, "the cluster is healthy")
    steps = [line for line in done.stdout.splitlines() if line.startswith("    ")][:3]
    expect("kv put" in steps[2], f"three more steps lead to a write: {steps}")
    c.desk("set -e\n" + "\n".join(steps).replace("INTERFACE", "data"))
    note("passed: a secured write from a fourth machine")


def check_secured(c):
    until(lambda: c.desk(". ./cairn.env; cairnctl kv get greeting", code=None).stdout == "hello\n",
          BOOT_SECS, "the value")
    done = c.desk(". ./cairn.env; CAIRN_KEY= cairnctl kv put greeting forged", code=None)
    expect(done.returncode != 0, "a client without a credential is refused")
    until(lambda: c.desk(f"REDISCLI_AUTH=$(cat cairn.password) redis-cli -h {c.management(1)} "
                         "get greeting", code=None).stdout == "hello\n", BOOT_SECS, "Redis")


def hosted(c, host, command):
    return c.desk(f"REDISCLI_AUTH=$(cat cairn.password) redis-cli -h {host} -p 6390 {command}",
                  code=None).stdout


def create_hosted(c):
    """The image has a server program, and its service lets that run unprivileged."""
    created = json.loads(c.desk(f"cairnctl --host cairn@{c.management(0)} hosted create jobs "
                                "--port 6390 --memory 16MiB --force --wait 10m -o json").stdout)
    expect(not any(node["has_problem"] for node in created["nodes"]), created)
    found = c.desk(f"redis-cli -h {c.management(1)} sentinel get-master-addr-by-name hosted:jobs")
    expect(found.stdout.split() == [c.management(created["owner"]), "6390"], found.stdout)
    for command, wanted in ("lpush queue job", "1\n"), ("lrange queue 0 -1", "job\n"):
        reply = hosted(c, created["host"], command)
        expect(reply == wanted, f"{command}: {reply!r}")
    note("passed: a hosted database")


def check_hosted(c):
    """Any node may have become the owner."""
    until(lambda: any(hosted(c, c.management(node), "lrange queue 0 -1") == "job\n"
                      for node in range(3)), BOOT_SECS, "the hosted database has the job")
    c.desk(f"cairnctl --host cairn@{c.management(0)} hosted delete jobs --yes")
    note("passed: the hosted database has kept its data")


def cut_power(c):
    for guest in c.guests:
        guest.cut_power()
    c.ssh += " -o BatchMode=yes"
    c.start()
    check_secured(c)
    for node in range(3):
        health = f"cairnctl --host cairn@{c.management(node)} health --full --wait 60s"
        until(lambda health=health: c.desk(health, code=None).returncode == 0, BOOT_SECS, health)
        expect("One-time code" not in c.guests[node].said(), "no code is offered any more")
    note("passed: a power failure")


def main():
    if os.geteuid() != 0:
        sys.exit("created.py: needs root, for namespaces and taps")
    enter()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    try:
        with Fresh(os.path.abspath(sys.argv[1]), sys.argv[2]) as c:
            boot(c)
            check_clocks(c)
            create(c)
            check_secured(c)
            create_hosted(c)
            cut_power(c)
            check_hosted(c)
    except Failed as failure:
        note(f"FAILED: {failure}")
        return 1
    return 0


sys.exit(main())
