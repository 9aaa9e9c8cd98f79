#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures how long writes pause for each fault, with Hermes, Raft and etcd. Needs root.

Each system runs three nodes with its default timers, each in its own network namespace and on its
own disk. The systems take turns. Six clients each write every 10 ms, and turn to another node if
theirs does not respond. The *gap* is the longest time in which no write succeeded, and the *wait*
is the longest such time of a single client."""
import argparse
import contextlib
import json
import os
import shutil
import signal
import statistics
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from failover import CLIENTS, PERIOD_MS, Etcd  # noqa: E402
from harness import namespaces  # noqa: E402
from harness.disks import StallableDisk, stalled  # noqa: E402
from harness.isolation import run  # noqa: E402
from rig import MS, WRITES, Failed, Rig, Skipped, expect, gap, note, read_history, until  # noqa

NODES = range(3)
FAULT_SECONDS = 4
WAITING_MS = 50  # a longer time without any write counts as waiting

# The first is the control: its gaps come from the machine and the clients' period.
COMPARED = {"none": "No fault", "crash": "A process crashes", "machine": "A machine is lost",
            "stall": "A disk stalls", "link": "A link is cut"}
# These must exclude no node.
HARMLESS = {"all-disks": "All disks stall for 1 s", "pause": "A machine pauses for 150 ms"}
FAULTS = {**COMPARED, **HARMLESS, "repeated": "A disk stalls for 1 s in every 10 s"}


def send(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


class CairnCluster(Rig):
    SLOTS, PINNED, READERS = CLIENTS, 0, 0

    def __init__(self, build, engine):
        super().__init__(build, engine=engine, up=["--links", "routed", "--timers", "auto",
                                                   "--shards", 4, "--wal-bytes", "256MiB"])
        self.disks = []

    def begin(self):
        self.start_lab()
        self.kill_nodes(NODES)
        for node in NODES:
            data, kept = os.path.join(self.dir, f"node{node}", "data"), self.path("kept")
            os.rename(data, kept)
            self.disks.append(StallableDisk(self.path(f"disk{node}"), data, 400))
            run("cp", "-a", "--sparse=never", kept + "/.", data)
            shutil.rmtree(kept)
        os.sync()
        self.recover()

    def end_lab_first(self):
        def kill_all():
            """A cairnd may restart its dataplane before it is killed itself."""
            pids = self.processes()
            send(pids, signal.SIGKILL)
            return not pids

        until(kill_all, 20, "the lab's processes exit")
        for disk in self.disks:
            disk.close()

    def leader(self):
        return self.view_leader() if self.engine == "hermes" else self.shard_leader()

    def server_pid(self, node):
        return self.pids()["cairn-dataplane", node]

    def machine_pids(self, node):
        return [pid for (_, owner), pid in self.pids().items() if owner == node]

    def cut(self, a, b):
        self.partition(f"{a}|{b}")

    def recover(self):
        self.partition("off")
        self.start_nodes()
        until(lambda: self.word() in (["HEALTHY"], ["WARNINGS"]) and not self.held_down(), 120,
              "every node takes part again")

    def held_down(self):
        return any(member.get("holddown_ms") for member in self.info()["members"])

    @contextlib.contextmanager
    def writing(self, ends):
        """Runs the clients, and adds the times of each one's successful writes to `ends`."""
        self.start_load(rate=CLIENTS * 1000 // PERIOD_MS, puts=True)
        yield
        self.stop_load()
        for operation in read_history(self.parts[-1]):
            if operation.op in WRITES and operation.outcome == "OK":
                ends.setdefault(operation.slot, []).append(operation.end)

    def check(self):
        text, acknowledged = self.verdict([o for part in self.parts for o in read_history(part)])
        note(f"  {text}; {acknowledged} acknowledged writes, none lost")


class EtcdCluster(Etcd):
    """This process's network namespace routes between the members."""

    def __init__(self, build):
        super().__init__(build)
        self.resources, self.disks, self.blocked = contextlib.ExitStack(), [], []

    def __enter__(self):
        Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
        for node in NODES:
            name = f"etcd{node}"
            run("ip", "netns", "add", name)
            self.resources.callback(run, "ip", "netns", "del", name)
            run("ip", "link", "add", name, "type", "veth", "peer", "eth0", "netns", name)
            self.resources.callback(run, "ip", "link", "del", name)
            run("ip", "address", "add", f"10.79.{node}.1/24", "dev", name)
            run("ip", "link", "set", name, "up")
            for command in (f"address add {self.address(node)}/24 dev eth0", "link set eth0 up",
                            "link set lo up", f"route add default via 10.79.{node}.1"):
                run("ip", "-n", name, *command.split())
            self.disks.append(StallableDisk(f"{self.tmp}/disk{node}", f"{self.tmp}/m{node}", 400))
            self.resources.callback(self.disks[-1].close)
        return super().__enter__()

    def __exit__(self, *exception):
        send([member.pid for member in self.members if member], signal.SIGKILL)
        self.resources.close()
        super().__exit__(*exception)

    @staticmethod
    def address(node):
        return f"10.79.{node}.2"

    def start(self, member):
        peers = ",".join(f"m{n}=http://{self.address(n)}:2380" for n in NODES)
        client, peer = (f"http://{self.address(member)}:{port}" for port in (2379, 2380))
        self.members[member] = subprocess.Popen(
            ["ip", "netns", "exec", f"etcd{member}", "etcd", "--name", f"m{member}",
             "--data-dir", f"{self.tmp}/m{member}/data", "--listen-client-urls", client,
             "--advertise-client-urls", client, "--listen-peer-urls", peer,
             "--initial-advertise-peer-urls", peer, "--initial-cluster", peers],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def endpoints(self):
        return ",".join(f"{self.address(n)}:2379" for n in NODES)

    def leader(self):
        for status in self.statuses():
            if status["Status"].get("leader") == status["Status"]["header"]["member_id"]:
                return self.endpoints().split(",").index(status["Endpoint"])
        return None

    def begin(self):
        self.recover()

    def server_pid(self, node):
        return self.members[node].pid

    def machine_pids(self, node):
        return [self.server_pid(node)]

    def cut(self, a, b):
        for source, destination in (a, b), (b, a):
            rule = ["from", self.address(source), "to", self.address(destination), "blackhole"]
            run("ip", "rule", "add", *rule)
            self.blocked.append(rule)

    def recover(self):
        while self.blocked:
            run("ip", "rule", "del", *self.blocked.pop())
        for node in NODES:
            if self.members[node].poll() is not None:
                self.start(node)
        until(lambda: len(self.statuses()) == 3 and self.leader() is not None, 60,
              "every etcd member takes part again")

    def epoch(self):
        return 0

    @contextlib.contextmanager
    def writing(self, ends):
        with subprocess.Popen([self.program, "-endpoints", self.endpoints(), "-clients",
                               str(CLIENTS), "-period", f"{PERIOD_MS}ms", "-timeout", "100ms"],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL, text=True) as load:
            time.sleep(0.5)
            yield
            for line in load.communicate(timeout=30)[0].splitlines():
                client, end = line.split()
                ends.setdefault(client, []).append(int(end))

    def check(self):
        expect(len(self.statuses()) == 3, "etcd runs")


def inject(cluster, fault, victim, bystander, args):
    """Returns when the fault has lasted its time."""
    if fault == "none":
        time.sleep(FAULT_SECONDS)
    elif fault == "crash":
        send([cluster.server_pid(victim)], signal.SIGKILL)
        time.sleep(FAULT_SECONDS)
    elif fault in ("machine", "pause"):
        # A stopped process, unlike a killed one, does not reset its connections.
        pids = cluster.machine_pids(victim)
        send(pids, signal.SIGSTOP)
        time.sleep(FAULT_SECONDS if fault == "machine" else 0.15)
        send(pids, signal.SIGKILL if fault == "machine" else signal.SIGCONT)
    elif fault == "link":
        cluster.cut(victim, bystander)
        time.sleep(FAULT_SECONDS)
    elif fault == "stall":
        with stalled([cluster.disks[victim]]):
            time.sleep(FAULT_SECONDS)
    elif fault == "all-disks":
        with stalled(cluster.disks):
            time.sleep(1)
    else:
        for _ in range(args.repeat_seconds // 10):
            with stalled([cluster.disks[victim]]):
                time.sleep(1)
            time.sleep(9)


def waiting_share(ends, start, stop):
    times = [start, *sorted(end for end in ends if start < end < stop), stop]
    gaps = (later - earlier for earlier, later in zip(times, times[1:]))
    return sum(length for length in gaps if length > WAITING_MS * MS) / (stop - start)


def measure(cluster, fault, role, turn, args):
    ends, epoch = {}, cluster.epoch()
    with cluster.writing(ends):
        time.sleep(1)
        leader = cluster.leader()
        followers = [node for node in NODES if node != leader]
        victim = leader if role == "leader" else followers[turn % 2]
        bystander = next(node for node in followers if node != victim)
        start = time.monotonic_ns()
        inject(cluster, fault, victim, bystander, args)
        time.sleep(1 if fault in HARMLESS else 0.3)
        stop = time.monotonic_ns()
    epochs = cluster.epoch() - epoch
    cluster.recover()
    every_end = [end for times in ends.values() for end in times]
    return {"fault": fault, "role": role, "node": victim, "gap_ms": gap(every_end, start, stop),
            "wait_ms": max(gap(times, start, stop) for times in ends.values()),
            "waiting_share": round(waiting_share(every_end, start, stop), 4),
            "epochs": epochs}


def print_table(samples, args):
    def cell(fault, role, system):
        chosen = [s for s in samples
                  if (s["fault"], s["role"], s["system"]) == (fault, role, system)]
        gaps = [sample["gap_ms"] for sample in chosen]
        wait = max(sample["wait_ms"] for sample in chosen)
        return f"{statistics.median(gaps):,.0f} / {max(gaps):,.0f} / {wait:,.0f}"

    note("\nMedian gap / longest gap / longest wait, in milliseconds:\n")
    note("| Fault | At | " + " | ".join(args.systems) + " |")
    note("|---|---|" + "---|" * len(args.systems))
    for fault in args.faults:
        for role in args.roles:
            cells = " | ".join(cell(fault, role, system) for system in args.systems)
            note(f"| {FAULTS[fault]} | {role} | {cells} |")


def names_from(known):
    def parse(text):
        for name in set(text.split(",")) - set(known):
            raise argparse.ArgumentTypeError(f"'{name}' is unknown; use {', '.join(known)}")
        return text.split(",")
    return parse


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build")
    parser.add_argument("--rounds", type=int, default=3)
    for name, known, default in (("systems", ["hermes", "raft", "etcd"], None),
                                 ("faults", list(FAULTS), list(COMPARED)),
                                 ("roles", ["leader", "follower"], None)):
        parser.add_argument(f"--{name}", type=names_from(known), default=default or known,
                            help=f"some of {','.join(known)}")
    parser.add_argument("--repeat-seconds", type=int, default=300, help='of the fault "repeated"')
    parser.add_argument("--gap-max-ms", type=float, help="fail if a stalled disk costs Cairn more")
    return parser.parse_args()


def judge(sample, args):
    if sample["fault"] in HARMLESS:
        expect(sample["epochs"] == 0, f"no node is excluded: {sample}")
    if sample["fault"] == "stall" and sample["system"] != "etcd" and args.gap_max_ms:
        expect(sample["gap_ms"] <= args.gap_max_ms, f"the gap is short: {sample}")


def run_rounds(args):
    samples = []
    for turn in range(args.rounds):
        for system in args.systems:
            cluster = EtcdCluster(args.build) if system == "etcd" else CairnCluster(args.build,
                                                                                    system)
            with cluster:
                cluster.begin()
                for fault in args.faults:
                    for role in args.roles:
                        sample = {"system": system, **measure(cluster, fault, role, turn, args)}
                        note(json.dumps(sample))
                        judge(sample, args)
                        samples.append(sample)
                cluster.check()
    print_table(samples, args)


def main():
    args = parse_arguments()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    try:
        namespaces.isolate()
        run_rounds(args)
    except (Skipped, PermissionError) as reason:
        note(f"cannot run here: {reason}")
        return 77
    except Failed as failure:
        note(f"FAILED: {failure}")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
