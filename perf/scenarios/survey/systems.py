# SPDX-License-Identifier: Apache-2.0
"""The rows of each system in the survey, and how it is started and loaded. Replicated systems run
three nodes with logs on the same disk."""
import os
from dataclasses import dataclass

from benchlib import servers
from benchlib.network import Network
from benchlib.servers import ALL, MAJORITY, NONE, VALUE_BYTES, compile_load, program, version_of
from benchlib.workspace import Outcome, Sample, Workspace, core_sample
from harness.ports import free_ports
from survey.result import Row

MANY = 64  # requests in flight
CORE = 16 * MANY  # in flight from 16 clients, enough to saturate a core
WARMUP_SECS = 0.5
PUTS = [("put", 1), ("put", MANY)]
GETS = [("get", MANY)]
HOT = [("hot put", MANY), ("hot get", MANY)]  # on a single key
YCSB = [("ycsb a", MANY), ("ycsb b", MANY)]
DEVICES = ("af_packet", "udp", "af_xdp", "memif")


@dataclass(frozen=True)
class Setting:
    work: Workspace
    secs: float  # duration of each measurement
    network: Network = Network()
    devices: tuple[str, ...] = DEVICES


class System:
    """Call prepare() once. Each run then calls start(), measure() for each row, and stop()."""
    name = ""
    kinds = PUTS + GETS + YCSB
    durable = ALL
    answer: str | None = None  # durability that Cairn's responses must report
    note = ""
    server = ""  # the program on the PATH that is measured, if any

    def __init__(self, setting: Setting) -> None:
        self.setting, self.work = setting, setting.work
        self.running: servers.Server | None = None

    def rows(self, short: bool) -> list[Row]:
        return [self.row(self.name, *kind) for kind in self.kinds if kind in PUTS or not short]

    def row(self, system: str, request: str, in_flight: int) -> Row:
        return Row(system, request, in_flight, servers.value_bytes(request), self.durable)

    def prepare(self) -> None:
        """Do one-time setup, or raise Failed."""

    def version(self) -> str:
        """Return a note with the server's version. Raise Failed if it is not installed."""
        return f"{self.server}: version {version_of(program(self.server))}." if self.server else ""

    def start(self) -> None:
        """Start empty servers."""

    def load(self, row: Row) -> list[str]:
        raise NotImplementedError

    def measure(self, row: Row) -> tuple[Outcome, Sample]:
        pids = self.running.pids if self.running else []
        return self.work.measure(self.load(row), pids, WARMUP_SECS + self.setting.secs)

    def stop(self) -> None:
        if self.running:
            self.running.stop()
        self.running = None
        self.work.stop()

    def times(self) -> list[str]:
        return [str(WARMUP_SECS), str(self.setting.secs)]


class Cairn(System):
    def version(self) -> str:
        return f"Cairn: version {version_of(os.path.join(self.work.build, 'mgmt', 'cairnctl'))}."

    def up(self, engine: str, device: str) -> None:
        self.running = self.cluster = servers.Cluster(self.work, self.setting.network, engine,
                                                      device, wal_bytes="1GiB")


class Engine(Cairn):
    """One replication engine with each network device. Every device gets a new lab."""
    note = "hermes, raft: 4 shards, authenticated. Only memif bypasses the kernel, client included."
    device = ""  # of the running lab

    def rows(self, short: bool) -> list[Row]:
        devices = [device for device in self.setting.devices
                   if self.setting.network.kind == "veth" or not device.startswith("af_")]
        return [self.row(f"{self.name}, {device}", *kind)
                for device in (devices[:1] if short else devices)
                for kind in self.kinds if kind in PUTS or not short]

    def measure(self, row: Row) -> tuple[Outcome, Sample]:
        device = row.system.rpartition(" ")[2]
        if device != self.device:
            self.stop()
            self.up(self.name, device)
            self.device = device
        return super().measure(row)

    def load(self, row: Row) -> list[str]:
        return self.cluster.closed_loop(row.request, row.in_flight, WARMUP_SECS, self.setting.secs)

    def stop(self) -> None:
        self.device = ""
        super().stop()


class Hermes(Engine):
    name, answer = "hermes", "all disks"


class Raft(Engine):
    name, durable, answer = "raft", MAJORITY, "quorum"


class Etcd(System):
    name, durable, server = "etcd", MAJORITY, "etcd"
    note = "etcd: its defaults, which sync the log; linearizable reads; one connection."

    def prepare(self) -> None:
        program("etcd")
        servers.Etcd.generator(self.work, "etcd_load")

    def start(self) -> None:
        self.running = self.etcd = servers.Etcd(self.work, self.setting.network)

    def load(self, row: Row) -> list[str]:
        return self.etcd.closed_loop(row.request, row.in_flight, WARMUP_SECS, self.setting.secs)


