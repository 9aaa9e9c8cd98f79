#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""upgrade.py BUILD_DIR [--engine E] [--release COMMIT] [--build-only]: a running cluster of an
earlier release is upgraded to this one, node by node, as docs/operations/upgrades.md describes
it, under load from programs that use the old and the new libcairn; the last one's cairnd before
its dataplane. Nothing acknowledged is lost, every history is linearizable, and writes never stop
for longer than the node that is upgraded needs to come back. From 0.2.0, transfers through old and
new clients and gateways also keep their total."""
import argparse
import os
import signal
import subprocess
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", "cluster"), os.path.join(HERE, "..", "smoke")]
import old_history  # noqa: E402
import release  # noqa: E402
from rig import MS, WRITES, Failed, Rig, expect, gap, note, read_history, until  # noqa: E402
from txn_steps import Coordinator  # noqa: E402
from mixed_transfers import MixedTransfers  # noqa: E402

RECORDS, RATE = 3000, 400
OTHER_FORMAT = ["b6a775a"]  # what dataplane and cairnd share has changed since
BEFORE_TTL = ["b6a775a", "a5a34e5"]  # these also lack tracing and do not report their version
BEFORE_TXN = [*BEFORE_TTL, "f2941333"]


class Cluster(Rig):
    """Begins with the programs of the old release. Histories are judged by the old checker: as
    long as old nodes coordinate updates, they follow the old rules."""

    def __init__(self, old, new, engine):
        super().__init__(old, engine=engine)
        self.old, self.new = old, new
        self.before_ttl = any(f"/{commit}/" in old for commit in BEFORE_TTL)
        self.before_txn = any(f"/{commit}/" in old for commit in BEFORE_TXN)
        self.recorder_path = os.path.join(old, release.recorder(old))

    def use_new_ctl(self):
        self.bin = os.path.join(self.new, "mgmt")
        self.ctl_path = os.path.join(self.bin, "cairnctl")

    def check_history(self):
        note(f"  deletes of one version: {old_history.check_deletes(self.parts)}")
        self.parts = [old_history.translated(part) for part in self.parts]
        return super().check_history()

    def program(self, name, node):
        """The file that this process of a node runs."""
        pid = self.pids().get((name, node))
        try:
            return os.readlink(f"/proc/{pid}/exe") if pid else None
        except OSError:
            return None

    def upgrade(self, node):
        """Stopped in good order, and started with the new programs."""
        pid = self.own(self.pids()["cairnd", node])
        os.kill(pid, signal.SIGTERM)
        until(lambda: pid not in self.processes(), 20, f"node {node} has stopped")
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
        status = self.status(*self.socket(node))["nodes"][0]
        expect(status["state"] == "SERVING", f"it serves: {status['state']}")
        told = "CAIRN-0132" in [w["id"] for w in status["warnings"]]
        expect(told == any(f"/{commit}/" in self.old for commit in OTHER_FORMAT),
               f"a warning says why little is known, if so: {status['warnings']}")
        expect('cairn_node_state{state="SERVING"} 1' in
               self.ctl("metrics", *self.socket(node), code=0).out, "it has metrics of it")
        if self.before_ttl:
            expect("not support" in self.ctl("trace", *self.socket(node), code=1).err, "no trace")
        else:
            self.ctl("trace", "--for", "100ms", *self.socket(node), code=0)
        other = self.socket((node + 1) % 3)
        until(lambda: [m["version"] is None for m in self.status(*other)["members"]] ==
              [self.before_ttl and n == node for n in range(3)], 20,
              "the upgraded ones know each other's versions")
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


def no_deadlines_yet(cluster, old):
    """At every node: refused by name, and nothing is changed."""
    for node in range(3):
        said = cluster.error("CAIRN-0429", 1, "kv", "put", "timed", "x", "--ttl", "1h",
                             "--node", node).err
        expect(any(f"upgrade node {n} first" in said for n in old), f"it names one: {said}")
    cluster.ctl("kv", "ttl", "timed", code=3)


def no_transactions_yet(cluster, old):
    for node in range(3):
        error = cluster.error("CAIRN-0429", 1, "kv", "txn", "-", "--node", node,
                              data="put timed-txn x").err
        expect(f"upgrade node {old} first" in error, f"the error names another node: {error}")
    cluster.ctl("kv", "get", "timed-txn", code=3)
    error = cluster.error("CAIRN-0429", 1, "kv", "watch", "timed-txn").err
    expect(f"upgrade node {old} first" in error, f"the error names another node: {error}")
    cluster.ctl("backup", "-", code=0, text=False)


def no_leases_yet(cluster):
    cluster.error("CAIRN-0429", 1, "lease", "grant", "5s")


def redis_commands(cluster, node):
    """Multi-key commands work at an upgraded gateway, with or without transactions."""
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
    for number, command in enumerate((["get", "timed-txn"], ["put", "timed-txn", "y"]), 1):
        Coordinator(cluster, number, ["timed-txn"], level=3)
        subprocess.run([os.path.join(cluster.old, "mgmt", "cairnctl"), "kv", *command, "--timeout",
                        "30s"], env=cluster.env, stdout=subprocess.DEVNULL, timeout=60, check=True)


def deadlines(cluster):
    """The old release's programs read such a key as any other."""
    until(lambda: cluster.ctl("kv", "put", "timed", "x", "--ttl", "1h").code == 0, 20, "a deadline")
    done = subprocess.run([os.path.join(cluster.old, "mgmt", "cairnctl"), "kv", "get", "timed"],
                          env=cluster.env, capture_output=True, text=True, timeout=60, check=False)
    expect(done.stdout == "x\n", f"the old cairnctl reads it: {done}")


