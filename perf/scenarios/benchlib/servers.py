# SPDX-License-Identifier: Apache-2.0
"""Starts the measured systems and runs their load generators. All use only documented settings."""
import contextlib
import http.client
import json
import os
import re
import shutil
import socket
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

from benchlib import network
from benchlib.network import Host, Network
from benchlib.workspace import Failed, Sample, Workspace, run
from harness.cabling import enable_offload
from harness.ports import free_ports

ROOT = Path(__file__).resolve().parents[3]
SETTLE_SECS = 30  # timeout for forming a cluster
REDIS_PORT = 6379
DIRECT_ENDPOINT = "10.77.0.1:7400"  # of node 0, after Lab.link_directly
VALUE_BYTES, YCSB_BYTES = 64, 1024
ALL, MAJORITY, NONE = "3 of 3 disks", "2 of 3 disks", "memory"  # where an acknowledged write is
DISKS = {"hermes": ALL, "raft": MAJORITY}
REQUESTS = {"put": "writes=1", "get": "preload=1", "hot put": "writes=1 keys=1",
            "hot get": "preload=1 keys=1", "ycsb a": "writes=0.5 zipf=1 preload=1",
            "ycsb b": "writes=0.05 zipf=1 preload=1", "mset": "load=merged writes=1",
            "mget": "load=merged preload=1", "multi put": "load=multi writes=1",
            "queue": "load=queue writes=1", "absent": "load=absent"}
S = TypeVar("S", bound="Server")


def program(name: str) -> str:
    path = shutil.which(name)
    if not path:
        raise Failed(f"{name} is not installed")
    return os.path.abspath(path)


def version_of(path: str) -> str:
    found = re.search(r"\d+\.\d+\.\d+\S*", run(path, "--version"))
    return found[0] if found else "of unknown version"


def value_bytes(request: str) -> int:
    return YCSB_BYTES if request.startswith("ycsb") else VALUE_BYTES


def compile_load(command: list[str], package: str, **env: str) -> None:
    """Build a load generator that depends on the measured system's libraries."""
    program(command[0])
    done = subprocess.run(command, capture_output=True, text=True, check=False, cwd=ROOT,
                          env=os.environ | env, timeout=600)
    if done.returncode != 0:
        reason = [line for line in done.stderr.splitlines() if "error" in line or "cannot" in line]
        raise Failed(f"is {package} installed? {(reason or [done.stderr.strip()[:200]])[0]}")


def await_reply(address: str, command: str, wanted: str) -> str:
    """Repeat a Redis command until its reply contains the wanted text, and return the reply."""
    host, port = address.split(":")
    end = time.monotonic() + SETTLE_SECS
    while time.monotonic() < end:
        with contextlib.suppress(OSError), socket.create_connection((host, int(port)), 2) as link:
            link.sendall(f"{command}\r\n".encode())
            if wanted in (reply := link.recv(65536).decode()):
                return reply
        time.sleep(0.05)
    raise Failed(f"{address} did not answer '{command}' with '{wanted}'")


def settings(**values: object) -> list[str]:
    """Return arguments for paced_load."""
    return [f"{name}={value}" for name, value in values.items()]


def kv_load(work: Workspace, protocol: str, address: str, request: str, connections: int,
            depth: int, warmup: float, secs: float, *, size: object = None,
            **more: object) -> list[str]:
    """Return the command for one of REQUESTS, with `depth` of them in each pipeline."""
    for name, value in (word.split("=") for word in REQUESTS[request].split()):
        more.setdefault(name, value)
    return [work.tool("paced_load"), "memcached" if protocol == "memcached" else "redis", address,
            *settings(connections=connections, pipeline=depth, value=size or value_bytes(request),
                      warmup=warmup, secs=secs, **more)]


class Server:
    """A system that runs from its construction until stop() or the end of a `with` block."""

    def __init__(self, work: Workspace, version: str) -> None:
        self.work, self.version = work, version
        self.pids: list[int] = []

    def __enter__(self: S) -> S:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop(self) -> None:
        self.work.stop(self.pids)

    def measure(self, command: list[str], secs: float) -> Sample:
        return self.work.measure(command, self.pids, secs)[1]


