#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""addresses.py BUILD_DIR [CASE]...: after each fault, exactly one serving node holds each service
address. The nodes have separate client and data networks. The test prints how long each move takes.

The case "pause" is a measurement, and runs only if it is named. Needs root."""
import contextlib
import json
import os
import re
import select
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import ROOT, lab as labs
from harness.hosted.rig import Lab
from harness.lab import expect, note, until
from harness.namespaces import isolate
from harness.resp import Client
from histories import Load

DESK, GATEWAY, JOBS = "10.78.0.100", "10.78.0.50", "10.78.0.51"
PORTS = {GATEWAY: 6379, JOBS: 6390}
ETH_P_ARP = 0x0806


def ip(arguments):
    return subprocess.check_output(["ip", *arguments.split()], text=True)


def ask(address, *words):
    try:
        with Client(f"{address}:{PORTS[address]}", timeout=0.5) as client:
            return client(*words)
    except (OSError, EOFError):
        return None


class Site:
    def __init__(self, lab, *options):
        lab.up("--links", "veth", *options)
        self.lab, self.namespaces = lab, lab.description()["netns"][:3]
        ip("link add clients up address 02:00:00:00:00:64 type bridge")
        ip(f"address add {DESK}/24 dev clients")
        for n, namespace in enumerate(self.namespaces):
            ip(f"link add client{n} up master clients type veth peer name eth1 netns {namespace}")
            ip(f"-n {namespace} address add 10.78.0.{n + 1}/24 dev eth1")
            ip(f"-n {namespace} link set eth1 address 02:00:00:00:00:0{n + 1} up")
        self.set("redis.listen=0.0.0.0:6379", "redis.open=true", f"redis.address={GATEWAY}")

    def set(self, *settings):
        self.lab.ctl("config", "set", *settings, code=0)

    def holders(self, address):
        return [n for n, namespace in enumerate(self.namespaces)
                if f" {address}/32" in ip(f"-n {namespace} -4 address show eth1")]

    def holder(self, address=GATEWAY, other_than=None):
        def find():
            found = self.holders(address)
            # The address may move during the request, which another node then serves.
            return (len(found) == 1 and found != [other_than] and
                    ask(address, "exists", "absent") == 0 and
                    self.holders(address) == found and found)
        return until(find, 60, f"one serving node holds {address}")[0]

    def settle(self):
        """Also waits until a returning node would have taken an address back."""
        self.lab.serving(60)
        until(lambda: all(node["redis"]["healthy"] and node["dataplane"]["uptime_ms"] > 3000 and
                          all(d["healthy"] and not d["warming"] for d in node.get("hosted", ())) and
                          all(a["holder"] is not None for a in node["addresses"])
                          for node in self.lab.nodes()), 60, "all services are ready")

    def await_warning(self, text, is_present=True):
        until(lambda: (text in self.lab.ctl("health").err) == is_present, 60,
              f"health reports '{text}': {is_present}")


@contextlib.contextmanager
def cut(port):
    ip(f"link set {port} down")
    yield
    ip(f"link set {port} up")


def client_link(_, node):
    return cut(f"client{node}")


def data_link(site, node):
    return cut(f"{site.lab.description()['bridge']}-v{node}")


@contextlib.contextmanager
def power(site, node):
    with data_link(site, node), client_link(site, node):
        site.lab.ctl("lab", "kill", node, code=0)
        ip(f"-n {site.namespaces[node]} -4 address flush dev eth1 dynamic")
        yield
    site.lab.ctl("lab", "start", node, code=0)


@contextlib.contextmanager
def stopped_daemon(site, node):
    pid = site.lab.pid("cairnd", node)
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


@contextlib.contextmanager
def killed_gateway(site, node):
    os.kill(site.lab.pid("cairn-redis", node), signal.SIGKILL)
    yield


def end_daemon(site, node, number):
    """An exiting process disappears from `lab status` before it has released its lock."""
    with open(os.pidfd_open(site.lab.pid("cairnd", node))) as process:
        signal.pidfd_send_signal(process.fileno(), number)
        expect(select.select([process], [], [], 60)[0], "cairnd exits")


@contextlib.contextmanager
def stopped_service(site, node):
    end_daemon(site, node, signal.SIGTERM)
    yield
    site.lab.ctl("lab", "start", node, code=0)


@contextlib.contextmanager
def replaced_daemon(site, node):
    """As in an upgrade, the other processes keep running."""
    end_daemon(site, node, signal.SIGQUIT)
    site.lab.ctl("lab", "start", node, code=0)
    site.settle()
    yield


def survive(site, fault, address=GATEWAY):
    """A process may restart before another node has taken over."""
    old, began = site.holder(address), time.monotonic()
    with fault(site, old):
        new = site.holder(address, None if fault in (killed_gateway, replaced_daemon) else old)
        note(f"{fault.__name__}: {address} moves from node {old} to {new} in "
             f"{time.monotonic() - began:.1f} s")
    return new


def refusals(site):
    for setting, text in ((f"redis.address={DESK}", "02:00:00:00:00:64 already uses"),
                          ("redis.address=10.78.0.1", "own address"),
                          ("redis.address=10.78.0.2", "already uses"),
                          ("redis.address=10.78.0.255", "last of its subnet"),
                          ("redis.address=10.79.0.50", "outside the subnets"),
                          ("redis.listen=127.0.0.1:6379", "needs a listener"),
                          (f"hosted.addresses=jobs={GATEWAY}", "repeats"),
                          (f"hosted.addresses={JOBS}", "NAME=ADDRESS")):
        result = site.lab.ctl("config", "set", setting)
        expect(result.code in (2, 5) and text in result.err, str(result))
    result = site.lab.ctl("config", "set", "--node", 0, "net.address=10.77.0.254/24")
    expect(result.code == 5 and "already uses the address" in result.err, f"the bridge's: {result}")
    stopped = (site.holder() + 1) % 3
    site.lab.ctl("node", "stop", stopped, code=0)
    result = site.lab.ctl("config", "set", "--node", stopped, "net.device=af_xdp:eth1",
                          f"net.address=10.78.0.{stopped + 1}/8")
    expect(result.code == 5 and "would cut off" in result.err, f"without a trial: {result}")
    site.lab.ctl("node", "start", stopped, code=0)
    expect(f"address {GATEWAY} of the gateway is on node{site.holder()}" in
           site.lab.ctl("status", "-o", "table").out, "the status shows the holder")
    route = ip(f"-n {site.namespaces[site.holder()]} route get {DESK}")
    expect(GATEWAY not in route, f"the node's own connections have another source: {route}")


def faults(site):
    for fault in (power, stopped_daemon, killed_gateway, client_link, data_link, stopped_service,
                  replaced_daemon):
        new = survive(site, fault)
        site.settle()
        expect(site.holder() == new, "the returning node leaves the address where it is")


def subscribe():
    client = Client(f"{GATEWAY}:6379")
    client("subscribe", "news")
    return client


def idle_clients(site):
    with subscribe() as client:
        old = site.holder()
        result = site.lab.ctl("cluster", "restart", code=0, timeout=300)
        expect(re.findall(r"node(.): restarting", result.err)[-1] == str(old), str(result))
        expect(client.has_ended(), "a holder that gives up the address resets its connections")


@contextlib.contextmanager
def firewall():
    """Like a container's NAT, it lets no segment through that connection tracking rejects."""
    rules = "table ip t { chain c { type filter hook input priority 0; ct state invalid drop; }; }"
    is_active = shutil.which("nft") and subprocess.run(["nft", rules]).returncode == 0
    yield
    if is_active:
        subprocess.run(["nft", "delete table ip t"], check=True)


