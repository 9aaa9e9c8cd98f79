#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""confirmed.py BUILD_DIR: [cluster] reads = "confirmed", set at one node after the other while
the cluster is in use. Reads are right at each step; a node that is cut off answers none."""

import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until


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


def expect_modes(lab, confirming):
    """Health and cluster info name each node's mode."""
    names = [f"node{n}" for n in range(3)]
    wanted = {mode: nodes for mode, nodes in (("confirmed", names[:confirming]),
                                              ("lease", names[confirming:])) if nodes}
    modes = lab.ctl("cluster", "info", "-o", "json", code=0).json()["read_modes"]
    expect({m["mode"]: m["nodes"] for m in modes} == wanted, modes)
    line = f"confirmed, because [cluster] reads selects it ({', '.join(names[:confirming])})"
    expect(line in lab.ctl("health").err and line in lab.ctl("cluster", "info", code=0).out, line)


def gateway_reads_directly(lab):
    def read_everywhere_and_count():
        for gateway in range(3):
            got = lab.ctl("redis", "get", "k", *lab.socket(gateway), code=0).out
            expect(got == "after\n", f"gateway {gateway} reads the new value, not {got}")
        return any(lab.metric("cairn_redis_direct_reads_total", node) for node in range(3))

    until(read_everywhere_and_count, 20, "a gateway reads directly after its barrier")


def test(build, _args):
    with Lab(build) as lab:
        lab.up()
        for node in range(3):
            confirm(lab, node)
            read_everywhere(lab, f"confirmed-{node}")
            expect_modes(lab, node + 1)
        note("each node confirms its reads")
        cut_off(lab)
        read_everywhere(lab, "after")
        gateway_reads_directly(lab)


main(test)
