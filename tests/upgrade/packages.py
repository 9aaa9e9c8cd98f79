#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""packages.py BUILD_DIR: the Debian packages, as an operator uses them: three machines with
systemd, the last release installed on each, a cluster, data, a power cut; the upgrade to this
release, node by node; one machine is lost, and a fourth takes its place; removal and purge. Needs
root."""
import glob
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
import release
from harness.lab import Failed, dpkg_records, expect, until
from harness.lab import note as say
from machine import Machine, Network, run
from replace import replace

CONFIG = """[node]
id = {number}
data = "/var/lib/cairn"
[cluster]
id = "c0ffee"
[memory]
keys_max = 50000
value_bytes = "16MiB"
hugepages = "never"
[net]
device = "af_packet:eth1"
address = "10.77.0.{host}/24"
[timers]
{timers}
[storage]
wal_bytes = "32MiB"
"""
# As a lab's: three nodes share the cores of this machine with whatever else it does.
TIMERS = """heartbeat_us = 20000
election_us = 400000
lease_us = 400000
detect_us = 300000
recover_ms = 2000
slow_ms = 1000"""
PEER = '[[peer]]\nid = {}\naddr = "10.77.0.{}"\n'
BEGAN = time.monotonic()
ENDPOINTS = "10.77.0.1:7400,10.77.0.2:7400,10.77.0.3:7400"


def note(text):
    say(f"{time.monotonic() - BEGAN:4.0f} s: {text}")


def make_packages(build, folder):
    machine = run("dpkg", "--print-architecture", capture_output=True).stdout.strip()
    fast = dict(os.environ, DPKG_DEB_COMPRESSOR_TYPE="gzip", DPKG_DEB_COMPRESSOR_LEVEL="1")
    run(os.path.join(ROOT, "mgmt", "packaging", "build.sh"), build, machine, folder, env=fast)
    return {os.path.basename(p).split("_")[0]: p for p in glob.glob(folder + "/*.deb")}


def last_release(packages, build, folder):
    """Packages with the programs of the last release."""
    commit = release.releases()[-1][0]
    old = release.build(commit, build)
    run("ninja", "-C", old, "mgmt/cairn-host", "mgmt/cairn-redis", stdout=subprocess.DEVNULL)
    programs = os.path.join(old, "mgmt")
    made = {}
    for name in ("cairn-tools", "cairn"):
        tree = os.path.join(folder, name)
        os.makedirs(tree)
        run("dpkg-deb", "-R", packages[name], tree)
        for program in os.listdir(tree + "/usr/bin"):
            shutil.copy(os.path.join(programs, program), tree + "/usr/bin")
        run("sed", "-i", "-E", r"s/^Version: .*/Version: 0.0.1/; s/\(= [^)]*\)/(= 0.0.1)/",
            tree + "/DEBIAN/control")
        made[name] = f"{folder}/{name}_0.0.1.deb"
        run("dpkg-deb", "-Zgzip", "-z1", "-b", tree, made[name], stdout=subprocess.DEVNULL)
    return made


def install(machine, packages, *names):
    for name in names:
        shutil.copy(packages[name], machine.path("/root"))
    machine.do("dpkg", "-i", *["/root/" + os.path.basename(packages[name]) for name in names])


def found(machine, packages):
    """As docs/guides/upgrades.md tells operators to do it."""
    number = machine.number
    machine.boot()
    install(machine, packages, "cairn-tools", "cairn")
    expect(not nodes(machine), "without a configuration nothing runs")
    text = CONFIG.format(number=number, host=number + 1, timers=TIMERS)
    with open(machine.path("/etc/cairn/node.toml"), "w") as f:
        f.write(text + "".join(PEER.format(i, i + 1) for i in range(3)))
    machine.do("cairnd", "-c", "/etc/cairn/node.toml", "--check")
    machine.do("cairnctl", "cluster", "init", "--config", "/etc/cairn/node.toml")
    machine.do("systemctl", "start", "cairn")


def nodes(machine):
    """Process ids of its node."""
    return machine.try_do("pidof", "cairnd", "cairn-dataplane").stdout.split()


def healthy(machines):
    for machine in machines:
        machine.do("cairnctl", "health", "--full", "-w", "60s")


def put(machine, records):
    machine.do("cairnctl", "kv", "import", "-", "--retry", "-e", ENDPOINTS,
               data="".join(f"{key}\t{value}\n" for key, value in records))


def whole(machine, records, numbers=range(3), where=("-e", ENDPOINTS)):
    """Each node gives everything back."""
    keys = "".join(key + "\n" for key, _ in records)
    for node in numbers:
        text = machine.do("cairnctl", "kv", "export", "-k", "-", "--node", node, *where, data=keys)
        got = dict(line.split("\t", 1) for line in text.splitlines())
        expect(got == dict(records), f"node {node} gives back {len(got)} of {len(records)} records")


def power_cut(machines, records):
    """One is gone; the others take more; it comes back by itself when the machine does."""
    machines[2].power_off()
    put(machines[0], records)
    machines[2].boot()
    healthy(machines)


def starts(machine):
    """How often cairnd has begun: told before its dataplane has opened anything."""
    log = machine.do("journalctl", "-u", "cairn", "-o", "cat")
    return sum(" cairnd[" in line and " started node=" in line for line in log.splitlines())


def upgrade(machine, packages):
    """Exactly one restart, in good order, with the new programs."""
    before, old = starts(machine), nodes(machine)
    install(machine, packages, "cairn-tools", "cairn")
    until(lambda: starts(machine) > before, 30, "the new cairnd has started")
    expect(len(nodes(machine)) == 2 and not set(nodes(machine)) & set(old),
           f"two new processes: {old}, {nodes(machine)}")
    healthy([machine])
    expect(starts(machine) == before + 1, f"it was started {starts(machine) - before} times")
    log = machine.do("journalctl", "-u", "cairn", "-o", "cat")
    expect(" stopped" in log and "killing" not in log, f"stopped in good order: {log[-3000:]}")
    shown = machine.do("systemctl", "show", "cairn", "-p", "StatusText", "-p", "NRestarts")
    expect("StatusText=SERVING" in shown and "NRestarts=0" in shown, f"systemd knows: {shown}")


def spare(machine, packages):
    machine.boot()
    install(machine, packages, "cairn-tools", "cairn")


def remove(machine, packages):
    """Configuration and data outlive the package, data its purge, too."""
    machine.do("dpkg", "-r", "cairn")
    expect(not nodes(machine), "nothing runs any more")
    expect(os.path.exists(machine.path("/etc/cairn/node.toml")), "the configuration is there")
    install(machine, packages, "cairn")
    healthy([machine])
    machine.do("dpkg", "-P", "cairn")
    expect(not nodes(machine), "nothing runs any more")
    expect(not os.path.exists(machine.path("/etc/cairn")), "the configuration is gone")
    machine.do("cairnutil", "verify", "--data", "/var/lib/cairn")


def client(machine, packages):
    """A program is built with the library's packages, and runs."""
    install(machine, packages, "libcairn0", "libcairn-dev")
    shutil.copy(os.path.join(ROOT, "dataplane", "client", "examples", "example.c"),
                machine.path("/root"))
    machine.do("sh", "-c",
               "cc -o /root/example /root/example.c $(pkg-config --cflags --libs cairn)")
    machine.do("/root/example", ENDPOINTS)