def woken_clients(site):
    """The clients send nothing, and have no keepalive. They fill more than two pages."""
    with firewall(), contextlib.ExitStack() as stack:
        old = site.holder()
        clients = [stack.enter_context(subscribe()) for _ in range(300)]
        time.sleep(5)  # the holder gossips its list about once per second
        with power(site, old):
            site.holder(other_than=old)
            with subscribe() as new:
                expect(all(c.has_ended() for c in clients), "the successor ends the connections")
                expect(new("ping")[0] == b"pong", "its own connections stay")


def open_arp():
    link = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ETH_P_ARP))
    link.bind(("clients", ETH_P_ARP))
    return link


def announce(link):
    """The holder does not probe, so it learns of another machine only from that one's packets."""
    address = socket.inet_aton(GATEWAY)
    link.sendto(bytes.fromhex("0001 0800 06 04 0001 020000000064") + address + bytes(6) + address,
                ("clients", ETH_P_ARP, 0, 0, b"\xff" * 6))
    time.sleep(0.2)


def guest(site):
    """The address has no label of its own, and its holder sends no periodic probes."""
    entries = json.loads(ip(f"-j -n {site.namespaces[site.holder()]} -4 address show eth1"))
    expect({a["label"] for a in entries[0]["addr_info"]} == {"eth1"}, entries)
    with open_arp() as link:
        link.settimeout(60)
        senders = [socket.inet_ntoa(link.recv(100)[14:18]) for _ in range(8)]
    expect(GATEWAY in senders and "0.0.0.0" not in senders, senders)


