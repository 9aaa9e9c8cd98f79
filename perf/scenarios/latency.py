#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure latency under loads that resemble production. Without a PART, all run, which takes about
ten minutes. Each part has its own default for --rounds and --secs.

  curve         5 x 1 s    Cairn and Redis on three disks, at equal offered loads
  sustained     3 x 30 s   256 PUTs in flight on a million keys, while both rewrite their logs
  transactions  5 x 1 s    256 transactions in flight, against 32

Each part saves its samples as PART.json. The run ends with the ratios that have a target."""
import argparse
import functools
import os
import statistics
from collections.abc import Callable
from typing import NamedTuple

import transactions
from benchlib import command, network, paced, paired
from benchlib.paired import Row, Side, Table
from benchlib.rounds import spread
from benchlib.servers import ALL, Cluster, Server
from benchlib.workspace import Sample, Workspace

FEW_KEYS = 10000
Rows = tuple[list[Row], dict[str, Callable[[], Server]]]


def percentiles(kind: str, *points: str) -> tuple[str, ...]:
    return tuple(f"{kind}_{point}_us" for point in points)


class Plan(NamedTuple):
    """Builds the rows and servers of each part."""
    args: argparse.Namespace
    work: Workspace
    net: network.Network
    secs: float

    def side(self, name: str, server: str, settings: str, is_peer: bool = False) -> Side:
        def take(system: paced.Paced) -> Sample:
            return system.load(settings, self.secs)

        return Side(name, server, take, is_peer)

    def against_redis(self, name: str, title: str, settings: str, connections: tuple[int, ...],
                      details: tuple[str, ...]) -> Row:
        return Row(name, title, ALL, [
            self.side("Cairn", "cairn", settings),
            *(self.side(f"Redis, {n} conn.", "redis", f"{settings} connections={n}", True)
              for n in connections)], details[0], details=details)

    def replicated(self, keys: int, wraps: bool) -> dict[str, Callable[[], Server]]:
        return {"cairn": lambda: paced.Replicated(self.work, self.net, keys, wraps),
                "redis": lambda: paced.ReplicatedRedis(self.work, self.net, keys, wraps)}

    def curve(self) -> Rows:
        writes = (*percentiles("write", "p50", "p99"), "rate", "server_us", "cpu_us")
        rows = [self.against_redis(f"put-{rate}", f"{rate:,} PUTs per second",
                                   f"rate={rate} writes=1", (1, 2), writes)
                for rate in self.args.rates]
        rows += [self.against_redis(f"mixed-{rate}", f"{rate:,} requests per second, 10% PUTs",
                                    f"rate={rate} writes=0.1", (1, 2),
                                    percentiles("read", "p50", "p99") + writes)
                 for rate in self.args.mixed]
        return rows, self.replicated(self.args.keys or FEW_KEYS, False)

    def sustained(self) -> Rows:
        keys = self.args.keys or 1000000
        return [self.against_redis(
            "sustained", f"256 PUTs in flight on {keys:,} keys", "inflight=256 writes=1", (2,),
            ("rate", *percentiles("write", "p50", "p99", "p999", "max"), "resident_per_key",
             "rewrites"))], self.replicated(keys, True)

    def transactions(self) -> Rows:
        sides = [Side(f"{count} in flight", "cairn", functools.partial(
            transactions.take_cairn, transactions.Load("", "txn", count), self.secs), count == 32)
            for count in (256, 32)]
        return ([Row("transactions", "Two-key transactions", ALL, sides,
                     details=("rate", "p50_us", "p99_us"))],
                {"cairn": lambda: Cluster(self.work, self.net, "hermes", wal_bytes="256MiB",
                                          options=("--timers", paced.TIMERS))})


PARTS = {"curve": (Plan.curve, 5, 1.0), "sustained": (Plan.sustained, 3, 30.0),
         "transactions": (Plan.transactions, 5, 1.0)}

# The title, the prefix of the rows' names, the figure, and the target for the worst of these rows.
TARGETS = (("Sustained PUT rate / Redis", "sustained", "rate", 2.5),
           ("Sustained PUT p99.9 / Redis", "sustained", "write_p999_us", 0.1),
           ("Worst PUT p50 / Redis, at equal rates", "put-", "write_p50_us", 0.7),
           ("Worst PUT p99 / Redis, at equal rates", "put-", "write_p99_us", 1.0),
           ("Transactions, 256 / 32 in flight", "transactions", "rate", 2.5))


def targets(tables: list[Table]) -> list[tuple[str, str, str, str]]:
    """Return the title, ratio, target and verdict of each target whose rows were all measured."""
    lines = []
    for title, prefix, figure, target in TARGETS:
        rows = [row for table in tables for row in table.rows if row.name.startswith(prefix)]
        if not rows or any(row.fault for row in rows):
            continue
        worst, bound = (min, "least") if figure == "rate" else (max, "most")
        found = worst((row.ratios(row.series[0], figure) for row in rows), key=statistics.median)
        lines.append((title, spread(found, ".3f" if target < 0.5 else ".2f"),
                      f"at {bound} {target:g}",
                      "met" if worst(statistics.median(found), target) == target else "missed"))
    return lines


def rates(text: str) -> list[float]:
    return [] if text == "none" else [command.at_least(100)(word) for word in text.split(",")]


def options() -> argparse.Namespace:
    parser = command.parser(__doc__, None, None, 0.3, "latency")
    parser.add_argument("parts", metavar="PART", nargs="*", type=command.names("part", list(PARTS)))
    parser.add_argument("--rates", type=rates, default="2000,10000,25000,50000", metavar="LIST",
                        help="curve: PUTs per second, or none (default %(default)s)")
    parser.add_argument("--mixed", type=rates, default="20000", metavar="LIST",
                        help="curve: rates with 10%% PUTs, or none (default %(default)s)")
    parser.add_argument("--keys", type=command.at_least(1000), metavar="N",
                        help="default: a million where the log wraps, otherwise 10,000")
    parser.add_argument("--save", metavar="DIR", help="default: .build/latency")
    args = parser.parse_intermixed_args()
    args.parts = sum(args.parts, []) or list(PARTS)
    args.save = args.save or os.path.join(os.path.dirname(args.build), "latency")
    return args


def main() -> int:
    args, tables, status = options(), [], 0
    os.makedirs(args.save, exist_ok=True)
    net = network.create()
    for part in args.parts:
        build, rounds, secs = PARTS[part]
        tables.append(table := Table(args.rounds or rounds, args.secs or secs, net.describe()))
        with Workspace(args.build, args.dir) as work:
            rows, servers = build(Plan(args, work, net, table.secs))
            status |= paired.report(table, rows, servers, f"{args.save}/{part}.json")
        print()
    for line in targets(tables):
        print("{:46}{:26}{:16}{}".format(*line))
    return status


if __name__ == "__main__":
    command.execute(main)