def complete(machine):
    """What the shell offers comes from the table of commands."""
    script = """. /usr/share/bash-completion/completions/cairnctl
        COMP_WORDS=(cairnctl -o json kv i) COMP_CWORD=4
        _cairnctl cairnctl i kv; echo "${COMPREPLY[@]}"
        COMP_WORDS=(cairnctl cluster init --engine '') COMP_CWORD=4
        _cairnctl cairnctl '' --engine; echo "${COMPREPLY[@]}"
        COMP_WORDS=(cairnctl help node re) COMP_CWORD=3
        _cairnctl cairnctl re node; echo "${COMPREPLY[@]}" """
    got = machine.do("bash", "-c", script)
    expect(got == "incr import\nhermes raft\nreplace remove restart register\n",
           f"bash completes: {got!r}")


def hosted(machines):
    """Under the unit's restrictions, the server of redis-tools runs as its own user."""
    for machine in machines:
        machine.do("sed", "-i", "/keys_max/s/50000/100000/; s/16MiB/128MiB/; s/32MiB/192MiB/",
                   "/etc/cairn/node.toml")
        machine.do("systemctl", "restart", "cairn")
        healthy(machines)
    created = json.loads(machines[0].do("cairnctl", "hosted", "create", "jobs", "--port", "6390",
                                        "--memory", "16MiB", "-o", "json"))
    expect(not any(node["has_problem"] for node in created["nodes"]), created)
    owner = machines[created["owner"]]
    expect(owner.do("redis-cli", "-h", created["host"], "-p", "6390", "lpush", "queue", "job") ==
           "1\n", "the push")
    for machine in machines:
        expect(machine.do("pgrep", "-u", "cairn-hosted"), "the server has its own user")
    owner.do("systemctl", "stop", "cairn")
    expect(not owner.try_do("pgrep", "-u", "cairn-hosted").stdout, "the server has stopped")
    other = machines[(created["owner"] + 1) % 3]
    moved = json.loads(until(lambda: (done := other.try_do(
        "cairnctl", "hosted", "status", "jobs", "-o", "json")).returncode == 0 and
        json.loads(done.stdout)["owner"] != created["owner"] and done.stdout, 60, "a new owner"))
    expect(machines[moved["owner"]].do("redis-cli", "-h", moved["host"], "-p", "6390", "rpop",
                                       "queue") == "job\n", "the push was lost")
    owner.do("systemctl", "start", "cairn")
    healthy(machines)
    other.do("cairnctl", "hosted", "delete", "jobs", "--yes")


