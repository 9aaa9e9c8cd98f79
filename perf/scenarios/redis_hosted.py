#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure a hosted database in a three-node lab with four shards.

  rates     Compare it with the same server program, run with two replicas and appendfsync always.
            Each pipeline of writes to that server ends with a WAIT, so both systems write to
            equally many disks. The systems take short turns, with 64-byte values, and every reply
            is checked. Ratios are the median and range of the ratios within each round.

  takeover  Fill it with 1,000-byte values. Then hand it over, kill its host and kill its node.
            A client increments a counter, and tries the next node after an error. The result is
            the longest time between two acknowledged increments.
            With 1 GiB of data, the lab needs about 10 GiB of RAM and 30 GiB of disk space.

  memory    Fill it likewise on a single node, and overwrite all values four times. Report the
            resident memory of all of the node's processes. Then kill the node and restart it.
"""
import argparse
import contextlib
import functools
import itertools
import re
import socket
import statistics
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from benchlib import command
from benchlib.rounds import compare, spread
from benchlib.servers import DISKS, Lab, Redis, kv_load, program
from benchlib.workspace import Failed, Workspace
from harness.ports import free_port

MIB = 1 << 20
LOADS = {  # title, request, connections and pipeline depth
    "pipeline": ("SET, 16 connections, pipelines of 16", "put", 16, 16),
    "queue": ("LPUSH and RPOP, 64 connections", "queue", 64, 1),
    "set": ("SET, 64 connections", "put", 64, 1),
    "get": ("GET, 64 connections", "get", 64, 1),
    "get-pipeline": ("GET, 16 connections, pipelines of 16", "get", 16, 16),
}


class Database:
    def __init__(self, lab: Lab, budget_mib: int, *options: str) -> None:
        port = free_port()
        self.lab, self.addresses = lab, [(g.partition(":")[0], port) for g in lab.gateways]
        lab.ctl("hosted", "create", "bench", "--port", port, "--memory", f"{budget_mib}MiB",
                *options)

    def status(self) -> Any:
        return self.lab.json("hosted", "status", "bench")

    def settle(self) -> int:
        """Waits for an owner and all standbys that are up to date. Returns the owner."""
        for _ in range(1200):
            with contextlib.suppress(Failed):  # the status is an error while a node is down
                status = self.status()
                if len(status["standbys"] or ()) == len(self.addresses) - 1 and all(
                        node.get("healthy") for node in status["nodes"]):
                    return int(status["owner"])
            time.sleep(0.5)
        raise Failed(f"the standbys did not become ready: {self.status()}")

    def count_keys(self) -> int:
        with socket.create_connection(self.addresses[self.settle()]) as link:
            link.sendall(b"DBSIZE\r\n")
            return int(link.recv(64)[1:])


@contextlib.contextmanager
def hosted(work: Workspace, args: argparse.Namespace, budget_mib: int) -> Iterator[Database]:
    """The nodes are large enough for the database's reservation in any release."""
    reserved_mib, server = int(3.6 * budget_mib) + 7, program(args.server)
    nodes = 1 if args.measurement == "memory" else 3
    with Lab(work, "--engine", args.engine, "--shards", 4, "--nodes", nodes, "--wait", "600s",
             "--wal-bytes", f"{int(reserved_mib / 0.6) + 128}MiB") as lab:
        lab.reconfigure(lambda _, text: re.sub(
            r"keys_max = \d+\nvalue_bytes = \d+", f"keys_max = {1200 * budget_mib + 100_000}\n"
            f"value_bytes = {(int(reserved_mib / 0.9) + 32) * MIB}",
            text) + f'\n[hosted]\nserver = "{server}"\n')
        if nodes > 1:
            lab.await_gateways()
        yield Database(lab, budget_mib, *(("--log", args.log) if args.log else ()))


def rates(work: Workspace, args: argparse.Namespace) -> None:
    with hosted(work, args, 64) as database, Redis(work, durable=True, name=args.server) as redis:
        host, port = database.addresses[database.settle()]
        print(redis.version)
        for name in args.only or LOADS:
            title, request, connections, depth = LOADS[name]
            shape = request, connections, depth, args.secs / 4, args.secs
            compare(f"hosted / on its own: {title}",
                    functools.partial(work.rate, kv_load(work, "redis", f"{host}:{port}", *shape)),
                    functools.partial(work.rate, redis.kv_load(*shape, DISKS[args.engine])),
                    args.rounds)


def fill(database: Database, data_mib: int, keys_min: int = 0) -> int:
    """Writes incompressible values until both amounts are reached. Returns their number."""
    keys, request = 0, b"*3\r\n$3\r\nSET\r\n$12\r\nkey:%08d\r\n$1000\r\n%s\r\n"
    with socket.create_connection(database.addresses[database.settle()]) as link, \
            link.makefile("rb") as replies, open("/dev/urandom", "rb") as source:
        while True:
            link.sendall(b"".join(request % (keys + n, source.read(1000)) for n in range(1000)) +
                         b"INFO memory\r\n")
            keys += 1000
            if (reply := replies.read(5000)) != b"+OK\r\n" * 1000:
                raise Failed(f"a write failed: {reply.replace(b'+OK', b'').strip()[:200]!r}")
            info = replies.read(int(replies.readline()[1:]) + 2)
            used, buffers = (int(re.findall(name + rb":(\d+)", info)[0])
                             for name in (b"used_memory", b"mem_not_counted_for_evict"))
            if used - buffers >= data_mib * MIB and keys >= keys_min:
                return keys


