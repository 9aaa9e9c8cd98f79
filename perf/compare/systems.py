#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""How `./quickstart compare` starts and loads each system. Replicated systems run three nodes with
logs on the same disk. All use only documented settings."""
import http.client
import json
import os
import re
import shutil
import socket
import subprocess
import time
from dataclasses import dataclass
from typing import Any

from network import STANDARD_MTU, Network, configure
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
SHARDS = "4"  # the default in production
DEVICES = ("af_packet", "udp", "af_xdp", "memif")
REDIS_PORT = 6379
SETTLE_SECS = 20  # timeout for forming a cluster
ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))


@dataclass(frozen=True)
class Setting:
    build: str  # Meson build directory
    work: Workspace
    secs: float  # duration of each measurement
    network: Network = Network()
    devices: tuple[str, ...] = DEVICES
    wal_bytes: str = "1GiB"  # of each Cairn node


def program(name: str) -> str:
    path = shutil.which(name)
    if not path:
        raise Failed(f"{name} is not installed")
    return path


def version_of(path: str) -> str:
    """Return a note with the version that a program prints."""
    done = subprocess.run([path, "--version"], capture_output=True, text=True, check=False,
                          timeout=60)
    found = re.search(r"\d+\.\d+\.\d+\S*", done.stdout)
    return f"{os.path.basename(path)}: version {found[0] if found else 'unknown'}."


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
    server = ""  # the program on the PATH that is measured, if any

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

    def version(self) -> str:
        """Return a note with the server's version. Raise Failed if it is not installed."""
        return version_of(program(self.server)) if self.server else ""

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


def gateway_address(node: int) -> str:
    """A node's own address belongs to its dataplane, so the kernel needs another."""
    return f"10.77.0.{node + 101}"