class KeyValue(System):
    """A system driven by kv_load."""
    address, protocol = "", ""

    def load(self, row: Row) -> list[str]:
        depth = MANY if row.core or row.system.endswith("pipelined") else 1
        return servers.kv_load(self.work, self.protocol, self.address, row.request,
                               row.in_flight // depth, depth, WARMUP_SECS, self.setting.secs)


class Gateway(KeyValue, Cairn):
    """All connections go to the first node's gateway."""
    name, kinds, protocol = "gateway", PUTS + GETS + HOT + YCSB, "gateway"
    note = "gateway: Hermes via cairn-redis, with 4 shards; af_packet on veth, udp on loopback."

    def rows(self, short: bool) -> list[Row]:
        return System.rows(self, short) + ([] if short else core_rows(self.name, short)[1:])

    def start(self) -> None:
        self.up("hermes", "af_packet" if self.setting.network.kind == "veth" else "udp")
        self.address = self.cluster.gateways[0]

    def load(self, row: Row) -> list[str]:
        return [*self.cluster.host.enter, *super().load(row)]


class Redis(KeyValue):
    name, kinds, protocol = "redis", PUTS + GETS + HOT[:1] + YCSB, "redis-wait"
    note = "redis: appendfsync always; WAIT 2 after each SET, or after each pipeline of 64."
    server = "redis-server"

    def rows(self, short: bool) -> list[Row]:
        """A pipelined row uses one connection, which batches requests as Cairn's client does."""
        return super().rows(short) + [self.row(f"{self.name}, pipelined", *kind)
                                      for kind in PUTS[1:] + ([] if short else GETS + YCSB)]

    def start(self) -> None:
        self.running = servers.Redis(self.work, self.setting.network, True, self.server)
        self.address = self.running.address


class Valkey(Redis):
    """Measured by default only if valkey-server is installed."""
    name, server = "valkey", "valkey-server"
    note = "valkey: configured like redis."


class Memcached(KeyValue):
    name, kinds, durable = "memcached", PUTS + GETS, NONE
    note = "memcached: one process, nothing replicated."
    server = protocol = "memcached"

    def start(self) -> None:
        host, port = self.setting.network.hosts[0], free_ports(1)[0]
        user = ["-u", "root"] if os.getuid() == 0 else []
        self.address, self.running = f"{host.address}:{port}", servers.Server(self.work, "")
        self.running.pids = [self.work.serve("memcached", [
            *host.enter, program("memcached"), "-l", host.address, "-p", str(port), "-U", "0",
            *user], port, host.address)]


class Libraft(System):
    name, kinds, durable = "libraft", PUTS, MAJORITY
    note = "libraft: proposed inside the leader, with no client hop; TCP_NODELAY."

    def prepare(self) -> None:
        compile_load(["cc", "-O2", "-D_GNU_SOURCE", "-I.", "-o", self.work.path("raft_load"),
                      "perf/compare/raft_load.c", "perf/compare/outcome.c", "perf/load/histogram.c",
                      "-lraft", "-luv"], "libraft-dev")

    def load(self, row: Row) -> list[str]:
        nodes = [f"{host.address}:{port}@{host.namespace}"
                 for host, port in zip(self.setting.network.hosts, free_ports(3))]
        return [self.work.path("raft_load"), self.work.fresh("raft"), *nodes,
                str(row.in_flight), str(row.value_bytes), *self.times()]


class Floor(System):
    """Minimal processes that do the same network and disk I/O and nothing else."""
    name = "floor"
    note = "floor: three bare processes that forward a request and write it durably; no veth."

    def rows(self, short: bool) -> list[Row]:
        return [self.row("floor, memif", "put", 1), self.row("floor, UDP", "put", 1),
                self.row("floor, UDP", "put", MANY)]

    def load(self, row: Row) -> list[str]:
        data = self.work.fresh("floor")
        if row.system == "floor, memif":
            return [self.work.tool("cairn-bench"), "floor", "--dir",
                    data, "--secs", str(self.setting.secs), "--value", str(row.value_bytes),
                    "-o", "json"]
        return [self.work.tool("udp_floor"), data,
                str(row.in_flight), str(row.value_bytes), *self.times()]


class CairnCore(System):
    """Three nodes in one thread, with in-memory ports and logs."""
    name = "cairn-core"
    note = "cairn-core: no NIC, no disk; a get runs on one node, a put on three sharing a core."

    def rows(self, short: bool) -> list[Row]:
        return [row for engine in ("hermes", "raft") for row in core_rows(engine, short)]

    def load(self, row: Row) -> list[str]:
        return [self.work.tool("cairn-bench"), "core", "--engine",
                row.system, "--op", row.request, "--keys", "10k", "--log", "memory", "--clients",
                str(row.in_flight // MANY), "--inflight", str(MANY), "--turns", "1", "--secs",
                str(self.setting.secs), "-o", "json"]

    def measure(self, row: Row) -> tuple[Outcome, Sample]:
        return core_sample(*self.work.watch(self.load(row), [], self.setting.secs))


def core_rows(system: str, short: bool) -> list[Row]:
    return [Row(system, request, CORE, VALUE_BYTES, NONE, core=True)
            for request in (["put"] if short else ["put", "get"])]


class RedisCore(KeyValue):
    name, protocol = "redis-core", "redis"
    note = "redis-core, memcached-core: standalone, volatile; 16 connections, pipeline depth 64."
    server = "redis-server"

    def rows(self, short: bool) -> list[Row]:
        return core_rows("redis", short)

    def start(self) -> None:
        self.running = servers.Redis(self.work, self.setting.network)
        self.address = self.running.address


class RedisPlain(RedisCore):
    name, kinds, durable = "redis-plain", GETS + HOT[1:], NONE
    note = "redis-plain: one process, nothing replicated or written to disk."

    def rows(self, short: bool) -> list[Row]:
        return System.rows(self, short)


class MemcachedCore(Memcached):
    """The CPU time of all four worker threads is counted."""
    name, note = "memcached-core", RedisCore.note

    def rows(self, short: bool) -> list[Row]:
        return core_rows("memcached", short)


SYSTEMS: list[type[System]] = [Hermes, Raft, Gateway, Etcd, Redis, Valkey, RedisPlain, Libraft,
                               Memcached, Floor, CairnCore, RedisCore, MemcachedCore]