class Lab(Server):
    """A lab with the options of `cairnctl lab up`. A switch's CPU time counts as server time."""
    count = 0

    def __init__(self, work: Workspace, *options: object, build: str = "",
                 host: Host = Host()) -> None:
        Lab.count += 1
        self.build, self.host, self.dir = build or work.build, host, work.path(f"lab{Lab.count}")
        super().__init__(work, "Cairn " + version_of(f"{self.build}/mgmt/cairnctl"))
        self.env: dict[str, str] = {}  # of its clients
        self.members: list[tuple[str, int]] = []  # the membership that check_members expects
        self.ctl("lab", "up", *options)
        self.description: dict[str, Any] = json.loads(Path(self.dir, "lab.json").read_text())
        self.gateways: list[str] = self.description["redis"]
        self.find_processes()

    def stop(self) -> None:
        if os.path.exists(self.dir):
            run("flock", self.dir, "true")  # wait for an interrupted command
            self.ctl("lab", "down")

    def ctl(self, *arguments: object) -> str:
        return run(*self.host.enter, f"{self.build}/mgmt/cairnctl", *arguments, "--dir", self.dir)

    def json(self, *arguments: object) -> Any:
        return json.loads(self.ctl(*arguments, "-o", "json"))

    def metrics(self) -> dict[str, float]:
        """Return the first node's metrics, by name and labels."""
        text = run(f"{self.build}/mgmt/cairnctl", "metrics", "--socket",
                   self.json("status")["nodes"][0]["socket"])
        return {name: float(value) for name, value in re.findall(r"^(\w.*) (\S+)$", text, re.M)}

    def find_processes(self) -> None:
        self.processes = [p for p in self.json("lab", "status")["processes"] if p.get("PID")]
        self.pids = [p["PID"] for p in self.processes]

    def dataplanes(self) -> dict[int, int]:
        """Return each node's process ID."""
        return {p["NODE"]: p["PID"] for p in self.processes if p["PROGRAM"] == "cairn-dataplane"}

    def start(self, nodes: int | str = "all") -> None:
        self.ctl("lab", "start", nodes, "--wait", "600s")
        self.find_processes()

    def reconfigure(self, edit: Callable[[int, str], str]) -> None:
        """Restart all nodes. `edit` maps a node's number and node.toml to the new text."""
        self.ctl("lab", "kill", "all")
        for node in range(self.description["nodes"]):
            path = Path(self.dir, f"node{node}", "node.toml")
            path.write_text(edit(node, path.read_text()))
        self.start()

    def link_directly(self) -> str:
        """Detach node 0 from the memif switch, and return the device that a client uses instead."""
        name = self.description["memif_socket"]
        self.reconfigure(lambda _, text: text.replace(f'"memif:{name}:0"',
                                                      f'"memif:{name}-load:0"'))
        return f"memif-server:{name}-load:0"

    def membership(self) -> list[tuple[str, int]]:
        return [(m["role"], m["evictions"]) for m in self.json("status")["members"]]

    def check_members(self) -> None:
        """Hermes writes to fewer disks while a node is excluded, which invalidates a sample."""
        if self.membership() != self.members:
            raise Failed("a node was excluded during the sample; repeat it on an idle machine")

    def await_gateways(self) -> None:
        disks = 3 if self.description["engine"] == "hermes" else 2
        with network.visiting(self.host.namespace):
            for gateway in self.gateways:
                await_reply(gateway, "info consensus", f"disks_per_write:{disks}")
                await_reply(gateway, "ping", "PONG")

    def endpoints(self) -> str:
        prefix = "gw:" if self.description["links"] in ("memif", "mesh") else ""
        return ",".join(prefix + address for address in self.description["gateway"])

    def client(self, tool: str, *arguments: object, **env: str) -> list[str]:
        """Return the command that runs one of the load generators of the lab's build."""
        return [*self.host.enter, "env", *(f"{k}={v}" for k, v in (self.env | env).items()),
                f"{self.build}/perf/{tool}", *map(str, arguments)]

    def bench(self, command: str, options: str, **env: str) -> list[str]:
        return self.client("cairn-bench", command, "--target", f"lab:{self.dir}", "-o", "json",
                           *options.split(), **env)

    def closed_loop(self, request: str, in_flight: int, warmup: float, secs: float) -> list[str]:
        """Return the counterpart of kv_load for Cairn's own protocol."""
        transport = "memif" if self.description["links"] == "memif" else "udp"
        return self.bench("run", f"--transport {transport} --closed --inflight {in_flight} "
                          f"--{'workload' if request.startswith('ycsb') else 'op'} "
                          f"{request.split()[-1]} --value {value_bytes(request)} "
                          f"--warmup {warmup} --secs {secs}")

    def library_loop(self, options: str, **env: str) -> Any:
        """Run `cairn-bench client`, which uses libcairn, and return its result."""
        return json.loads(run(*self.bench("client", options, **env)))


