#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""upgrade.py BUILD_DIR [--engine E] [--absent] [--build-only]: a cluster of the previous release
is upgraded to this one, as docs/guides/upgrades.md describes it.

That happens node by node, under load from programs that use the old and the new libcairn; the last
node's cairnd before its dataplane. Nothing acknowledged is lost, every history is linearizable,
transfers keep their total, and writes never stop for longer than the node that is upgraded needs
to come back. The cluster version rises only at the end.

With --absent, one node is down while the others are upgraded."""
import argparse
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "cluster"))
sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
import release  # noqa: E402
from rig import MS, WRITES, Failed, Rig, expect, gap, note, read_history, until  # noqa: E402
from harness.txn_steps import Coordinator  # noqa: E402
from mixed_transfers import MixedTransfers  # noqa: E402

RECORDS, RATE = 3000, 400
OLD, NEW = "0.7.0", "0.8.0"  # the cluster versions


class Cluster(Rig):
    """Begins with the programs of the old release."""

    keys_max = 200000  # the Redis clients add keys for as long as the upgrade takes

    def __init__(self, old, new, engine, nodes=3):
        super().__init__(old, nodes=nodes, engine=engine)
        self.old, self.new = old, new

    def use_new_ctl(self):
        self.bin = os.path.join(self.new, "mgmt")
        self.ctl_path = os.path.join(self.bin, "cairnctl")

    def version(self, node):
        """The cluster version, and the nodes that hold it back, as an upgraded node shows them."""
        cluster = self.ctl("cluster", "info", "-o", "json", *self.socket(node)).json()["cluster"]
        return cluster["version"], cluster["version_held_by"]

    def stop(self, node):
        pid = self.own(self.pids()["cairnd", node])
        os.kill(pid, signal.SIGTERM)
        until(lambda: pid not in self.processes(), 20, f"node {node} has stopped")

    def old_ctl(self, *words):
        return subprocess.run([os.path.join(self.old, "mgmt", "cairnctl"), *map(str, words)],
                              env=self.env, capture_output=True, text=True, timeout=90, check=False)

    def program(self, name, node):
        """The file that this process of a node runs."""
        pid = self.pids().get((name, node))
        try:
            return os.readlink(f"/proc/{pid}/exe") if pid else None
        except OSError:
            return None

    def upgrade(self, node):
        """Stopped in good order, and started with the new programs."""
        self.stop(node)
        self.ctl("lab", "start", node, code=0)
        for name in ("cairnd", "cairn-dataplane"):
            expect(self.program(name, node) == self.new_path(name),
                   f"node {node} runs the new {name}: {self.program(name, node)}")

    def upgrade_daemon_first(self, node):
        """Its cairnd alone at first: that knows what runs, says so, and ends it in good order."""
        pid = self.own(self.pids()["cairnd", node])
        os.kill(pid, signal.SIGQUIT)
        until(lambda: pid not in self.processes(), 20, f"the cairnd of node {node} has ended")
        self.ctl("lab", "start", node, code=0)
        expect(self.program("cairnd", node) == self.new_path("cairnd"), "the new cairnd runs")
        expect(self.program("cairn-dataplane", node) != self.new_path("cairn-dataplane"),
               "the old dataplane has gone on")
        report = self.status(*self.socket(node))
        status = report["nodes"][0]
        expect(status["state"] == "SERVING", f"it serves: {status['state']}")
        expect(report.get("members") or "CAIRN-0132" in [w["id"] for w in status["warnings"]],
               f"a warning says why little is known: {status['warnings']}")
        expect('cairn_node_state{state="SERVING"} 1' in
               self.ctl("metrics", *self.socket(node), code=0).out, "it has metrics of it")
        self.ctl("node", "restart", *self.socket(node), code=0)
        new = self.new_path("cairn-dataplane")
        until(lambda: self.program("cairn-dataplane", node) == new, 20, "the new dataplane runs")

    def new_path(self, name):
        return os.path.realpath(os.path.join(self.new, "mgmt", name))


def step(cluster, name, action, loads):
    """An action while clients work. Returns when it began and when all was well again."""
    began = time.monotonic_ns()
    action()
    cluster.healthy()
    end = time.monotonic_ns()
    for load in loads:
        load.more(100)
    note(f"  {name}: healthy after {(end - began) / MS:.0f} ms")
    return name, began, end


def old_node_returns(cluster, node):
    """In a mixed cluster, what an old node missed comes from a new one as well."""
    cluster.kill_node(node, "cairn-dataplane")


def redis_commands(cluster, node):
    """Multi-key commands work at an upgraded gateway."""
    def redis(command):
        return cluster.ctl("redis", *cluster.socket(node), *command.split(), code=0).out.strip()

    for command, reply in (("mset r1 1 r2 2", "OK"), ("rename r1 r3", "OK"),
                           ("exists r1 r2 r3", "2"), ("del r1 r2 r3", "2")):
        expect(redis(command) == reply, f"{command} does not return {reply}")


def transactions(cluster):
    """The old release's client reads a key that has been locked, with its original version."""
    until(lambda: cluster.ctl("kv", "txn", "-", data="put timed-txn x").code == 0, 20, "a commit")
    cluster.ctl("kv", "watch", "timed-txn", "--count", 1, code=0)
    get = ["kv", "get", "timed-txn", "--with-version"]
    before = cluster.ctl(*get, code=0).out
    cluster.ctl("kv", "txn", "-", data="if absent timed-txn\ndel timed-txn", code=5)
    after = subprocess.check_output([os.path.join(cluster.old, "mgmt", "cairnctl"), *get],
                                    env=cluster.env, text=True, timeout=60)
    expect(after == before, f"the old cairnctl reads {after!r} instead of {before!r}")


