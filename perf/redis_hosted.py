#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure a hosted database in a three-node lab with four shards.

  rates     Compare it with the same server program, run with two replicas and appendfsync always.
            Each pipeline of writes to that server ends with WAIT 2, so both systems write to three
            disks. The systems take short turns in alternating order, with 64-byte values, and every
            reply is checked. Ratios are the median and range of the ratios within each round.

  takeover  Fill it with 1,000-byte values, and report each node's memory. Then hand it over, kill
            its host and kill its node. A client increments a counter, and tries the next node after
            an error. The result is the longest time between two acknowledged increments.
            With 1 GiB of data, the lab needs about 18 GiB of RAM and 20 GiB of disk space.
"""
import argparse
import contextlib
import itertools
import json
import re
import shutil
import signal
import socket
import statistics
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from local_clients import Bench
from redis_gateway import Load, await_gateways, measure, redis

MIB = 1 << 20
LOADS = {
    "pipeline": Load("SET, 16 connections, pipelines of 16", "put", 16, 16, waits=True),
    "queue": Load("LPUSH and RPOP, 64 connections", "queue", 64, waits=True),
    "set": Load("SET, 64 connections", "put", 64, waits=True),
    "get": Load("GET, 64 connections", "get", 64),
    "get-pipeline": Load("GET, 16 connections, pipelines of 16", "get", 16, 16),
}


class Database:
    def __init__(self, bench: Bench, gateways: list[str], budget_mib: int) -> None:
        with socket.create_server(("", 0)) as unused:
            port = unused.getsockname()[1]
        self.bench, self.addresses = bench, [(g.partition(":")[0], port) for g in gateways]
        bench.ctl("hosted", "create", "bench", "--port", port, "--memory", f"{budget_mib}MiB")

    def status(self) -> Any:
        return json.loads(self.bench.ctl("hosted", "status", "bench", "-o", "json"))

    def settle(self) -> int:
        """Waits for an owner and two standbys that are up to date. Returns the owner."""
        for _ in range(1200):
            with contextlib.suppress(SystemExit):  # the status is an error while a node is down
                status = self.status()
                if len(status["standbys"] or ()) == 2 and all(
                        node.get("healthy") for node in status["nodes"]):
                    return int(status["owner"])
            time.sleep(0.5)
        sys.exit(f"the standbys did not become ready: {self.status()}")

    def count_keys(self) -> int:
        with socket.create_connection(self.addresses[self.settle()]) as link:
            link.sendall(b"DBSIZE\r\n")
            return int(link.recv(64)[1:])


@contextlib.contextmanager
def hosted(bench: Bench, engine: str, program: str, budget_mib: int) -> Iterator[Database]:
    """The nodes are just large enough for the database's reservation."""
    reserved_mib = int(3.6 * budget_mib) + 7
    with bench.running("--engine", engine, "--shards", 4, "--wait", "600s", "--wal-bytes",
                       f"{int(reserved_mib / 0.6) + 128}MiB"):
        bench.lab("kill", "all")
        for config in bench.directory.glob("lab/node*/node.toml"):
            text = re.sub(r"keys_max = \d+\nvalue_bytes = \d+",
                          f"keys_max = {1200 * budget_mib + 100_000}\n"
                          f"value_bytes = {(int(reserved_mib / 0.9) + 32) * MIB}",
                          config.read_text())
            config.write_text(f'{text}\n[hosted]\nserver = "{program}"\n')
        bench.lab("start", "all", "--wait", "600s")
        yield Database(bench, await_gateways(bench, engine), budget_mib)


def rates(bench: Bench, program: str, args: argparse.Namespace) -> None:
    with hosted(bench, args.engine, program, 64) as database, \
            redis(bench.directory, "", program) as primary, \
            redis(bench.directory, primary, program), redis(bench.directory, primary, program):
        host, port = database.addresses[database.settle()]
        print(database.status()["nodes"][0]["server"])
        for name in args.only or LOADS:
            measure(bench, LOADS[name], {"hosted": f"{host}:{port}", "Redis": primary},
                    args.rounds, args.secs)


def fill(database: Database, data_mib: int) -> int:
    """Adds incompressible values until the server uses that much memory. Returns their number."""
    keys, command = 0, b"*3\r\n$3\r\nSET\r\n$12\r\nkey:%08d\r\n$1000\r\n%s\r\n"
    with socket.create_connection(database.addresses[database.settle()]) as link, \
            link.makefile("rb") as replies, open("/dev/urandom", "rb") as source:
        while True:
            link.sendall(b"".join(command % (keys + n, source.read(1000)) for n in range(1000)) +
                         b"INFO memory\r\n")
            keys += 1000
            if (reply := replies.read(5000)) != b"+OK\r\n" * 1000:
                sys.exit(f"a write failed: {reply.replace(b'+OK', b'').strip()[:200]!r}")
            info = replies.read(int(replies.readline()[1:]) + 2)
            used, buffers = (int(re.findall(name + rb":(\d+)", info)[0])
                             for name in (b"used_memory", b"mem_not_counted_for_evict"))
            if used - buffers >= data_mib * MIB:
                return keys


