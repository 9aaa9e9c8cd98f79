#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""How `./quickstart compare` starts and loads each system. Replicated systems run three nodes on
127.0.0.1 with logs on the same disk. All use only documented settings."""
import http.client
import json
import os
import shutil
import socket
import subprocess
import time
from dataclasses import dataclass
from typing import Any

from workspace import Failed, Outcome, Workspace, core_sample, free_ports
from result import Row, Sample

VALUE_BYTES = 64
MANY = 64  # requests in flight
CORE = 16 * MANY  # in flight from 16 clients, enough to saturate a core
WARMUP_SECS = 0.5
ALL, MAJORITY, NONE = "3 of 3 disks", "2 of 3 disks", "memory"
PUTS = [("put", 1), ("put", MANY)]
GETS = [("get", MANY)]
HOT = [("hot put", MANY), ("hot get", MANY)]  # on a single key
YCSB = [("ycsb a", MANY), ("ycsb b", MANY)]
YCSB_BYTES, YCSB_SKEW = 1024, 0.99
PUT_PERCENT = {"put": 100, "get": 0, "ycsb a": 50, "ycsb b": 5}
SETTLE_SECS = 20  # timeout for forming a cluster
ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))


@dataclass(frozen=True)
class Setting:
    build: str  # Meson build directory
    work: Workspace
    secs: float  # duration of each measurement


def program(name: str) -> str:
    path = shutil.which(name)
    if not path:
        raise Failed(f"{name} is not installed")
    return path


def compile_load(command: list[str], package: str, **more: str) -> None:
    """Build a load generator that depends on the measured system's libraries."""
    program(command[0])
    done = subprocess.run(command, capture_output=True, text=True, check=False, cwd=ROOT,
                          env={**os.environ, **more}, timeout=600)
    if done.returncode != 0:
        reason = [line for line in done.stderr.splitlines() if "error" in line or "cannot" in line]
        raise Failed(f"is {package} installed? {(reason or ['the build failed'])[0]}")


class System:
    """Call prepare() once. Each run then calls start(), measure() for each row, and stop()."""
    name = ""
    kinds = PUTS + GETS + YCSB
    durable = ALL
    answer: str | None = None  # durability that Cairn's responses must report
    note = ""

    def __init__(self, setting: Setting) -> None:
        self.setting, self.work = setting, setting.work
        self.servers: list[int] = []

    def rows(self, short: bool) -> list[Row]:
        return [self.row(self.name, *kind) for kind in self.kinds if kind in PUTS or not short]

    def row(self, system: str, request: str, in_flight: int) -> Row:
        size = YCSB_BYTES if request.startswith("ycsb") else VALUE_BYTES
        return Row(system, request, in_flight, size, self.durable)

    def prepare(self) -> None:
        """Do one-time setup, or raise Failed."""

    def start(self) -> None:
        """Start empty servers."""

    def load(self, row: Row) -> list[str]:
        raise NotImplementedError

    def measure(self, row: Row) -> tuple[Outcome, Sample]:
        return self.work.measure(self.load(row), self.servers, WARMUP_SECS + self.setting.secs)

    def stop(self) -> None:
        self.work.stop()
        self.servers = []

    def times(self) -> list[str]:
        return [str(WARMUP_SECS), str(self.setting.secs)]


class Cairn(System):
    """A Cairn lab. Its switch replaces the network, so its CPU time counts as server time."""
    note = "hermes, raft: Cairn's lab with its defaults; its switch counts as a server."

    def ctl(self, *arguments: str) -> str:
        """Run in a new session, so that a signal cannot leave a partial lab. stop() waits."""
        command = subprocess.Popen(
            [self.work.ctl, "lab", *arguments, "--dir", self.work.path("lab")], text=True,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True)
        out, errors = command.communicate(timeout=120)
        if command.returncode != 0:
            raise Failed(f"cairnctl lab {arguments[0]}: {errors.strip()[:200]}")
        return out

    def rows(self, short: bool) -> list[Row]:
        transports = ["memif"] if short else ["memif", "UDP"]
        return [self.row(f"{self.name}, {t}", *kind) for t in transports for kind in self.kinds
                if kind in PUTS or not short]

    def up(self, engine: str) -> dict[str, Any]:
        self.ctl("up", "--engine", engine, "--wal-bytes", "1GiB", "--wait", "30s")
        lab: dict[str, Any] = json.loads(self.ctl("status", "-o", "json"))
        self.servers = [p["PID"] for p in lab["processes"] if p.get("PID")]
        return lab

    def start(self) -> None:
        self.up(self.name)

    def load(self, row: Row) -> list[str]:
        warmup, secs = self.times()
        option = "--workload" if row.request.startswith("ycsb") else "--op"
        return [os.path.join(self.setting.build, "perf", "cairn-bench"), "run",
                "--target", f"lab:{self.work.path('lab')}", "--transport",
                row.system.rpartition(" ")[2].lower(), "--closed", "--inflight",
                str(row.in_flight), option, row.request.split()[-1], "--value",
                str(row.value_bytes), "--warmup", warmup, "--secs", secs, "-o", "json"]

    def stop(self) -> None:
        super().stop()
        if os.path.exists(self.work.path("lab")):
            subprocess.run(["flock", self.work.path("lab"), "true"], check=True, timeout=120)
            self.ctl("down")