def old_client_waits(cluster):
    """The old release's client outlasts a lock that is abandoned for 0.8 seconds."""
    Coordinator(cluster, 1, ["timed-txn"], level=3)
    done = cluster.old_ctl("kv", "put", "timed-txn", "y", "--timeout", "30s")
    expect(done.returncode == 0, f"the old client writes: {done}")


def deadlines(cluster):
    """The old release's programs read such a key as any other."""
    until(lambda: cluster.ctl("kv", "put", "timed", "x", "--ttl", "1h").code == 0, 20, "a deadline")
    done = subprocess.run([os.path.join(cluster.old, "mgmt", "cairnctl"), "kv", "get", "timed"],
                          env=cluster.env, capture_output=True, text=True, timeout=60, check=False)
    expect(done.stdout == "x\n", f"the old cairnctl reads it: {done}")


def downgrade_and_return(cluster, node):
    """The old release opens an upgraded node's logs while the cluster version is its own."""
    cluster.stop(node)
    done = cluster.old_ctl("lab", "start", node)
    expect(done.returncode == 0, f"the old release starts: {done}")
    cluster.healthy()
    expect(cluster.program("cairnd", node) != cluster.new_path("cairnd"), "the old cairnd runs")
    cluster.upgrade(node)


def no_way_back(cluster, node):
    cluster.stop(node)
    done = cluster.old_ctl("lab", "start", node, "--wait", "3s")
    text = done.stderr + cluster.old_ctl("status", *cluster.socket(node)).stderr
    expect("CAIRN-0212" in text, f"the old release refuses the log: {text}")
    cluster.ctl("lab", "kill", node)
    cluster.ctl("lab", "start", node, code=0)
    cluster.healthy()


def start(cluster):
    """Starts the old release, and returns a load for each release's libcairn."""
    cluster.start_lab()
    cluster.healthy()
    cluster.load_records(RECORDS, 100, "before")
    loads = [cluster.new_load(os.path.join(build, release.RECORDER), RATE, seed)
             for seed, build in ((1, cluster.old), (2, cluster.new))]
    for load in loads:
        load.more(200)
    return loads


def finish(cluster, loads):
    """Returns the operations of the loads."""
    cluster.load_records(RECORDS, 100, "after")
    until(lambda: cluster.ctl("cluster", "verify").code == 0, 30, "the replicas are equal")
    for load in loads:
        load.stop()
    return [o for load in loads for o in read_history(load.history)]