def resident_mib(pid: int) -> int:
    return int(re.findall(r"VmRSS:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) // 1024


def report_memory(database: Database, keys: int) -> None:
    owner, status = database.settle(), database.status()
    own = status["nodes"][owner]
    print(f"{own['server']}: {keys:,} keys in {own['memory_bytes'] // MIB:,} MiB, with a budget of "
          f"{status['memory_bytes_max'] // MIB:,} MiB\n    each store reserves "
          f"{status['reserved_bytes'] // MIB:,} MiB, and holds a snapshot of "
          f"{own['snapshot_bytes'] // MIB:,} MiB and a log of {own['log_bytes'] // MIB:,} MiB")
    database.lab.find_processes()
    pids = {p["PROGRAM"]: p["PID"] for p in database.lab.processes if p.get("NODE") == owner}
    pids |= {"cairn-host": own["pid"], "server": own["server_pid"]}
    parts = {name: resident_mib(pid) for name, pid in pids.items()}
    total = sum(parts.values())
    print(f"    {total:,} MiB resident, {total * MIB / own['memory_bytes']:.2f} times the data: " +
          ", ".join(f"{name} {mib:,}" for name, mib in parts.items()), flush=True)


def memory(work: Workspace, args: argparse.Namespace) -> None:
    with hosted(work, args, args.mib + args.mib // 32 + 16) as database:
        keys = fill(database, args.mib)
        for _ in range(4):
            fill(database, 0, keys)
        database.lab.ctl("hosted", "snapshot", "bench")
        report_memory(database, keys)
        database.lab.ctl("lab", "kill", "all")
        database.lab.start()
        if (found := database.count_keys()) != keys:
            raise Failed(f"{found} keys instead of {keys} after the restart")
        print("After a restart:")
        report_memory(database, keys)


def longest_gap(database: Database, fault: Callable[[int], object]) -> tuple[float, float]:
    """Return the longest pause between writes until 1 s after the takeover. As a control, also
    return the longest pause in the second before the fault."""
    owner, is_writing = database.settle(), threading.Event()

    times: list[float] = []

    def write() -> float:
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
                        raise Failed(f"the increment after {count} returned {reply!r}")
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
        raise Failed(f"no other node took over from node {owner}")

    with ThreadPoolExecutor(1) as pool:
        gap = pool.submit(write)
        control = 0.0
        if is_writing.wait(60):
            time.sleep(1)
            control = max(b - a for a, b in itertools.pairwise([*times, time.monotonic()]))
            fault(owner)
        return gap.result(), control


def takeover(work: Workspace, args: argparse.Namespace) -> None:
    with hosted(work, args, args.mib + args.mib // 32 + 16) as database:
        lab = database.lab
        faults: dict[str, Callable[[int], object]] = {
            "planned handover": lambda _: lab.ctl("hosted", "handover", "bench"),
            "host killed": lambda node: lab.ctl("lab", "kill", node, "--only", "hosted"),
            "node killed": lambda node: lab.ctl("lab", "kill", node),
        }
        keys = fill(database, args.mib)
        for name, fault in faults.items():
            gaps, controls, recoveries = [], [], []
            for _ in range(args.rounds):
                gap, control = longest_gap(database, fault)
                gaps.append(gap)
                controls.append(control)
                began = time.monotonic()
                lab.start()
                if (found := database.count_keys()) != keys + 1:
                    raise Failed(f"{name}: {found} keys instead of {keys + 1}")
                recoveries.append(time.monotonic() - began)
            print(f"{name}: writes paused for {spread(gaps, '.3f')} s, against "
                  f"{spread(controls, '.3f')} s without a fault; two standbys again after "
                  f"{statistics.median(recoveries):.0f} s", flush=True)


def main() -> None:
    measurements = {"rates": rates, "takeover": takeover, "memory": memory}
    parser = command.parser(__doc__, 5, 0.4)
    parser.add_argument("measurement", choices=measurements)
    parser.add_argument("--log", choices=("long", "short"), help="for cairnctl hosted create")
    parser.add_argument("--engine", choices=DISKS, default="hermes")
    parser.add_argument("--server", default="redis-server",
                        help="the server program (default redis-server)")
    parser.add_argument("--only", choices=LOADS, action="append", help="may be repeated")
    parser.add_argument("--mib", type=command.at_least(1), default=1024,
                        help="data for takeover and memory (default 1024)")
    args = parser.parse_args()
    with Workspace(args.build, args.dir) as work:
        measurements[args.measurement](work, args)


if __name__ == "__main__":
    command.execute(main)
