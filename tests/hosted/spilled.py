#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""spilled.py BUILD_DIR [CASE...]: a cluster enables spill files, and then lowers value_bytes below
its database's reservation. A single node survives damage to its spill file and a change of workers.
A node that does not spill in a cluster that does loses nothing, and prints a fix that works."""
import json
import random
import re
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from rig import Lab, eventually, expect, labs, note, until

BUDGET, SMALL_STORE = "24MiB", "memory.value_bytes=56MiB"

values = random.Random(1)


def configure(lab, *settings):
    lab.ctl("config", "set", *settings, "--yes", code=0, timeout=300)


def expect_refusal(lab, text, *settings):
    said = lab.ctl("config", "set", *settings, "--yes", timeout=300)
    expect(said.code != 0 and "CAIRN-0192" in said.err and text in said.err, said.err)


def admits_node(lab, settings):
    return json.loads(lab.ctl("api", f"/v1/capacity/check?{settings}", code=0).out)["fits"]


def store_snapshot(lab, jobs):
    """Replaces all data, and returns its digest."""
    with jobs.connect() as client:
        for key in range(120):
            client.says("OK", "SET", key, values.randbytes(100_000))
    lab.ctl("hosted", "snapshot", "jobs", code=0)
    return jobs.digest(jobs.settle())


def expect_data(jobs, digest):
    jobs.settle()
    eventually(lambda: expect({jobs.digest(n) for n in jobs.nodes} == {digest}, "the data"), 60)


def spill_files(lab):
    return sorted(Path(lab.dir, "node0", "data").glob("*.spill"))


def existing_cluster(lab):
    lab.up("--wal-bytes", "448MiB")
    jobs = lab.create("jobs", "--memory", BUDGET)
    store_snapshot(lab, jobs)
    expect(not spill_files(lab), "a small lab has no spill file")
    expect_refusal(lab, "value_bytes", SMALL_STORE)
    configure(lab, "storage.spill=true", "--node", 0)
    expect_refusal(lab, "every data node spills", SMALL_STORE, "--node", 0)
    configure(lab, "storage.spill=true")
    eventually(lambda: configure(lab, SMALL_STORE), 10)  # once the last node has reported
    expect_refusal(lab, "every data node spills", "storage.spill=false")
    jobs.settle()
    digest = store_snapshot(lab, jobs)
    lab.ctl("kv", "put", "other", "fits", code=0)
    lab.ctl("cluster", "verify", code=0)
    lab.ctl("lab", "kill", "all", code=0)
    lab.ctl("lab", "start", "all", code=0)
    expect_data(jobs, digest)
    note("the database works in a store that is smaller than its reservation")


def single_node(lab):
    lab.up("--nodes", 1, "--value-bytes", "56MiB")
    until(lambda: admits_node(lab, "spill=0"), 30, "without a database, a new node need not spill")
    jobs = lab.create("jobs", "--memory", BUDGET)
    digest = store_snapshot(lab, jobs)
    until(lambda: admits_node(lab, "spill=1"), 30, "a new node that spills fits")
    until(lambda: admits_node(lab, "spill=0") is False, 30, "a new node must spill")
    with open(spill_files(lab)[0], "r+b") as file:
        for slot in range(0, 800, 50):  # some of these belong to the current snapshot
            file.seek(slot << 16)
            file.write(bytes(4096))
    lab.ctl("lab", "kill", 0, "--only", "hosted", code=0)
    log = Path(lab.dir, "node0", "cairnd.log")
    until(lambda: "CAIRN-0230" in log.read_text(), 60, "the node reports the damage")
    lab.serving(120)
    expect_data(jobs, digest)
    note("the log has repaired the spill file")
    for settings, files in ((["cpu.workers=2"], 2),
                            (["storage.spill=false", "memory.value_bytes=128MiB"], 0)):
        configure(lab, *settings, "--force")
        expect(len(spill_files(lab)) == files, f"{settings}: {spill_files(lab)}")
        lab.ctl("lab", "kill", "all", code=0)
        lab.ctl("lab", "start", "all", code=0)
        expect_data(jobs, digest)


def write(jobs, keys, written, seconds):
    """Records the acknowledged values. Returns False if the database stops accepting them."""
    with jobs.connect() as client:
        client.socket.settimeout(seconds)
        for key in keys:
            written.pop(key, None)
            value = values.randbytes(100_000)
            try:
                if client("SET", key, value) != "OK":
                    return False
            except (OSError, EOFError):
                return False
            written[key] = value
    return True


def mixed(lab, is_down):
    """Editing node.toml evades all checks, as a manual join does. Node 2 cannot hold the data,
    so it stays out instead of stopping the writes."""
    lab.up("--value-bytes", "68MiB")
    jobs, written = lab.create("jobs", "--memory", "64MiB", "--log", "short"), {}
    if not is_down:  # a Raft member that only restarts does not join again
        lab.ctl("node", "drain", 2, code=0)
    lab.ctl("lab", "kill", 2, code=0)
    config = Path(lab.dir, "node2", "node.toml")
    config.write_text(config.read_text().replace("spill = true", "spill = false"))
    if is_down:
        jobs.settle([0, 1])
        expect(write(jobs, range(520), written, 60), "two nodes accept the data")
        lab.ctl("hosted", "snapshot", "jobs", code=0)
        expect(write(jobs, range(150), written, 60), "two nodes accept the overwrites")
    lab.ctl("lab", "start", 2, "--wait", "5s")
    if not is_down:
        lab.ctl("node", "undrain", 2, "--wait", "5s")
    fix = until(lambda: re.search(r"cairnctl (config set storage\.spill=true --node 2)",
                                  lab.ctl("api", "/v1/status", *lab.socket(2)).out), 60, "the fix")
    if not is_down:
        until(lambda: "CAIRN-0205" in lab.ctl("health").err, 60, "node 2 abandons its join")
        expect(write(jobs, range(520), written, 60), "the other nodes accept the data")
        until(lambda: lab.ctl("kv", "put", "other", "fits").code == 0, 30, "other writes succeed")
    lab.ctl(*fix[1].split(), "--yes", code=0, timeout=300)
    jobs.settle()
    with jobs.connect() as client:
        expect(all(client("GET", key) == value for key, value in written.items()), "the data")
    expect(write(jobs, range(100), written, 60), "the database accepts writes again")
    lab.ctl("kv", "put", "other", "fits", code=0)
    lab.ctl("cluster", "verify", code=0)


CASES = {"single": single_node, "existing": existing_cluster,
         "member": lambda lab: mixed(lab, False), "absent": lambda lab: mixed(lab, True)}


def test(build, names):
    for name in names or CASES:
        with Lab(build) as lab:
            CASES[name](lab)


labs.main(test)
