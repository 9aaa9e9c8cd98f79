#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""managed.py BUILD_DIR: `cairnctl hosted`, and what cairnd and the gateways report."""
import os
import signal
import socket
import sys
import urllib.error
import urllib.request
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from rig import (SERVER, Client, Database, Lab, eventually, expect, free_port, labs, note, resp,
                 until)

SMALL = "--memory", "16MiB"


def names(lab):
    return [d["name"] for d in lab.ctl("hosted", "list", "-o", "json", code=0).json()["databases"]]


def warnings(lab, node):
    return [w["id"] for w in lab.status(*lab.socket(node))["nodes"][0]["warnings"]]


def refusals(lab):
    port = free_port()
    create = "hosted", "create", "jobs"
    lab.error("CAIRN-0480", 2, "hosted", "create", "Jobs", "--port", port, *SMALL)
    lab.error("CAIRN-0480", 2, *create, *SMALL)
    lab.error("CAIRN-0480", 2, *create, "--port", port)
    lab.error("CAIRN-0480", 2, *create, "--port", 80, *SMALL)
    lab.error("CAIRN-0480", 2, *create, "--port", port, *SMALL, "--pops", "twice")
    lab.error("CAIRN-0484", 5, *create, "--tls-port", port, *SMALL)
    for command in ("status", "handover", "delete"):
        lab.error("CAIRN-0481", 3, "hosted", command, "jobs")
    said = lab.error("CAIRN-0483", 5, *create, "--port", port, "--memory", "1GiB").err
    for part in "value_bytes by", "keys_max by", "wal_bytes by", "MiB or less":
        expect(part in said, said)
    with socket.create_server((Database(lab, "jobs", port).hosts[2], port)):
        said = lab.error("CAIRN-0482", 5, *create, "--port", port, *SMALL).err
        expect("node2" in said, said)
    lab.set_hosted(1, server=lab.path("missing"))
    until(lambda: not lab.ctl("api", "/v1/hosted", *lab.socket(0)).json()["nodes"][1]["has_server"],
          30, "node 0 knows that node 1 has no server")
    said = lab.error("CAIRN-0484", 5, *create, "--port", port, *SMALL, *lab.socket(0)).err
    expect("node1" in said and "valkey-server" in said, said)
    lab.set_hosted(1, server=lab.program(SERVER))
    expect(lab.ctl("kv", "get", ".redis/hosted").code == 3, "a refusal left a definition")
    note("refusals")


def health(lab, node, name="jobs"):
    url = f"http://{lab.description()['metrics'][node]}/v1/hosted/health?name={name}"
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url) as response:
            return response.status
    except urllib.error.HTTPError as error:
        return error.code


def reports(lab, jobs):
    owner = jobs.settle()
    expect([health(lab, n) for n in jobs.nodes] == [200 if n == owner else 503 for n in jobs.nodes],
           "only the owner passes the health check")
    expect(health(lab, owner, "other") == 404, "an unknown database")
    shown = lab.ctl("hosted", "status", "jobs", "-o", "json", code=0).json()
    expect(shown["owner"] == owner and shown["host"] == jobs.hosts[owner], shown)
    expect(sorted(n["role"] for n in shown["nodes"]) == ["owner", "standby", "standby"], shown)
    expect(jobs.address(owner) in lab.ctl("hosted", "list", code=0).out, "the address")
    for node in lab.nodes():
        expect(node["store"]["reserved_bytes"] == shown["reserved_bytes"] > 48 << 20, node["store"])
    metrics = lab.ctl("metrics", *lab.socket(owner), code=0).out
    for line in 'is_owner{database="jobs"} 1', 'standbys{database="jobs"} 2':
        expect(f"cairn_hosted_{line}\n" in metrics, line)
    expect("now owns the hosted database jobs" in lab.ctl("events", code=0).out, "the event")
    expect("cairn_hosted_memory_bytes{" in lab.ctl("support", "-").out, "the support file")
    expect(lab.word() == "HEALTHY", "the cluster is healthy")
    note("reports")


def sentinel(lab, jobs):
    def address(node):
        return [jobs.hosts[node].encode(), str(jobs.port).encode()]

    old = jobs.settle()
    new = (old + 1) % 3
    for node in jobs.nodes:
        with Client(lab.redis(node)) as client:
            for name in "hosted:jobs", "jobs":
                client.says(address(old), "SENTINEL", "get-master-addr-by-name", name)
            client.says(None, "SENTINEL", "get-master-addr-by-name", "hosted:other")
            masters = [m[1] for m in client("SENTINEL", "masters")]
            expect(masters == [b"mymaster", b"hosted:jobs", b"jobs"], f"{masters}")
            expect("hosted database" in client("LPUSH", "queue", "job"), "the gateway's error")
    with Client(lab.redis(old)) as client:
        client("SUBSCRIBE", "+switch-master")
        shown = lab.ctl("hosted", "handover", "jobs", f"node{new}", "-o", "json", code=0).json()
        expect(shown["owner"] == new, shown)
        for name in b"hosted:jobs", b"jobs":
            event = client.read()[2]
            expect(event == b" ".join([name, *address(old), *address(new)]), event)
    jobs.settle()
    note("Sentinel")