class Cluster(Lab):
    """The lab of a comparison: three nodes on the same kind of network as the peers, and clients
    that authenticate. Without veth links, `device` must be udp or memif."""

    def __init__(self, work: Workspace, net: Network, engine: str, device: str = "udp",
                 shards: int = 4, wal_bytes: str = "512MiB", build: str = "",
                 options: tuple[object, ...] = ()) -> None:
        veth = net.kind == "veth" and device != "memif"
        # All veth labs use the same addresses, so each needs its own namespace.
        super().__init__(work, "--engine", engine, "--shards", shards, "--wal-bytes", wal_bytes,
                         "--links", "veth" if veth else device, *options, build=build,
                         host=network.private_host() if veth else Host())
        if veth:
            self.reconfigure(lambda node, text: self.connect(node, text, device, net.mtu))
            with network.visiting(self.host.namespace):  # like the bridge of the peers
                enable_offload(self.description["bridge"])
        self.env = {"CAIRN_KEY": f"{self.dir}/bench.key", "CAIRN_TRANSPORT": "udp"}
        self.ctl("client", "add", "bench", "--read", "", "--write", "", "--write-log", "bench",
                 "--out", self.env["CAIRN_KEY"])
        self.await_gateways()
        self.members = self.membership()

    def connect(self, node: int, text: str, device: str, mtu: int) -> str:
        """Set up a node's link and return its configuration. Unless the device is udp, the node's
        address belongs to its dataplane, so the gateway needs another."""
        own, namespace = f"10.77.0.{node + 1}", self.description["netns"][node]
        kernel = own if device == "udp" else f"10.77.0.{node + 101}"
        run(*self.host.enter, "ip", "link", "set", f"{self.description['bridge']}-v{node}",
            "mtu", mtu)
        run("ip", "-netns", namespace, "-batch", "-",
            lines=f"link set eth0 mtu {mtu}\naddress add {kernel}/24 dev eth0\n")
        self.gateways[node] = f"{kernel}:{REDIS_PORT}"
        text = text.replace("[net]", f"[net]\nmtu = {mtu}").replace(
            "[redis]", f'[redis]\nlisten = "{self.gateways[node]}"\nopen = true')
        if device == "udp":
            return text.replace("af_packet:eth0", "udp:").replace(f"{own}/24", own)
        return text.replace("af_packet:eth0", f"{device}:eth0")

    def measure(self, command: list[str], secs: float) -> Sample:
        sample = super().measure(command, secs)
        self.check_members()
        return sample

    def kv_load(self, request: str, connections: int, depth: int, warmup: float, secs: float,
                **env: object) -> list[str]:
        """All connections go to the first node's gateway."""
        return [*self.host.enter, *kv_load(self.work, "gateway", self.gateways[0], request,
                                           connections, depth, warmup, secs, **env)]


class Redis(Server):
    """Redis or Valkey. If `durable`, it has two replicas, and all three sync every write. By
    default they never rewrite their logs, which spares them the counterpart of compaction."""

    def __init__(self, work: Workspace, net: Network = Network(), durable: bool = False,
                 name: str = "redis-server", options: tuple[str, ...] = (),
                 preload: str = "") -> None:
        path = program(name)
        launcher = ["env", f"LD_PRELOAD={preload}"] if preload else []
        kind = "Valkey" if "valkey" in os.path.basename(path) else "Redis"
        super().__init__(work, f"{kind} {version_of(path)}")
        ports = free_ports(3 if durable else 1)
        self.addresses = [f"{host.address}:{port}" for host, port in zip(net.hosts, ports)]
        self.address = self.addresses[0]
        if durable:
            options += ("--appendonly", "yes", "--appendfsync", "always",
                        "--auto-aof-rewrite-percentage", "0", "--repl-diskless-sync-delay", "0")
        self.commands: dict[str, list[str]] = {}  # by data directory; each starts a primary
        for host, port in zip(net.hosts, ports):
            replica = ["--replicaof", *self.address.split(":")] if self.pids else []
            data = work.fresh(f"{kind}-{port}")
            self.commands[data] = [
                *host.enter, *launcher, path, "--bind", host.address, "--port", str(port),
                "--save", "", "--protected-mode", "no", "--dir", data, *options]
            self.pids.append(work.serve(f"{kind}-{port}", self.commands[data] + replica, port,
                                        host.address))
        for host, port in zip(net.hosts[1:], ports[1:]):
            await_reply(f"{host.address}:{port}", "info replication", "master_link_status:up")
            await_reply(f"{host.address}:{port}", "info persistence", "aof_rewrite_in_progress:0")

    def kv_load(self, request: str, connections: int, depth: int, warmup: float, secs: float,
                disks: str = ALL, **more: object) -> list[str]:
        """If the server has replicas, each pipeline that writes ends with a WAIT for them."""
        replicas = min(len(self.pids) - 1, 2 if disks == ALL else 1)
        return kv_load(self.work, "redis", self.address, request, connections, depth, warmup, secs,
                       replicas=replicas, **more)


