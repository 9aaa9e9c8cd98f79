#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compare confirmed reads, the default on virtual machines, with reads under a lease.

Two clusters of three nodes differ only in [cluster] reads, and all clients use one node.
Each ratio is to the cluster with leases, except in the row that compares a lone read with etcd's.
The gateway rows of compare.py also run on Redis, and on Valkey if it is installed."""
import argparse
import functools
import os
import shutil
from collections.abc import Callable
from typing import Any

from benchlib import command, network, paired
from benchlib.paired import EARLIER, Row, Side
from benchlib.servers import Cluster, Etcd, Redis, Server
from benchlib.workspace import Sample, Workspace

WARMUP_SECS = 0.15
PEERS = {"Redis": "redis-server", "Valkey": "valkey-server"}
CONFIRMED, LEASE = "confirmed", "lease"
Take = Callable[[Any], Sample]


def library(in_flight: int, secs: float) -> Take:
    requests = 1_000_000 if in_flight > 1 else 30_000  # per second, roughly

    def take(cluster: Cluster) -> Sample:
        found = cluster.library_loop(f"--inflight {in_flight} "
                                     f"--warmup {int(WARMUP_SECS * requests)} "
                                     f"--requests {int(secs * requests)}")
        return Sample(found["ops_s"], found["p50_us"], found["p99_us"], found["cpu_us"],
                      server_us=None, others=0)

    return take


def closed_loop(request: str, in_flight: int, secs: float, *options: str) -> Take:
    def take(server: Cluster | Etcd) -> Sample:
        return server.measure(
            [*server.closed_loop(request, in_flight, WARMUP_SECS, secs), *options], secs)

    return take


def pipelines(connections: int, depth: int, secs: float, request: str = "get") -> Take:
    def take(server: Cluster | Redis) -> Sample:
        return server.measure(server.kv_load(request, connections, depth, WARMUP_SECS, secs), secs)

    return take


def both_modes(name: str, title: str, take: Take, engine: str = "hermes") -> Row:
    return Row(name, title, "", [Side(CONFIRMED, f"{engine} {CONFIRMED}", take),
                                 Side(LEASE, f"{engine} {LEASE}", take, True)])


def with_peers(row: Row, peers: list[str]) -> Row:
    row.sides.extend(Side(peer, peer, row.sides[0].take) for peer in peers)
    return row


def all_rows(secs: float, peers: list[str]) -> list[Row]:
    """Rows that use the same servers are adjacent."""
    return [
        both_modes("libcairn-64", "libcairn: GET, 64 in flight", library(64, secs)),
        both_modes("ycsb-b", "YCSB B, 1,024 in flight",
                   closed_loop("ycsb b", 1024, secs, "--servers", "0")),
        both_modes("libcairn-1", "libcairn: GET, 1 in flight", library(1, secs)),
        both_modes("gateway-1", "Gateway: GET, 1 connection", pipelines(1, 1, secs)),
        both_modes("gateway-50", "Gateway: GET, 50 connections", pipelines(50, 1, secs)),
        with_peers(both_modes("gateway-16", "Gateway: GET, 16 pipelines of 16",
                              pipelines(16, 16, secs)), peers),
        with_peers(both_modes("gateway-128", "Gateway: GET, 16 pipelines of 128",
                              pipelines(16, 128, secs)), peers),
        with_peers(both_modes("set-64", "Gateway: SET, 64 connections",
                              pipelines(64, 1, secs, "put")), peers),
        with_peers(both_modes("set-16", "Gateway: SET, 16 pipelines of 16",
                              pipelines(16, 16, secs, "put")), peers),
        with_peers(both_modes("set-1", "Gateway: SET, one pipeline of 64",
                              pipelines(1, 64, secs, "put")), peers),
        Row("etcd-1", "GET, 1 in flight, against etcd", "",
            [Side(CONFIRMED, f"hermes {CONFIRMED}", library(1, secs)),
             Side("etcd", "etcd", closed_loop("get", 1, secs), True)], "p50_us"),
        both_modes("raft-64", "Raft: GET, 64 in flight", library(64, secs), "raft"),
        both_modes("raft-gateway-16", "Raft gateway: GET, 16 pipelines of 16",
                   pipelines(16, 16, secs), "raft")]


def against_earlier_build(row: Row) -> Row:
    """Return a row that compares this build's reads under a lease with the earlier build's."""
    ours = row.sides[1]
    return Row(f"earlier-{row.name}", f"{row.title}, against an earlier build", "",
               [Side(LEASE, ours.server, ours.take),
                Side(EARLIER, f"earlier {ours.server}", ours.take, True)])


def options() -> argparse.Namespace:
    known = [row.name for row in all_rows(0, [])]
    parser = command.parser(__doc__, 7, 0.4, 0.2, "read-modes")
    parser.add_argument("--rows", type=command.names("row", known), default=known,
                        metavar="NAMES", help=f"some of {', '.join(known)}")
    parser.add_argument("--baseline", type=command.real_path, metavar="BUILD_DIR",
                        help="instead, compare reads under a lease with this earlier build")
    parser.add_argument("--save", metavar="FILE", help="default: .build/read-modes.json")
    args = parser.parse_args()
    name = "read-modes-earlier.json" if args.baseline else "read-modes.json"
    args.save = args.save or os.path.join(os.path.dirname(args.build), name)
    return args


def main() -> int:
    args = options()
    net = network.create(network.STANDARD_MTU)
    peers = [peer for peer, program in PEERS.items() if peer == "Redis" or shutil.which(program)]
    rows = [row for row in all_rows(args.secs, peers) if row.name in args.rows]
    if args.baseline:
        rows = [against_earlier_build(row) for row in rows if row.sides[1].name == LEASE]
    with Workspace(args.build, args.dir) as work:
        servers: dict[str, Callable[[], Server]] = {"etcd": lambda: Etcd(work, net)}
        for peer in peers:
            servers[peer] = functools.partial(Redis, work, net, True, PEERS[peer])
        for engine, shards in ("hermes", 4), ("raft", 1):
            cluster = functools.partial(Cluster, work, net, engine, shards=shards)
            servers[f"earlier {engine} {LEASE}"] = functools.partial(cluster, build=args.baseline)
            for mode in CONFIRMED, LEASE:
                servers[f"{engine} {mode}"] = functools.partial(cluster, options=("--reads", mode))
        table = paired.Table(args.rounds, args.secs, net.describe())
        return paired.report(table, rows, servers, args.save)


if __name__ == "__main__":
    command.execute(main)
