#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compare Cairn with other systems. Exits with status 1 if any row could not be measured.

The paired rows compare Cairn with the best of Redis and Valkey, or with etcd, at equal durability
and with the same number of requests in flight. The default is 7 rounds of 0.4 s.

The survey runs each system and network device on its own, at that system's usual durability, and
draws a chart. The default is 5 rounds of 2 s.

An option of either group below selects only that part. Otherwise, both parts run."""
import argparse
import dataclasses
import os
import shutil
from collections.abc import Callable
from typing import Any

from benchlib import command, network, paired, survey
from benchlib.paired import EARLIER, Row, Side
from benchlib.servers import ALL, DISKS, MAJORITY, Cluster, Etcd, Redis, Server
from benchlib.workspace import Sample, Workspace

WARMUP_SECS = 0.15  # long enough for a path to negotiate segmentation offload
PEERS = {"Redis": "redis-server", "Valkey": "valkey-server"}
LOADS = {"put": "PUT", "get": "GET", "ycsb a": "YCSB A", "ycsb b": "YCSB B"}


class Plan:
    """Builds the paired rows. Rows that use the same servers are adjacent."""

    def __init__(self, secs: float, peers: list[str]) -> None:
        self.secs, self.peers = secs, peers

    def closed_loop(self, name: str, server: str, request: str, in_flight: int,
                    is_peer: bool = False) -> Side:
        def take(system: Cluster | Etcd) -> Sample:
            return system.measure(system.closed_loop(request, in_flight, WARMUP_SECS, self.secs),
                                  self.secs)

        return Side(name, server, take, is_peer)

    def pipelines(self, name: str, server: str, request: str, connections: int, depth: int,
                  is_peer: bool = False, **more: Any) -> Side:
        def take(system: Cluster | Redis) -> Sample:
            return system.measure(system.kv_load(request, connections, depth, WARMUP_SECS,
                                                 self.secs, **more), self.secs)

        return Side(name, server, take, is_peer)

    def redis(self, request: str, in_flight: int, connections: tuple[int, ...],
              disks: str = ALL) -> list[Side]:
        """Divide the requests among each number of connections, for each peer."""
        return [self.pipelines(f"{peer}, {count} x {in_flight // count}", peer, request, count,
                               in_flight // count, True, disks=disks)
                for peer in self.peers for count in connections]

    def native(self, request: str, in_flight: int, connections: tuple[int, ...]) -> Row:
        return Row(f"{request.replace(' ', '-')}-{in_flight}",
                   f"{LOADS[request]}, {in_flight:,} in flight", "" if request == "get" else ALL,
                   [self.closed_loop("Cairn", "hermes", request, in_flight),
                    *self.redis(request, in_flight, connections)])

    def library(self) -> Row:
        def take(cluster: Cluster) -> Sample:
            found = cluster.library_loop(f"--inflight 64 --warmup {int(WARMUP_SECS * 1e6)} "
                                         f"--requests {int(self.secs * 1e6)}")
            return Sample(found["ops_s"], found["p50_us"], found["p99_us"], found["cpu_us"],
                          server_us=None, others=0)

        return Row("libcairn-get-64", "GET through libcairn, 64 in flight", "",
                   [Side("Cairn", "hermes", take), *self.redis("get", 64, (1, 2, 4))])

    def gateway(self, name: str, title: str, request: str, connections: int, depth: int,
                server: str = "hermes") -> Row:
        disks = ALL if server == "hermes" else MAJORITY
        return Row(name, title, "" if request == "get" else disks,
                   [self.pipelines("Cairn", server, request, connections, depth),
                    *self.redis(request, connections * depth, (connections,), disks)])

    def rows(self) -> list[Row]:
        """The peers do best with one or two connections, or with up to four if reads dominate."""
        return [
            self.native("put", 1, (1,)),
            self.native("get", 64, (1, 2, 4)),
            self.native("ycsb a", 64, (1, 2)),
            self.native("ycsb b", 64, (1, 2)),
            self.native("ycsb b", 1024, (1, 2, 4)),
            self.library(),
            self.gateway("gateway-set", "Gateway: SET, 64 connections", "put", 64, 1),
            self.gateway("gateway-pipelines", "Gateway: SET, 16 pipelines of 16", "put", 16, 16),
            self.gateway("gateway-pipeline", "Gateway: SET, one pipeline of 64", "put", 1, 64),
            self.gateway("gateway-get", "Gateway: GET, 16 pipelines of 16", "get", 16, 16),
            self.gateway("gateway-get-128", "Gateway: GET, 16 pipelines of 128", "get", 16, 128),
            Row("gateway-ttl", "Gateway: CPU time per GET, with a TTL / without", "",
                [self.pipelines("with a TTL", "hermes", "get", 16, 16, ttl=3600),
                 self.pipelines("without", "hermes", "get", 16, 16, True)], "server_us"),
            self.gateway("raft-pipelines", "Raft gateway: SET, 16 pipelines of 16",
                         "put", 16, 16, "raft"),
            Row("raft-put-64", "Raft: PUT, 64 in flight", DISKS["raft"],
                [self.closed_loop("Cairn", "raft", "put", 64),
                 self.closed_loop("etcd", "etcd", "put", 64, True)]),
            Row("raft-get-64", "Raft: GET, 64 in flight, against an earlier build", "",
                [self.closed_loop("Cairn", "raft", "get", 64),
                 self.closed_loop(EARLIER, "earlier raft", "get", 64, True)]),
        ]


def with_earlier_build(row: Row) -> Row:
    """Repeat Cairn's side on the build in --baseline, unless the row already has it."""
    ours = row.sides[0]
    if any(side.name == EARLIER for side in row.sides):
        return row
    earlier = dataclasses.replace(ours, name=EARLIER, server=f"earlier {ours.server}")
    return dataclasses.replace(row, sides=[*row.sides, earlier])


