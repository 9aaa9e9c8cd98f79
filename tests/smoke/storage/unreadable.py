#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""unreadable.py BUILD_DIR: a node's disk cannot read the block where its log ends. The node says
so, copies from the others what it may lack, and serves. A sole node waits for a salvage."""
import json
import os
import re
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


def salvage(lab, env):
    lab.error("CAIRN-0518", 1, "lab", "start", 0, "-w", "20s", env=env)
    expect("CAIRN-0204" in Path(lab.dir, "node0", "cairnd.log").read_text(), "it names the damage")
    lab.ctl("lab", "kill", 0, code=0)
    config = Path(lab.dir, "node0", "node.toml")
    done = util(lab, 0, "recover", "--unsafe", "--salvage", "--yes", "--config", config, **env)
    expect(done.returncode == 0, f"the salvage: {done}")
    old, new = lab.description()["cluster"], re.search(r"new cluster id: (\w+)", done.stdout)[1]
    for path in config, Path(lab.dir, "lab.json"):
        path.write_text(path.read_text().replace(old, new))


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
            else:
                salvage(lab, env)
            lab.ctl("lab", "start", node, code=0, env=env if nodes > 1 else {})
            lab.serving()
            lines = told(lab, node)
            expect(nodes == 1 or len(lines) == 2 and f"offset={end} " in lines[0],
                   f"the node says so: {lines}")

            def same():
                out = lab.ctl("kv", "export", "--node", node, code=0).out
                return dict(line.split("\t") for line in out.splitlines()) == wanted

            until(same, 10, f"node {node} has everything")
            if nodes == 1:
                lab.histories.clear()  # the salvage has given the keys new versions
            write(lab, wanted, "third")
            lab.ctl("lab", "kill", node, code=0)
            lab.ctl("lab", "start", node, code=0)
            lab.serving()
            expect(same() and len(told(lab, node)) == len(lines), "no more than that")
            note(f"unreadable: {nodes} nodes")


main(test)