def changes(lab, jobs):
    lab.error("CAIRN-0482", 5, "hosted", "create", "jobs", "--port", free_port(), *SMALL)
    lab.error("CAIRN-0482", 5, "hosted", "create", "other", "--port", jobs.port, *SMALL)
    lab.error("CAIRN-0480", 2, "hosted", "set", "jobs")
    lab.error("CAIRN-0483", 5, "hosted", "set", "jobs", "--memory", "1GiB")
    lab.ctl("hosted", "set", "jobs", "--memory", "24MiB", "--force", code=0)
    with jobs.connect() as client:
        until(lambda: client("CONFIG", "GET", "maxmemory")[1] == b"%d" % (24 << 20), 30, "budget")
        for number in range(180):
            client.says("OK", "SET", f"large{number}", "x" * 100000)
        until(lambda: all(jobs.report(n).memory_bytes > 17 << 20 for n in jobs.nodes), 30, "usage")
        until(lambda: lab.ctl("hosted", "status", "jobs", "-o", "json").json()["memory_bytes"] >
              17 << 20, 30, "cairnd knows the usage")
        lab.error("CAIRN-0483", 5, "hosted", "set", "jobs", *SMALL)
        client.says("OK", "FLUSHALL")
        client.says(1, "LPUSH", "queue", "job")
    until(lambda: lab.ctl("hosted", "set", "jobs", *SMALL).code == 0, 30, "a smaller budget")
    jobs.port = free_port()
    lab.ctl("hosted", "set", "jobs", "--port", jobs.port, code=0)
    until(lambda: resp.answers(jobs.address(jobs.owner()), "LLEN", "queue") == 1, 30, "the port")
    note("changes")


def supervision(lab, jobs):
    owner = jobs.settle()
    standby = (owner + 1) % 3
    pids = [jobs.report(n).pid for n in jobs.nodes]
    lab.ctl("lab", "kill", standby, "--only", "daemon", code=0)
    lab.ctl("lab", "start", standby, code=0)
    lab.ctl("lab", "kill", standby, "--only", "dataplane", code=0)
    lab.serving(60)
    jobs.settle()
    expect([jobs.report(n).pid for n in jobs.nodes][standby] == pids[standby],
           "a host survives its cairnd and its dataplane")

    hung = jobs.signal(standby, signal.SIGSTOP)
    until(lambda: "CAIRN-0194" in warnings(lab, standby), 30, "a hung host is reported")
    until(lambda: (r := jobs.report(standby)) and r.pid != hung, 60, "a hung host is replaced")

    owner = jobs.settle()
    others = [n for n in jobs.nodes if n != owner]
    for node in others:
        lab.set_hosted(node, server=lab.path("missing"))
        until(lambda node=node: "CAIRN-0180" in warnings(lab, node), 60, "the missing server")
    until(lambda: jobs.report(owner).standbys == 0, 30, "the owner has no standby")
    until(lambda: lab.ctl("hosted", "status", "jobs", "-o", "json").json()["standbys"] == [], 30,
          "the owner record")
    lab.error("CAIRN-0486", 5, "hosted", "handover", "jobs")
    expect("CAIRN-0180" in lab.ctl("hosted", "status", "jobs", code=0).err, "status explains")
    for node in others:
        lab.set_hosted(node, server=lab.program(SERVER))
    until(lambda: jobs.report(owner).standbys, 60, "a standby is ready")
    lab.ctl("hosted", "handover", "jobs", code=0)  # although the owner record may still lack it
    jobs.settle()

    said = lab.ctl("config", "set", f"hosted.server={lab.path('missing')}")
    expect(said.code == 1 and "missing" in said.err, said)
    jobs.settle()
    note("supervision")


def deletion(lab, jobs):
    lab.error("CAIRN-0606", 2, "hosted", "delete", "jobs", data="")
    expect(lab.ctl("kv", "export", code=0).out == "", "an export has the database's records")
    lab.ctl("kv", "del", "--prefix", ".redis/", "--yes", code=0)
    expect(lab.ctl("kv", "list", ".redis/hosted", code=0).out, "the definition was deleted")

    # The data outlives a lost definition.
    lab.ctl("kv", "del", ".redis/hosted", code=0)
    until(lambda: not any(jobs.report(n) for n in jobs.nodes), 60, "the hosts stop")
    jobs = lab.create("jobs", *SMALL)
    with jobs.connect() as client:
        client.says(1, "LLEN", "queue")
    pids = [pid for n in jobs.nodes for pid in (jobs.report(n).pid, jobs.report(n).server_pid)]
    jobs.signal((jobs.owner() + 1) % 3, signal.SIGKILL)  # leaves its pin
    lab.ctl("hosted", "delete", "jobs", "--yes", code=0)
    until(lambda: not any(os.path.exists(f"/proc/{pid}/exe") for pid in pids), 30, "processes end")
    until(lambda: names(lab) == [], 30, "the list is empty")
    for prefix in ".redis/hosted", ".redis/log/":
        keys = lab.ctl("kv", "list", prefix, code=0).out
        expect(keys in ("", ".redis/hosted/names\n"), f"keys remain: {keys}")
    with lab.create("jobs", *SMALL).connect() as client:
        client.says(0, "LLEN", "queue")
    note("deletion")


def test(build, _):
    with Lab(build) as lab:
        lab.up("--wal-bytes", "512MiB")
        refusals(lab)
        jobs = lab.create("jobs", *SMALL)
        eventually(lambda: reports(lab, jobs), 60)
        sentinel(lab, jobs)
        changes(lab, jobs)
        supervision(lab, jobs)
        deletion(lab, jobs)


labs.main(test)
