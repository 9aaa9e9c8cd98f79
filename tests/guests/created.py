#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""created.py BUILD_DIR IMAGE [upgrade|power|grow]...: makes a cluster of three unconfigured
appliances and manages it from this machine's context: a new setting, an upgrade, a power failure, a
replacement and a fourth node. The image's .efi file must be next to it. Needs root."""
import base64
import json
import os
import re
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from guest import DATA_PORT, MANAGEMENT_SLOT, Guest
from guest_cluster import TIMERS, Cluster, Failed, enter, expect, note, run, until
from harness.lab import eventually
from time_service import TimeService

BOOT_SECS = 1800
MACHINES = 5
KEYS_MAX = 50000
LATER_VERSION = "99.0.0+20990101000000"
DESK = "192.168.77.254"  # this machine, on the management network
# Provisioning, hosted databases and benchmarks compete with the node for one emulated CPU.
SLOW_TIMERS = " ".join(f"--set timers.{name}={5 * value}" for name, value in TIMERS.items())
NO_SCREEN = " systemd.mask=cairn-console@tty1.service"  # a second menu only costs CPU time
# An emulated machine can take longer over a login than cairnctl waits.
SLOW_LOGIN = re.compile(r"CAIRN-0932: .*nothing was done(\n.*)+: no response over SSH")
LOGIN_ATTEMPTS = 10
# ssh runs this instead of prompting. The prompt starts with "(USER@ADDRESS)".
ASKPASS = """#!/bin/sh
address=${1#*@}
cat "${0%/*}/code-${address%%)*}"
"""


