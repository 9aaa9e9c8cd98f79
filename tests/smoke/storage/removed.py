#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""removed.py BUILD_DIR: the only disk that survives belongs to a node that was removed. An unsafe
recovery with --outdated turns it into a cluster that serves."""
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, until

NODE = 2


def recover(lab, *flags):
    config = Path(lab.dir, f"node{NODE}", "node.toml")
    return subprocess.run([Path(lab.bin, "cairnutil"), "recover", "--unsafe", "--yes", "--config",
                           config, *flags], capture_output=True, text=True, timeout=60, check=False)


def set_cluster_id(lab, cluster):
    old = lab.description()["cluster"]
    for path in Path(lab.dir, f"node{NODE}", "node.toml"), Path(lab.dir, "lab.json"):
        path.write_text(path.read_text().replace(old, cluster))


def await_state(lab, state):
    until(lambda: lab.status(*lab.socket(NODE))["nodes"][0]["state"] == state, 30,
          f"node {NODE} is {state}")


def test(build, _args):
    with Lab(build) as lab:
        lab.up("--keys", 20000, "--wal-bytes", "64MiB")
        lab.ctl("kv", "put", "old", "kept", code=0)
        # A drained node keeps following the view service, so its log records its own removal.
        lab.ctl("node", "drain", NODE, code=0)
        await_state(lab, "DRAINED")
        lab.ctl("node", "remove", NODE, "--yes", code=0)
        await_state(lab, "REMOVED")
        lab.ctl("lab", "kill", "all", code=0)

        done = recover(lab, "--outdated")
        expect(done.returncode == 0, f"recover: {done}")
        set_cluster_id(lab, re.search("new cluster id: ([0-9a-f]{16})", done.stdout)[1])
        lab.ctl("lab", "start", NODE, code=0)
        until(lambda: lab.ctl("kv", "put", "new", "value", "--node", NODE).code == 0, 30,
              "the recovered node accepts writes")
        expect("kept" in lab.ctl("kv", "get", "old", "--node", NODE, code=0).out, "a key is lost")
        members = lab.status(*lab.socket(NODE))["members"]
        expect([member["name"] for member in members] == [f"node{NODE}"], f"members: {members}")


main(test)
