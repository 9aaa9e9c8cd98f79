#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""confirmed.py BUILD_DIR: [cluster] reads = "confirmed", set at one node after the other while
the cluster is in use. Reads are right at each step; a node that is cut off answers none."""

import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note


def confirm(lab, node):
    path = f"{lab.dir}/node{node}/node.toml"
    with open(path, encoding="utf-8") as f:
        text = f.read()
    expect('reads = "lease"\n' in text, f"{path} selects leases")
    with open(path, "w", encoding="utf-8") as f:
        f.write(text.replace('reads = "lease"', 'reads = "confirmed"'))
    lab.ctl("lab", "kill", node, code=0)
    lab.ctl("lab", "start", node, code=0)
    lab.serving()


def read_everywhere(lab, value):
    lab.ctl("kv", "put", "k", value, "--timeout", "20s", code=0)
    for node in range(3):
        got = lab.ctl("kv", "get", "k", "--node", node, "--timeout", "20s", code=0).out
        expect(got == f"{value}\n", f"node {node} reads {value}, not {got}")


def cut_off(lab):
    """Its lease may last a moment longer: that must not matter."""
    lab.ctl("lab", "partition", "0,1|2", code=0)
    result = lab.ctl("kv", "get", "k", "--node", 2, "--timeout", "300ms")
    expect(result.code == 6, f"a node that is cut off confirms nothing: {result}")
    lab.ctl("lab", "partition", "off", code=0)
    lab.serving()


def test(build, _args):
    with Lab(build) as lab:
        lab.up()
        for node in range(3):
            confirm(lab, node)
            read_everywhere(lab, f"confirmed-{node}")
        note("each node confirms its reads")
        cut_off(lab)
        read_everywhere(lab, "after")


main(test)
