# SPDX-License-Identifier: Apache-2.0
"""rig.py: a lab with hosted databases, for the tests in this directory.

    with Lab(build) as lab:
        lab.up()
        jobs = lab.create("jobs", "--memory", "32MiB")
        with jobs.connect() as client:
            client("LPUSH", "queue", "job")
        jobs.signal(jobs.owner(), signal.SIGKILL)

CAIRN_HOSTED_SERVER selects the server: "redis" (the default), "valkey" or a path.
"""
import collections
import hashlib
import os
import shutil
import signal
import socket
import struct
import threading
import time

from harness import fetched, lab as labs, resp
from harness.lab import expect, note, until  # noqa: F401
from harness.ports import free_port
from harness.resp import Client, Error  # noqa: F401

SERVER = os.environ.get("CAIRN_HOSTED_SERVER", "redis")
SPACE = "--wal-bytes", "512MiB"  # makes the store large enough for a budget of 24 MiB
ROLES = "starting", "loading", "standby", "claiming", "owner", "leaving"
SO_RCVBUFFORCE, RELAY_BYTES = 33, 4 << 20

# struct hosted_report_region in mgmt/hosted/report.h
REGION = struct.Struct("<QiI5Ii32sQq23Q")
Report = collections.namedtuple("Report", """magic pid seq role owner_node standbys is_listening
    cut_off server_pid server epoch skew_ms lag_ms busy_ms certificate_expires_s memory_bytes
    memory_bytes_max resident_bytes keys blocked_connections connections connections_max log_bytes
    log_entries snapshot_bytes snapshot_time_s accepted rejected commands bytes_in bytes_out
    refused_writes appended_bytes snapshots throttled_ms""")


def process_state(pid):
    try:
        with open(f"/proc/{pid}/stat") as f:
            return f.read().rpartition(") ")[2][0]
    except OSError:
        return "X"


def is_running(pid):
    return process_state(pid) not in "ZX"


def relay_socket():
    """A UDP socket for forwarding a host's requests. The default buffer is smaller than the entries
    in flight, and would drop heartbeats with them."""
    link = socket.socket(type=socket.SOCK_DGRAM)
    try:
        link.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, RELAY_BYTES)
    except PermissionError:
        link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, RELAY_BYTES)
    link.bind(("127.0.0.1", 0))
    return link


def eventually(check, seconds=30):
    """Repeats check() until it does not fail, for state that other processes report with a delay.
    Raises its last failure."""
    end = time.monotonic() + seconds
    while True:
        try:
            return check()
        except (labs.Failed, OSError, EOFError):
            if time.monotonic() > end:
                raise
        time.sleep(0.1)