def resident_mib(pid: int) -> int:
    return int(re.findall(r"VmRSS:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) // 1024


def report_memory(database: Database, keys: int) -> None:
    owner, status = database.settle(), database.status()
    processes = json.loads(database.bench.lab("status", "-o", "json"))["processes"]
    own = status["nodes"][owner]
    print(f"{own['server']}: {keys:,} keys in {own['memory_bytes'] // MIB:,} MiB, with a budget of "
          f"{status['memory_bytes_max'] // MIB:,} MiB\n    each store reserves "
          f"{status['reserved_bytes'] // MIB:,} MiB, and holds a snapshot of "
          f"{own['snapshot_bytes'] // MIB:,} MiB and a log of {own['log_bytes'] // MIB:,} MiB")
    for node in status["nodes"]:
        dataplane = next(row["PID"] for row in processes
                         if (row["PROGRAM"], row.get("NODE")) == ("cairn-dataplane", node["node"]))
        parts = [resident_mib(pid) for pid in (dataplane, node["server_pid"], node["pid"])]
        print("    {}: {:,} MiB resident (dataplane {:,}, server {:,}, host {:,})".format(
            node["role"], sum(parts), *parts), flush=True)


def longest_gap(database: Database, fault: Callable[[int], object]) -> float:
    """Returns the longest pause between writes, from before the fault to 1 s after the takeover."""
    owner, is_writing = database.settle(), threading.Event()

    def write() -> float:
        times: list[float] = []
        count, end = 0, time.monotonic() + 120
        for node in itertools.cycle(range(3)):
            with contextlib.suppress(OSError), \
                    socket.create_connection(database.addresses[node], 60) as link, \
                    link.makefile("rb") as replies:
                while time.monotonic() < end:
                    link.sendall(b"*2\r\n$4\r\nINCR\r\n$7\r\ncounter\r\n")
                    if not (reply := replies.readline()):
                        break
                    if reply[:1] != b":" or int(reply[1:]) <= count:
                        sys.exit(f"the increment after {count} returned {reply!r}")
                    count = int(reply[1:])
                    times.append(time.monotonic())
                    end = end if node == owner else min(end, times[-1] + 1)
                    is_writing.set()
                    time.sleep(0.002)
                else:
                    if node != owner:
                        return max(b - a for a, b in itertools.pairwise(times))
            if time.monotonic() >= end:
                break
            time.sleep(0.002)
        sys.exit(f"no other node took over from node {owner}")

    with ThreadPoolExecutor(1) as pool:
        gap = pool.submit(write)
        if is_writing.wait(60):
            fault(owner)
        return gap.result()


def takeover(bench: Bench, program: str, args: argparse.Namespace) -> None:
    faults: dict[str, Callable[[int], object]] = {
        "planned handover": lambda _: bench.ctl("hosted", "handover", "bench"),
        "host killed": lambda node: bench.lab("kill", node, "--only", "hosted"),
        "node killed": lambda node: bench.lab("kill", node),
    }
    with hosted(bench, args.engine, program, args.mib + args.mib // 32 + 16) as database:
        keys = fill(database, args.mib)
        report_memory(database, keys)
        for name, fault in faults.items():
            gaps, recoveries = [], []
            for _ in range(args.rounds):
                gaps.append(longest_gap(database, fault))
                began = time.monotonic()
                bench.lab("start", "all", "--wait", "600s")
                if (found := database.count_keys()) != keys + 1:
                    sys.exit(f"{name}: {found} keys instead of {keys + 1}")
                recoveries.append(time.monotonic() - began)
            print(f"{name}: writes paused for {statistics.median(gaps):.3f} s ({min(gaps):.3f} to "
                  f"{max(gaps):.3f}), two standbys again after "
                  f"{statistics.median(recoveries):.0f} s", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=Path, help="build directory, such as .build/release")
    parser.add_argument("measurement", choices=("rates", "takeover"))
    parser.add_argument("--engine", choices=("hermes", "raft"), default="hermes")
    parser.add_argument("--server", default="redis-server",
                        help="the server program (default redis-server)")
    parser.add_argument("--only", choices=LOADS, action="append", help="may be repeated")
    parser.add_argument("--rounds", type=int, default=5,
                        help="turns per system, or faults of each kind (default 5)")
    parser.add_argument("--secs", type=float, default=0.4, help="length of a turn (default 0.4)")
    parser.add_argument("--mib", type=int, default=1024, help="data for takeover (default 1024)")
    parser.add_argument("--dir", default="/var/tmp", help="directory for logs (default /var/tmp)")
    args = parser.parse_args()
    if args.rounds < 1 or args.secs < 0.01 or args.mib < 1:
        parser.error(f"--rounds {args.rounds} --secs {args.secs} --mib {args.mib}: the minimums "
                     "are 1, 0.01 and 1")
    if not (program := shutil.which(args.server)):
        parser.error(f"--server {args.server}: not found; install it, or pass its path")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with tempfile.TemporaryDirectory(prefix="cairn-hosted-", dir=args.dir) as directory:
        bench = Bench(args.build.resolve(), Path(directory).resolve())
        (rates if args.measurement == "rates" else takeover)(
            bench, str(Path(program).absolute()), args)


if __name__ == "__main__":
    try:
        main()
    except OSError as error:
        sys.exit(str(error))
