#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure direct reads, multi-gets and contended increments with four shards.

Each row compares two loads in short alternating turns, and prints both medians and the median and
range of the ratios within each pair. Cairn is a three-node Hermes lab on loopback sockets. Redis is
one server on loopback, without persistence. Reads use 10,000 keys with 64-byte values, and rates
are in keys per second.
"""
import functools
from collections.abc import Callable

from benchlib import command, rounds
from benchlib.servers import Lab, Redis, kv_load
from benchlib.workspace import Workspace

Turn = Callable[[], float]


def rows(lab: Lab, redis: Redis, secs: float) -> dict[str, tuple[str, Turn, Turn]]:
    def load(address: str, request: str, connections: int, depth: int) -> Turn:
        return lambda: lab.work.rate(kv_load(lab.work, "redis", address, request, connections,
                                             depth, secs / 4, secs))

    def client(options: str) -> Turn:
        return lambda: float(lab.library_loop(f"{options} --requests {int(secs * 800_000)}",
                                              CAIRN_TRANSPORT="udp")["ops_s"])

    def increments(keys: int) -> Turn:
        return functools.partial(lab.work.rate, lab.bench(
            "run", f"--closed --op incr --keys {keys} --warmup {secs / 4} --secs {secs}"))

    gateway, peer = lab.gateways[0], redis.address
    return {
        "get": ("gateway / Redis: GET, 16 connections, pipelines of 16",
                load(gateway, "get", 16, 16), load(peer, "get", 16, 16)),
        "mget": ("gateway / Redis: MGET of 16 keys, 16 connections",
                 load(gateway, "mget", 16, 16), load(peer, "mget", 16, 16)),
        "client": ("libcairn, 64 GETs in flight / Redis, one pipeline of 64",
                   client("--inflight 64"), load(peer, "get", 1, 64)),
        "get-many": ("libcairn, one cairn_get_many of 64 keys / Redis, one pipeline of 64",
                     client("--inflight 1 --batch 64"), load(peer, "get", 1, 64)),
        "incr": ("INCR of one key / uniform", increments(1), increments(10_000)),
    }


def main() -> None:
    parser = command.parser(__doc__, 5, 0.4)
    parser.add_argument("--only", choices=("get", "mget", "client", "get-many", "incr"),
                        action="append", help="may be repeated")
    args = parser.parse_args()
    with Workspace(args.build, args.dir) as work, Redis(work) as redis, \
            Lab(work, "--shards", 4, "--links", "udp") as lab:
        lab.await_gateways()
        table = rows(lab, redis, args.secs)
        for name in args.only or table:
            rounds.compare(*table[name], args.rounds)


if __name__ == "__main__":
    command.execute(main)
