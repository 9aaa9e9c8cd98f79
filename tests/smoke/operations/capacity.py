#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""capacity.py BUILD_DIR: the cluster reports one capacity, names the node that limits it, and
refuses settings and nodes that the data would not fit."""
import re
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, Lab, expect, main, note, until

PATIENCE = 60


def fill(lab, pattern, count, **more):
    return lab.ctl("kv", "import", "-", "--patience", "2s",
                   data="".join(pattern.format(i) + "\tv\n" for i in range(count)), **more)


def edit(lab, node, name, value):
    path = Path(lab.dir, f"node{node}", "node.toml")
    path.write_text(re.sub(rf"(?m)^{name} = .*", f"{name} = {value}", path.read_text()))


def capacity(lab, node=0):
    return lab.status(*lab.socket(node))["capacity"] or {}


def health(lab, node=0):
    return lab.ctl("health", *lab.socket(node)).err


def one_number(lab):
    lab.ctl("config", "set", "memory.keys_max=4000", "--node", 2, "--yes", code=0)
    fill(lab, "key{}", 1900, code=0)
    until(lambda: capacity(lab).get("limited_by") == [2] and capacity(lab)["percent"] >= 50,
          PATIENCE, "node 0 names node 2")
    found = capacity(lab)
    expect(found["resource"] == "keys" and found["limit"] == 3800 and found["percent"] == 50, found)
    table = lab.ctl("status", "--wide", "-o", "table", code=0).out
    expect("keys available, limited by [memory] keys_max on node2" in table, table)
    expect(0.5 <= lab.metric("cairn_capacity_used_ratio") < 0.51, "the metric is the same number")


def refusals(lab):
    for setting, error in (("memory.keys_max=1950", "CAIRN-0205"),
                           ("storage.wal_bytes=16384GiB", "CAIRN-0215")):
        lab.error(error, 5, "config", "set", setting, "--yes")
    fill(lab, "{{one shard}}{}", 700, code=0)
    until(lambda: capacity(lab, 2)["used"] >= 2600, PATIENCE, "node 2 has the skewed keys")
    lab.error("CAIRN-0205", 5, "config", "set", "cpu.workers=4", "--node", 2, "--yes")


def full(lab):
    expect(fill(lab, "more{}", 4000).code != 0, "the import exceeds the capacity")
    for node in range(3):
        until(lambda: re.search(r"CAIRN-0103 .* on node2 allows", health(lab, node)), PATIENCE,
              f"node {node} names node 2")
    lab.ctl("config", "set", "memory.keys_max=20000", "--node", 2, "--yes", "--force", code=0)
    until(lambda: capacity(lab).get("limited_by") == [0, 1, 2], PATIENCE, "all nodes are equal")
    fill(lab, "more{}", 4000, code=0)


def small_newcomer(lab):
    """The lab's own setting is 3,000 keys, which the data has outgrown."""
    lab.error("CAIRN-0205", 5, "lab", "add")
    expect(len(lab.members()) == 3, "nothing was changed")


def shrunk_node(lab):
    """A node that returns too small is reported as such, and the network is not blamed."""
    lab.ctl("lab", "kill", 2, code=0)
    fill(lab, "late{}", 6000, code=0)
    # The 6,600 keys in the node's log must still fit. Raft's overdraft triples a small store.
    edit(lab, 2, "keys_max", 3000 if ENGINE == "raft" else 8000)
    lab.ctl("lab", "start", 2, "--wait", "1s")
    until(lambda: "CAIRN-0205 node2 is too small" in health(lab), PATIENCE, "node 0 names node 2")
    until(lambda: "CAIRN-0205" in health(lab, 2), PATIENCE, "node 2 reports it")
    for node in range(3):
        expect("CAIRN-0119" not in health(lab, node), health(lab, node))
    edit(lab, 2, "keys_max", 20000)
    lab.ctl("node", "restart", *lab.socket(2), code=0)
    lab.serving(PATIENCE)


def test(build, _args):
    with Lab(build) as lab:
        lab.up("--shards", 4, "--keys", 3000, "--wal-bytes", "32MiB")
        lab.ctl("config", "set", "memory.keys_max=20000", "--yes", code=0)
        for step in one_number, refusals, full, small_newcomer, shrunk_node:
            note(step.__name__)
            step(lab)


main(test)
