#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compare Cairn's transactions, watches, locks and leases with etcd's. Each system runs three
durable nodes on the network of `./quickstart compare`, and Cairn has four shards."""
import argparse
import json
import os
import random
import signal
import statistics
import subprocess
import sys
from dataclasses import dataclass, field, replace

import network
from compare import machine, on_signal
from result import Sample
from systems import Cairn, Etcd, Hermes, Raft, Setting, System
from workspace import Failed, Workspace, outcome, sample

WARMUP_SECS = 0.3
RENEWAL_SECS = 7  # more than two TTLs, so that a missed renewal shows
# Renewals come last, because their leases all expire afterwards.
ROWS = {"2-key transactions, 64 clients": ("txn", "64"), "the same, one hot key": ("hot", "64"),
        "write to event, 1 watcher": ("watch", "1"),
        "write to event, 1,000 watchers": ("watch", "1000"),
        "lock handovers, 16 contenders": ("lock", "16"),
        "renewals of 10,000 leases": ("renew", "10000")}
WORKLOADS = list(dict.fromkeys(workload for workload, _ in ROWS.values()))
LEASE_WORKLOADS = ("lock", "renew")


@dataclass
class Results:
    samples: dict[tuple[str, str], list[Sample]] = field(default_factory=dict)
    expired: dict[str, int] = field(default_factory=dict)  # false expiries of each system


class TxnEtcd(Etcd):
    source = "perf/compare/etcd_txn_load.go"


def generator(system: System, workload: str) -> list[str]:
    if isinstance(system, Etcd):
        return [system.work.path("etcd_load"), system.leader]
    assert isinstance(system, Cairn)
    return system.as_client("lease_load" if workload in LEASE_WORKLOADS else "txn_load",
                            system.endpoints())


def measure_row(system: System, row: str, results: Results) -> None:
    workload, count = ROWS[row]
    secs = max(system.setting.secs, RENEWAL_SECS if workload == "renew" else 0)
    command = [*generator(system, workload), workload, count, str(WARMUP_SECS), str(secs)]
    printed, marks = system.work.watch(command, system.servers, secs)
    results.samples[row, system.name].append(sample(outcome(printed), marks, True))
    if workload == "renew":
        results.expired.setdefault(system.name, 0)
        results.expired[system.name] += json.loads(printed)["expired"]


def measure(setting: Setting, turns: int, rows: list[str], results: Results) -> None:
    systems = [Hermes(setting), Raft(setting), TxnEtcd(setting)]
    results.samples = {(row, system.name): [] for row in rows for system in systems}
    for system in systems:
        system.prepare()
        print(system.version(), flush=True)
    for _ in range(turns):
        for system in random.sample(systems, len(systems)):
            try:
                if isinstance(system, Cairn):
                    system.up(system.name)
                else:
                    system.start()
                for row in rows:
                    measure_row(system, row, results)
            finally:
                system.stop()


def spread(values: list[float]) -> str:
    return f"{statistics.median(values):,.0f} ({min(values):,.0f} to {max(values):,.0f})"


def show(results: Results) -> None:
    samples = results.samples
    print(f"{machine()}; median and range")
    print(f"{'':40}{'per second':>30}{'p50, us':>30}{'p99, us':>10}"
          f"{'rate / etcd':>13}  other load, cores")
    for (row, name), found in samples.items():
        ratios = [ours.rate / theirs.rate for ours, theirs in zip(found, samples[row, "etcd"])]
        if found:
            print(f"{row:32}{name:8}{spread([s.rate for s in found]):>30}"
                  f"{spread([s.p50_us for s in found]):>30}"
                  f"{statistics.median(s.p99_us for s in found):10,.0f}"
                  f"{f'{statistics.median(ratios):.2f}' if ratios else '':>13}"
                  f"  {max(s.others for s in found):.1f}")
    for name, count in sorted(results.expired.items()):
        print(f"{name}: {count:,} leases expired although they were being renewed")


def main() -> int:
    parser = argparse.ArgumentParser(prog="./quickstart transactions", description=__doc__)
    parser.add_argument("build", metavar="BUILD_DIR", help="supplied by quickstart")
    parser.add_argument("--turns", type=int, default=5, help="samples per row (default 5)")
    parser.add_argument("--secs", type=float, default=2, help="seconds per sample (default 2)")
    parser.add_argument("--only", action="append", choices=WORKLOADS,
                        help="measure only this workload; repeatable")
    args = parser.parse_args()
    if args.turns < 1 or not 0.5 <= args.secs <= 600:
        parser.error("--turns must be at least 1, and --secs between 0.5 and 600")
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, on_signal)
    build = os.path.realpath(args.build)
    rows = [row for row, (workload, _) in ROWS.items() if workload in (args.only or WORKLOADS)]
    results = Results()
    try:
        net = network.create()
        print(f"Network: {net.describe()}.")
        with Workspace(build) as work:
            setting = Setting(build, work, args.secs, net)
            if args.only and set(args.only) <= set(LEASE_WORKLOADS):
                setting = replace(setting, wal_bytes="128MiB")  # quicker to format
            measure(setting, args.turns, rows, results)
    except (Failed, OSError, subprocess.SubprocessError) as e:
        print(f"transactions: FAILED: {e}", file=sys.stderr)
        return 1
    finally:
        show(results)
    return int(any(count for name, count in results.expired.items() if name != "etcd"))


if __name__ == "__main__":
    sys.exit(main())