class Hermes(Cairn):
    name, answer = "hermes", "all disks"


class Raft(Cairn):
    name, durable, answer = "raft", MAJORITY, "quorum"


class Etcd(System):
    name, durable = "etcd", MAJORITY
    note = "etcd: its defaults, which sync the log; linearizable reads; one connection."
    source = "perf/compare/etcd_load.go"

    def prepare(self) -> None:
        program("etcd")
        cache = os.path.join(os.path.dirname(self.setting.build), "go")
        compile_load(["go", "build", "-o", self.work.path("etcd_load"),
                      self.source], "golang-etcd-server-dev", GO111MODULE="off",
                     GOFLAGS="", GOPATH="/usr/share/gocode", GOCACHE=os.path.abspath(cache))

    def start(self) -> None:
        data, ports = self.work.fresh("etcd"), free_ports(6)
        urls = [f"http://127.0.0.1:{port}" for port in ports]
        cluster = ",".join(f"m{i}={urls[i + 3]}" for i in range(3))
        for i in range(3):
            self.work.spawn(f"etcd{i}", [
                program("etcd"), "--name", f"m{i}", "--data-dir", f"{data}/m{i}",
                "--listen-client-urls", urls[i], "--advertise-client-urls", urls[i],
                "--listen-peer-urls", urls[i + 3], "--initial-advertise-peer-urls", urls[i + 3],
                "--initial-cluster", cluster, "--initial-cluster-state", "new",
                "--logger", "zap", "--log-level", "error"])
        self.servers = [process.pid for process in self.work.running]
        end = time.monotonic() + SETTLE_SECS
        while not (leader := next((p for p in ports[:3] if self.leads(p)), None)):
            if time.monotonic() > end:
                raise Failed(f"etcd has no leader: {self.work.last_output('etcd0')}")
            time.sleep(0.1)
        self.leader = leader

    @staticmethod
    def leads(port: int) -> bool:
        try:
            ask = http.client.HTTPConnection("127.0.0.1", port, timeout=2)
            ask.request("POST", "/v3/maintenance/status", "{}")
            status = json.loads(ask.getresponse().read())
            return bool(status["leader"] == status["header"]["member_id"])
        except (OSError, http.client.HTTPException, ValueError, KeyError):
            return False

    def load(self, row: Row) -> list[str]:
        warmup, secs = self.times()
        return [self.work.path("etcd_load"), "-endpoint", f"127.0.0.1:{self.leader}",
                "-puts", str(PUT_PERCENT[row.request]), "-zipf",
                str(YCSB_SKEW if row.request.startswith("ycsb") else 0), "-inflight",
                str(row.in_flight), "-value", str(row.value_bytes), "-warmup", warmup,
                "-secs", secs]


class KeyValue(System):
    """A system driven by kv_load."""
    port = 0
    address, protocol = "127.0.0.1", ""  # an empty protocol means the row's system name

    def load(self, row: Row) -> list[str]:
        return [os.path.join(self.setting.build, "perf", "kv_load"), self.protocol or row.system,
                f"{self.address}:{self.port}", row.request, str(row.in_flight),
                str(row.value_bytes), *self.times(), *([str(MANY)] if row.core else [])]


class Gateway(KeyValue, Cairn):
    """All connections go to the first node's gateway."""
    name, kinds = "gateway", PUTS + GETS + HOT + YCSB
    note = "gateway: Hermes via cairn-redis; a put is SET. All lab processes count as servers."

    def rows(self, short: bool) -> list[Row]:
        return System.rows(self, short) + ([] if short else core_rows(self.name, short)[1:])

    def start(self) -> None:
        lab = self.up("hermes")
        self.address, port = lab["redis"][0].split(":")
        self.port = int(port)


class Redis(KeyValue):
    name, kinds = "redis", PUTS + GETS + HOT[:1] + YCSB
    note = "redis: appendonly yes, appendfsync always, no snapshots; a put is SET and WAIT 2."

    def prepare(self) -> None:
        program(f"{self.name}-server")

    def start(self) -> None:
        ports = free_ports(3)
        self.port = ports[0]
        for i, port in enumerate(ports):
            replica = ["--replicaof", "127.0.0.1", str(self.port)] if i > 0 else []
            self.servers.append(self.work.serve(f"redis{i}", [
                program(f"{self.name}-server"), "--bind", "127.0.0.1", "--port", str(port), "--dir",
                self.work.fresh(f"redis{i}"), "--save", "", "--appendonly", "yes",
                "--appendfsync", "always", "--repl-diskless-sync-delay", "0", *replica], port))
        end = time.monotonic() + SETTLE_SECS
        while self.replication().count("state=online") < 2:
            if time.monotonic() > end:
                raise Failed("the Redis replicas did not connect")
            time.sleep(0.1)

    def replication(self) -> str:
        with socket.create_connection(("127.0.0.1", self.port), 2) as s:
            s.sendall(b"INFO replication\r\n")
            return s.recv(65536).decode()


