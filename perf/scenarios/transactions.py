#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compare Cairn's transactions, watches, locks and leases with etcd's.

Each system runs three durable nodes on the network of `./quickstart compare`, and Cairn has four
shards. Raft and etcd acknowledge a write on two disks, and Hermes on three. The baseline for locks
is the faster of etcd's two interfaces: the client library's Mutex and the server's lock service."""
import functools
import json
import os
from collections.abc import Callable
from typing import NamedTuple

from benchlib import command, network, paired
from benchlib.paired import Row, Side
from benchlib.servers import DISKS, Cluster, Etcd, Server, settings
from benchlib.workspace import Sample, Workspace, outcome, sample

SHARDED_RAFT = "raft, four shards"  # `cluster create` gives Raft one shard per worker
WARMUP_SECS = 0.3


class Load(NamedTuple):
    title: str
    workload: str  # as the load generators name it
    size: int
    figure: str = "rate"
    secs_min: float = 0


# A sample spans several waits for a lock, or more than two TTLs so that a missed renewal shows.
LOADS = {
    "txn": Load("Two-key transactions, 64 in flight", "txn", 64),
    "hot": Load("Two-key transactions that share one key", "hot", 64),
    "watch-1": Load("Write to event, 1 watcher", "watch", 1, "p50_us"),
    "watch-1000": Load("Write to event, 1,000 watchers", "watch", 1000, "p50_us"),
    "lock-16": Load("Lock handovers, 16 contenders", "lock", 16),
    "lock-400": Load("Lock handovers, 400 contenders", "lock", 400, secs_min=2),
    "locks-1000": Load("1,000 different locks from one client", "locks", 1000, secs_min=2),
    "renew": Load("Renewal of 10,000 leases every second", "renew", 10000, "p50_us", 7),
}


def take_cairn(load: Load, secs: float, cluster: Cluster) -> Sample:
    return cluster.measure(cluster.client("paced_load", "service", cluster.endpoints(), *settings(
        load=load.workload, inflight=load.size, warmup=WARMUP_SECS, secs=secs)), secs)


def take_etcd(load: Load, workload: str, secs: float, etcd: Etcd) -> Sample:
    printed, marks = etcd.work.watch([etcd.generator(etcd.work, "etcd_txn_load"), etcd.leader,
                                      workload, *map(str, (load.size, WARMUP_SECS, secs))],
                                     etcd.pids, secs)
    found = sample(outcome(printed), marks, True)
    if expired := json.loads(printed)["expired"]:
        command.progress(f"etcd: {expired:,} leases expired although they were being renewed")
    return found


def row(name: str, engines: list[str], secs: float) -> Row:
    load, peers = LOADS[name], {"etcd": LOADS[name].workload}
    secs = max(secs, load.secs_min)
    if load.workload in ("lock", "locks"):
        peers = {"etcd, Mutex": load.workload, "etcd, lock service": f"{load.workload}-service"}
    if "raft" in engines and load.workload in ("txn", "hot"):
        engines = [*engines, SHARDED_RAFT]
    return Row(name, load.title, "", [
        *(Side(engine.capitalize(), engine, functools.partial(take_cairn, load, secs))
          for engine in engines),
        *(Side(peer, "etcd", functools.partial(take_etcd, load, workload, secs), True)
          for peer, workload in peers.items())], load.figure,
        isolates=load.workload == "renew")  # the expiry of its leases would disturb the next sample


def main() -> int:
    workloads = dict.fromkeys(load.workload for load in LOADS.values())
    parser = command.parser(__doc__, 3, 1, 0.3, "transactions")
    parser.add_argument("--rows", type=command.names("row", list(LOADS)), action="extend",
                        default=[], metavar="NAMES", help=", ".join(LOADS))
    parser.add_argument("--only", action="append", choices=workloads, default=[],
                        help="measure the rows of this workload; may be repeated")
    parser.add_argument("--engines", type=command.names("engine", list(DISKS)), metavar="NAMES",
                        default=list(DISKS), help="default: hermes,raft")
    parser.add_argument("--save", metavar="FILE", help="default: .build/transactions.json")
    args = parser.parse_args()
    rows = [row(name, args.engines, args.secs) for name, load in LOADS.items()
            if name in args.rows or load.workload in args.only or not args.rows + args.only]
    net = network.create()
    with Workspace(args.build, args.dir) as work:
        servers: dict[str, Callable[[], Server]] = {
            "etcd": lambda: Etcd(work, net),
            "hermes": lambda: Cluster(work, net, "hermes"),
            "raft": lambda: Cluster(work, net, "raft", shards=1),
            SHARDED_RAFT: lambda: Cluster(work, net, "raft")}
        return paired.report(
            paired.Table(args.rounds, args.secs, net.describe()), rows, servers,
            args.save or os.path.join(os.path.dirname(args.build), "transactions.json"))


if __name__ == "__main__":
    command.execute(main)
