#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure what durability, ordering and atomicity cost in the Redis gateway.

Cairn is a three-node lab with four shards. Redis has two replicas and appendfsync always. Each of
its pipelines of writes ends with a WAIT, for both replicas if the engine is Hermes and for one if
it is Raft, so both systems write to equally many disks. The load uses 10,000 random keys with
64-byte values and checks every reply.

The systems take short turns in rotating order. Rates are medians in keys per second. Ratios are the
median and range of the ratios within each round.

With --reads, the result is the servers' CPU time per GET: that of all processes of the three nodes,
including their gateways, and that of one Redis without persistence.

With --contention, each load instead runs at three gateways concurrently, with the default settings.
The result is the total rate, the slowest gateway's share of it and the highest p99 latency.
"""
import argparse
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from benchlib import command
from benchlib.rounds import compare, spread
from benchlib.servers import DISKS, Lab, Redis, Server, kv_load
from benchlib.workspace import Outcome, Workspace, outcome, run


class Load(NamedTuple):
    title: str
    request: str
    connections: int
    depth: int = 1
    keys: int = 10_000
    value_bytes: int = 64


LOADS = {
    "set": Load("SET, 64 connections", "put", 64),
    "pipeline": Load("SET, 16 connections, pipelines of 16", "put", 16, 16),
    "bulk": Load("SET, 1 connection, pipelines of 64", "put", 1, 64),
    "multi": Load("MULTI with 16 SETs, 16 connections", "multi put", 16, 16),
    "get": Load("GET, 16 connections, pipelines of 16", "get", 16, 16),
    "mget": Load("MGET of 16 keys, 16 connections", "mget", 16, 16),
}
READ_LOADS = {
    "get": Load("64 bytes, 16 pipelines of 16", "get", 16, 16),
    "get-unpipelined": Load("64 bytes, 128 connections", "get", 128),
    "absent": Load("Absent key, 16 pipelines of 16", "absent", 16, 16),
    "absent-unpipelined": Load("Absent key, 128 connections", "absent", 128),
    "large": Load("2,000 bytes, 16 pipelines of 16", "get", 16, 16, value_bytes=2000),
    "large-unpipelined": Load("2,000 bytes, 128 connections", "get", 128, value_bytes=2000),
}
CONTENDED_LOADS = {
    "mset": Load("MSET of 10 among 1,000 keys, 150 connections", "mset", 50, 10, keys=1000),
    "mset-sparse": Load("MSET of 10 among 30,000 keys, 150 connections", "mset", 50, 10,
                        keys=30_000),
    "mset-hot": Load("MSET of 2 among 10 keys, 150 connections", "mset", 50, 2, keys=10),
    "pipeline": Load("Pipelines of 16 SETs among 1,000 keys, 150 connections", "put", 50, 16,
                     keys=1000),
    "bulk": Load("Pipelines of 64 SETs among 1,000 keys, 3 connections", "put", 1, 64, keys=1000),
}


def measure(lab: Lab, redis: Redis, load: Load, args: argparse.Namespace) -> None:
    shape = load.request, load.connections, load.depth, args.secs / 4, args.secs
    ours = kv_load(lab.work, "gateway", lab.gateways[0], *shape)
    theirs = redis.kv_load(*shape, DISKS[args.engine])
    compare(f"{load.title}: gateway and Redis", lambda: lab.work.rate(ours),
            lambda: lab.work.rate(theirs), args.rounds)


def measure_cpu(lab: Lab, redis: Redis, load: Load, args: argparse.Namespace) -> None:
    def turn(server: Server, address: str) -> float:
        reads = kv_load(lab.work, "redis", address, load.request, load.connections, load.depth,
                        args.secs / 4, args.secs, size=load.value_bytes)
        cpu_us = server.measure(reads, args.secs).server_us
        assert cpu_us is not None
        return cpu_us

    compare(f"{load.title}: CPU time per GET, gateway and Redis",
            lambda: turn(lab, lab.gateways[0]), lambda: turn(redis, redis.address), args.rounds,
            " µs")


def contend(lab: Lab, load: Load, rounds: int, secs: float) -> None:
    def turn(n: int) -> Outcome:
        return outcome(run(*kv_load(lab.work, "gateway", lab.gateways[n % 3], load.request,
                                    load.connections, load.depth, secs / 4, secs, keys=load.keys,
                                    seed=n + 1)))

    with ThreadPoolExecutor(3) as pool:
        results = [list(pool.map(turn, range(3 * n, 3 * n + 3))) for n in range(rounds)]
    rates = [sum(one.rate for one in three) for three in results]
    totals = [sum(one.requests for one in gateway) for gateway in zip(*results)]
    p99_us = max(one.p99_us for three in results for one in three)
    print(f"{load.title}\n    {spread(rates, ',.0f')} per second, slowest gateway "
          f"{min(totals) / sum(totals):.0%}, p99 {p99_us / 1000:,.0f} ms", flush=True)


def main() -> None:
    parser = command.parser(__doc__, 5, 0.4)
    parser.add_argument("--engine", choices=DISKS, default="hermes")
    parser.add_argument("--shards", type=int, default=4, help="default 4")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--reads", action="store_true", help="compare the CPU time of GETs")
    mode.add_argument("--contention", choices=DISKS,
                      help="write the same keys through three gateways, with this engine")
    parser.add_argument("--only", choices=LOADS | READ_LOADS | CONTENDED_LOADS, action="append",
                        help="may be repeated")
    args = parser.parse_args()
    loads = CONTENDED_LOADS if args.contention else READ_LOADS if args.reads else LOADS
    for name in set(args.only or ()) - set(loads):
        parser.error(f"--only {name}: add or omit --contention or --reads, "
                     f"or choose from {', '.join(loads)}")
    options = ("--links", "udp", "--value-bytes", "64MiB") if args.reads else ()
    with Workspace(args.build, args.dir) as work, \
            Lab(work, "--engine", args.contention or args.engine, "--shards", args.shards,
                *options) as lab:
        if args.reads:
            lab.await_gateways()
            with Redis(work) as redis:
                for name in args.only or loads:
                    measure_cpu(lab, redis, loads[name], args)
            return
        if args.contention:
            lab.await_gateways()
            for name in args.only or loads:
                contend(lab, loads[name], args.rounds, args.secs)
            return
        lab.await_gateways()
        with Redis(work, durable=True) as redis:
            for name in args.only or loads:
                measure(lab, redis, loads[name], args)


if __name__ == "__main__":
    command.execute(main)