class Cairn(System):
    """A Cairn lab. If it has a switch, that CPU time counts as server time."""
    serves_redis = False

    def version(self) -> str:
        return version_of(self.work.ctl).replace("cairnctl", "Cairn")

    def ctl(self, *arguments: str) -> str:
        """Run in a new session, so that a signal cannot leave a partial lab. stop() waits."""
        command = subprocess.Popen(
            [self.work.ctl, "lab", *arguments, "--dir", self.work.path("lab")], text=True,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True)
        out, errors = command.communicate(timeout=120)
        if command.returncode != 0:
            raise Failed(f"cairnctl lab {arguments[0]}: {errors.strip()[:200]}")
        return out

    def up(self, engine: str, device: str = "") -> dict[str, Any]:
        """Start a lab on the comparison's kind of network, and return its description."""
        veth = self.setting.network.kind == "veth" and device != "memif"
        self.ctl("up", "--engine", engine, "--wal-bytes", self.setting.wal_bytes, "--wait", "30s",
                 "--shards", SHARDS, "--links", "veth" if veth else device or "udp")
        if veth:
            self.adapt_links(device or "af_packet")
        configure(self.work.ctl, "client", "add", "bench", "--read", "", "--write", "",
                  "--dir", self.work.path("lab"), "--out", self.work.path("lab/bench.key"))
        return self.find_servers()

    def description(self) -> dict[str, Any]:
        with open(self.work.path("lab/lab.json"), encoding="utf-8") as f:
            lab: dict[str, Any] = json.load(f)
        return lab

    def adapt_links(self, device: str) -> None:
        """Restart a veth lab with another device, MTU or setting, if it needs one."""
        lab, mtu = self.description(), self.setting.network.mtu
        if device == "af_packet" and mtu == STANDARD_MTU and not self.serves_redis:
            return
        self.ctl("kill", "all")
        for node, namespace in enumerate(lab["netns"]):
            address = f"10.77.0.{node + 1}"
            kernel = address if device == "udp" else gateway_address(node)
            with open(self.work.path(f"lab/node{node}/node.toml"), "r+", encoding="utf-8") as f:
                text = f.read().replace("[net]", f"[net]\nmtu = {mtu}").replace(
                    "af_packet:eth0", "udp:" if device == "udp" else f"{device}:eth0")
                if self.serves_redis:
                    text = text.replace("[redis]",
                                        f'[redis]\nlisten = "{kernel}:{REDIS_PORT}"\nopen = true')
                f.seek(0)
                f.write(text.replace(f"{address}/24", address) if device == "udp" else text)
                f.truncate()
            configure("ip", "link", "set", f"{lab['bridge']}-v{node}", "mtu", str(mtu))
            configure("ip", "-netns", namespace, "link", "set", "eth0", "mtu", str(mtu))
            if device == "udp" or self.serves_redis:
                configure("ip", "-netns", namespace, "address", "add", f"{kernel}/24", "dev",
                          "eth0")
        self.ctl("start", "--wait", "30s")

    def as_client(self, tool: str, *arguments: str) -> list[str]:
        """Return the command that runs one of Cairn's load generators with a credential."""
        return ["env", f"CAIRN_KEY={self.work.path('lab/bench.key')}", "CAIRN_TRANSPORT=udp",
                os.path.join(self.setting.build, "perf", tool), *arguments]

    def endpoints(self) -> str:
        lab = self.description()
        if lab["links"] == "memif":
            return ",".join(f"gw:{address}" for address in lab["gateway"])
        return ",".join(lab["gateway"])

    def find_servers(self) -> dict[str, Any]:
        lab: dict[str, Any] = json.loads(self.ctl("status", "-o", "json"))
        self.servers = [p["PID"] for p in lab["processes"] if p.get("PID")]
        return lab

    def stop(self) -> None:
        super().stop()
        if os.path.exists(self.work.path("lab")):
            subprocess.run(["flock", self.work.path("lab"), "true"], check=True, timeout=120)
            self.ctl("down")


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
        warmup, secs = self.times()
        option = "--workload" if row.request.startswith("ycsb") else "--op"
        return self.as_client(
            "cairn-bench", "run", "--target", f"lab:{self.work.path('lab')}", "--transport",
            "memif" if self.device == "memif" else "udp", "--closed", "--inflight",
            str(row.in_flight), option, row.request.split()[-1], "--value", str(row.value_bytes),
            "--warmup", warmup, "--secs", secs, "-o", "json")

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
    source = "perf/compare/etcd_load.go"

    def prepare(self) -> None:
        program("etcd")
        cache = os.path.join(os.path.dirname(self.setting.build), "go")
        compile_load(["go", "build", "-o", self.work.path("etcd_load"),
                      self.source], "golang-etcd-server-dev", GO111MODULE="off",
                     GOFLAGS="", GOPATH="/usr/share/gocode", GOCACHE=os.path.abspath(cache))

    def start(self) -> None:
        data, ports = self.work.fresh("etcd"), free_ports(6)
        hosts = self.setting.network.hosts
        endpoints = [f"{host.address}:{port}" for host, port in zip(hosts * 2, ports)]
        urls = [f"http://{endpoint}" for endpoint in endpoints]
        cluster = ",".join(f"m{i}={urls[i + 3]}" for i in range(3))
        for i in range(3):
            self.work.spawn(f"etcd{i}", [
                *hosts[i].enter, program("etcd"), "--name", f"m{i}", "--data-dir", f"{data}/m{i}",
                "--listen-client-urls", urls[i], "--advertise-client-urls", urls[i],
                "--listen-peer-urls", urls[i + 3], "--initial-advertise-peer-urls", urls[i + 3],
                "--initial-cluster", cluster, "--initial-cluster-state", "new",
                "--logger", "zap", "--log-level", "error"])
        self.servers = [process.pid for process in self.work.running]
        end = time.monotonic() + SETTLE_SECS
        while not (leader := next((e for e in endpoints[:3] if self.leads(e)), None)):
            if time.monotonic() > end:
                raise Failed(f"etcd has no leader: {self.work.last_output('etcd0')}")
            time.sleep(0.1)
        self.leader = leader

    @staticmethod
    def leads(endpoint: str) -> bool:
        try:
            ask = http.client.HTTPConnection(endpoint, timeout=2)
            ask.request("POST", "/v3/maintenance/status", "{}")
            status = json.loads(ask.getresponse().read())
            return bool(status["leader"] == status["header"]["member_id"])
        except (OSError, http.client.HTTPException, ValueError, KeyError):
            return False

    def load(self, row: Row) -> list[str]:
        warmup, secs = self.times()
        return [self.work.path("etcd_load"), "-endpoint", self.leader,
                "-puts", str(PUT_PERCENT[row.request]), "-zipf",
                str(YCSB_SKEW if row.request.startswith("ycsb") else 0), "-inflight",
                str(row.in_flight), "-value", str(row.value_bytes), "-warmup", warmup,
                "-secs", secs]


class KeyValue(System):
    """A system driven by kv_load."""
    port = 0
    address, protocol = "127.0.0.1", ""  # an empty protocol means the row's system name

    def load(self, row: Row) -> list[str]:
        pipelined = row.system.endswith("pipelined")
        return [os.path.join(self.setting.build, "perf", "kv_load"),
                "redis-wait" if pipelined else self.protocol or row.system,
                f"{self.address}:{self.port}", row.request, str(row.in_flight),
                str(row.value_bytes), *self.times(),
                *([str(MANY)] if row.core or pipelined else [])]


