# SPDX-License-Identifier: Apache-2.0
"""The systems of the survey. Replicated ones run three nodes, with their logs on the same disk."""
import os
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from benchlib import servers
from benchlib.network import Network
from benchlib.servers import ALL, DISKS, MAJORITY, NONE, Cluster, Etcd, Memcached, Redis, Server
from benchlib.workspace import Failed, Sample, Workspace, core_sample
from harness.ports import free_ports

MANY = 64  # requests in flight
CORE = 16 * MANY  # in flight from 16 clients, enough to saturate a core
WARMUP_SECS = 0.5
PUTS, GETS = [("put", 1), ("put", MANY)], [("get", MANY)]
HOT = [("hot put", MANY), ("hot get", MANY)]  # on a single key
USUAL = PUTS + GETS + [("ycsb a", MANY), ("ycsb b", MANY)]
SATURATING = [("put", CORE), ("get", CORE)]
DEVICES = ["af_packet", "udp", "af_xdp", "memif"]
NOTES = {  # by the name that selects a system
    **dict.fromkeys(DISKS, "4 shards, authenticated. Only memif bypasses the kernel."),
    "gateway": "Hermes via cairn-redis, with 4 shards; af_packet on veth, udp on loopback.",
    "etcd": "its defaults, which sync the log; linearizable reads; one connection.",
    **dict.fromkeys(("redis", "valkey"),
                    "appendfsync always; WAIT 2 after each SET, or after each pipeline of 64."),
    **dict.fromkeys(("redis-plain", "memcached"), "one process, with no replica or disk."),
    "libraft": "proposed inside the leader, with no client hop; TCP_NODELAY.",
    "floor": "three bare processes that forward a request and write it durably; no veth.",
    "cairn-core": "no NIC, no disk; a get runs on one node, a put on three sharing a core.",
    **dict.fromkeys(("redis-core", "memcached-core"),
                    "standalone, volatile; 16 connections, pipeline depth 64.")}


@dataclass(frozen=True)
class Load:
    system: str  # includes the transport if there are several
    request: str
    in_flight: int
    value_bytes: int
    durable: str  # where a put is stored when it is acknowledged
    core: bool = False  # compared by the servers' CPU time


@dataclass(frozen=True)
class System:
    name: str  # a key of NOTES
    loads: list[Load]
    take: Callable[[Any, Load], Sample]  # receives the running server
    start: Callable[[], Server]


def loads(system: str, durable: str, kinds: list[tuple[str, int]]) -> list[Load]:
    return [Load(system, request, count, servers.value_bytes(request), durable, count == CORE)
            for request, count in kinds]


class Systems:
    def __init__(self, work: Workspace, net: Network, secs: float) -> None:
        self.work, self.net, self.secs = work, net, secs

    def pipelines(self, server: Cluster | Redis | Memcached, load: Load) -> Sample:
        depth = MANY if load.core or load.system.endswith("pipelined") else 1
        return server.measure(server.kv_load(load.request, load.in_flight // depth, depth,
                                             WARMUP_SECS, self.secs), self.secs)

    def closed_loop(self, server: Cluster | Etcd, load: Load) -> Sample:
        command = server.closed_loop(load.request, load.in_flight, WARMUP_SECS, self.secs)
        found, sample = self.work.measure(command, server.pids, self.secs)
        wanted = "all disks" if load.durable == ALL else "quorum"
        if isinstance(server, Cluster) and found.durability != wanted:
            raise Failed(f"durability is '{found.durability}', not '{wanted}'")
        return sample

    def arguments(self, load: Load) -> list[str]:
        return [str(n) for n in (load.in_flight, load.value_bytes, WARMUP_SECS, self.secs)]

    def libraft(self, server: Server, load: Load) -> Sample:
        tool = self.work.path("raft_load")
        if not os.path.exists(tool):
            servers.compile_load(["cc", "-O2", "-D_GNU_SOURCE", "-I.", "-o", tool,
                                  "perf/compare/raft_load.c", "perf/compare/outcome.c",
                                  "perf/load/histogram.c", "mgmt/os/must.c", "-lraft", "-luv"],
                                 "libraft-dev")
        nodes = [f"{host.address}:{port}@{host.namespace}"
                 for host, port in zip(self.net.hosts, free_ports(3))]
        return server.measure([tool, self.work.fresh("raft"), *nodes, *self.arguments(load)],
                              self.secs)

    def bench(self, options: str) -> list[str]:
        return [self.work.tool("cairn-bench"), *f"{options} --secs {self.secs} -o json".split()]

    def floor(self, server: Server, load: Load) -> Sample:
        data = self.work.fresh("floor")
        if load.system == "floor, memif":
            command = [*self.bench(f"floor --value {load.value_bytes}"), "--dir", data]
        else:
            command = [self.work.tool("paced_load"), "floor", data,
                       *map("=".join, zip(("inflight", "value", "warmup", "secs"),
                                          self.arguments(load)))]
        return server.measure(command, self.secs)

    def core(self, _: Server, load: Load) -> Sample:
        command = self.bench(f"core --engine {load.system} --op {load.request} --keys 10k "
                             f"--log memory --clients {CORE // MANY} --inflight {MANY} --turns 1")
        return core_sample(*self.work.watch(command, [], self.secs))[1]

    def cluster(self, engine: str, device: str) -> Callable[[], Server]:
        return lambda: Cluster(self.work, self.net, engine, device, wal_bytes="1GiB")

    def replicated(self, name: str) -> System:
        """A pipelined load uses one connection, which batches requests as Cairn's client does."""
        return System(name, loads(name, ALL, USUAL + HOT[:1])
                      + loads(f"{name}, pipelined", ALL, USUAL[1:]), self.pipelines,
                      lambda: Redis(self.work, self.net, True, f"{name}-server"))

    def all(self, devices: list[str]) -> list[System]:
        work, net = self.work, self.net

        def no_server() -> Server:
            return Server(work, "")

        return [
            *(System(engine, loads(f"{engine}, {device}", DISKS[engine], USUAL), self.closed_loop,
                     self.cluster(engine, device)) for engine in DISKS for device in devices),
            System("cairn-core", [x for engine in DISKS for x in loads(engine, NONE, SATURATING)],
                   self.core, no_server),
            System("gateway", loads("gateway", ALL, USUAL + HOT)
                   + loads("gateway", NONE, SATURATING[1:]), self.pipelines,
                   self.cluster("hermes", "af_packet" if net.kind == "veth" else "udp")),
            System("etcd", loads("etcd", MAJORITY, USUAL), self.closed_loop,
                   lambda: Etcd(work, net)),
            self.replicated("redis"),
            self.replicated("valkey"),
            System("redis-plain", loads("redis-plain", NONE, GETS + HOT[1:]), self.pipelines,
                   lambda: Redis(work, net)),
            System("libraft", loads("libraft", MAJORITY, PUTS), self.libraft, no_server),
            System("memcached", loads("memcached", NONE, PUTS + GETS), self.pipelines,
                   lambda: Memcached(work, net)),
            System("floor", loads("floor, memif", ALL, PUTS[:1]) + loads("floor, UDP", ALL, PUTS),
                   self.floor, no_server),
            System("redis-core", loads("redis", NONE, SATURATING), self.pipelines,
                   lambda: Redis(work, net)),
            System("memcached-core", loads("memcached", NONE, SATURATING), self.pipelines,
                   lambda: Memcached(work, net))]
