#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure what one core serves: a Cairn worker behind DPDK memif, the same worker behind the
kernel's UDP stack, and Redis. This needs two cores, but neither root nor huge pages."""
import collections
import dataclasses
import functools
import os
import statistics
import time
from collections.abc import Callable
from typing import NamedTuple

from benchlib import command, paced, paired
from benchlib.paired import Row, Side
from benchlib.servers import ALL, DIRECT_ENDPOINT, Lab, Redis, Server
from benchlib.workspace import Failed, Sample, Workspace, cpu_secs, outcome, pin, run, sample

KEYS = 3_000_000  # far more than any CPU cache holds
REDIS_PIPELINE = 16
WARMUP_SECS = 0.1
# The followers may share their core with a load generator that never sleeps.
TIMERS = "election_us=500000,detect_us=1000000,lease_us=1200000,recover_ms=2000,slow_factor=0"
NOTES = f"""
The measured process is node 0 of three Hermes nodes with one worker and one shard each, or a Redis
primary. It has a core to itself. The load generator and the two replicas use the other cores.
Clients send one packet and wait for its responses. Keys are random, values have 64 bytes, and
every response is checked. Cairn authenticates each packet and checks permissions; Redis does not.
A full packet has 16 merged GETs or 13 PUTs for Cairn, and {REDIS_PIPELINE} commands for Redis.
  memif  DPDK over shared memory. The worker copies each frame, and there is no NIC or switch.
  udp    The kernel's stack on loopback, as for Redis, which uses TCP.
GET rows give the achieved rate. Redis then has no log and no replicas.
PUT rows give writes per second of the measured process's CPU time, because the disk and the
replicas limit the achieved rate. That time includes logging, replication and wakeups, but not the
replicas' work. A write is acknowledged when it is on three disks (Redis: appendfsync always, WAIT).
"""


class Load(NamedTuple):
    title: str
    request: str
    clients: int
    batch: int  # Cairn's requests per packet


# A worker accepts 1,024 writes at a time.
FILL = Load("", "fill", 64, 13)
LOADS = {
    "get": Load("GET, one request per packet", "get", 128, 1),
    "get-full": Load("GET, full packets", "get", 128, 16),
    "put": Load("Replicated PUT per CPU second, one request per packet", "put", 128, 1),
    "put-full": Load("Replicated PUT per CPU second, full packets", "put", 64, 13),
}


class Nodes(Lab):
    """With memif, the load generator takes the place of the switch on node 0's link, and the nodes
    replicate over direct links."""

    def __init__(self, work: Workspace, device: str, core: int, keys: int,
                 build: str = "") -> None:
        super().__init__(work, "--links", "mesh" if device == "memif" else "udp",
                         *paced.capacity(keys, TIMERS), "--wal-bytes", paced.log_size(keys),
                         build=build)
        self.keys, self.key = keys, f"{self.dir}/bench.key"
        self.ctl("client", "add", "bench", "--read", "", "--write", "", "--out", self.key)
        self.link = ["udp", self.description["gateway"][0]]
        if device == "memif":
            self.link = [self.link_directly(), DIRECT_ENDPOINT]
        self.measured = self.dataplanes()[0]
        self.members = self.membership()
        pin(self.measured, core)
        run(*self.generator(FILL, 1))
        self.await_index()

    def await_index(self) -> None:
        """The nodes index new keys once they are idle, which must not overlap a sample."""
        for _ in range(300):
            before = cpu_secs(self.pids)
            time.sleep(0.5)
            if cpu_secs(self.pids) - before < 0.2:
                return
        raise Failed("the nodes are still busy long after the last write")

    def generator(self, load: Load, secs: float) -> list[str]:
        """Every build gets the same load generator."""
        return [self.work.tool("packet_load"), *self.link, self.description["cluster"], self.key,
                *map(str, (load.request, load.clients, load.batch, WARMUP_SECS, secs, self.keys))]


class PinnedRedis(Redis):
    def __init__(self, work: Workspace, durable: bool, core: int, keys: int) -> None:
        super().__init__(work, durable=durable)
        self.measured, self.keys = self.pids[0], keys
        pin(self.measured, core)
        run(*self.kv_load("put", 2, 500, 0, 1, keys=keys, fill=1))

    def generator(self, load: Load, secs: float) -> list[str]:
        return self.kv_load(load.request, load.clients, 1 if load.batch == 1 else REDIS_PIPELINE,
                            WARMUP_SECS, secs, keys=self.keys, preload=0)


class Sampler:
    """Takes samples, and remembers each one's achieved rate and the share of the core it used."""

    def __init__(self, secs: float) -> None:
        self.secs = secs
        self.achieved: dict[str, list[tuple[float, float]]] = collections.defaultdict(list)

    def take(self, load: Load, label: str, server: Nodes | PinnedRedis) -> Sample:
        printed, marks = server.work.watch(server.generator(load, self.secs), [server.measured],
                                           self.secs, set(server.pids) - {server.measured})
        if isinstance(server, Nodes):
            server.check_members()
        found = sample(outcome(printed), marks, True)
        assert found.server_us
        self.achieved[label].append((found.rate, found.rate * found.server_us / 1e6))
        if load.request == "get":
            return found
        return dataclasses.replace(found, rate=1e6 / found.server_us)

    def row(self, name: str) -> Row:
        load = LOADS[name]
        writes = load.request == "put"
        servers = {"memif": "memif", "udp": "udp", "Redis": "replicated" if writes else "plain"}
        return Row(name, load.title, ALL if writes else "", [
            Side(side, server, functools.partial(self.take, load, f"{name}, {side}"),
                 side == "Redis") for side, server in servers.items()])

    def text(self) -> str:
        lines = [f"{'':24}{'achieved/s':>11}{'core busy':>11}"]
        for label, samples in self.achieved.items():
            rate, busy = map(statistics.median, zip(*samples))
            lines.append(f"  {label:22}{rate:11,.0f}{busy:11.0%}")
        return "\n".join(lines)


def main() -> int:
    parser = command.parser(__doc__, 5, 0.5, 0.3, "bench per-core")
    parser.add_argument("--rows", type=command.names("row", list(LOADS)), default=list(LOADS),
                        metavar="NAMES", help=", ".join(LOADS))
    parser.add_argument("--keys", type=command.at_least(10000), default=KEYS, metavar="N",
                        help="default: three million, which need 6 GB of memory and 10 GB of disk")
    parser.add_argument("--save", metavar="FILE", help="default: .build/per-core.json")
    args = parser.parse_args()
    table = paired.Table(args.rounds, args.secs, f"memif and loopback, {args.keys:,} keys")
    sampler = Sampler(args.secs)
    *others, core = sorted(os.sched_getaffinity(0))
    os.sched_setaffinity(0, others or [core])
    with Workspace(args.build, args.dir) as work:
        servers: dict[str, Callable[[], Server]] = {
            "memif": lambda: Nodes(work, "memif", core, args.keys),
            "udp": lambda: Nodes(work, "udp", core, args.keys),
            "plain": lambda: PinnedRedis(work, False, core, args.keys),
            "replicated": lambda: PinnedRedis(work, True, core, args.keys)}
        status = paired.report(
            table, [sampler.row(name) for name in args.rows], servers,
            args.save or os.path.join(os.path.dirname(args.build), "per-core.json"))
    print(NOTES + "\n" + sampler.text())
    if not others:
        print("Only one core is available, so the measured process had to share it.")
    return status


if __name__ == "__main__":
    command.execute(main)