def no_verification_yet(cluster, new, old):
    """The upgraded nodes compare their replicas, and send the old node nothing that it rejects."""
    def compared():
        done = cluster.ctl("cluster", "verify", "-o", "json", *cluster.socket(new))
        expect(done.code == 6, f"the comparison is incomplete and finds no difference: {done}")
        return done.out and len(done.json()["compared"]) == 2 and done

    done = until(compared, 30, "two replicas are compared")
    expect(f"node{old} was not compared: it runs a release before 0.3.0" in done.err, f"{done}")
    if "/b6a775a/" not in cluster.old:  # that release also rejects the probes of the path MTU
        expect(not cluster.counters_of(old).get("wire.bad_kind"),
               "the old node knows every message")


def run(cluster):
    cluster.start_lab()
    cluster.healthy()
    cluster.load_records(RECORDS, 100, "before")
    loads = [cluster.new_load(os.path.join(build, release.recorder(build)), RATE, seed)
             for seed, build in ((1, cluster.old), (2, cluster.new))]
    for load in loads:
        load.more(200)
    transfers = [] if cluster.before_txn else [MixedTransfers(cluster)]
    working = loads + transfers
    leader = cluster.view_leader()
    first, second, third = leader, *(n for n in range(3) if n != leader)
    cluster.use_new_ctl()
    steps = [step(cluster, f"node {first} upgraded", lambda: cluster.upgrade(first), working),
             step(cluster, f"old node {third} killed",
                  lambda: old_node_returns(cluster, third), working),
             step(cluster, f"node {second} upgraded", lambda: cluster.upgrade(second), working)]
    if cluster.before_txn:
        no_transactions_yet(cluster, third)
    else:
        transactions(cluster)
    no_leases_yet(cluster)
    no_verification_yet(cluster, first, third)
    if cluster.before_ttl:
        no_deadlines_yet(cluster, [third])
    else:
        deadlines(cluster)
        redis_commands(cluster, first)
    steps.append(step(cluster, f"node {third} upgraded",
                      lambda: cluster.upgrade_daemon_first(third), working))
    for load in transfers:
        load.check()
    deadlines(cluster)
    transactions(cluster)
    old_client_waits(cluster)
    cluster.load_records(RECORDS, 100, "after")
    until(lambda: cluster.ctl("cluster", "verify").code == 0, 30, "the replicas are equal")
    for load in loads:
        load.stop()
    return steps, [o for load in loads for o in read_history(load.history)]


def judge(cluster, steps, operations):
    """Nothing lost, and no stop of writes longer than the node's own absence."""
    text, acked = cluster.verdict(operations)
    for node in range(3):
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
    p.add_argument("--release", help="a commit, or 'last'; else all of releases.txt")
    p.add_argument("--build-only", action="store_true", help="build the releases, no more")
    args = p.parse_args()
    releases = release.releases()
    if args.release:
        releases = releases[-1:] if args.release == "last" else [(args.release, "")]
    for commit, what in releases:
        old = release.build(commit, args.build)
        if commit not in BEFORE_TXN:  # its labs start the gateway
            subprocess.run(["ninja", "-C", old, "mgmt/cairn-redis"], check=True,
                           capture_output=True)
        if args.build_only:
            continue
        note(f"from {commit} ({what}), engine {args.engine}")
        with Cluster(old, os.path.abspath(args.build), args.engine) as cluster:
            steps, operations = run(cluster)
            judge(cluster, steps, operations)
            restart_all(cluster)


try:
    main()
except (Failed, release.NoHistory) as failure:
    note(f"FAILED: {failure}")
    sys.exit(1)