class Gateway(KeyValue, Cairn):
    """All connections go to the first node's gateway."""
    name, kinds = "gateway", PUTS + GETS + HOT + YCSB
    note = "gateway: Hermes via cairn-redis, with 4 shards; af_packet on veth, udp on loopback."
    serves_redis = True

    def rows(self, short: bool) -> list[Row]:
        return System.rows(self, short) + ([] if short else core_rows(self.name, short)[1:])

    def start(self) -> None:
        lab = self.up("hermes")
        if self.setting.network.kind == "veth":
            self.address, self.port = gateway_address(0), REDIS_PORT
        else:
            self.address, port = lab["redis"][0].split(":")
            self.port = int(port)


class Redis(KeyValue):
    name, kinds = "redis", PUTS + GETS + HOT[:1] + YCSB
    note = "redis: appendfsync always; WAIT 2 after each SET, or after each pipeline of 64."
    server = "redis-server"

    def rows(self, short: bool) -> list[Row]:
        """A pipelined row uses one connection, which batches requests as Cairn's client does."""
        return super().rows(short) + [self.row(f"{self.name}, pipelined", *kind)
                                      for kind in PUTS[1:] + ([] if short else GETS + YCSB)]

    def start(self) -> None:
        ports, hosts = free_ports(3), self.setting.network.hosts
        self.address, self.port = hosts[0].address, ports[0]
        for i, (host, port) in enumerate(zip(hosts, ports)):
            replica = ["--replicaof", self.address, str(self.port)] if i > 0 else []
            self.servers.append(self.work.serve(f"redis{i}", [
                *host.enter, program(self.server), "--bind", host.address, "--port", str(port),
                "--protected-mode", "no", "--dir", self.work.fresh(f"redis{i}"), "--save", "",
                "--appendonly", "yes", "--appendfsync", "always", "--repl-diskless-sync-delay", "0",
                *replica], port, host.address))
        end = time.monotonic() + SETTLE_SECS
        while self.replication().count("state=online") < 2:
            if time.monotonic() > end:
                raise Failed("the Redis replicas did not connect")
            time.sleep(0.1)

    def replication(self) -> str:
        with socket.create_connection((self.address, self.port), 2) as s:
            s.sendall(b"INFO replication\r\n")
            return s.recv(65536).decode()


class Valkey(Redis):
    """Measured by default only if valkey-server is installed."""
    name, server, protocol = "valkey", "valkey-server", "redis"
    note = "valkey: configured like redis."


class Memcached(KeyValue):
    name, kinds, durable = "memcached", PUTS + GETS, NONE
    note = "memcached: one process, nothing replicated."
    server = "memcached"

    def start(self) -> None:
        host = self.setting.network.hosts[0]
        self.address, self.port = host.address, free_ports(1)[0]
        user = ["-u", "root"] if os.getuid() == 0 else []
        self.servers = [self.work.serve("memcached", [
            *host.enter, program("memcached"), "-l", self.address, "-p", str(self.port), "-U", "0",
            *user], self.port, self.address)]


class Libraft(System):
    name, kinds, durable = "libraft", PUTS, MAJORITY
    note = "libraft: proposed inside the leader, with no client hop; TCP_NODELAY."

    def prepare(self) -> None:
        compile_load(["cc", "-O2", "-D_GNU_SOURCE", "-I.", "-o", self.work.path("raft_load"),
                      "perf/compare/raft_load.c", "perf/compare/outcome.c", "perf/load/histogram.c",
                      "-lraft", "-luv"], "libraft-dev")

    def load(self, row: Row) -> list[str]:
        servers = [f"{host.address}:{port}@{host.namespace}"
                   for host, port in zip(self.setting.network.hosts, free_ports(3))]
        return [self.work.path("raft_load"), self.work.fresh("raft"), *servers,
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
    server = "redis-server"

    def rows(self, short: bool) -> list[Row]:
        return core_rows("redis", short)

    def start(self) -> None:
        host = self.setting.network.hosts[0]
        self.address, self.port = host.address, free_ports(1)[0]
        self.servers = [self.work.serve("redis", [
            *host.enter, program("redis-server"), "--bind", self.address, "--port", str(self.port),
            "--protected-mode", "no", "--dir", self.work.fresh("redis"), "--save", "",
            "--appendonly", "no"], self.port, self.address)]


class RedisPlain(RedisCore):
    name, kinds, durable, protocol = "redis-plain", GETS + HOT[1:], NONE, "gateway"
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