class Lab(resp.Lab):
    def recorded(self, args):
        """`cairnctl hosted` and the hosts write these keys without recording a history."""
        args = list(map(str, args))
        is_exempt = any(arg.startswith(".redis/") or arg == "--dry-run" for arg in args)
        return args if is_exempt else super().recorded(args)

    def program(self, server):
        """The path of "redis" or "valkey", where the server's own user can reach it."""
        if server == "redis":
            os.chmod(self.tmp, 0o711)
            return fetched.redis_server(self.tmp)
        if server != "valkey":
            return server
        peers = os.path.join(self.bin, "..", "..", "peers")
        found = shutil.which("valkey-server", path=os.pathsep.join(
            [os.path.join(peers, "current"), os.environ["PATH"], os.path.join(peers, "usr/bin")]))
        expect(found, "valkey-server is not installed; run: ./quickstart test --part hosted")
        return os.path.abspath(found)

    def newest_redis(self, fallback="redis"):
        path = os.path.abspath(os.path.join(self.bin, "../../peers/current/redis-server"))
        return path if os.path.exists(path) else self.program(fallback)

    def up(self, *args, servers=None):
        """servers: one per node, like CAIRN_HOSTED_SERVER."""
        reads = os.environ.get("CAIRN_HOSTED_READS")
        said = super().up("--shards", "2", *([] if "--wal-bytes" in args else SPACE),
                          *(["--reads", reads] if reads else []), *args)
        for node in range(self.description()["nodes"]):
            program = self.program(servers[node] if servers else SERVER)
            self.set_hosted(node, server=program)
            # Until the reload, the node may report another server that it found on the PATH.
            until(lambda: self.hosted_state(node)["server_program"] == program, 60,
                  f"node {node} uses {program}")
        until(lambda: all(node.get("has_server") for node in self.hosted_state(0)["nodes"]),
              60, "every node reports its server")
        return said

    def hosted_state(self, node):
        return self.ctl("api", "/v1/hosted", *self.socket(node)).json()

    def set_hosted(self, node, **settings):
        """Replaces the node's [hosted] section, and reloads its configuration."""
        path = os.path.join(self.dir, f"node{node}", "node.toml")
        with open(path) as f:
            head, _, rest = f.read().partition("[hosted]\n")
        old = dict(line.split(" = ") for line in rest.split("\n[")[0].splitlines() if " = " in line)
        new = {**old, **{name: f'"{value}"' for name, value in settings.items()}}
        following = "[" + rest.split("\n[", 1)[1] if "\n[" in rest else ""
        with open(path + ".new", "w") as f:
            f.write(head + following + "\n[hosted]\n")
            f.writelines(f"{name} = {value}\n" for name, value in new.items())
        os.rename(path + ".new", path)
        os.kill(self.pid("cairnd", node), signal.SIGHUP)

    def create(self, name, *args):
        """Creates a database on a free port, and waits for its owner and all standbys."""
        database = Database(self, name, free_port())
        self.ctl("hosted", "create", name, "--port", database.port, "--force", *args, code=0)
        database.settle()
        return database