class Valkey(Redis):
    """Measured by default only if valkey-server is installed."""
    name = "valkey"
    note = "valkey: configured like redis."


class Memcached(KeyValue):
    name, kinds, durable = "memcached", PUTS + GETS, NONE
    note = "memcached: one process, nothing replicated."

    def prepare(self) -> None:
        program("memcached")

    def start(self) -> None:
        self.port = free_ports(1)[0]
        user = ["-u", "root"] if os.getuid() == 0 else []
        self.servers = [self.work.serve("memcached", [
            program("memcached"), "-l", "127.0.0.1", "-p", str(self.port), "-U", "0", *user],
            self.port)]


class Libraft(System):
    name, kinds, durable = "libraft", PUTS, MAJORITY
    note = "libraft: proposed inside the leader, with no client hop; sockets with TCP_NODELAY."

    def prepare(self) -> None:
        compile_load(["cc", "-O2", "-D_GNU_SOURCE", "-I.", "-o", self.work.path("raft_load"),
                      "perf/compare/raft_load.c", "perf/compare/outcome.c", "perf/load/histogram.c",
                      "-lraft", "-luv"], "libraft-dev")

    def load(self, row: Row) -> list[str]:
        return [self.work.path("raft_load"), self.work.fresh("raft"),
                *map(str, free_ports(3)), str(row.in_flight), str(row.value_bytes), *self.times()]


class Floor(System):
    """Minimal processes that do the same network and disk I/O and nothing else."""
    name = "floor"
    note = "floor: three bare processes that forward a request and write it durably."

    def rows(self, short: bool) -> list[Row]:
        return [self.row("floor, memif", "put", 1), self.row("floor, UDP", "put", 1),
                self.row("floor, UDP", "put", MANY)]

    def load(self, row: Row) -> list[str]:
        data = self.work.fresh("floor")
        if row.system == "floor, memif":
            return [os.path.join(self.setting.build, "perf", "cairn-bench"), "floor", "--dir",
                    data, "--secs", str(self.setting.secs), "--value", str(row.value_bytes),
                    "-o", "json"]
        return [os.path.join(self.setting.build, "perf", "udp_floor"), data,
                str(row.in_flight), str(row.value_bytes), *self.times()]


class CairnCore(System):
    """Three nodes in one thread, with in-memory ports and logs."""
    name = "cairn-core"
    note = "cairn-core: no NIC, no disk; a get runs on one node, a put on three sharing a core."

    def rows(self, short: bool) -> list[Row]:
        return [row for engine in ("hermes", "raft") for row in core_rows(engine, short)]

    def load(self, row: Row) -> list[str]:
        return [os.path.join(self.setting.build, "perf", "cairn-bench"), "core", "--engine",
                row.system, "--op", row.request, "--keys", "10k", "--log", "memory", "--clients",
                str(row.in_flight // MANY), "--inflight", str(MANY), "--turns", "1", "--secs",
                str(self.setting.secs), "-o", "json"]

    def measure(self, row: Row) -> tuple[Outcome, Sample]:
        return core_sample(*self.work.watch(self.load(row), [], self.setting.secs))


def core_rows(system: str, short: bool) -> list[Row]:
    return [Row(system, request, CORE, VALUE_BYTES, NONE, core=True)
            for request in (["put"] if short else ["put", "get"])]


class RedisCore(KeyValue):
    name = "redis-core"
    note = "redis-core, memcached-core: standalone, volatile; 16 connections, pipeline depth 64."

    def rows(self, short: bool) -> list[Row]:
        return core_rows("redis", short)

    def prepare(self) -> None:
        program("redis-server")

    def start(self) -> None:
        self.port = free_ports(1)[0]
        self.servers = [self.work.serve("redis", [
            program("redis-server"), "--bind", "127.0.0.1", "--port", str(self.port), "--dir",
            self.work.fresh("redis"), "--save", "", "--appendonly", "no"], self.port)]


class RedisPlain(RedisCore):
    name, kinds, durable, protocol = "redis-plain", GETS + HOT[1:], NONE, "gateway"
    note = "redis-plain: one process, volatile."

    def rows(self, short: bool) -> list[Row]:
        return System.rows(self, short)


class MemcachedCore(Memcached):
    """The CPU time of all four worker threads is counted."""
    name, note = "memcached-core", RedisCore.note

    def rows(self, short: bool) -> list[Row]:
        return core_rows("memcached", short)


SYSTEMS: list[type[System]] = [Hermes, Raft, Gateway, Etcd, Redis, Valkey, RedisPlain, Libraft,
                               Memcached, Floor, CairnCore, RedisCore, MemcachedCore]
