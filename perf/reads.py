#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure direct reads, multi-gets and contended increments with four shards.

Each row compares two loads in short alternating turns, and prints both medians and the median and
range of the ratios within each pair. Cairn is a three-node Hermes lab on loopback sockets. Redis is
one server on loopback, without persistence. Reads use 10,000 keys with 64-byte values, and rates
are in keys per second.
"""
import argparse
import functools
import signal
import socket
import statistics
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

from local_clients import Bench, redis
from redis_gateway import await_gateways, await_reply

Turn = Callable[[], float]


def redis_load(bench: Bench, secs: float, address: str, request: str, connections: int,
               depth: int) -> float:
    result = bench.tool("kv_load", "gateway", address, request, connections * depth, 64, secs / 4,
                        secs, depth)
    return float(result["requests"]) / secs


def increments(bench: Bench, secs: float, keys: int) -> float:
    result = bench.tool("cairn-bench", "run", "--target", f"lab:{bench.directory}/lab", "--closed",
                        "--op", "incr", "--keys", keys, "--warmup", secs / 4, "--secs", secs,
                        "-o", "json")
    succeeded = sum(kind["outcomes"].get("OK", 0) for kind in result["ops"].values())
    return float(succeeded * 1e9 / (result["end_ns"] - result["begin_ns"]))


def rows(bench: Bench, secs: float, gateway: str, peer: str) -> dict[str, tuple[str, Turn, Turn]]:
    load = functools.partial(redis_load, bench, secs)

    def client(options: str) -> Turn:
        return lambda: bench.client("ops_s", f"{options} --requests {int(secs * 800_000)}", "udp")

    return {
        "get": ("gateway / Redis: GET, 16 connections, pipelines of 16",
                lambda: load(gateway, "get", 16, 16), lambda: load(peer, "get", 16, 16)),
        "mget": ("gateway / Redis: MGET of 16 keys, 16 connections",
                 lambda: load(gateway, "mget", 16, 16), lambda: load(peer, "mget", 16, 16)),
        "client": ("libcairn, 64 GETs in flight / Redis, one pipeline of 64",
                   client("--inflight 64"), lambda: load(peer, "get", 1, 64)),
        "get-many": ("libcairn, one cairn_get_many of 64 keys / Redis, one pipeline of 64",
                     client("--inflight 1 --batch 64"), lambda: load(peer, "get", 1, 64)),
        "incr": ("INCR of one key / uniform",
                 lambda: increments(bench, secs, 1), lambda: increments(bench, secs, 10_000)),
    }


def compare(title: str, sides: list[Turn], pairs: int) -> None:
    rates: tuple[list[float], list[float]] = [], []
    for pair in range(pairs):
        for side in pair % 2, 1 - pair % 2:
            rates[side].append(sides[side]())
    ratios = [first / second for first, second in zip(*rates)]
    print(f"{title}\n    {statistics.median(rates[0]):,.0f}/s and "
          f"{statistics.median(rates[1]):,.0f}/s, ratio {statistics.median(ratios):.2f} "
          f"({min(ratios):.2f} to {max(ratios):.2f}, {pairs} pairs)", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=Path, help="build directory, such as .build/release")
    parser.add_argument("--only", choices=("get", "mget", "client", "get-many", "incr"),
                        action="append", help="may be repeated")
    parser.add_argument("--pairs", type=int, default=5, help="pairs of turns (default 5)")
    parser.add_argument("--secs", type=float, default=0.4, help="length of a turn (default 0.4)")
    parser.add_argument("--dir", default="/var/tmp", help="directory for logs (default /var/tmp)")
    args = parser.parse_args()
    if args.pairs < 1 or args.secs < 0.01:
        parser.error(f"--pairs {args.pairs} --secs {args.secs}: the minimums are 1 and 0.01")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with socket.create_server(("127.0.0.1", 0)) as unused:
        port = unused.getsockname()[1]
    with tempfile.TemporaryDirectory(prefix="cairn-reads-", dir=args.dir) as directory:
        bench = Bench(args.build.resolve(), Path(directory).resolve())
        with bench.running("--shards", 4, "--links", "udp"), \
                redis(bench.directory / "redis.sock", port):
            await_reply(f"127.0.0.1:{port}", "ping", "PONG")
            gateway = await_gateways(bench, "hermes")[0]
            table = rows(bench, args.secs, gateway, f"127.0.0.1:{port}")
            for name in args.only or table:
                title, *sides = table[name]
                compare(title, sides, args.pairs)


if __name__ == "__main__":
    try:
        main()
    except OSError as error:
        sys.exit(str(error))
