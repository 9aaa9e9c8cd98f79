#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure what durability, ordering and atomicity cost in the Redis gateway.

A three-node Hermes lab has one gateway with pipeline = "ordered" and one with "by-key". Redis has
two replicas and appendfsync always. Its unpipelined SET includes WAIT 2, so both systems write to
three disks. Its other writes do not wait for the replicas. The load uses 10,000 random keys with
64-byte values and checks every reply.

The systems take short turns in rotating order. Rates are medians in keys per second. Ratios are the
median and range of the ratios within each round.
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
from pathlib import Path
from typing import NamedTuple

from local_clients import Bench


class Load(NamedTuple):
    title: str
    request: str
    connections: int
    depth: int = 1
    with_by_key: bool = False


LOADS = {
    "set": Load("SET, 64 connections", "put", 64),
    "pipeline": Load("SET, 16 connections, pipelines of 16", "put", 16, 16, True),
    "bulk": Load("SET, 1 connection, pipelines of 64", "put", 1, 64, True),
    "multi": Load("MULTI with 16 SETs, 16 connections", "multi put", 16, 16),
    "get": Load("GET, 16 connections, pipelines of 16", "get", 16, 16),
    "mget": Load("MGET of 16 keys, 16 connections", "mget", 16, 16),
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
def redis(directory: Path, primary: str = "") -> Iterator[str]:
    with socket.create_server(("127.0.0.1", 0)) as unused:
        port = unused.getsockname()[1]
    command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", "",
               "--appendonly", "yes", "--appendfsync", "always", "--repl-diskless-sync-delay", "0"]
    with subprocess.Popen(command + (["--replicaof", *primary.split(":")] if primary else []),
                          cwd=tempfile.mkdtemp(dir=directory), stdout=subprocess.DEVNULL) as server:
        try:
            await_reply(f"127.0.0.1:{port}", "info replication",
                        "master_link_status:up" if primary else "role:master")
            yield f"127.0.0.1:{port}"
        finally:
            server.kill()


@contextlib.contextmanager
def systems(bench: Bench) -> Iterator[dict[str, str]]:
    with bench.running(), redis(bench.directory) as primary, \
            redis(bench.directory, primary), redis(bench.directory, primary):
        config = bench.directory / "lab/node1/node.toml"
        config.write_text(config.read_text().replace("[redis]", '[redis]\npipeline = "by-key"'))
        bench.lab("kill", 1)
        bench.lab("start")
        gateways = json.loads((bench.directory / "lab/lab.json").read_text())["redis"]
        for gateway in gateways:
            await_reply(gateway, "info consensus", "disks_per_write:3")
            await_reply(gateway, "ping", "PONG")
        yield {"ordered": gateways[0], "by-key": gateways[1], "Redis": primary}


def sample(bench: Bench, load: Load, name: str, address: str, secs: float) -> float:
    result = bench.tool("kv_load", "redis" if name == "Redis" else "gateway", address, load.request,
                        load.connections * load.depth, 64, secs / 4, secs,
                        *([load.depth] if load.depth > 1 else []))
    return float(result["requests"]) / secs


def describe(rates: dict[str, list[float]], name: str) -> str:
    text = f"{name} {statistics.median(rates[name]):,.0f}/s"
    ratios = [ours / theirs for ours, theirs in zip(rates["ordered"], rates[name]) if theirs > 0]
    if name == "ordered" or not ratios:
        return text
    return (f"{text}, ordered / {name} {statistics.median(ratios):.2f} "
            f"({min(ratios):.2f} to {max(ratios):.2f})")


def measure(bench: Bench, load: Load, addresses: dict[str, str], rounds: int, secs: float) -> None:
    names = [name for name in addresses if name != "by-key" or load.with_by_key]
    rates: dict[str, list[float]] = {name: [] for name in names}
    for _ in range(rounds):
        for name in names:
            rates[name].append(sample(bench, load, name, addresses[name], secs))
        names.append(names.pop(0))
    print(load.title, *(describe(rates, name) for name in rates), sep="\n    ", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=Path, help="build directory, such as .build/release")
    parser.add_argument("--only", choices=LOADS, action="append", help="may be repeated")
    parser.add_argument("--rounds", type=int, default=5, help="turns per system (default 5)")
    parser.add_argument("--secs", type=float, default=0.4, help="length of a turn (default 0.4)")
    parser.add_argument("--dir", default="/var/tmp", help="directory for logs (default /var/tmp)")
    args = parser.parse_args()
    if args.rounds < 1 or args.secs < 0.01:
        parser.error(f"--rounds {args.rounds} --secs {args.secs}: the minimums are 1 and 0.01")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with tempfile.TemporaryDirectory(prefix="cairn-gateway-", dir=args.dir) as directory:
        bench = Bench(args.build.resolve(), Path(directory).resolve())
        with systems(bench) as addresses:
            for name in args.only or LOADS:
                measure(bench, LOADS[name], addresses, args.rounds, args.secs)


if __name__ == "__main__":
    try:
        main()
    except OSError as error:
        sys.exit(str(error))
