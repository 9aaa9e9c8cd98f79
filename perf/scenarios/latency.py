#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure latency under loads that resemble production. Without a PART, all run, which takes about
ten minutes. Each part has its own default for --rounds and --secs.

  lone          7 x 0.4 s  one GET over memif and over sockets, beside a bare echo and Redis
  compaction    5 x 2 s    reads over memif while the log is compacted, against reads alone
  background    3 x 3 s    the longest background step in CPU time, against an empty step
  curve         9 x 1 s    Cairn and Redis on three disks, at equal offered loads
  sustained     3 x 30 s   256 PUTs in flight on a million keys, while both rewrite their logs
  transactions  5 x 1 s    256 transactions in flight, against 32
  per-core      7 x 0.5 s  reads and writes of one core, against the build in --baseline

Each part saves its samples as PART.json. The run ends with the ratios that have a target."""
import argparse
import dataclasses
import functools
import os
import statistics
from collections.abc import Callable
from typing import NamedTuple

import per_core
import transactions
from benchlib import command, network, paced, paired
from benchlib.paired import Measured, Row, Side, Table
from benchlib.rounds import ratios, spread
from benchlib.servers import ALL, Cluster, Server
from benchlib.workspace import Sample, Workspace

FEW_KEYS, MANY_KEYS = 10000, 1000000
READS, READS_AND_WRITES = "poll=1 rate=40000", "poll=1 rate=60000 writes=0.3333"
Rows = tuple[list[Row], dict[str, Callable[[], Server]]]


def percentiles(kind: str, *points: str) -> tuple[str, ...]:
    return tuple(f"{kind}_{point}_us" for point in points)


class Plan(NamedTuple):
    """Builds the rows and servers of each part."""
    args: argparse.Namespace
    work: Workspace
    memory: Workspace  # on tmpfs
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

    def lone(self) -> Rows:
        """In each side, the client and the server wait in the same way: both poll, or both sleep.
        The peer is a stock Redis over TCP."""
        work, keys, baseline = self.work, self.args.keys or FEW_KEYS, self.args.baseline
        polling: dict[str, Callable[[], Server]] = {
            "memif": lambda: paced.Paused(work, "memif", keys),
            "UDP, polling": lambda: paced.Paused(work, "udp", keys),
            "Redis, UNIX, polling": lambda: paced.PollingRedis(work, keys, unix=True),
            "Redis, TCP, polling": lambda: paced.PollingRedis(work, keys)}
        if baseline:
            polling["memif, baseline"] = lambda: paced.Paused(work, "memif", keys, baseline)
            polling["UDP, baseline"] = lambda: paced.Paused(work, "udp", keys, baseline)
        sleeping: dict[str, Callable[[], Server]] = {
            "UDP": lambda: paced.Single(work, "udp", keys, idle="wait"),
            "Redis, UNIX": lambda: paced.SingleRedis(work, keys, unix=True),
            "Redis": lambda: paced.SingleRedis(work, keys)}
        echoes = {"bare memif": work.build, "bare memif, baseline": baseline}

        def echo(build: str, _: None) -> Sample:
            return paced.echo(work, self.secs, build)

        sides = [*(self.side(name, name, "poll=1") for name in polling),
                 *(Side(name, "", functools.partial(echo, build))
                   for name, build in echoes.items() if build),
                 *(self.side(name, name, "", name == "Redis") for name in sleeping)]
        return ([Row("lone", "One GET in flight", "", sides, "p50_us",
                     details=("p50_us", "p99_us"))], polling | sleeping)

    def wrapped(self) -> dict[str, Callable[[], Server]]:
        return {name: functools.partial(paced.Single, work, "memif", self.args.keys or MANY_KEYS,
                                        wraps=True)
                for name, work in (("disk", self.work), ("tmpfs", self.memory))}

    def compaction(self) -> Rows:
        return [Row(f"compaction-{log}", f"40,000 GETs and 20,000 PUTs per second, log on {log}",
                    "", [self.side("compacting", log, READS_AND_WRITES),
                         self.side("reads alone", log, READS, True)], "read_p90_us",
                    details=percentiles("read", "p50", "p90", "p99") + ("write_p50_us",))
                for log in self.args.logs], self.wrapped()

    def background(self) -> Rows:
        """Even CPU time includes interrupts and the host's stalls, so the longest of many empty
        steps serves as the control."""
        def steps(node: paced.Single) -> Sample:
            node.restart("cpu")
            found = node.load(f"{READS_AND_WRITES} ttl=1", self.secs)
            times = node.background_steps()
            return dataclasses.replace(found, figures=times | {"time_us": max(times.values())})

        def control(node: paced.Single) -> Sample:
            node.ctl("lab", "kill", "all")
            found = paced.control(self.work, self.secs)
            return dataclasses.replace(found, figures={"time_us": found.figures["read_max_us"]})

        log = self.args.logs[-1]
        return [Row("background", f"Background steps during compaction and expiry, log on {log}",
                    "", [Side("longest step", log, steps), Side("empty step", log, control, True)],
                    "time_us", details=("time_us", *paced.BACKGROUND))], self.wrapped()

    def per_core(self) -> Rows:
        os.sched_setaffinity(0, paced.CORES[:-1] or paced.CORES)
        sampler, keys = per_core.Sampler(self.secs), self.args.keys or per_core.KEYS
        builds = {"Cairn": self.args.build, "baseline": self.args.baseline}

        def row(name: str, load: per_core.Load) -> Row:
            take = functools.partial(sampler.take, load, "")
            return Row(f"per-core-{name}", f"{load.title}, {keys:,} keys", "",
                       [Side(build, build, take, build == "baseline") for build in builds],
                       details=("rate", "server_us"))

        return ([row(name, load) for name, load in per_core.LOADS.items()],
                {name: functools.partial(per_core.Nodes, self.work, "memif", paced.SERVER_CORE,
                                         keys, build) for name, build in builds.items()})

    def curve(self) -> Rows:
        writes = (*percentiles("write", "p50", "p99"), "rate", "server_us", "cpu_us", "stolen_ms")
        rows = [self.against_redis(f"put-{rate}", f"{rate:,} PUTs per second",
                                   f"rate={rate} writes=1", (1, 2), writes)
                for rate in self.args.rates]
        rows += [self.against_redis(f"mixed-{rate}", f"{rate:,} requests per second, 10% PUTs",
                                    f"rate={rate} writes=0.1", (1, 2),
                                    percentiles("read", "p50", "p99") + writes)
                 for rate in self.args.mixed]
        return rows, self.replicated(self.args.keys or FEW_KEYS, False)

    def sustained(self) -> Rows:
        keys = self.args.keys or MANY_KEYS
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


PARTS = {"lone": (Plan.lone, 7, 0.4), "compaction": (Plan.compaction, 5, 2.0),
         "background": (Plan.background, 3, 3.0),
         "curve": (Plan.curve, 9, 1.0), "sustained": (Plan.sustained, 3, 30.0),
         "transactions": (Plan.transactions, 5, 1.0), "per-core": (Plan.per_core, 7, 0.5)}
REPLICATED = ("curve", "sustained", "transactions")

# The title, the prefix of the rows' names, the figure, and the target for the worst of these rows.
TARGETS = (("Read p90, compacting on tmpfs / reads alone", "compaction-tmpfs", "read_p90_us", 1.5),
           ("Sustained PUT rate / Redis", "sustained", "rate", 2.3),
           ("Worst PUT p50 / Redis, at equal rates", "put-", "write_p50_us", 0.7),
           ("Worst PUT p99 / Redis, at equal rates", "put-", "write_p99_us", 1.0),
           ("Read p99 in the mixed load / Redis", "mixed-", "read_p99_us", 1.0),
           ("Transactions, 256 / 32 in flight", "transactions", "rate", 2.5),
           ("Reads per core / baseline", "per-core-get-full", "rate", 0.95),
           ("CPU time per replicated PUT / baseline", "per-core-put-full", "server_us", 1.05))
# The title, the two sides whose median latencies are compared, and the target.
LONE_TARGETS = (
    ("Lone GET over memif / stock Redis", "memif", "Redis", 0.125),
    ("Lone GET over UDP / Redis, both polling", "UDP, polling", "Redis, TCP, polling", 0.8),
    ("Lone GET beyond bare memif / baseline", "beyond memif", "beyond memif, baseline", 0.65))
Verdict = tuple[str, str, str, str]  # the title, the ratio, the target, and "met" or "missed"


def judge(title: str, found: list[float], target: float, is_minimum: bool = False) -> Verdict:
    median = statistics.median(found)
    is_met = median >= target if is_minimum else median <= target
    return (title, spread(found, ".3f" if target < 0.5 else ".2f"),
            f"at {'least' if is_minimum else 'most'} {target:g}", "met" if is_met else "missed")


def lone_verdicts(row: Measured) -> list[Verdict]:
    times = {series.name: series.values("p50_us") for series in row.series}
    for name in "memif", "memif, baseline":
        if name in times:
            # The host may move the two cores between turns, so a round's own echo is no floor.
            floor = statistics.median(times[f"bare {name}"])
            times[f"beyond {name}"] = [max(time - floor, 0.001) for time in times[name]]
    return [judge(title, ratios(times[ours], times[theirs]), target)
            for title, ours, theirs, target in LONE_TARGETS if ours in times and theirs in times]


def targets(tables: list[Table]) -> list[Verdict]:
    """Judge each target whose rows were all measured."""
    measured = [row for table in tables for row in table.rows]
    verdicts = [verdict for row in measured if row.name == "lone" for verdict in lone_verdicts(row)]
    for title, prefix, figure, target in TARGETS:
        rows = [row for row in measured if row.name.startswith(prefix)]
        if not rows or any(row.fault for row in rows):
            continue
        is_minimum = figure == "rate"
        found = sorted((row.ratios(row.series[0], figure) for row in rows), key=statistics.median)
        verdicts.append(judge(title, found[0 if is_minimum else -1], target, is_minimum))
    return verdicts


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
                        help="default: three million for per-core, a million where the log wraps, "
                        "otherwise 10,000")
    parser.add_argument("--logs", type=command.names("medium", ["disk", "tmpfs"]), metavar="LIST",
                        default="disk,tmpfs", help="compaction: where the log is (default "
                        "%(default)s); background uses the last")
    parser.add_argument("--baseline", type=command.real_path, metavar="BUILD_DIR",
                        help="an earlier build, for per-core and for further sides of lone")
    parser.add_argument("--save", metavar="DIR", help="default: .build/latency")
    args = parser.parse_intermixed_args()
    args.parts = sum(args.parts, []) or [p for p in PARTS if p != "per-core" or args.baseline]
    if "per-core" in args.parts and not os.path.exists(f"{args.baseline}/mgmt/cairnctl"):
        parser.error("per-core: --baseline must name a build directory with mgmt/cairnctl")
    args.save = args.save or os.path.join(os.path.dirname(args.build), "latency")
    return args


def main() -> int:
    args, tables, status = options(), [], 0
    os.makedirs(args.save, exist_ok=True)
    net = network.create()
    for part in args.parts:
        build, rounds, secs = PARTS[part]
        links = net.describe() if part in REPLICATED else "memif and loopback"
        tables.append(table := Table(args.rounds or rounds, args.secs or secs, links))
        with Workspace(args.build, args.dir) as work, Workspace(args.build, "/dev/shm") as memory:
            rows, servers = build(Plan(args, work, memory, net, table.secs))
            status |= paired.report(table, rows, servers, f"{args.save}/{part}.json")
        os.sched_setaffinity(0, paced.CORES)
        print()
    for line in targets(tables):
        print("{:46}{:26}{:16}{}".format(*line))
    return status


if __name__ == "__main__":
    command.execute(main)