def foreign(site):
    ip(f"address add {GATEWAY}/32 dev clients")
    with open_arp() as link:
        until(lambda: announce(link) or "CAIRN-0165" in site.lab.ctl("health").err, 60,
              "health reports the foreign machine")
    for node in range(3):
        site.lab.ctl("lab", "kill", node, code=0)
    until(lambda: not site.holders(GATEWAY), 60, "the address expires")
    site.lab.ctl("lab", "start", "all", code=0)
    site.await_warning("no node announces")
    site.lab.await_word("DEGRADED")
    expect(not site.holders(GATEWAY), "a starting cluster does not take a foreign address")
    ip(f"address del {GATEWAY}/32 dev clients")
    site.holder()
    site.await_warning("service address", False)


@contextlib.contextmanager
def silent_client_link(_, node):
    """The holder keeps its carrier, so only the other nodes can notice the fault."""
    ip(f"link set client{node} nomaster")
    yield
    ip(f"link set client{node} master clients")


def silent_link(site):
    new = survive(site, silent_client_link)
    site.await_warning("service address", False)
    expect(site.holder() == new, "the returning node leaves the address where it is")


def suppressed_arp(site):
    """Each node has its own switch, which forwards neither announcements nor probes, as in EVPN."""
    holder = site.holder()
    for n in range(3):
        ip(f"link add leaf{n} up type bridge")
        ip(f"link add down{n} up master clients type veth peer name up{n}")
        ip(f"link set up{n} master leaf{n} up")
        ip(f"link set up{n} type bridge_slave neigh_suppress on")
        ip(f"link set client{n} master leaf{n}")
    end = time.monotonic() + 7  # longer than an address may go unannounced
    while time.monotonic() < end:
        expect(site.holder() == holder, "the address stays")
    until(lambda: all(node["addresses"][0]["holder"] == holder for node in site.lab.nodes()), 20,
          "every node knows the holder")
    site.await_warning("service address", False)
    for n in range(3):
        ip(f"link set client{n} master clients")
        ip(f"link delete down{n}")
        ip(f"link delete leaf{n}")


def partial_setting(site):
    """A node that takes part in the election only for its cluster ports cannot hold the address."""
    site.set("redis.cluster_port=7000")
    site.lab.ctl("config", "unset", "redis.address", "--node", 0, code=0)
    site.holder(other_than=0)
    site.settle()
    survive(site, client_link)  # node 0 would win this election by its ID

    def masters():
        return {entry[2][0] for entry in ask_cluster_port("cluster", "slots")}
    until(lambda: len(masters()) == 3, 60, "every gateway is the master of a share")
    until(lambda: len(ask(GATEWAY, "sentinel", "sentinels", "mymaster") or ()) == 2, 60,
          "the gateway lists the other two as sentinels")
    site.set(f"redis.address={GATEWAY}")
    site.lab.ctl("config", "unset", "redis.cluster_port", code=0)


