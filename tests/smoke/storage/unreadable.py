#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""unreadable.py BUILD_DIR: a node's disk cannot read the block where its log ends. The node says
so, copies from the others what it may lack, and serves; alone it goes on with what it has."""
import json
import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until

SUPERBLOCKS = 8192


def write(lab, wanted, text):
    rows = {f"key{i}": f"{text}-{i}" for i in range(300)}
    lab.ctl("kv", "import", "-", data="".join(f"{k}\t{v}\n" for k, v in rows.items()), code=0)
    wanted.update(rows)


def util(lab, node, *args, **env):
    folder = os.path.join(lab.dir, f"node{node}", "data")
    return subprocess.run([os.path.join(lab.bin, "cairnutil"), *args, "--data", folder], text=True,
                          capture_output=True, env=dict(os.environ, **env), check=False)


def told(lab, node):
    with open(os.path.join(lab.dir, f"node{node}", "cairnd.log"), errors="replace") as f:
        return [line for line in f if " log_end_unreadable " in line]


def test(build, _):
    shim = os.path.join(os.path.abspath(build), "tests", "smoke", "libunreadable.so")
    for nodes in (3, 1):
        wanted, node = {}, nodes - 1
        with Lab(build) as lab:
            lab.up("--nodes", nodes, "--wal-bytes", "16MiB", "--keys", 10000)
            write(lab, wanted, "first")
            lab.ctl("lab", "kill", node, code=0)
            report = json.loads(util(lab, node, "inspect", "-o", "json").stdout)["streams"][0]
            expect(report["segments"]["last"] == 1, f"it is a short log: {report}")
            end = SUPERBLOCKS + report["log_bytes"]
            env = {"LD_PRELOAD": shim, "UNREADABLE": str(end)}
            done = util(lab, node, "verify", **env)
            expect(done.returncode == 1 and f"at offset {end}" in done.stdout, f"verify: {done}")
            if nodes > 1:
                write(lab, wanted, "second")
            lab.ctl("lab", "start", node, code=0, env=env)
            lab.serving()
            lines = told(lab, node)
            expect(len(lines) == (2 if nodes > 1 else 1) and f"offset={end} " in lines[0],
                   f"the node says so: {lines}")
            write(lab, wanted, "third")

            def same():
                out = lab.ctl("kv", "export", "--node", node, code=0).out
                return dict(line.split("\t") for line in out.splitlines()) == wanted

            until(same, 10, f"node {node} has everything")
            lab.ctl("lab", "kill", node, code=0)
            lab.ctl("lab", "start", node, code=0)
            lab.serving()
            expect(same() and len(told(lab, node)) == len(lines), "no more than that")
            note(f"unreadable: {nodes} nodes: {lines[-1].split('action=')[1].strip()}")


main(test)