def measure_rows(args: argparse.Namespace, net: network.Network) -> int:
    peers = args.peers or [peer for peer in PEERS if peer == "Redis" or shutil.which(PEERS[peer])]
    table = paired.Table(args.rounds or 7, args.secs or 0.4, net.describe())
    rows = [row for row in Plan(table.secs, peers).rows() if row.name in args.rows]
    if args.baseline:
        rows = [with_earlier_build(row) for row in rows]
    with Workspace(args.build, args.dir) as work:
        servers: dict[str, Callable[[], Server]] = {
            "hermes": lambda: Cluster(work, net, "hermes"),
            "raft": lambda: Cluster(work, net, "raft", shards=1),
            "earlier hermes": lambda: Cluster(work, net, "hermes", build=args.baseline),
            "earlier raft": lambda: Cluster(work, net, "raft", shards=1, build=args.baseline),
            "Redis": lambda: Redis(work, net, True, PEERS["Redis"]),
            "Valkey": lambda: Redis(work, net, True, PEERS["Valkey"]),
            "etcd": lambda: Etcd(work, net)}
        return paired.report(table, rows, servers, args.save)


def options() -> argparse.Namespace:
    known = [row.name for row in Plan(0, []).rows()]
    parser = command.parser(__doc__, None, None, 0.2, "compare")
    parser.add_argument("--mtu", type=int, default=network.STANDARD_MTU,
                        help="of the veth links (default 1500)")
    group = parser.add_argument_group("paired rows")
    own = [group.add_argument("--rows", type=command.names("row", ["all", *known]), metavar="NAMES",
                              help=f"all, or some of {', '.join(known)}"),
           group.add_argument("--peers", type=command.names("peer", list(PEERS)), metavar="NAMES",
                              help="default: Redis, and Valkey if it is installed"),
           group.add_argument("--baseline", type=command.real_path, metavar="BUILD_DIR",
                              help="an earlier build to run in every row; raft-get-64 needs it"),
           group.add_argument("--save", metavar="FILE", help="default: .build/comparison.json")]
    others = survey.add_options(parser.add_argument_group("survey"))
    args = parser.parse_args()
    if not network.STANDARD_MTU <= args.mtu <= 9000:
        parser.error(f"--mtu {args.mtu}: use a value from 1500 to 9000")
    if args.baseline and not os.path.exists(f"{args.baseline}/perf/cairn-bench"):
        parser.error(f"--baseline {args.baseline}: it has no perf/cairn-bench; build it first")
    if "raft-get-64" in (args.rows or ()) and not args.baseline:
        parser.error("--rows raft-get-64: name the build to compare with in --baseline")
    has_own, has_others = (any(getattr(args, a.dest) for a in part) for part in (own, others))
    args.survey = has_others or not has_own
    if "all" in (args.rows or ["all"]):
        args.rows = [name for name in known if name != "raft-get-64" or args.baseline]
    if has_others and not has_own:
        args.rows = []
    args.save = args.save or os.path.join(os.path.dirname(args.build), "comparison.json")
    return args


def main() -> int:
    args = options()
    net = network.Network() if args.stored and not args.rows else network.create(args.mtu)
    if net.kind != "veth" and not args.stored:
        command.progress("using loopback; veth links, af_packet and af_xdp need root and iproute2")
    status = measure_rows(args, net) if args.rows else 0
    return max(status, survey.report(args, net) if args.survey else 0)


if __name__ == "__main__":
    command.execute(main)