def rollback(site):
    """The change is valid and every process starts, but the only possible holder is then unfit."""
    site.set("redis.cluster_port=7000")
    site.settle()
    node = site.holder()
    ip(f"-n {site.namespaces[node]} link add loose up type veth peer name end")
    ip(f"-n {site.namespaces[node]} address add 10.79.0.1/24 dev loose")
    with client_link(site, (node + 1) % 3), client_link(site, (node + 2) % 3):
        until(lambda: sum("no carrier" in str(status) for status in site.lab.nodes()) == 2, 60,
              "both nodes notice")
        result = site.lab.ctl("config", "set", "redis.announce=10.79.0.1", "--node", node,
                              "--wait", "10s")
        expect(result.code == 1 and "a service address did not return" in result.err, result)
        expect(site.holder() == node, "the previous settings restore the address")
    expect("10.79.0.1" not in Path(site.lab.dir, f"node{node}", "node.toml").read_text(),
           "the file has the previous settings")
    ip(f"-n {site.namespaces[node]} link del loose")
    site.lab.ctl("config", "unset", "redis.cluster_port", code=0)


def ask_cluster_port(*words):
    with Client(f"{GATEWAY}:7000") as client:
        return client(*words)


def many_routes(site):
    """A host that runs BGP has a large routing table, which must not slow its daemon."""
    node = site.holder()
    routes = "".join(f"route add blackhole 11.{n >> 16}.{n >> 8 & 255}.{n & 255} table 9\n"
                     for n in range(300000))
    subprocess.run(["ip", "-n", site.namespaces[node], "-batch", "-"], input=routes, text=True,
                   check=True)
    pid = site.lab.pid("cairnd", node)

    def cpu_seconds():
        fields = Path(f"/proc/{pid}/stat").read_text().split()
        return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")
    before = cpu_seconds()
    time.sleep(5)
    used = cpu_seconds() - before
    note(f"cairnd has used {used:.2f} s of CPU time")
    expect(used < 0.25, "cairnd does not read the routes")


def two_holders(site):
    """The clients' machine alternates between the holders, as conflicting ARP would make it."""
    nodes = site.holder(), (site.holder() + 1) % 3
    ip(f"-n {site.namespaces[nodes[1]]} address add {GATEWAY}/32 dev eth1")
    load = Load([f"{GATEWAY}:6379"], 1)
    for node in nodes * 5:
        ip(f"neighbour replace {GATEWAY} lladdr 02:00:00:00:00:0{node + 1} dev clients")
        load.goes_on(f"by node {node}")
        with Client(f"{GATEWAY}:6379") as client:
            expect(b"node:%d" % node in client("info", "consensus"), f"node {node} responds")
    expect(len(site.holders(GATEWAY)) == 2, "two nodes hold the address")
    load.check(f"{GATEWAY}:6379")
    note(f"{len(load.history)} keys are linearizable: {dict(load.outcomes)}")
    ip(f"neighbour del {GATEWAY} dev clients")
    ip(f"-n {site.namespaces[nodes[1]]} address del {GATEWAY}/32 dev eth1")


def read_only(site):
    site.lab.ctl("cluster", "copies", 3, code=0)
    old, began = site.holder(), time.monotonic()
    with power(site, old):
        site.holder(other_than=old)
        note(f"READ_ONLY: the address moves in {time.monotonic() - began:.1f} s")
        site.lab.await_word("READ_ONLY")
        survive(site, client_link)
    site.settle()
    site.lab.ctl("cluster", "copies", 2, code=0)