def licences(machine):
    """What is linked into the programs is named, with its terms; what is LGPL is not linked in."""
    with open(machine.path("/usr/share/doc/cairn/copyright")) as f:
        text = f.read()
    named = re.findall("^======== (.*)", text, re.M)
    expect(named == ["copyright", "libdpdk-dev", "libibverbs-dev", "lua-cjson-dev"],
           f"copyrights: {named}")
    expect("Apache-2.0" in text and "BSD-3-clause" in text and "BSD-MIT" in text, "their terms")


def test(build, folder, machines, new):
    packages = make_packages(build, folder + "/new")
    old = last_release(packages, build, folder + "/old")
    note("packages made")
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(lambda machine: found(machine, old), machines))
    healthy(machines)
    note("a cluster of the last release")
    records = dpkg_records(6000)
    put(machines[1], records[:3000])
    power_cut(machines, records[3000:])
    whole(machines[0], records)
    note("one machine lost power, and came back")
    with ThreadPoolExecutor(1) as pool:
        prepared = pool.submit(spare, new, packages)
        for machine in machines:
            upgrade(machine, packages)
        whole(machines[0], records)
        note("upgraded")
        complete(machines[0])
        client(machines[0], packages)
        licences(machines[0])
        hosted(machines)
        note("a hosted database")
        prepared.result()
    machines[2].remove()
    replace(machines[1], machines[0], new)
    whole(machines[1], records, (0, 1, 3), ("--host", "root@node3"))
    note("a lost machine was replaced")
    remove(new, packages)
    note("removed and purged")


def main():
    if os.geteuid() != 0:
        raise Failed("needs root, for namespaces and mounts")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    folder = tempfile.mkdtemp(prefix="cairn-packages-", dir="/var/tmp")
    mounted = run("stat", "-f", "-c", "%T", folder, capture_output=True).stdout == "overlayfs\n"
    if mounted:  # a container: an overlay cannot lie on another one
        run("mount", "-t", "tmpfs", "tmpfs", folder)
    network = Network()
    machines = [Machine(folder, number, network) for number in range(4)]
    try:
        test(os.path.abspath(sys.argv[1]), folder, machines[:3], machines[3])
    finally:
        for machine in machines:
            machine.power_off()
        network.close()
        if mounted:
            run("umount", folder)
        shutil.rmtree(folder, ignore_errors=True)


try:
    main()
except (Failed, release.NoHistory) as failure:
    note(f"FAILED: {failure}")
    sys.exit(1)
