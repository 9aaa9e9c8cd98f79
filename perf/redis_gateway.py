#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure what durability, ordering and atomicity cost in the Redis gateway.

A three-node lab with four shards has one gateway with pipeline = "ordered" and one with "by-key".
Redis has two replicas and appendfsync always. Its unpipelined SET includes WAIT 2, so it writes to
three disks, like the Hermes engine. Its other writes do not wait for the replicas. The load uses
10,000 random keys with 64-byte values and checks every reply.

The systems take short turns in rotating order. Rates are medians in keys per second. Ratios are the
median and range of the ratios within each round.

With --contention, each load instead runs at three gateways concurrently, with the default settings.
The result is the total rate, the slowest gateway's share of it and the highest p99 latency.
"""
import argparse
import contextlib
import json
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

from local_clients import Bench


class Load(NamedTuple):
    title: str
    request: str
    connections: int
    depth: int = 1
    with_by_key: bool = False
    keys: int = 10_000
    waits: bool = False  # each pipeline to Redis ends with WAIT 2


LOADS = {
    "set": Load("SET, 64 connections", "put", 64),
    "pipeline": Load("SET, 16 connections, pipelines of 16", "put", 16, 16, True),
    "bulk": Load("SET, 1 connection, pipelines of 64", "put", 1, 64, True),
    "multi": Load("MULTI with 16 SETs, 16 connections", "multi put", 16, 16),
    "get": Load("GET, 16 connections, pipelines of 16", "get", 16, 16),
    "mget": Load("MGET of 16 keys, 16 connections", "mget", 16, 16),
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


def await_reply(address: str, command: str, wanted: str) -> None:
    host, port = address.split(":")
    for _ in range(600):
        with contextlib.suppress(OSError), socket.create_connection((host, int(port)), 2) as link:
            link.sendall(f"{command}\r\n".encode())
            if wanted in link.recv(65536).decode():
                return
        time.sleep(0.05)
    sys.exit(f"{address} did not answer '{command}' with '{wanted}'")


@contextlib.contextmanager
def redis(directory: Path, primary: str = "", program: str = "redis-server") -> Iterator[str]:
    with socket.create_server(("127.0.0.1", 0)) as unused:
        port = unused.getsockname()[1]
    command = [program, "--bind", "127.0.0.1", "--port", str(port), "--save", "",
               "--appendonly", "yes", "--appendfsync", "always", "--repl-diskless-sync-delay", "0"]
    with subprocess.Popen(command + (["--replicaof", *primary.split(":")] if primary else []),
                          cwd=tempfile.mkdtemp(dir=directory), stdout=subprocess.DEVNULL) as server:
        try:
            await_reply(f"127.0.0.1:{port}", "info replication",
                        "master_link_status:up" if primary else "role:master")
            yield f"127.0.0.1:{port}"
        finally:
            server.kill()


def await_gateways(bench: Bench, engine: str) -> list[str]:
    disks = 3 if engine == "hermes" else 2
    gateways: list[str] = json.loads((bench.directory / "lab/lab.json").read_text())["redis"]
    for gateway in gateways:
        await_reply(gateway, "info consensus", f"disks_per_write:{disks}")
        await_reply(gateway, "ping", "PONG")
    return gateways


@contextlib.contextmanager
def systems(bench: Bench, engine: str, shards: int) -> Iterator[dict[str, str]]:
    with bench.running("--engine", engine, "--shards", shards), \
            redis(bench.directory) as primary, \
            redis(bench.directory, primary), redis(bench.directory, primary):
        config = bench.directory / "lab/node1/node.toml"
        config.write_text(config.read_text().replace("[redis]", '[redis]\npipeline = "by-key"'))
        bench.lab("kill", 1)
        bench.lab("start")
        gateways = await_gateways(bench, engine)
        yield {"ordered": gateways[0], "by-key": gateways[1], "Redis": primary}


def sample(bench: Bench, load: Load, name: str, address: str, secs: float) -> float:
    kind = "gateway" if name != "Redis" else "redis-wait" if load.waits else "redis"
    result = bench.tool("kv_load", kind, address, load.request,
                        load.connections * load.depth, 64, secs / 4, secs,
                        *([load.depth] if load.depth > 1 or load.waits else []))
    return float(result["requests"]) / secs


def describe(rates: dict[str, list[float]], name: str) -> str:
    first, text = next(iter(rates)), f"{name} {statistics.median(rates[name]):,.0f}/s"
    ratios = [ours / theirs for ours, theirs in zip(rates[first], rates[name]) if theirs > 0]
    if name == first or not ratios:
        return text
    return (f"{text}, {first} / {name} {statistics.median(ratios):.2f} "
            f"({min(ratios):.2f} to {max(ratios):.2f})")


def measure(bench: Bench, load: Load, addresses: dict[str, str], rounds: int, secs: float) -> None:
    names = [name for name in addresses if name != "by-key" or load.with_by_key]
    rates: dict[str, list[float]] = {name: [] for name in names}
    for _ in range(rounds):
        for name in names:
            rates[name].append(sample(bench, load, name, addresses[name], secs))
        names.append(names.pop(0))
    print(load.title, *(describe(rates, name) for name in rates), sep="\n    ", flush=True)


def contend(bench: Bench, load: Load, gateways: list[str], rounds: int, secs: float) -> None:
    def turn(n: int) -> Any:
        return bench.tool("kv_load", "gateway", gateways[n % 3], load.request,
                          load.connections * load.depth, 64, secs / 4, secs, load.depth,
                          KV_LOAD_KEYS=str(load.keys), KV_LOAD_SEED=str(n + 1))

    with ThreadPoolExecutor(3) as pool:
        results = [list(pool.map(turn, range(3 * n, 3 * n + 3))) for n in range(rounds)]
    rates = [sum(one["requests"] for one in three) / secs for three in results]
    totals = [sum(one["requests"] for one in gateway) for gateway in zip(*results)]
    p99_us = max(one["p99_us"] for three in results for one in three)
    print(f"{load.title}\n    {statistics.median(rates):,.0f}/s ({min(rates):,.0f} to "
          f"{max(rates):,.0f}), slowest gateway {min(totals) / max(sum(totals), 1):.0%}, "
          f"p99 {p99_us / 1000:,.0f} ms", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=Path, help="build directory, such as .build/release")
    parser.add_argument("--engine", choices=("hermes", "raft"), default="hermes")
    parser.add_argument("--shards", type=int, default=4, help="default 4")
    parser.add_argument("--contention", choices=("hermes", "raft"),
                        help="write the same keys through three gateways, with this engine")
    parser.add_argument("--only", choices=LOADS | CONTENDED_LOADS, action="append",
                        help="may be repeated")
    parser.add_argument("--rounds", type=int, default=5, help="turns per system (default 5)")
    parser.add_argument("--secs", type=float, default=0.4, help="length of a turn (default 0.4)")
    parser.add_argument("--dir", default="/var/tmp", help="directory for logs (default /var/tmp)")
    args = parser.parse_args()
    if args.rounds < 1 or args.secs < 0.01:
        parser.error(f"--rounds {args.rounds} --secs {args.secs}: the minimums are 1 and 0.01")
    loads = CONTENDED_LOADS if args.contention else LOADS
    for name in set(args.only or ()) - set(loads):
        parser.error(f"--only {name}: {'omit' if args.contention else 'add'} --contention")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with tempfile.TemporaryDirectory(prefix="cairn-gateway-", dir=args.dir) as directory:
        bench = Bench(args.build.resolve(), Path(directory).resolve())
        if args.contention:
            with bench.running("--engine", args.contention, "--shards", args.shards):
                gateways = await_gateways(bench, args.contention)
                for name in args.only or loads:
                    contend(bench, loads[name], gateways, args.rounds, args.secs)
            return
        with systems(bench, args.engine, args.shards) as addresses:
            for name in args.only or loads:
                measure(bench, loads[name], addresses, args.rounds, args.secs)


if __name__ == "__main__":
    try:
        main()
    except OSError as error:
        sys.exit(str(error))
