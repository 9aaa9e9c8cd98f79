#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure how long a three-node lab takes to restart, verify, back up, replace a node and restore,
at several data sizes. Redis loads and replicates the same number of keys in the same run.

A join lasts from the committed addition of a formatted node until that node is a member. At the
smallest size, a second node joins under half of the peak write load. Ten million keys need 12 GiB
of memory and 18 GiB of disk.
"""
import argparse
import signal
import socket
import statistics
import time
from collections.abc import Callable
from pathlib import Path

from benchlib import command, servers
from benchlib.rounds import ratios, spread
from benchlib.workspace import Failed, Workspace, cpu_secs, outcome, run

VALUE_BYTES = 200
KEY_PREFIX = "bench0-k"  # of cairn-bench, which appends the key's number
MEMORY_BYTES_PER_KEY = 270
LOG_BYTES_PER_KEY = 400  # the live data then fills two thirds of a large log
LOG_MIB_MIN = 1024  # keeps compaction out of the latency samples
OPERATIONS = ("restart", "join", "verify", "backup", "restore")
SLOWEST_KEYS_PER_S = 25_000  # of a join under load
IDLE_CORES = 0.2  # below this CPU use, a lab has finished its background work
WARMUP_SECS = 1  # a load starts with a backlog, which would determine the p99 of a short sample
POLL_SECS = 0.1
TIMEOUT_SECS = 900
Times = dict[str, float]


def timed(action: Callable[[], object]) -> float:
    start = time.monotonic()
    action()
    return time.monotonic() - start


def until(condition: Callable[[], bool], what: str) -> None:
    end = time.monotonic() + TIMEOUT_SECS
    while not condition():
        if time.monotonic() > end:
            raise Failed(f"timed out waiting for {what}")
        time.sleep(POLL_SECS)


class Redis(servers.Redis):
    """DEBUG POPULATE pads values with zeros, so compression would shrink them unrealistically."""

    def __init__(self, work: Workspace, *options: str) -> None:
        super().__init__(work, options=(
            "--enable-debug-command", "yes", "--rdbcompression", "no",
            "--repl-diskless-sync-delay", "0", *options))

    def call(self, request: str) -> str:
        host, port = self.address.split(":")
        with socket.create_connection((host, int(port)), TIMEOUT_SECS) as link:
            link.sendall(f"{request}\r\n".encode())
            return link.recv(65536).decode()

    def await_keys(self, keys: int) -> None:
        until(lambda: self.call("dbsize") == f":{keys}\r\n", "Redis to load its keys")


def measure_redis(work: Workspace, keys: int) -> Times:
    """A restart loads an RDB file from the page cache, which is the fastest way to start Redis."""
    data = work.fresh("rdb")
    with Redis(work, "--dir", data) as primary, Redis(work) as replica:
        primary.call(f"debug populate {keys} {KEY_PREFIX[:-1]} {VALUE_BYTES}")
        primary.call("save")
        start = time.monotonic()
        replica.call("replicaof " + primary.address.replace(":", " "))
        replica.await_keys(keys)
        times = {"join": time.monotonic() - start}
    start = time.monotonic()
    with Redis(work, "--dir", data) as restarted:
        restarted.await_keys(keys)
        times["restart"] = time.monotonic() - start
    for path in Path(work.dir).glob("*/*.rdb"):
        path.unlink()
    command.progress(f"Redis, {keys:,} keys: restart {times['restart']:.1f} s, "
                     f"full synchronization {times['join']:.1f} s")
    return times


class Lab(servers.Lab):
    def __init__(self, work: Workspace, engine: str, keys: int, *options: str) -> None:
        log_mib = max(keys * LOG_BYTES_PER_KEY >> 20, LOG_MIB_MIN)
        super().__init__(work, "--engine", engine, "--links", "udp", "--wait", f"{TIMEOUT_SECS}s",
                         "--shards", 4 if engine == "hermes" else 1, "--keys", keys * 11 // 10,
                         "--value-bytes", (64 << 20) + keys * MEMORY_BYTES_PER_KEY,
                         "--wal-bytes", f"{log_mib}MiB", *options)
        self.keys, self.next_node = keys, 3

    def load(self, options: str) -> list[str]:
        return self.bench("run", f"--keys {self.keys} --value {VALUE_BYTES} {options}")

    def wait_until_idle(self) -> None:
        def is_idle() -> bool:
            before = cpu_secs(self.pids)
            time.sleep(0.25)
            return cpu_secs(self.pids) - before < 0.25 * IDLE_CORES

        until(is_idle, "the nodes to become idle")

    def restart(self) -> float:
        self.ctl("lab", "kill", "all")
        return timed(self.start)

    def verify(self) -> None:
        """The command fails unless all replicas are equal."""
        report = self.ctl("cluster", "verify")
        if not any(word.isdigit() and int(word) >= self.keys for word in report.split()):
            raise Failed(f"expected {self.keys} keys: {report.strip()}")

    def begin_join(self) -> None:
        """Replace the newest node."""
        self.ctl("lab", "kill", self.next_node - 1)
        self.ctl("lab", "add", "--replaces", self.next_node - 1, "--no-wait")
        self.next_node += 1

    def has_joined(self) -> bool:
        return any(m["node"] == self.next_node - 1 and m["role"] == "member"
                   for m in self.json("node", "list", "--socket",
                                      self.description["control"][0])["members"])

    def join(self) -> float:
        self.begin_join()
        return timed(lambda: until(self.has_joined, "the new node to join"))

    def join_under_load(self, secs: float) -> Times:
        """Compare the p99 of the writes during the join with the mean of those before and after."""
        writes = f"--op put --preload no --servers 0 --warmup {WARMUP_SECS}"
        rate = self.work.rate(self.load(f"{writes} --closed --inflight 256 --secs 2"))
        writes += f" --rate {rate / 2:.0f}"
        sample = self.load(f"{writes} --secs {secs}")
        before = outcome(run(*sample)).p99_us
        self.begin_join()
        load = self.work.spawn("load", self.load(
            f"{writes} --secs {10 + self.keys // SLOWEST_KEYS_PER_S}"))
        took = timed(lambda: until(self.has_joined, "the new node to join"))
        if load.poll() is not None:
            raise Failed(f"the load ended before the join: {self.work.last_output('load')}")
        if took < 2 * WARMUP_SECS:
            command.progress("the join was too short for a latency sample; use more keys")
            self.work.stop([load.pid])
            return {}
        load.send_signal(signal.SIGUSR1)
        load.wait(TIMEOUT_SECS)
        during = outcome(Path(self.work.path("load.out")).read_text()).p99_us
        return {"rate": rate / 2, "loaded join": took, "p99 during": during,
                "p99 around": (before + outcome(run(*sample)).p99_us) / 2}


def measure_cairn(work: Workspace, args: argparse.Namespace, engine: str, keys: int) -> Times:
    backup = work.path("backup")
    times: Times = {}

    def record(name: str, secs: float) -> None:
        times[name] = secs
        command.progress(f"{engine}, {keys:,} keys: {name} {secs:.1f} s")

    with Lab(work, engine, keys) as lab:
        work.watch(lab.load("--closed --inflight 1024 --preload only"), [], TIMEOUT_SECS)
        if "restart" in args.only:
            record("restart", lab.restart())
        lab.wait_until_idle()
        if "backup" in args.only or "restore" in args.only:
            record("backup", timed(lambda: lab.ctl("backups", "export", backup, "--rate", 0)))
        if "join" in args.only:
            record("join", lab.join())
        if "verify" in args.only:
            record("verify", timed(lab.verify))
        if "latency" in args.only and keys == min(args.keys):
            times |= lab.join_under_load(args.secs)
    if "restore" in args.only:
        with Lab(work, engine, keys, "--for-backup", backup) as lab:
            record("restore", timed(lambda: lab.ctl("backups", "restore", backup)))
    Path(backup).unlink(missing_ok=True)
    return times


def report(engine: str, sizes: list[int], results: dict[tuple[str, int], list[Times]]) -> None:
    def column(system: str, keys: int, name: str) -> list[float]:
        return [times[name] for times in results[system, keys] if name in times]

    print(f"\n| {engine} | Keys | Seconds | Seconds per GiB | Time / Redis "
          f"| Time / {sizes[0]:,} keys |\n|---|---|---|---|---|---|")
    for name in OPERATIONS:
        for keys in sizes if column(engine, sizes[0], name) else []:
            secs, redis = column(engine, keys, name), column("redis", keys, name)
            gib = keys * (len(f"{KEY_PREFIX}{keys - 1}") + VALUE_BYTES) / 2**30
            growth = ratios(secs, column(engine, sizes[0], name))
            print(f"| {name} | {keys:,} | {spread(secs, '.1f')} "
                  f"| {statistics.median(secs) / gib:.1f} "
                  f"| {spread(ratios(secs, redis)) if redis else ''} "
                  f"| {spread(growth, '.1f') if keys != sizes[0] else ''} |")
    rate, secs, during, around = (column(engine, sizes[0], name) for name in
                                  ("rate", "loaded join", "p99 during", "p99 around"))
    if not rate:
        return
    print(f"\nUnder {statistics.median(rate):,.0f} writes/s, a join took {spread(secs, '.1f')} s. "
          f"Write p99 during / around it: {spread(ratios(during, around))}; "
          f"{statistics.median(during):,.0f} / {statistics.median(around):,.0f} us")


def key_counts(text: str) -> list[int]:
    return sorted({int(command.at_least(10_000)(word)) for word in text.split(",")})


def main() -> None:
    parser = command.parser(__doc__, 1, 4, 0.1, "scale")
    parser.add_argument("--engine", type=command.names("engine", list(servers.DISKS)),
                        default=list(servers.DISKS), help="default hermes,raft")
    parser.add_argument("--keys", type=key_counts, default=[1_000_000, 10_000_000],
                        metavar="N,...", help="data sizes (default 1000000,10000000)")
    parts = [*OPERATIONS, "latency"]
    parser.add_argument("--only", type=command.names("measurement", parts), default=parts,
                        metavar="NAME,...", help=f"some of {', '.join(parts)}")
    args = parser.parse_args()
    print(f"Redis {servers.version_of(servers.program('redis-server'))}; {VALUE_BYTES}-byte "
          f"values; {command.machine()}", flush=True)
    results: dict[tuple[str, int], list[Times]] = {}
    with Workspace(args.build, args.dir) as work:
        for keys in args.keys * args.rounds:
            for system in "redis", *args.engine:
                times = (measure_redis(work, keys) if system == "redis"
                         else measure_cairn(work, args, system, keys))
                results.setdefault((system, keys), []).append(times)
    for engine in args.engine:
        report(engine, args.keys, results)


if __name__ == "__main__":
    command.execute(main)