class Memcached(Server):
    def __init__(self, work: Workspace, net: Network) -> None:
        super().__init__(work, "memcached " + version_of(program("memcached")))
        host, port = net.hosts[0], free_ports(1)[0]
        self.address = f"{host.address}:{port}"
        self.pids = [work.serve("memcached", [
            *host.enter, program("memcached"), "-l", host.address, "-p", str(port), "-U", "0",
            *(["-u", "root"] if os.getuid() == 0 else [])], port, host.address)]

    def kv_load(self, request: str, connections: int, depth: int, warmup: float,
                secs: float) -> list[str]:
        return kv_load(self.work, "memcached", self.address, request, connections, depth, warmup,
                       secs)


class Etcd(Server):
    """Three members with the default settings, which sync the log. Clients use the leader."""

    def __init__(self, work: Workspace, net: Network) -> None:
        super().__init__(work, "etcd " + version_of(program("etcd")))
        data = work.fresh("etcd")
        endpoints = [f"{host.address}:{port}" for host, port in zip(net.hosts * 2, free_ports(6))]
        urls = [f"http://{endpoint}" for endpoint in endpoints]
        cluster = ",".join(f"m{i}={urls[i + 3]}" for i in range(3))
        self.pids = [work.spawn(f"etcd{i}", [
            *host.enter, program("etcd"), "--name", f"m{i}", "--data-dir", f"{data}/m{i}",
            "--listen-client-urls", urls[i], "--advertise-client-urls", urls[i],
            "--listen-peer-urls", urls[i + 3], "--initial-advertise-peer-urls", urls[i + 3],
            "--initial-cluster", cluster, "--initial-cluster-state", "new",
            "--logger", "zap", "--log-level", "error"]).pid for i, host in enumerate(net.hosts)]
        end = time.monotonic() + SETTLE_SECS
        while not (leader := next((e for e in endpoints[:3] if self.leads(e)), None)):
            if time.monotonic() > end:
                raise Failed(f"etcd has no leader: {work.last_output('etcd0')}")
            time.sleep(0.1)
        self.leader = leader

    @staticmethod
    def leads(endpoint: str) -> bool:
        try:
            link = http.client.HTTPConnection(endpoint, timeout=2)
            link.request("POST", "/v3/maintenance/status", "{}")
            status = json.loads(link.getresponse().read())
            return bool(status["leader"] == status["header"]["member_id"])
        except (OSError, http.client.HTTPException, ValueError, KeyError):
            return False

    @staticmethod
    def generator(work: Workspace, name: str) -> str:
        """Build a Go program of perf/compare on first use, and return its path."""
        if not os.path.exists(work.path(name)):
            compile_load(["go", "build", "-o", work.path(name), f"perf/compare/{name}.go"],
                         "golang-etcd-server-dev", GO111MODULE="off", GOFLAGS="",
                         GOPATH="/usr/share/gocode",
                         GOCACHE=os.path.join(os.path.dirname(work.build), "go"))
        return work.path(name)

    def closed_loop(self, request: str, in_flight: int, warmup: float, secs: float) -> list[str]:
        puts = {"put": 100, "get": 0, "ycsb a": 50, "ycsb b": 5}[request]
        return [self.generator(self.work, "etcd_load"), "-endpoint", self.leader, *map(str, (
            "-puts", puts, "-zipf", 0.99 if request.startswith("ycsb") else 0, "-inflight",
            in_flight, "-value", value_bytes(request), "-warmup", warmup, "-secs", secs))]
