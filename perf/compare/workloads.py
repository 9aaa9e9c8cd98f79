#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure how skewed keys, larger values, a large store and many clients affect a durable
three-node lab. Each ratio is the median of alternating pairs of samples."""
import argparse
import ctypes
import json
import os
import signal
import statistics
import subprocess
import sys
import time
import tomllib
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from compare import machine, on_signal
from result import Sample
from workspace import Failed, Workspace, cpu_secs

MISSED_WRITES = 1000
IDLE_CORES = 0.1  # below this CPU use, a lab has finished its background work


class Lab:
    def __init__(self, work: Workspace, args: argparse.Namespace, keys: int, name: str = "lab"):
        self.work, self.args, self.dir = work, args, work.path(name)
        self.ctl("lab", "up", "--engine", args.engine, "--shards", "4", "--keys",
                 str(keys * 5 // 4 + 200_000), "--wal-bytes", f"{max(1024, keys // 2500)}MiB")

    def ctl(self, *arguments: str) -> str:
        done = subprocess.run([self.work.ctl, *arguments], capture_output=True, text=True,
                              env={"CAIRN_LAB_DIR": self.dir}, check=False, timeout=900)
        if done.returncode != 0:
            raise Failed(f"cairnctl {' '.join(arguments)}: {done.stderr.strip()}")
        return done.stdout

    def counter(self, node: int, name: str) -> int:
        with open(os.path.join(self.dir, f"node{node}", "node.toml"), "rb") as f:
            runtime = tomllib.load(f)["node"]["runtime"]
        found = json.loads(self.ctl("api", "/v1/counters", "--socket", f"{runtime}/cairnd.sock"))
        return int(found["counters"][name])

    def dataplanes(self) -> list[int]:
        processes = json.loads(self.ctl("lab", "status", "-o", "json"))["processes"]
        return [p["PID"] for p in processes if "dataplane" in p["PROGRAM"]]

    def command(self, options: str) -> list[str]:
        return [os.path.join(self.args.build, "perf", "cairn-bench"), "run", "--target",
                f"lab:{self.dir}", "--closed", "--value", "32", "--warmup", "0.2", "--secs",
                str(self.args.secs), "-o", "json", *options.split()]

    def preload(self, keys: int) -> None:
        self.work.watch(self.command(f"--preload only --inflight 512 --keys {keys}"), [], 900)

    def run(self, options: str) -> Sample:
        return self.work.measure(self.command(options), self.dataplanes(), self.args.secs)[1]

    def wait_until_idle(self) -> None:
        pids = self.dataplanes()
        for _ in range(120):
            before = cpu_secs(pids)
            time.sleep(1)
            if cpu_secs(pids) - before < IDLE_CORES:
                return
        raise Failed("the nodes were still busy after two minutes")

    def rejoin_secs(self) -> float:
        """Restart a node that has missed some writes."""
        self.ctl("lab", "kill", "2")
        self.work.watch(self.command(f"--preload only --servers 0 --keys {MISSED_WRITES}"), [], 60)
        start = time.monotonic()
        self.ctl("lab", "start", "2", "--wait", "600s")
        return time.monotonic() - start


def show(title: str, figure: str) -> None:
    print(f"{title:58} {figure}", flush=True)


def ratio(title: str, field: str, a: tuple[Lab, str], b: tuple[Lab, str]) -> None:
    """Compare one Sample field between two loads. Both loads of a pair use the same seed."""
    pairs = [[getattr(lab.run(f"--seed {turn + 1} {options}"), field) for lab, options in (a, b)]
             for turn in range(a[0].args.turns)]
    ratios = [first / second for first, second in pairs]
    first, second = (statistics.median(column) for column in zip(*pairs))
    show(title, f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f}); "
         f"{first:,.0f} / {second:,.0f}")


def skew(work: Workspace, args: argparse.Namespace) -> Lab:
    keys = args.keys // 5
    lab = Lab(work, args, keys)
    lab.preload(keys)
    for writes in (5, 20, 50):
        load = f"--preload no --keys {keys} --inflight 512 --mix get:{100 - writes},put:{writes}"
        ratio(f"throughput, Zipf 0.99 / uniform, {writes}% writes", "rate",
              (lab, f"{load} --zipf 0.99"), (lab, load))
    for op in ("put", "incr"):
        ratio(f"{op.upper()} throughput, one key / uniform", "rate",
              (lab, f"--op {op} --keys 1"), (lab, f"--op {op}"))
    return lab


def values(work: Workspace, args: argparse.Namespace) -> Lab:
    lab = Lab(work, args, 0)
    for op in ("put", "get"):
        load = f"--op {op} --inflight 1 --keys 1000 --transport udp"
        for size in (1024, 4096):
            ratio(f"lone {op.upper()}, p50 in us, {size} / 848 bytes", "p50_us",
                  (lab, f"{load} --value {size}"), (lab, f"{load} --value 848"))
    return lab


def scan(lab: Lab) -> None:
    wanted = [f"listed/{i}" for i in range(10)]
    for key in wanted:
        lab.ctl("kv", "put", key, "value")
    before = sum(lab.counter(node, "worker.scan_requests") for node in range(3))
    start = time.monotonic()
    listed = [line.split()[0] for line in lab.ctl("kv", "list", "listed/", "-H").splitlines()]
    secs = time.monotonic() - start
    if sorted(listed) != wanted:
        raise Failed(f"the scan returned {listed}")
    lab.wait_until_idle()
    requests = sum(lab.counter(node, "worker.scan_requests") for node in range(3)) - before
    show("requests to list 10 keys by prefix", f"{requests:,} in {secs:.2f} s")


def store(work: Workspace, args: argparse.Namespace) -> Lab:
    lab, empty = Lab(work, args, args.keys), Lab(work, args, 0, "lab-empty")
    lab.preload(args.keys)
    lab.wait_until_idle()
    load = "--op put --inflight 1 --keys 1000"
    ratio(f"CPU us per lone PUT, {args.keys:,} keys / empty store", "server_us",
          (lab, load), (empty, load))
    empty.ctl("lab", "down")
    scan(lab)
    secs = lab.rejoin_secs()
    lab.wait_until_idle()
    show(f"received to rejoin after {MISSED_WRITES:,} missed writes",
         f"{lab.counter(2, 'port.rx_bytes') / 1e6:.2f} MB; serving after {secs:.1f} s")
    lab.ctl("lab", "kill", "all")
    lab.ctl("lab", "start", "all", "--wait", "600s")
    pids = lab.dataplanes()
    show("restart, CPU seconds per node and million keys",
         f"{cpu_secs(pids) / len(pids) / args.keys * 1e6:.2f}")
    lab.wait_until_idle()
    load = f"--op get --preload no --inflight 1 --warmup 0 --keys {args.keys}"
    ratio("first / second read after a restart, p50 in us", "p50_us", (lab, load), (lab, load))
    return lab


class Options(ctypes.Structure):
    """struct cairn_options, with defaults for everything but the endpoints."""
    _fields_ = [("endpoints", ctypes.c_char_p), ("defaults", ctypes.c_uint64 * 16)]


class Bytes(ctypes.Structure):
    _fields_ = [("data", ctypes.c_char_p), ("bytes", ctypes.c_size_t)]


def clients(work: Workspace, args: argparse.Namespace) -> Lab:
    lab = Lab(work, args, 0)
    library = ctypes.CDLL(os.path.join(args.build, "dataplane", "client", "libcairn.so"))
    with open(os.path.join(lab.dir, "lab.json"), encoding="utf-8") as f:
        options = Options(f"gw:{json.load(f)['gateway'][0]}".encode())

    def write_once(number: int) -> None:
        handle, result = ctypes.c_void_p(), ctypes.create_string_buffer(4096)
        key = Bytes(b"k%02d" % (number % 100), 3)
        status = (library.cairn_connect(ctypes.byref(options), ctypes.byref(handle))
                  or library.cairn_put(handle, key, key, result))
        library.cairn_close(handle)
        if status != 0:
            raise Failed(f"client {number} failed with status {status}")

    def rejoin_secs() -> float:
        lab.ctl("lab", "fault", "delay=100%,hold=1000-1000")
        secs = lab.rejoin_secs()
        lab.ctl("lab", "fault", "off")
        return secs

    before = rejoin_secs()
    with ThreadPoolExecutor(32) as pool:
        list(pool.map(write_once, range(args.clients)))
    show(f"rejoin at 1 ms delay, after {args.clients:,} clients / before",
         f"{rejoin_secs():.1f} s / {before:.1f} s")
    return lab


PARTS: dict[str, Callable[[Workspace, argparse.Namespace], Lab]] = {
    "skew": skew, "values": values, "store": store, "clients": clients}


def main() -> int:
    parser = argparse.ArgumentParser(prog="./quickstart workloads", description=__doc__)
    parser.add_argument("build", metavar="BUILD_DIR", help="supplied by quickstart")
    parser.add_argument("--engine", choices=("hermes", "raft"), default="hermes")
    parser.add_argument("--only", choices=PARTS, action="append", help="may be repeated")
    parser.add_argument("--keys", type=int, default=5_000_000,
                        help="size of the large store (default 5000000); skew uses a fifth")
    parser.add_argument("--clients", type=int, default=16_000, help="default 16000")
    parser.add_argument("--turns", type=int, default=5, help="pairs per ratio (default 5)")
    parser.add_argument("--secs", type=float, default=1, help="seconds per sample (default 1)")
    args = parser.parse_args()
    args.build = os.path.realpath(args.build)
    if args.turns < 1 or args.secs < 0.5 or args.keys < 5000:
        parser.error("the minimums are --turns 1, --secs 0.5 and --keys 5000")
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, on_signal)
    print(f"{args.engine}; {machine()}", flush=True)
    try:
        with Workspace(args.build) as work:
            for name in args.only or PARTS:
                PARTS[name](work, args).ctl("lab", "down")
    except (Failed, OSError, subprocess.SubprocessError) as e:
        print(f"workloads: FAILED: {e}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
