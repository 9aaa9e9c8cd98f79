# SPDX-License-Identifier: Apache-2.0
"""Cairn's cluster ports and a real Redis Cluster, each on three machines, and a minimal cluster
client. Call namespaces.isolate() first. Cairn's machine N is 10.78.N.2, and Redis's is 10.79.N.2.
"""
import binascii
import os
import subprocess

from failover import ADDRESSES, add_client_network, ip
from harness import fetched
from harness.lab import expect, until
from harness.resp import Client, Error, answers

PORT = 7000
USER = "shop", "on", ">PASSWORD", "~*", "&*", "+@all", "-@admin"


def slot_map(address):
    """Returns [(first slot, last slot, [master, replica...])], or None."""
    reply = answers(address, "cluster", "slots")
    return sorted((first, last, [f"{host.decode()}:{port}" for host, port, *_ in servers])
                  for first, last, *servers in reply) if isinstance(reply, list) else None


class Machines:
    """A subclass has `subnet`, `namespaces`, `copies`, and kill() and start() for one machine."""

    @property
    def seeds(self):
        return [f"{self.subnet}.{n}.2:{PORT}" for n in range(3)]

    def masters(self):
        return [servers[0] for _, _, servers in slot_map(self.seeds[1])]

    def await_formed(self):
        def is_formed():
            maps = [slot_map(seed) for seed in self.seeds]
            return maps[0] and maps == maps[:1] * 3 and \
                [len(servers) for _, _, servers in maps[0]] == [self.copies] * 3 and \
                all(b"state:ok" in answers(seed, "cluster", "info") for seed in self.seeds)
        until(is_formed, 90, "all machines describe the same complete cluster")

    def clear(self):
        for master in self.masters():
            with Client(master) as client:
                client.says("OK", "FLUSHALL")
                client.says("OK", "SCRIPT", "FLUSH")

    def power_off(self, n):
        """Not even a reset reaches the clients."""
        ip(f"-n {self.namespaces[n]} route add blackhole {self.subnet}.{n}.1/32")
        self.kill(n)

    def power_on(self, n):
        ip(f"-n {self.namespaces[n]} route del blackhole {self.subnet}.{n}.1/32")
        self.start(n)


class Cairn(Machines):
    name, subnet, copies = "Cairn", "10.78", 3

    def __init__(self, lab, *options, **settings):
        self.lab = lab
        lab.up("--links", "veth", "--wal-bytes", "64MiB", *options)
        add_client_network(lab)
        self.namespaces = lab.description()["netns"][:3]
        for node, address in enumerate(ADDRESSES):
            lab.configure([node], listen=f'"{address}:6379"', open="true", cluster_port=PORT,
                          **settings)
        lab.ctl("redis", "--", "acl", "setuser", *USER, code=0)
        self.await_formed()

    def kill(self, n):
        self.lab.ctl("lab", "kill", n, code=0)

    def start(self, n):
        self.lab.ctl("lab", "start", n, code=0)


class Redis(Machines):
    """Three masters with Redis's default timeouts. Each has a replica on another machine."""
    name, subnet, copies = "Redis", "10.79", 2

    def __init__(self, lab, *settings):
        self.lab, self.settings, self.servers = lab, settings, {}
        self.namespaces = [f"redis{n}" for n in range(3)]
        with open("/proc/sys/net/ipv4/ip_forward", "w") as f:  # of the private network
            f.write("1")
        for n, namespace in enumerate(self.namespaces):
            ip(f"netns add {namespace}")
            ip(f"link add redis{n} up type veth peer name clients netns {namespace}")
            ip(f"address add 10.79.{n}.1/24 dev redis{n}")
            for command in (f"address add 10.79.{n}.2/24 dev clients", "link set clients up",
                            "link set lo up", f"route add default via 10.79.{n}.1"):
                ip(f"-n {namespace} {command}")
            self.start(n)
        replicas = [f"10.79.{n}.2:{PORT + 1}" for n in range(3)]
        for address in self.seeds + replicas:
            until(lambda: answers(address, "ping"), 30, "Redis responds")
        subprocess.run(["redis-cli", "--cluster", "create", *self.seeds, *replicas,
                        "--cluster-replicas", "1", "--cluster-yes"], check=True,
                       stdout=subprocess.DEVNULL)
        self.await_formed()

    def kill(self, n):
        for server in self.servers.pop(n):
            server.kill()
            server.wait()

    def start(self, n):
        self.servers[n] = [self.start_server(n, port) for port in (PORT, PORT + 1)]
        self.lab.children += self.servers[n]

    def start_server(self, n, port):
        directory = self.lab.path(f"redis{n}-{port}")
        os.makedirs(directory, exist_ok=True)
        with open(f"{directory}/redis.conf", "w") as f:
            f.write("\n".join([f"port {port}", 'save ""', "protected-mode no", "logfile log",
                               "cluster-enabled yes", "repl-diskless-sync-delay 0",
                               "repl-ping-replica-period 1", "user " + " ".join(USER),
                               *self.settings]))
        return subprocess.Popen(["ip", "netns", "exec", self.namespaces[n],
                                 fetched.redis_server(self.lab.tmp), "redis.conf"], cwd=directory)


def slot_of(key):
    key = key if isinstance(key, bytes) else str(key).encode()
    tag, closed, _ = key.partition(b"{")[2].partition(b"}")
    return binascii.crc_hqx(tag if tag and closed else key, 0) % 16384


class Router:
    """Keeps the slot map that it first reads, and never repeats a command."""

    def __init__(self, seed, timeout=60):
        self.map, self.timeout, self.clients = slot_map(seed), timeout, {}
        if not self.map:
            raise ConnectionError(f"{seed} has no slot map")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for client in self.clients.values():
            client.close()

    def connect(self, address):
        if address not in self.clients:
            self.clients[address] = Client(address, timeout=self.timeout)
        return self.clients[address]

    def masters(self):
        return [self.connect(servers[0]) for _, _, servers in self.map]

    def master_of(self, key):
        slot = slot_of(key)
        return self.connect(next(servers[0] for _, last, servers in self.map if slot <= last))

    def __call__(self, command, key, *words):
        reply = self.master_of(key)(command, key, *words)
        expect(not isinstance(reply, Error), f"{command} {key}: {reply}")
        return reply
