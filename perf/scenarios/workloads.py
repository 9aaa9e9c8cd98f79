#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure how skewed keys, larger values, a large store and many clients affect a durable
three-node lab. Each ratio is the median of alternating pairs of samples."""
import argparse
import ctypes
import itertools
import json
import statistics
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from benchlib import command, servers
from benchlib.rounds import interleave, ratios, spread
from benchlib.workspace import Failed, Sample, Workspace, cpu_secs
from harness import libcairn

MISSED_WRITES = 1000
IDLE_CORES = 0.1  # below this CPU use, a lab has finished its background work


class Lab(servers.Lab):
    def __init__(self, work: Workspace, args: argparse.Namespace, keys: int) -> None:
        super().__init__(work, "--engine", args.engine, "--shards", 4, "--keys",
                         keys * 5 // 4 + 200_000, "--wal-bytes", f"{max(1024, keys // 2500)}MiB")
        self.args = args

    def counter(self, node: int, name: str) -> int:
        found = self.ctl("api", "/v1/counters", "--socket", self.description["control"][node])
        return int(json.loads(found)["counters"][name])

    def command(self, options: str) -> list[str]:
        return self.bench("run", f"--closed --value 32 --warmup 0.2 --secs {self.args.secs} "
                          + options)

    def preload(self, keys: int) -> None:
        self.work.watch(self.command(f"--preload only --inflight 512 --keys {keys}"), [], 900)

    def run(self, options: str) -> Sample:
        pids = list(self.dataplanes().values())
        return self.work.measure(self.command(options), pids, self.args.secs)[1]

    def wait_until_idle(self) -> None:
        pids = list(self.dataplanes().values())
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
        self.start(2)
        return time.monotonic() - start


def show(title: str, figure: str) -> None:
    print(f"{title:58} {figure}", flush=True)


def ratio(title: str, field: str, a: tuple[Lab, str], b: tuple[Lab, str]) -> None:
    """Compare one Sample field between two loads. Both loads of a pair use the same seed."""
    def turn(lab: Lab, options: str) -> Callable[[], float]:
        seeds = itertools.count(1)
        return lambda: float(getattr(lab.run(f"--seed {next(seeds)} {options}"), field))

    show_pairs(title, *interleave([turn(*a), turn(*b)], a[0].args.rounds))


def show_pairs(title: str, first: list[float], second: list[float]) -> None:
    show(title, f"{spread(ratios(first, second))}; {statistics.median(first):,.0f} / "
         f"{statistics.median(second):,.0f}")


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
    lab, empty = Lab(work, args, args.keys), Lab(work, args, 0)
    lab.preload(args.keys)
    lab.wait_until_idle()
    load = "--op put --inflight 1 --keys 1000"
    ratio(f"CPU us per lone PUT, {args.keys:,} keys / empty store", "server_us",
          (lab, load), (empty, load))
    empty.stop()
    scan(lab)
    secs = lab.rejoin_secs()
    lab.wait_until_idle()
    show(f"received to rejoin after {MISSED_WRITES:,} missed writes",
         f"{lab.counter(2, 'port.rx_bytes') / 1e6:.2f} MB; serving after {secs:.1f} s")
    lab.ctl("lab", "kill", "all")
    lab.start()
    pids = list(lab.dataplanes().values())
    show("restart, CPU seconds per node and million keys",
         f"{cpu_secs(pids) / len(pids) / args.keys * 1e6:.2f}")
    lab.wait_until_idle()
    load = f"--op get --preload no --inflight 1 --warmup 0 --keys {args.keys}"
    times = [lab.run(f"--seed {n // 2 + 1} {load}").p50_us for n in range(2 * args.rounds)]
    show_pairs("first / second read after a restart, p50 in us", times[::2], times[1::2])
    return lab


def clients(work: Workspace, args: argparse.Namespace) -> Lab:
    lab = Lab(work, args, 0)
    library = libcairn.library(args.build)
    options = libcairn.Options(lab.endpoints().split(",")[0].encode())

    def write_once(number: int) -> None:
        handle, key = ctypes.c_void_p(), libcairn.Key(b"k%02d" % (number % 100), 3)
        status = (library.cairn_connect(options, handle)
                  or library.cairn_put(handle, key, key, libcairn.Outcome()))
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


def main() -> None:
    parser = command.parser(__doc__, 5, 1, 0.3, "workloads")
    parser.add_argument("--engine", choices=servers.DISKS, default="hermes")
    parser.add_argument("--only", choices=PARTS, action="append", help="may be repeated")
    parser.add_argument("--keys", type=command.at_least(5000), default=5_000_000,
                        help="size of the large store (default 5000000); skew uses a fifth")
    parser.add_argument("--clients", type=command.at_least(1), default=16_000, help="default 16000")
    args = parser.parse_args()
    print(f"{args.engine}; {command.machine()}", flush=True)
    with Workspace(args.build, args.dir) as work:
        for name in args.only or PARTS:
            PARTS[name](work, args).stop()


if __name__ == "__main__":
    command.execute(main)