def run_with_absent_node(cluster, returns_upgraded):
    """The absent node holds the version back, and then receives the writes that it has missed."""
    loads = start(cluster)
    *present, absent = range(cluster.nodes_count)
    cluster.ctl("lab", "kill", absent, code=0)
    cluster.word_is("DEGRADED", seconds=30)
    cluster.use_new_ctl()
    for node in present:
        cluster.upgrade(node)
        until(lambda: all(cluster.state(n) == "SERVING" for n in present) and
              cluster.ctl("kv", "put", "timed-probe", node, "--node", node).code == 0, 60,
              f"node {node} serves")
        for load in loads:
            load.more(100)
    cluster.load_records(RECORDS, 100, "during", nodes=present)
    until(lambda: cluster.version(0) == (OLD, [absent]), 20, "the absent node holds the version")
    expect("CAIRN-0155" in cluster.ctl("status", *cluster.socket(0)).err, "a notice names it")
    if returns_upgraded:
        cluster.ctl("lab", "start", absent, code=0)
    else:
        done = cluster.old_ctl("lab", "start", absent)
        expect(done.returncode == 0, f"the old release starts: {done}")
        cluster.healthy()
        cluster.check_records("during", absent)
        expect(cluster.version(0) == (OLD, [absent]), f"held back: {cluster.version(0)}")
        cluster.upgrade(absent)
    cluster.healthy()
    until(lambda: cluster.version(0) == (NEW, []), 20, "the version has risen")
    cluster.check_records("during", absent)
    return finish(cluster, loads)


def run(cluster):
    loads = start(cluster)
    transfers = [MixedTransfers(cluster)]
    working = loads + transfers
    leader = cluster.view_leader()
    first, second, third = leader, *(n for n in range(3) if n != leader)
    cluster.use_new_ctl()
    steps = [step(cluster, f"node {first} upgraded", lambda: cluster.upgrade(first), working),
             step(cluster, f"old node {third} killed",
                  lambda: old_node_returns(cluster, third), working),
             step(cluster, f"node {second} upgraded", lambda: cluster.upgrade(second), working)]
    steps.append(step(cluster, f"node {second} downgraded and upgraded",
                      lambda: downgrade_and_return(cluster, second), working))
    expect(cluster.version(first) == (OLD, [third]), f"held back: {cluster.version(first)}")
    expect("CAIRN-0155" in cluster.ctl("status", *cluster.socket(first)).err, "a notice says so")
    transactions(cluster)
    old_client_waits(cluster)
    deadlines(cluster)
    redis_commands(cluster, first)
    steps.append(step(cluster, f"node {third} upgraded",
                      lambda: cluster.upgrade_daemon_first(third), working))
    until(lambda: cluster.version(first) == (NEW, []), 20, "the version has risen")
    for load in transfers:
        load.check()
    deadlines(cluster)
    transactions(cluster)
    return steps, finish(cluster, loads)


def judge(cluster, steps, operations):
    """Nothing lost, and no stop of writes longer than the node's own absence."""
    text, acked = cluster.verdict(operations)
    for node in range(cluster.nodes_count):
        cluster.check_records("before", node)
        cluster.check_records("after", node)
    note(f"  {text}, {acked} acknowledged writes")
    writes = [o.end for o in operations if o.op in WRITES and o.outcome == "OK"]
    for name, began, end in steps:
        stop = gap(writes, began, end)
        note(f"  {name}: longest time without a write {stop:.0f} ms")
        # Who asks at once may hear that all is well, before anybody misses the node.
        expect(stop < 500 or stop * MS < end - began, f"{name}: writes stopped for all of it")


def restart_all(cluster):
    """The new release alone, from the disks that both have written."""
    cluster.kill_nodes(range(3))
    cluster.start_nodes()
    cluster.healthy()
    for node in range(3):
        cluster.check_records("before", node)
    expect(0 < cluster.ctl("kv", "ttl", "timed", "-o", "json").json()["ttl_ms"] < 3600000, "kept")


def main():
    p = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    p.add_argument("build")
    p.add_argument("--engine", choices=("hermes", "raft"), default="hermes")
    p.add_argument("--absent", action="store_true", help="upgrade while one node is down")
    p.add_argument("--build-only", action="store_true", help="only build the previous release")
    args = p.parse_args()
    new = os.path.abspath(args.build)
    old = release.build_targets(release.previous(new), new, "mgmt/cairn-redis")
    if args.build_only:
        return
    if args.absent:
        # Three nodes lose their majority during each restart, and five keep it.
        for nodes, returns_upgraded in (3, False), (5, True):
            with Cluster(old, new, args.engine, nodes) as cluster:
                judge(cluster, [], run_with_absent_node(cluster, returns_upgraded))
        return
    with Cluster(old, new, args.engine) as cluster:
        judge(cluster, *run(cluster))
        restart_all(cluster)
        no_way_back(cluster, 0)


try:
    main()
except (Failed, release.NoHistory) as failure:
    note(f"FAILED: {failure}")
    sys.exit(1)