class Fresh(Cluster):
    """The first two guests get nothing from the hypervisor, and the others an SSH key. The last two
    are spare machines."""

    def __init__(self, build, image):
        super().__init__(build, {"amd64": image}, ["amd64"] * MACHINES)
        self.records = {"greeting": "hello"}  # all acknowledged writes
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.path("key"))
        self.guests = [Guest(self.path(f"guest{node}"), "amd64", image, ports)
                       for node, ports in enumerate(self.make_networks())]
        for guest in self.guests:
            guest.kernel_arguments += NO_SCREEN
        key = base64.b64encode(Path(self.path("key.pub")).read_bytes()).decode()
        for guest in self.guests[2:]:
            guest.options += ["-smbios", f"type=11,value=cairn.operators={key}"]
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
                         f"{self.management(node)}\n" for node in range(MACHINES))
        Path(self.path("dhcp.conf")).write_text(
            "interface management\nstart 192.168.77.100\nend 192.168.77.200\nmax_leases 10\n"
            f"option subnet 255.255.255.0\noption dns {DESK}\nlease_file {self.path('leases')}\n"
            f"pidfile {self.path('dhcp.pid')}\n{leases}")
        self.dhcp = subprocess.Popen(["busybox", "udhcpd", "-f", self.path("dhcp.conf")],
                                     stderr=subprocess.DEVNULL)
        self.children.append(self.dhcp)

    def console(self, node, pattern):
        def found():
            self.guests[node].look()
            return re.search(pattern, self.guests[node].said(), re.S)
        return until(found, BOOT_SECS, f"guest {node} shows {pattern}")

    def await_ssh(self, node):
        self.console(node, f"Management:[^\n]* {self.management(node)}/24.*\nSSH host key")
        until(lambda: self.desk(f"ssh-keyscan -T 20 -t ed25519 {self.management(node)}",
                                code=None).stdout, BOOT_SECS, "the SSH server")

    def share_logins(self):
        """Under emulation, a login can take longer than cairnctl waits for a node's status."""
        self.ssh += (" -o ControlMaster=auto -o ControlPersist=yes"
                     f" -o ControlPath={self.path('ssh-%h')}")

    def power_off(self, node):
        self.guests[node].cut_power()
        self.desk(f"{self.ssh} -O exit cairn@{self.management(node)}", code=None)

    def await_health(self):
        """Retries, because --wait ends at any warning, even one about a brief CPU shortage."""
        eventually(lambda: self.desk("cairnctl health --wait 60s"), BOOT_SECS // 2)

    def query(self, command):
        """Retries, because an emulated machine can miss the timeout for an SSH login."""
        return json.loads(eventually(lambda: self.desk(f"cairnctl {command} -o json"), 300).stdout)

    def desk(self, command, code=0, timeout=BOOT_SECS):
        """Run a command as the administrator. With code=None, accept any exit code."""
        env = {"PATH": f"{self.bin}:{os.environ['PATH']}", "CAIRN_SSH": self.ssh,
               "CAIRN_CONFIG_DIR": self.path("contexts"),
               "SSH_ASKPASS": self.path("askpass"), "SSH_ASKPASS_REQUIRE": "force"}
        for _ in range(LOGIN_ATTEMPTS):
            done = subprocess.run(["sh", "-c", command], cwd=self.path(""), env=env, text=True,
                                  stdin=subprocess.DEVNULL, capture_output=True, timeout=timeout,
                                  check=False)
            if not SLOW_LOGIN.search(done.stderr):
                break
            note(f"no SSH login finished in time for: {command}")
        expect(code in (None, done.returncode), f"{command}: {done.stdout}{done.stderr}")
        return done


def make_update(c):
    run(Path(__file__).resolve().with_name("later_update.sh"),
        Path(c.images["amd64"]).with_suffix(".efi"), c.path("later.efi"), LATER_VERSION)


def boot(c):
    c.start(0, 1, 2)
    for node in range(3):
        c.console(node, "Cairn: loading the system.*Cairn: creating the data partition.*Number")
        c.await_ssh(node)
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
    done = c.desk(f"cairnctl cluster create {hosts} {SLOW_TIMERS} --redis --device bypass")
    note(done.stderr + done.stdout)
    expect(done.stdout.count(f"pci:{DATA_PORT}") == 3, "the nodes bypass the kernel")
    expect("The cluster is HEALTHY" in done.stdout, "the cluster is healthy")
    steps = [line for line in done.stdout.splitlines() if line.startswith("    ")][:2]
    expect("kv put" in steps[1], f"two more steps lead to a write: {steps}")
    c.share_logins()
    for step in steps:
        c.desk(step.replace("INTERFACE", "data"))
    note("passed: a secured write from a fourth machine")


def greeting_by_redis(c, machine):
    return c.desk(f"REDISCLI_AUTH=$(cat cairn.password) redis-cli -h {c.management(machine)} "
                  "get greeting", code=None).stdout


def check_secured(c):
    until(lambda: c.desk(". ./cairn.env; cairnctl kv get greeting", code=None).stdout == "hello\n",
          BOOT_SECS, "the value")
    done = c.desk(". ./cairn.env; CAIRN_KEY= cairnctl kv put greeting forged", code=None)
    expect(done.returncode != 0, "a client without a credential is refused")
    until(lambda: greeting_by_redis(c, 1) == "hello\n", BOOT_SECS, "Redis")


def check_cipher(c):
    report = c.desk(f"cairnctl --host cairn@{c.management(1)} support -").stdout
    libraries = set(re.findall(r"keys_loaded.* library=(\S+)", report))
    expect(libraries == {"ipsec-mb"}, f"the AES-GCM libraries in use: {libraries}")
    note("passed: the image has the fast AES-GCM library")


def hosted(c, host, command):
    return c.desk(f"REDISCLI_AUTH=$(cat cairn.password) redis-cli -h {host} -p 6390 {command}",
                  code=None).stdout


def write_hosted(c):
    status = c.query("hosted status jobs")
    expect(status["owner"] is not None and not any(n["has_problem"] for n in status["nodes"]),
           status)
    owner = c.management(status["owner"])
    found = c.desk(f"redis-cli -h {c.management(1)} sentinel get-master-addr-by-name hosted:jobs")
    expect(found.stdout.split() == [owner, "6390"], found.stdout)
    for command, wanted in ("set queue job", "OK\n"), ("get queue", "job\n"):
        reply = hosted(c, status["host"], command)
        expect(reply == wanted, f"{command}: {reply!r}")


def create_hosted(c):
    """The image has a server program, and its service lets that run unprivileged."""
    c.desk("cairnctl hosted create jobs --port 6390 --memory 16MiB --force --wait 10m")
    # Loading the server can stall an emulated machine for longer than the gateway's timeout.
    eventually(lambda: write_hosted(c), 300)
    note("passed: a hosted database")


def check_hosted(c):
    """Any node may have become the owner."""
    until(lambda: any(hosted(c, c.management(node), "get queue") == "job\n"
                      for node in range(3)), BOOT_SECS, "the hosted database has the job")
    c.desk("cairnctl hosted delete jobs --yes")
    note("passed: the hosted database has kept its data")


def cut_power(c):
    for node in range(3):
        c.power_off(node)
    c.ssh += " -o BatchMode=yes"
    c.start(0, 1, 2)
    check_secured(c)
    for node in range(3):
        health = f"cairnctl --host cairn@{c.management(node)} health --full --wait 60s"
        until(lambda health=health: c.desk(health, code=None).returncode == 0, BOOT_SECS, health)
        expect("One-time code" not in c.guests[node].said(), "no code is offered any more")
    note("passed: a power failure")


def check_cluster(c, machines):
    """The context has exactly these machines, and each has the new setting and all records."""
    c.await_health()
    nodes = c.query("config get memory.keys_max")["nodes"]
    expect([int(node["settings"]["memory.keys_max"]) for node in nodes]
           == [KEYS_MAX] * len(machines), nodes)
    members = c.query("node list")["members"]
    expect(len(members) == len(machines), members)
    records = "".join(f"{key}\t{value}\n" for key, value in c.records.items())
    Path(c.path("records")).write_text(records)
    for machine in machines:
        node = c.query(f"--host cairn@{c.management(machine)} api /v1/status")["node"]["id"]
        found = c.desk(f"cairnctl kv export --keys records --node {node} --patience 5m").stdout
        expect(found == records, f"the records of machine {machine}: {found}")


def configure(c):
    c.await_health()
    note(c.desk(f"cairnctl config set memory.keys_max={KEYS_MAX}").stderr)
    check_cluster(c, [0, 1, 2])
    note("passed: a setting that needs a rolling restart")


def write_during(c, command):
    """Returns the guests during whose reboot a write succeeded."""
    def find_booting():
        return {node for node in range(3) if not c.guests[node].has_menu()}

    spared = set()
    while not command.done():
        booting, number = find_booting(), len(c.records)
        put = c.desk(f". ./cairn.env; cairnctl kv put key{number} {number}", code=None)
        if put.returncode == 0:
            c.records[f"key{number}"] = number
            spared |= booting & find_booting()
        time.sleep(1)  # limits the load
    return spared


def upgrade(c):
    command = f"cairnctl cluster upgrade later.efi --wait {BOOT_SECS}s"
    running = ThreadPoolExecutor().submit(c.desk, command, timeout=3 * BOOT_SECS)
    spared = write_during(c, running)
    note(running.result().stdout + running.result().stderr)
    expect(spared == {0, 1, 2}, f"writes succeeded only during the reboots of {spared}")
    for node in range(3):
        systems = c.query(f"--host cairn@{c.management(node)} system status")["systems"]
        expect({"release": LATER_VERSION.replace("+", "."), "state": "GOOD", "runs": True,
                "next": True} in systems and len(systems) == 2, systems)
    expect("nothing to change" in c.desk(command).stderr, "a second run changes nothing")
    check_cluster(c, [0, 1, 2])
    note(f"passed: a rolling upgrade, with {len(c.records) - 1} acknowledged writes")


def extend(c, verb, machine):
    c.start(machine)
    c.await_ssh(machine)
    done = c.desk(f"cairnctl node {verb} cairn@{c.management(machine)} --device bypass")
    note(done.stderr + done.stdout)
    until(lambda: greeting_by_redis(c, machine) == "hello\n", BOOT_SECS, "the new gateway")


def replace(c):
    c.power_off(0)
    extend(c, "replace --yes 0", 3)
    check_cluster(c, [1, 2, 3])
    note("passed: replacing a dead machine")


def add(c):
    extend(c, "add", 4)
    check_cluster(c, [1, 2, 3, 4])
    note("passed: adding a machine")


STAGES = {"upgrade": (make_update, upgrade), "power": (create_hosted, cut_power, check_hosted),
          "grow": (replace, add)}


def main():
    selected = set(sys.argv[3:] or STAGES)
    if len(sys.argv) < 3 or not selected <= set(STAGES):
        sys.exit(__doc__)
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
            check_cipher(c)
            configure(c)
            for name, steps in STAGES.items():
                for step in steps if name in selected else ():
                    step(c)
    except Failed as failure:
        note(f"FAILED: {failure}")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