class Database:
    def __init__(self, lab, name, port):
        self.lab, self.name, self.port = lab, name, port
        self.nodes = range(lab.description()["nodes"])
        hosts = [lab.redis(node).rpartition(":")[0] for node in self.nodes]
        self.hosts = [f"127.0.0.{n + 1}" if h == "127.0.0.1" else h for n, h in enumerate(hosts)]
        self.run = lab.description()["run"]

    def path(self, node, suffix):
        return os.path.join(self.run, f"node{node}", f"hosted-{self.name}.{suffix}")

    def address(self, node, port=None):
        return f"{self.hosts[node]}:{port or self.port}"

    def report(self, node):
        """The report of the node's host, or None if none is running."""
        try:
            with open(self.path(node, "stats"), "rb") as f:
                report = Report._make(REGION.unpack(f.read(REGION.size)))
        except (OSError, struct.error):
            return None
        if report.seq == 0 or not is_running(report.pid):
            return None
        return report._replace(role=ROLES[report.role],
                               server=report.server.rstrip(b"\0").decode())

    def role(self, node):
        report = self.report(node)
        return report and report.role

    def problem(self, node):
        """The node's current problem as "CAIRN-nnnn<TAB>text<TAB>fix", or ""."""
        try:
            with open(self.path(node, "error")) as f:
                return f.read()
        except FileNotFoundError:
            return ""

    def log(self, node):
        with open(os.path.join(self.lab.dir, f"node{node}", "cairnd.log"), errors="replace") as f:
            return "".join(line for line in f if "cairn-host" in line)

    def owner(self, other_than=None, seconds=60):
        """Waits for a node that listens. A paused former owner has a lower epoch."""
        def newest():
            reports = {n: r for n in self.nodes if (r := self.report(n))}
            epoch = max((r.epoch for r in reports.values()), default=0)
            return [n for n, r in reports.items()
                    if r.is_listening and r.epoch == epoch and n != other_than]

        return until(newest, seconds, f"{self.name} has an owner")[0]

    def await_takeover(self, epoch):
        """Waits for the owner of a later epoch, which may be a new host on the same node."""
        until(lambda: (r := self.report(self.owner())) and r.epoch > epoch, 60, "a takeover")

    def settle(self, nodes=None, seconds=120):
        """Waits until one of the nodes is the owner and knows the rest as standbys. Returns it."""
        nodes = list(self.nodes if nodes is None else nodes)

        def settled():
            reports = {n: self.report(n) for n in nodes}
            return [n for n, r in reports.items() if r and r.is_listening and all(
                other == n or (self.role(other) == "standby" and r.standbys >> other & 1)
                for other in nodes)]

        return until(settled, seconds, f"{self.name} has an owner and standbys on {nodes}")[0]

    def connect(self, **options):
        return Client(self.address(self.owner()), **options)

    def signal(self, node, number, server=False):
        """Signals the node's host, or its server. Returns the process ID."""
        report = until(lambda: self.report(node), 60, f"node {node} has a host")
        pid = report.server_pid if server else report.pid
        os.kill(pid, number)
        return pid

    def send_together(self, commands):
        """Makes the owner find all the commands at once. `commands` maps clients to bytes."""
        pid = self.signal(self.owner(), signal.SIGSTOP)
        try:
            until(lambda: process_state(pid) == "T", 30, "the host has stopped")
            for client, data in commands.items():
                client.socket.sendall(data)
        finally:
            os.kill(pid, signal.SIGCONT)

    def private(self, node):
        """A connection to the node's server that bypasses the host, to read a standby's data."""
        directory = os.open(os.path.join(self.path(node, "server"), "run"), os.O_DIRECTORY)
        try:
            return Client(f"/proc/self/fd/{directory}/server.sock")
        finally:
            os.close(directory)

    def digest(self, node):
        """A hash of database 0 on the node's server, including expiry times."""
        readers = {"string": ["GET"], "list": ["LRANGE", 0, -1], "set": ["SMEMBERS"],
                   "hash": ["HGETALL"], "zset": ["ZRANGE", 0, -1, "WITHSCORES"],
                   "stream": ["XRANGE", "-", "+"]}
        digest = hashlib.sha256()
        with self.private(node) as client:
            keys = client("KEYS", "*")
            expect(isinstance(keys, list), f"the server of node {node} replied: {keys}")
            for key in sorted(keys):
                kind = client("TYPE", key)
                name, *arguments = readers.get(kind, ["EXISTS"])
                value = client(name, key, *arguments)
                if kind in ("set", "hash"):
                    value = sorted(value if kind == "set" else zip(value[::2], value[1::2]))
                digest.update(repr((key, value, client("PEXPIRETIME", key))).encode())
        return digest.hexdigest()

    def expect_equal_servers(self, nodes=None):
        """A standby that has fallen behind may restart during the comparison."""
        nodes = self.nodes if nodes is None else nodes
        self.settle(nodes)
        eventually(lambda: expect(len({self.digest(n) for n in nodes}) == 1,
                                  "the servers have different data"), 60)


class Workers:
    """Calls step(client, worker, number) in threads. They reconnect to whichever node listens, and
    never repeat a command. `with` stops them, and raises their first failure."""

    def __init__(self, database, count, step, timeout=3):
        self.database, self.step, self.timeout = database, step, timeout
        self.stopping, self.failures, self.steps = False, [], 0
        self.threads = [threading.Thread(target=self.work, args=(n,), daemon=True)
                        for n in range(count)]
        for thread in self.threads:
            thread.start()

    def work(self, worker):
        client, number, nodes = None, 0, self.database.nodes
        while not self.stopping:
            number += 1
            try:
                client = client or Client(self.database.address(nodes[number % len(nodes)]),
                                          timeout=self.timeout)
                self.step(client, worker, number)
                self.steps += 1
            except (OSError, EOFError):
                client = client and client.close()
                time.sleep(0.005)
            except Exception as failure:
                self.failures.append(failure)
                return
        if client:
            client.close()

    def await_steps(self, count=50):
        wanted = self.steps + count
        until(lambda: self.steps >= wanted or self.failures, 120, "the workers make progress")

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        self.stopping = True
        for thread in self.threads:
            thread.join()
        if self.failures and kind is None:
            raise self.failures[0]
