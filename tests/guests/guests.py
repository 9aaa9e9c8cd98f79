#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""guests.py BUILD_DIR IMAGE [options]: three machines boot the appliance, make a cluster by
themselves, and live through what machines live through. Every operation of every client is recorded
and judged. Exit 0: nothing acknowledged was lost, and no answer was wrong."""
import argparse
import os
import signal
import sys
import time
from collections.abc import Callable
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from broken import break_system
from guest import DATA_PORT
from guest_cluster import LEASE_NS, Cluster, Failed, enter, expect, note, until
from promises import leave_out
from rig import read_history

RATE = 150  # operations a second: emulated machines are slow
FIRMWARE = ("intel/ice/ddp/ice.pkg", "bnx2/", "bnx2x/")  # a file, or a folder of them


def driver(cluster: Cluster) -> str:
    """The line of the data port in `cairnctl nic list`, which names a driver of DPDK."""
    lines = cluster.at(0, "nic", "list", "-o", "plain", code=0).out.splitlines()
    line = next((line for line in lines if f"pci:{DATA_PORT}" in line), "")
    expect("vfio-pci" in line and "virtio" in line, f"polled past the kernel: {lines}")
    return " ".join(line.split())


def firmware(cluster: Cluster) -> None:
    """No guest has these cards, so nothing else would miss their files. A link that leads nowhere
    is no file."""
    files = cluster.shell(0, "cd /lib/firmware && find -L * -type f -size +0").split()
    for wanted in FIRMWARE:
        expect(any(wanted in (name, os.path.dirname(name) + "/") for name in files),
               f"the image for x86-64 has the firmware {wanted}: {files}")


# ---- records: stored once, there for good ----

def import_records(cluster: Cluster, count: int) -> None:
    path = cluster.path("records")
    with open(path, "w", encoding="ascii") as f:
        f.writelines(f"record{i}\tvalue {i * 7919}\n" for i in range(count))
    cluster.ctl("kv", "import", path, "--retry", "--window", 64, "--patience", "300s", code=0,
                timeout=1800)


def read_records(cluster: Cluster) -> None:
    """All of them, from every node."""
    path = cluster.path("records")
    with open(path, encoding="ascii") as f:
        wanted = f.read()
    for node in range(cluster.nodes_count):
        found = cluster.ctl("kv", "export", "--keys", path, "--node", node, "--window", 64,
                            "--patience", "300s", code=0, timeout=1800).out
        expect(found == wanted, f"node {node} has all {wanted.count(chr(10))} records")


def answer_at_0(cluster: Cluster, *command: object) -> str:
    """An emulated machine that waited for its core does not serve until it has caught up: that
    (exit 6) and a write in doubt (7) are tried again, anything else is a failure."""
    for _ in range(5):
        done = cluster.at(0, *command)
        if done.code not in (6, 7):
            break
        note(f"again: {done.err.splitlines()[0]}")
        cluster.serving()
    expect(done.code == 0, f"wanted exit 0: {done}")
    return done.out


def by_management(cluster: Cluster) -> None:
    """The same by ssh, on a machine whose kernel has no data port."""
    answer_at_0(cluster, "kv", "put", "greeting", "hello")
    for node in range(cluster.nodes_count):
        found = answer_at_0(cluster, "kv", "get", "greeting", "--node", node)
        expect(found == "hello\n", f"node {node}, asked from the machine of node 0: {found}")
    text = cluster.at(0, "support", "-", code=0).out
    expect("] started node=" in text and "greeting" not in text, f"support: {text[-2000:]}")


# ---- scenarios: each with load before, meanwhile and after ----

def power_cut_of_one(cluster: Cluster, _rounds: int) -> None:
    cluster.guests[2].cut_power()
    cluster.more_load(100)
    cluster.start(2)
    cluster.serving()


def power_cut_of_all(cluster: Cluster, _rounds: int) -> None:
    for guest in cluster.guests:
        guest.cut_power()
    cluster.start()
    cluster.serving()


def stop_and_go_on(cluster: Cluster, rounds: int) -> None:
    """A hypervisor takes a machine's processor for ten seconds: for it no time has passed."""
    for number in range(rounds):
        node = number % cluster.nodes_count
        cluster.stop(node, 10)
        cluster.serving()
        cluster.more_load(50)


def cable_out_and_in(cluster: Cluster, _rounds: int) -> None:
    cluster.guests[0].link("data", False)
    time.sleep(5)
    cluster.more_load(100)
    cluster.guests[0].link("data", True)
    cluster.serving()


def disk_full(cluster: Cluster, _rounds: int) -> None:
    """The log files have their room: the node does not notice, not even when it starts again."""
    cluster.shell(1, "cat /dev/zero > /data/junk; sync; "
                     "[ $(df --output=avail /data | tail -n 1) -eq 0 ]")
    cluster.more_load(100)
    cluster.guests[1].cut_power()
    cluster.start(1)
    cluster.serving()
    cluster.shell(1, "rm /data/junk")


