#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compare Cairn's transactions and watches with etcd's. Each system runs three durable nodes on
the network of `./quickstart compare`, and Cairn has four shards."""
import argparse
import os
import random
import signal
import statistics
import subprocess
import sys

import network
from compare import machine, on_signal
from result import Sample
from systems import Cairn, Etcd, Hermes, Raft, Setting, System
from workspace import Failed, Workspace

WARMUP_SECS = 0.3
ROWS = {"2-key transactions, 64 clients": ("txn", "64"), "the same, one hot key": ("hot", "64"),
        "write to event, 1 watcher": ("watch", "1"),
        "write to event, 1,000 watchers": ("watch", "1000")}
Samples = dict[tuple[str, str], list[Sample]]


class TxnEtcd(Etcd):
    source = "perf/compare/etcd_txn_load.go"


def generator(system: System) -> list[str]:
    if isinstance(system, Etcd):
        return [system.work.path("etcd_load"), system.leader]
    assert isinstance(system, Cairn)
    return system.as_client("txn_load", system.endpoints())


def measure(setting: Setting, turns: int, samples: Samples) -> None:
    systems = [Hermes(setting), Raft(setting), TxnEtcd(setting)]
    samples.update({(row, system.name): [] for row in ROWS for system in systems})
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
                for row, arguments in ROWS.items():
                    command = [*generator(system), *arguments, str(WARMUP_SECS), str(setting.secs)]
                    samples[row, system.name].append(
                        setting.work.measure(command, system.servers, setting.secs)[1])
            finally:
                system.stop()


def spread(values: list[float]) -> str:
    return f"{statistics.median(values):,.0f} ({min(values):,.0f} to {max(values):,.0f})"


def show(samples: Samples) -> None:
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


def main() -> int:
    parser = argparse.ArgumentParser(prog="./quickstart transactions", description=__doc__)
    parser.add_argument("build", metavar="BUILD_DIR", help="supplied by quickstart")
    parser.add_argument("--turns", type=int, default=5, help="samples per row (default 5)")
    parser.add_argument("--secs", type=float, default=2, help="seconds per sample (default 2)")
    args = parser.parse_args()
    if args.turns < 1 or not 0.5 <= args.secs <= 600:
        parser.error("--turns must be at least 1, and --secs between 0.5 and 600")
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, on_signal)
    build = os.path.realpath(args.build)
    samples: Samples = {}
    try:
        net = network.create()
        print(f"Network: {net.describe()}.")
        with Workspace(build) as work:
            measure(Setting(build, work, args.secs, net), args.turns, samples)
    except (Failed, OSError, subprocess.SubprocessError) as e:
        print(f"transactions: FAILED: {e}", file=sys.stderr)
        return 1
    finally:
        show(samples)
    return 0


if __name__ == "__main__":
    sys.exit(main())
