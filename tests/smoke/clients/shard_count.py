#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A node with the wrong shard count is reported, serves no stale data, and can be corrected."""
import re
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, Lab, expect, main, note, until

ODD, UNAVAILABLE = 2, 6
KEYS = "ab"  # one in each of two shards


def reformat(lab, node, shards, *args):
    home = Path(lab.dir, f"node{node}")
    config = home / "node.toml"
    config.write_text(re.sub(r"(shards|workers) = \d+", rf"\1 = {shards}", config.read_text()))
    shutil.rmtree(home / "data")
    (home / "data").mkdir()
    done = lab.ctl("cluster", "init", "--config", config, "--engine", ENGINE, *args, code=0)
    expect("backup" not in done.err, f"a format without a backup mentions one: {done.err}")


def health(lab, node):
    return lab.ctl("health", *lab.socket(node)).err


def await_warnings(lab):
    for node, shards in (ODD, 2), (0, 1):
        until(lambda: f"shards = {shards} " in health(lab, node), 30, f"node {node} warns")
    for key in KEYS:
        lab.ctl("kv", "get", key, "--node", ODD, "--timeout", "500ms", code=UNAVAILABLE)


def write(lab, value):
    for key in KEYS:
        until(lambda: lab.ctl("kv", "put", key, value, "--node", 0).code == 0, 30, "a write")
    note(f"wrote '{value}'")


def rejoin(lab, shards, *args):
    lab.ctl("lab", "kill", ODD, code=0)
    write(lab, "without it")
    lab.ctl("node", "remove", ODD, "--yes", code=0)
    reformat(lab, ODD, shards, "--join")
    lab.ctl("lab", "start", ODD, code=0)
    until(lambda: "CAIRN-0151" not in health(lab, 0), 30, "the warning ends")
    lab.ctl("node", "register", "node2", "--address", "10.77.0.3", "--id", ODD, *args, code=0)


def test(build, _):
    with Lab(build) as lab:
        advice = subprocess.check_output([f"{lab.bin}/cairnd", "--recommend-shards"], text=True)
        expect(advice in ("4\n", "8\n", "16\n"), advice)
        lab.up()
        for node in range(3):
            lab.ctl("lab", "kill", node, code=0)
        for node in range(3):
            reformat(lab, node, 2 if node == ODD else 1)
        lab.error("CAIRN-0518", None, "lab", "start", "all", "--wait", "100ms")
        await_warnings(lab)
        write(lab, "despite an initial member")
        rejoin(lab, 2, "--no-wait")
        await_warnings(lab)
        write(lab, "while it tries to join")
        rejoin(lab, 1)
        for key in KEYS:
            expect(lab.ctl("kv", "get", key, "--node", ODD, code=0).out == "without it\n", key)


main(test)