def clock_step(cluster: Cluster, _rounds: int) -> None:
    for step in ("+1 hour", "-2 hours", "+10 years"):
        cluster.shell(0, f"date -s '{step}'")
        cluster.more_load(100)


def update_that_fails(cluster: Cluster, _rounds: int) -> None:
    """The new system cannot start: after three tries the old one is back, by itself."""
    broken = cluster.path("broken.efi")
    version = break_system(cluster.images[cluster.kinds[2]].removesuffix(".img") + ".efi", broken)
    cluster.at(2, "system", "update", broken, code=0, timeout=900)
    cluster.guests[2].restarts()
    # Refused while a node is not well, as one may be that waited for its core.
    until(lambda: cluster.at(2, "system", "restart", "--yes").code == 0, 300, "it restarts")
    until(cluster.guests[2].has_menu, 1200, "the old system is back")
    cluster.serving()
    systems = cluster.at(2, "system", "status", "-o", "plain", code=0).out
    states = {words[0]: words[1:] for words in map(str.split, systems.splitlines())}
    expect(states[version.replace('+', '.')][0] == "FAILED", systems)


Scenario = Callable[[Cluster, int], None]
FAULTS: list[Scenario] = [power_cut_of_one, power_cut_of_all, cable_out_and_in, disk_full,
                          clock_step, update_that_fails]
NAMES = [scenario.__name__ for scenario in [*FAULTS, stop_and_go_on]]


# ---- judgement ----

def judge(cluster: Cluster) -> str:
    """Ends the load. Everything that clients ever saw of this cluster is one history."""
    cluster.more_load(50)
    cluster.stop_load()
    read_records(cluster)
    path, left_out = cluster.parts[-1], 0
    if cluster.reads == "lease":
        left_out = leave_out(path, cluster.stops, LEASE_NS)
    text, acked = cluster.verdict(read_history(path))
    return (f"{text}; {acked} acknowledged writes, none lost" +
            (f"; {left_out} answers within a lease of a stop left out" if left_out else ""))


# ---- runs ----

def play(cluster: Cluster, scenarios: list[Scenario], records: int, rounds: int) -> None:
    """A new cluster, its records, and one scenario after the other; each starts with all well."""
    began = time.monotonic()

    def tell(text: str) -> None:
        nonlocal began
        note(f"{time.monotonic() - began:4.0f} s  {text}")
        began = time.monotonic()

    cluster.make_guests()
    cluster.start()
    cluster.serving()
    tell(f"{cluster.nodes_count} guests made a cluster by themselves, reads = {cluster.reads}")
    tell(f"the data port, as the node has it: {driver(cluster)}")
    firmware(cluster)
    import_records(cluster, records)
    read_records(cluster)
    tell(f"{records} records stored, and read from every node")
    by_management(cluster)
    tell("a key stored through the management port, and read from every node")
    for scenario in scenarios:
        cluster.start_load(RATE, secs=36_000)
        scenario(cluster, rounds)
        tell(f"{scenario.__name__}: {judge(cluster)}; all {records} records are there")


def options() -> argparse.Namespace:
    p = argparse.ArgumentParser(description="clusters of guests from the appliance's image")
    p.add_argument("build")
    p.add_argument("image", help="for x86-64")
    p.add_argument("--arm64", metavar="IMAGE", help="one of the three is such a machine")
    p.add_argument("--short", action="store_true", help="2,000 records, fewer stops")
    p.add_argument("--only", choices=NAMES, action="append")
    p.add_argument("--reads", choices=("confirmed", "lease"), help="only such a cluster")
    p.add_argument("--records", type=int)
    p.add_argument("--rounds", type=int, default=20, help="how often a guest is stopped")
    return p.parse_args()


def runs(args: argparse.Namespace) -> list[tuple[str, list[Scenario], int]]:
    """Clusters: their reads, what happens to them, and how many records they have. Who is stopped
    again and again copies each time what the others have, so those have few."""
    if args.short:
        return [("lease", [power_cut_of_all], args.records or 2000)]
    all_runs = [("confirmed", FAULTS, args.records or 100_000),
                ("confirmed", [stop_and_go_on], 1000), ("lease", [stop_and_go_on], 1000)]
    wanted = [(reads, [s for s in scenarios if not args.only or s.__name__ in args.only], records)
              for reads, scenarios, records in all_runs if args.reads in (None, reads)]
    return [run for run in wanted if run[1]]


def main() -> int:
    args = options()
    if os.geteuid() != 0:
        sys.exit("guests.py: needs root, for namespaces and taps")
    enter()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    images = {"amd64": args.image, "arm64": args.arm64}
    kinds = ["amd64", "amd64", "arm64" if args.arm64 else "amd64"]
    try:
        for reads, scenarios, count in runs(args):
            with Cluster(args.build, images, kinds, reads) as cluster:
                play(cluster, scenarios, count, args.rounds)
    except Failed as failure:
        note(f"FAILED: {failure}")
        return 1
    return 0


sys.exit(main())
