#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure what prefixes and the ordered index cost, as ratios of alternating turns.

size:   a large store against one of 10,000 keys
etcd:   a range of 100 keys, and YCSB E, against three etcd members with the same keys
upkeep: restarts, and creating and expiring keys, against the build in --baseline

Cairn has three nodes and four shards on loopback sockets. Keys have 24 bytes and values 64. YCSB E
adds one record of 1 KiB for every 20 keys.
"""
import argparse
import functools
import time
from concurrent.futures import ThreadPoolExecutor

from benchlib import command, rounds
from benchlib.network import Network
from benchlib.servers import Etcd, Lab, settings
from benchlib.workspace import Failed, Workspace, outcome, run

PARTS = ["size", "etcd", "upkeep"]
FEW_KEYS, LEASES, YCSB_CLIENTS = 10_000, 10, 16


class Store(Lab):
    """A filled lab. The load generator always comes from the measured build."""

    def __init__(self, work: Workspace, args: argparse.Namespace, keys: int,
                 build: str = "") -> None:
        capacity = 4 * keys + 200_000
        super().__init__(work, "--engine", args.engine, "--shards", 4, "--links", "udp",
                         "--keys", capacity, "--value-bytes", f"{capacity // 6000 + 64}MiB",
                         "--wal-bytes", f"{capacity // 3000 + 128}MiB",
                         *(("--timers", args.timers) if args.timers else ()), build=build)
        self.keys = keys
        command.progress(f"filling {self.version} with {keys:,} keys")
        run(*self.load("fill", 1))
        for _ in range(LEASES):
            self.ctl("lease", "grant", "1h")
        self.settle()

    def load(self, name: str, secs: float, keys: int = 0, clients: int = 1) -> list[object]:
        """Churn warms up for longer, until the nodes delete keys as well as create them."""
        return ["env", "CAIRN_TRANSPORT=udp", self.work.tool("paced_load"), "ranges",
                self.endpoints(), *settings(
                    load=name, keys=keys or self.keys, inflight=clients, zipf=int(name == "ycsb-e"),
                    warmup=secs if name in ("churn", "paced") else secs / 4, secs=secs)]

    def entries(self) -> int:
        return max(int(node["store"]["keys"]) for node in self.json("status")["nodes"])

    def settle(self) -> None:
        """Background indexing must not run during another system's turn."""
        time.sleep(2 * self.keys / 1e6)

    def restart_secs(self) -> float:
        self.ctl("lab", "kill", 2)
        time.sleep(1)  # until the peers have excluded it
        began = time.monotonic()
        self.ctl("lab", "start", 2, "--wait", "600s")
        self.ctl("kv", "get", f"g{0:016x}/{0:06}", "--node", 2)
        secs = time.monotonic() - began
        self.settle()
        return secs

    def churn_rate(self, secs: float, with_ranges: bool) -> float:
        before = self.entries()
        with ThreadPoolExecutor() as pool:
            ranges = pool.submit(run, *self.load("paced", secs)) if with_ranges else None
            result = rate(self.load("churn", secs))
        if ranges:
            found = outcome(ranges.result())
            command.progress(f"{found.rate:.1f} ranges/s took {found.p50_us:,.0f} us each")
        end = time.monotonic() + 120
        while self.entries() > before + 1000:
            if time.monotonic() > end:
                raise Failed(f"{self.version} has not collected its expired keys")
            time.sleep(0.2)
        return result


def latency(load: list[object]) -> float:
    return outcome(run(*load)).p50_us


def rate(load: list[object]) -> float:
    return outcome(run(*load)).rate


def by_size(large: Store, args: argparse.Namespace) -> None:
    with Store(large.work, args, FEW_KEYS) as small:
        for name, title in (("range", "read 100 keys with values"),
                            ("watches", "start 100 watches of 100 keys"),
                            ("leases", f"list {LEASES} leases")):
            rounds.compare(f"{large.keys:,} keys / {FEW_KEYS:,} keys: {title}",
                           functools.partial(latency, large.load(name, args.secs)),
                           functools.partial(latency, small.load(name, args.secs)),
                           args.rounds, " us")


def against_etcd(ours: Store, args: argparse.Namespace) -> None:
    generator, records = Etcd.generator(ours.work, "etcd_load"), ours.keys // 2000 * 100
    with Etcd(ours.work, Network()) as etcd:
        def load(name: str, keys: int, clients: int) -> list[object]:
            return [generator, "-endpoint", etcd.leader, "-ranges", name, "-keys", keys,
                    "-zipf", 0.99 if name == "ycsb-e" else 0,
                    "-inflight", clients, "-warmup", args.secs / 4, "-secs", args.secs]

        command.progress(f"filling {etcd.version}")
        run(*ours.load("fill-ycsb", 1, records))
        run(*load("fill", ours.keys, 8))
        run(*load("fill-ycsb", records, 8))
        ours.settle()
        rounds.compare(f"Cairn / {etcd.version}: read 100 keys with values",
                       lambda: latency(ours.load("range", args.secs)),
                       lambda: latency(load("range", ours.keys, 1)), args.rounds, " us")
        rounds.compare(f"Cairn / {etcd.version}: YCSB E, {YCSB_CLIENTS} clients",
                       lambda: rate(ours.load("ycsb-e", args.secs, records, YCSB_CLIENTS)),
                       lambda: rate(load("ycsb-e", records, YCSB_CLIENTS)), args.rounds)


def upkeep(ours: Store, args: argparse.Namespace) -> None:
    with Store(ours.work, args, ours.keys, args.baseline) as old:
        rounds.compare("this build / baseline: time until a restarted node serves",
                       ours.restart_secs, old.restart_secs, args.rounds, " s")
        rounds.compare("this build with ten ranges per second / baseline: new keys with a 1 s TTL",
                       lambda: ours.churn_rate(args.secs * 8, True),
                       lambda: old.churn_rate(args.secs * 8, False), (args.rounds + 1) // 2)


def main() -> None:
    parser = command.parser(__doc__, 5, 0.5, quickstart="ranges")
    parser.add_argument("--keys", type=command.at_least(FEW_KEYS), default=1_000_000, metavar="N")
    parser.add_argument("--engine", choices=("hermes", "raft"), default="hermes")
    parser.add_argument("--baseline", type=command.real_path, metavar="BUILD_DIR",
                        help="another build to compare with")
    parser.add_argument("--timers", help="as for cairnctl lab up, if a busy machine excludes nodes")
    parser.add_argument("--only", type=command.names("part", PARTS), metavar="PARTS")
    args = parser.parse_args()
    parts = args.only or PARTS[:3 if args.baseline else 2]
    if "upkeep" in parts and not args.baseline:
        parser.error("the part upkeep needs --baseline")
    print(command.machine())
    with Workspace(args.build, args.dir) as work, Store(work, args, args.keys) as large:
        for name, part in ("size", by_size), ("upkeep", upkeep), ("etcd", against_etcd):
            if name in parts:
                part(large, args)


if __name__ == "__main__":
    command.execute(main)
