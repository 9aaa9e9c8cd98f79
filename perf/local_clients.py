#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compare a client of a lab on this machine with a baseline.

  put   p50 of a lone durable PUT in a three-node mesh / the kernel-UDP baseline (udp_floor)
  get   p50 of a lone GET of one key with client and worker polling / Redis on a UNIX socket
  cpu   client CPU time per GET with 64 in flight, shared memory / UDP without GSO
  gso   client CPU time per 800-byte PUT with 64 in flight, UDP with / without GSO
  tmpfs p50 of a lone PUT in a mesh whose logs are on tmpfs / the same with the --baseline build

  shards-put, shards-get
        throughput with 64 in flight on veth, authenticated, four shards / one shard (needs root)
  gateway-get, gateway-pipeline, gateway-mget
        redis-benchmark's throughput over TCP, the gateway of a three-node lab / plain Redis

The speed of a machine and its disk drifts, so the two sides take short turns in alternating order.
The result is the median of the ratios within each pair of turns.
"""
import argparse
import contextlib
import functools
import json
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from socket import create_server
from typing import Any

Turn = Callable[[], float]
Sides = Iterator[tuple[Turn, Turn]]

KEY = " key:__rand_int__"
GATEWAY_LOADS = {
    "gateway-get": "-c 64 -n 25000 get" + KEY,
    "gateway-pipeline": "-c 16 -P 64 -n 256000 get" + KEY,
    "gateway-mget": "-c 16 -n 4000 mget" + KEY * 100,
}


def run(*command: object, **env: str) -> str:
    done = subprocess.run([str(word) for word in command], env=os.environ | env, text=True,
                          capture_output=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{' '.join(done.args)} failed:\n{done.stderr}")
    return done.stdout


class Bench:
    def __init__(self, build: Path, directory: Path) -> None:
        self.build, self.directory = build, directory
        self.enter: list[str] = []  # the prefix that runs a command in the lab's network namespace

    def lab(self, *args: object) -> str:
        return self.ctl("lab", *args)

    def ctl(self, *args: object) -> str:
        return run(*self.enter, self.build / "mgmt/cairnctl", *args,
                   "--dir", self.directory / "lab")

    @contextlib.contextmanager
    def running(self, *args: object) -> Iterator[None]:
        self.lab("up", *args)
        try:
            yield
        finally:
            self.lab("down")

    def tool(self, name: str, *args: object, **env: str) -> Any:
        return json.loads(run(*self.enter, self.build / "perf" / name, *args, **env))

    def client(self, field: str, options: str, transport: str = "auto", gso: str = "off") -> float:
        result = self.tool("cairn-bench", "client", "--target", f"lab:{self.directory}/lab",
                           "--servers", "any", "-o", "json", *options.split(),
                           CAIRN_TRANSPORT=transport, CAIRN_GSO=gso)
        if transport == "auto" and result["sent_shm"] < 0.9 * result["sent"]:
            print("warning: a turn ran partly over UDP", file=sys.stderr)
        return float(result[field])


@contextlib.contextmanager
def put(bench: Bench) -> Sides:
    with bench.running("--links", "mesh"):
        yield (lambda: bench.client("p50_us", "--op put --inflight 1 --keys 100 --warmup 100 "
                                    "--requests 600"),
               lambda: float(bench.tool("udp_floor", bench.directory, 1, 64, 0.07, 0.2)["p50_us"]))


@contextlib.contextmanager
def tmpfs(baseline: Path, bench: Bench) -> Sides:
    options = "--op put --inflight 1 --keys 100 --warmup 500 --requests 3000"
    with contextlib.ExitStack() as stack:
        turns = []
        for build in bench.build, baseline:
            directory = tempfile.TemporaryDirectory(prefix="cairn-local-", dir="/dev/shm")
            side = Bench(build, Path(stack.enter_context(directory)))
            stack.enter_context(side.running("--links", "mesh", "--wal-bytes", "64MiB"))
            turns.append(functools.partial(side.client, "p50_us", options))
        yield turns[0], turns[1]


@contextlib.contextmanager
def veth_lab(bench: Bench, shard_count: int, op: str) -> Iterator[Turn]:
    """All veth labs use the same addresses, so each gets its own network namespace."""
    side = Bench(bench.build, bench.directory / str(shard_count))
    key = side.directory / "bench.key"

    def rate() -> float:
        result = side.tool("cairn-bench", "run", "--target", f"lab:{side.directory}/lab",
                           "--transport", "udp", "--closed", "--inflight", 64, "--op", op,
                           "--warmup", 0.2, "--secs", 0.3, "-o", "json", CAIRN_KEY=str(key))
        return float(result["all"]["count"] * 1e9 / (result["end_ns"] - result["begin_ns"]))

    side.directory.mkdir()
    with subprocess.Popen(["unshare", "--net", "sh", "-c", "ip link set lo up && echo && exec cat"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        if not holder.stdout or not holder.stdout.readline():
            sys.exit("cannot create a network namespace; run as root")
        side.enter = ["nsenter", f"--net=/proc/{holder.pid}/ns/net"]
        with side.running("--links", "veth", "--shards", shard_count, "--wal-bytes", "512MiB"):
            side.ctl("client", "add", "bench", "--read", "", "--write", "", "--out", key)
            yield rate


@contextlib.contextmanager
def shards(op: str, bench: Bench) -> Sides:
    with veth_lab(bench, 4, op) as four, veth_lab(bench, 1, op) as one:
        yield four, one


@contextlib.contextmanager
def redis(socket: Path, port: int = 0) -> Iterator[None]:
    with subprocess.Popen(["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", "",
                           "--unixsocket", socket],
                          cwd=socket.parent, stdout=subprocess.DEVNULL) as server:
        try:
            while not socket.exists() and server.poll() is None:
                time.sleep(0.01)
            yield
        finally:
            server.terminate()


@contextlib.contextmanager
def get(bench: Bench) -> Sides:
    socket, config = bench.directory / "redis.sock", bench.directory / "lab/node0/node.toml"
    cores = os.sched_getaffinity(0)
    if len(cores) < 2:
        sys.exit("get needs two cores; select other comparisons with --only")

    def polling() -> float:
        for thread in os.listdir(f"/proc/{node}/task"):
            os.sched_setaffinity(int(thread), {max(cores)})
        os.sched_setaffinity(0, cores - {max(cores)})
        try:
            return bench.client("p50_us", "--inflight 1 --wait poll --keys 1 --warmup 60k "
                                "--requests 50k")
        finally:
            os.sched_setaffinity(0, cores)

    def baseline() -> float:
        os.kill(node, signal.SIGSTOP)  # the polling worker must not take a core from Redis
        try:
            result = bench.tool("kv_load", "redis", socket, "hot get", 1, 64, 0.02, 0.1, 1)
            return float(result["p50_us"])
        finally:
            os.kill(node, signal.SIGCONT)

    # `--idle spin` would make the switch occupy a core too.
    with bench.running("--nodes", 1, "--idle", "wait"), redis(socket):
        bench.lab("kill", 0)
        config.write_text(config.read_text().replace('idle = "wait"', 'idle = "spin"'))
        bench.lab("start")
        node = next(row["PID"] for row in json.loads(bench.lab("status", "-o", "json"))["processes"]
                    if row["PROGRAM"] == "cairn-dataplane")
        yield polling, baseline


@contextlib.contextmanager
def cpu(bench: Bench) -> Sides:
    options = "--inflight 64 --keys 1000 --warmup 100k --requests 200k"
    with bench.running():
        yield (lambda: bench.client("cpu_us", options),
               lambda: bench.client("cpu_us", options, "udp"))


@contextlib.contextmanager
def gso(bench: Bench) -> Sides:
    options = "--op put --value 800 --inflight 64 --keys 1000 --warmup 0 --requests 3000"
    with bench.running():
        yield (lambda: bench.client("cpu_us", options, "udp", "on"),
               lambda: bench.client("cpu_us", options, "udp", "off"))


def redis_benchmark(address: str, options: str) -> float:
    host, port = address.split(":")
    report = run("redis-benchmark", "-h", host, "-p", port, "--csv", "-r", 10000, *options.split())
    return float(report.splitlines()[-1].split(",")[1].strip('"'))


@contextlib.contextmanager
def gateway(options: str, bench: Bench) -> Sides:
    with create_server(("127.0.0.1", 0)) as unused:
        port = unused.getsockname()[1]
    with bench.running(), redis(bench.directory / "redis.sock", port):
        ours = json.loads((bench.directory / "lab/lab.json").read_text())["redis"][0]
        baseline = f"127.0.0.1:{port}"
        for address in ours, baseline:
            redis_benchmark(address, "-c 4 -P 64 -n 60000 -d 64 -t set")
            redis_benchmark(address, options)
        yield lambda: redis_benchmark(ours, options), lambda: redis_benchmark(baseline, options)


def compare(name: str, sides: tuple[Turn, Turn], pairs: int) -> None:
    samples: tuple[list[float], list[float]] = [], []
    for pair in range(pairs):
        for side in pair % 2, 1 - pair % 2:
            samples[side].append(sides[side]())
    ratios = [ours / baseline for ours, baseline in zip(*samples)]
    unit = "requests/s" if name.startswith(("gateway-", "shards-")) else "us"
    print(f"{name}: {statistics.median(samples[0]):.2f} {unit}, "
          f"baseline {statistics.median(samples[1]):.2f} {unit}, "
          f"ratio {statistics.median(ratios):.2f} "
          f"({min(ratios):.2f} to {max(ratios):.2f}, {pairs} pairs)", flush=True)


def main() -> None:
    rows: dict[str, Callable[[Bench], contextlib.AbstractContextManager[tuple[Turn, Turn]]]]
    rows = {"put": put, "get": get, "cpu": cpu, "gso": gso}
    rows |= {name: functools.partial(gateway, load) for name, load in GATEWAY_LOADS.items()}
    rows |= {f"shards-{op}": functools.partial(shards, op) for op in ("put", "get")}
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=Path, help="build directory, such as .build/release")
    parser.add_argument("--only", choices=[*rows, "tmpfs"], action="append",
                        help="may be repeated")
    parser.add_argument("--baseline", type=Path, help="another build directory, for tmpfs")
    parser.add_argument("--pairs", type=int, default=11, help="pairs of turns (default 11)")
    parser.add_argument("--dir", default="/var/tmp", help="directory for logs (default /var/tmp)")
    args = parser.parse_args()
    if args.pairs < 1:
        parser.error(f"--pairs {args.pairs}: must be at least 1")
    if args.baseline:
        rows["tmpfs"] = functools.partial(tmpfs, args.baseline.resolve())
    elif "tmpfs" in (args.only or []):
        parser.error("--only tmpfs: name the build to compare with in --baseline")
    if os.geteuid() != 0 and not args.only:
        print("skipping shards-put and shards-get, which need root", file=sys.stderr)
        del rows["shards-put"], rows["shards-get"]
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    for name in args.only or rows:
        with tempfile.TemporaryDirectory(prefix="cairn-local-", dir=args.dir) as directory:
            with rows[name](Bench(args.build.resolve(), Path(directory).resolve())) as sides:
                compare(name, sides, args.pairs)


if __name__ == "__main__":
    try:
        main()
    except OSError as error:
        sys.exit(str(error))
