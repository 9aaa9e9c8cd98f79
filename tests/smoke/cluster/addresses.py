#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""addresses.py BUILD_DIR: a node comes back with its disk under a new address; then the whole
cluster moves to another subnet. All are members again by themselves, with all data; and what a
node calls itself in its configuration is what the others call it."""

import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until


def edit(lab, node, old, new):
    path = f"{lab.dir}/node{node}/node.toml"
    with open(path, encoding="utf-8") as f:
        text = f.read()
    expect(old in text, f"{path} names {old}")
    with open(path, "w", encoding="utf-8") as f:
        f.write(text.replace(old, new))


def addresses(lab):
    return [member["address"] for _, member in sorted(lab.members().items())]


def warned(lab, node, reason, text):
    own = lab.status(*lab.socket(node))["nodes"][0]
    return any(w["id"] == reason and text in w["text"] for w in own.get("warnings", ()))


def one_moves(lab):
    """Only its own configuration says so."""
    lab.ctl("kv", "put", "k", "before", code=0)
    lab.ctl("lab", "kill", 1, code=0)
    lab.ctl("kv", "put", "k", "meanwhile", "--node", 0, "--timeout", "20s", code=0)
    edit(lab, 1, "10.77.0.2/", "10.77.0.77/")
    edit(lab, 1, '"10.77.0.2"', '"10.77.0.77"')
    lab.ctl("lab", "start", 1, code=0)
    lab.serving()
    until(lambda: addresses(lab) == ["10.77.0.1", "10.77.0.77", "10.77.0.3"], 10, "it is agreed on")
    expect(lab.ctl("kv", "get", "k", "--node", 1, code=0).out == "meanwhile\n", "what it missed")
    expect("10.77.0.77 (previously 10.77.0.2)" in lab.ctl("events", code=0).out, "an event")
    lab.error("CAIRN-0315", 5, "node", "locate", 1, "10.77.0.78")
    lab.error("CAIRN-0608", 2, "node", "locate", 1, "10.77.0")
    lab.ctl("node", "locate", 1, "10.77.0.77", code=0)


def all_move(lab):
    lab.ctl("lab", "kill", "all", code=0)
    for node in range(3):
        edit(lab, node, "10.77.0.", "10.88.0.")
    edit(lab, 2, "[node]\n", '[node]\nname = "delta"\n')
    # The others' files were not changed when node 1 moved.
    for node in (0, 2):
        edit(lab, node, '"10.88.0.2"', '"10.88.0.77"')
    lab.ctl("lab", "start", 2, "--wait", "1s")
    until(lambda: warned(lab, 2, "CAIRN-0130", "10.77.0.3, but its [net] address is now 10.88.0.3"),
          10, "alone it names both addresses")
    lab.ctl("lab", "start", code=0)
    lab.serving()
    wanted = ["10.88.0.1", "10.88.0.77", "10.88.0.3"]
    until(lambda: addresses(lab) == wanted, 10, "all are agreed on")
    for node in range(3):
        until(lambda n=node: "delta" in lab.ctl("node", "list", *lab.socket(n), code=0).out, 10,
              f"node {node} knows the new name of node 2")
    for node in range(3):
        expect(lab.ctl("kv", "get", "k", "--node", node, code=0).out == "meanwhile\n", "the data")
        lab.ctl("kv", "put", "k", "meanwhile", "--node", node, code=0)


def test(build, _args):
    with Lab(build) as lab:
        lab.up("--shards", 2, "--workers", 2)
        one_moves(lab)
        note("one node moved")
        all_move(lab)
        note("the cluster moved")


main(test)