def owner_without_link(site):
    """No standby has a link when the owner fails, so the next owner never gets the address."""
    old = site.holder(JOBS)
    with client_link(site, (old + 1) % 3), client_link(site, (old + 2) % 3):
        with power(site, old):
            until(lambda: any(d["role"] == "owner" for node in site.lab.nodes()
                              for d in node.get("hosted", ())), 60, "a standby takes over")
        expect(site.holder(JOBS) == old, "the database returns to the node that has a link")


def hosted(site):
    site.set(f"hosted.addresses=jobs={JOBS}")
    site.await_warning("not a hosted database")
    site.lab.ctl("hosted", "create", "jobs", "--port", PORTS[JOBS], "--memory", "16MiB", code=0)
    expect(f"{JOBS}:{PORTS[JOBS]}" in site.lab.ctl("hosted", "list").out, "it lists the address")
    for count, fault in enumerate((power, stopped_daemon, client_link, silent_client_link,
                                   data_link), 1):
        site.settle()
        with Client(f"{JOBS}:{PORTS[JOBS]}") as client:
            client.says(count, "rpush", "queue", "job")
        survive(site, fault, JOBS)
    site.settle()
    owner_without_link(site)
    site.settle()
    dropped = site.lab.ctl("config", "set", "hosted.addresses=cache=10.78.0.52", "--dry-run").err
    expect(f"removes the address jobs={JOBS}" in dropped, dropped)
    site.lab.ctl("config", "unset", "hosted.addresses", code=0)
    until(lambda: not site.holders(JOBS), 60, "the address is removed")


def full(site):
    site.lab.ctl("kv", "import", "-", "--patience", "2s",
                 data="".join(f"filler/{n}\t{n:060000}\n" for n in range(2500)))
    until(lambda: str(ask(GATEWAY, "set", time.time(), "x" * 60000)).startswith("OOM"), 60,
          "a full store")
    survive(site, power)


def longest_pause(where, end):
    last, longest = time.monotonic(), 0
    while time.monotonic() < end:
        with contextlib.suppress(OSError, EOFError), Client(where, timeout=0.2) as client:
            while not time.sleep(0.005) and time.monotonic() < end:
                if isinstance(client("incr", where), int):
                    last, longest = time.monotonic(), max(longest, time.monotonic() - last)
    return max(longest, end - last)


def pause(site):
    """Both clients start at the holder. A third, at a survivor, shows the cluster's own pause."""
    page, rounds = (ROOT / "docs/guides/redis-failover.md").read_text(), []
    for _ in range(5):
        site.settle()
        old, path = site.holder(), Path(site.lab.path("haproxy.cfg"))
        path.write_text(re.sub(r"node(\d):", lambda m: f"10.78.0.{(int(m[1]) + old) % 3 + 1}:",
                               re.search(r"```haproxy\n(.*?)```", page, re.S)[1]))
        proxy = subprocess.Popen(["haproxy", "-q", "-db", "-f", path])
        site.lab.children.append(proxy)
        time.sleep(2)
        with ThreadPoolExecutor() as pool:
            clients = [pool.submit(longest_pause, f"{host}:6379", time.monotonic() + 4)
                       for host in (GATEWAY, "127.0.0.1", f"10.78.0.{(old + 1) % 3 + 1}")]
            time.sleep(1)
            with power(site, old):
                rounds.append([round(client.result(), 3) for client in clients])
        proxy.kill()
    for name, seconds in zip(("address", "HAProxy", "survivor"), zip(*rounds)):
        note(f"{name}: median {statistics.median(seconds)} s of {sorted(seconds)}")


CASES = (refusals, guest, faults, idle_clients, woken_clients, foreign, silent_link,
         suppressed_arp, partial_setting, rollback, two_holders, read_only, hosted, full,
         many_routes)


def test(build, names):
    isolate()
    with Lab(build) as lab:
        site = Site(lab, *(["--timers", "auto"] if "pause" in names else []))
        for case in [globals()[name] for name in names] or CASES:
            site.settle()
            case(site)
            note(f"passed: {case.__name__}")


labs.main(test)
