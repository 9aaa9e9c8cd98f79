#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""damaged.py BUILD_DIR: all nodes crash. One has a damaged log, another has two damaged
superblocks, and the third has all data but one damaged superblock. The test runs each fix that
health, inspect and errors suggest. The cluster must recover, no node may serve from a reformatted
log, and nothing is discarded without --unsafe."""
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, Lab, expect, main, note, until

ROWS = {f"key{i}": f"value{i}" for i in range(40)}
INTACT, BAD_LOG, BAD_SUPERBLOCKS = range(3)  # the nodes


def data(lab, node, *names):
    return os.path.join(lab.dir, f"node{node}", "data", *names)


def config(lab, node):
    return os.path.join(lab.dir, f"node{node}", "node.toml")


def util(lab, *args, code=0):
    done = subprocess.run([os.path.join(lab.bin, "cairnutil"), *map(str, args)], text=True,
                          capture_output=True, stdin=subprocess.DEVNULL, timeout=60, check=False)
    expect(done.returncode == code, f"wanted exit {code}: {done}")
    return done.stdout + done.stderr


def damage(lab, node, *offsets):
    with open(data(lab, node, "stream-0.wal"), "r+b") as f:
        for offset in offsets:
            f.seek(offset)
            f.write(b"\xff\xff")


def has_all(lab, node):
    done = lab.ctl("kv", "export", "--node", node)
    return dict(line.split("\t") for line in done.out.splitlines()) == ROWS


def crash_and_damage(lab):
    """Check the output of health, and of the commands that need a majority."""
    for key, value in ROWS.items():
        lab.ctl("kv", "put", key, value, code=0)
    lab.ctl("lab", "kill", "all", code=0)
    damage(lab, BAD_LOG, 5 * 4096 + 8)  # further on, a short batch has only padding
    damage(lab, BAD_SUPERBLOCKS, 16, 4096 + 16)
    lab.ctl("lab", "start", "-w", "1s")
    until(lambda: "CAIRN-0137" in lab.ctl("health").err, 60, "node 1 reports its reformatted log")
    until(lambda: "CAIRN-0114" in lab.ctl("health").err, 60, "node 0 reports no majority")
    output = lab.ctl("health", code=1).err
    expect("cairnutil inspect REPORT ..." in output, f"health suggests no fix: {output}")
    expect("CAIRN-0204" in output, f"node 2 does not report its damage: {output}")
    lab.ctl("node", "remove", BAD_LOG, "--yes", "--timeout", "1s", code=7)
    again = lab.error("CAIRN-0315", 5, "node", "register", "node1", "--id", BAD_LOG, "--address",
                      "10.77.0.2").err
    expect("cairnctl node remove" in again, f"the error must suggest removing the node: {again}")
    lab.ctl("lab", "kill", "all", code=0)
    expect(os.path.exists(data(lab, BAD_LOG, "stream-0.wal.damaged")),
           "the damaged log was not kept")


def reports(lab):
    """Inspecting directories or reports names the unusable nodes. Run the suggested commands."""
    files = []
    damage(lab, INTACT, 16)
    for node in range(3):
        files.append(lab.path(f"node{node}.json"))
        with open(files[-1], "w") as f:
            f.write(util(lab, "inspect", "--data", data(lab, node), "-o", "json",
                         code=0 if node == BAD_LOG else 1))
    data_args = [("--data", data(lab, node)) for node in range(3)]
    for node, why in (BAD_LOG, "has no cluster data"), (BAD_SUPERBLOCKS, "has a damaged log"):
        for pair in (files[0], files[node]), (files[node], files[0]), (*data_args[0],
                                                                       *data_args[node]):
            output = util(lab, "inspect", *pair, code=5)
            expect(f"{why}" in output and "fix: leave it out" in output, f"{pair}: {output}")
        util(lab, "recover", "--unsafe", "--yes", "--config", config(lab, 0), files[0],
             files[node], code=5)
        output = util(lab, "recover", "--unsafe", "--yes", "--config", config(lab, node),
                      code=5 if node == BAD_LOG else 1)
        expect("fix: choose a node" in output, f"recover must suggest another node: {output}")
    output = util(lab, "inspect", files[0])
    command = re.search(r"cairnutil (recover --unsafe) --config FILE (\S+)\n", output)
    expect(command, f"inspect suggests no command: {output}")
    return command[1].split(), command[2]


def rename(lab, cluster):
    old = lab.description()["cluster"]
    for path in [config(lab, node) for node in range(3)] + [os.path.join(lab.dir, "lab.json")]:
        with open(path) as f:
            text = f.read()
        with open(path, "w") as f:
            f.write(text.replace(old, cluster))


def test(build, _):
    with Lab(build) as lab:
        lab.up("--wal-bytes", "16MiB", "--keys", 10000)
        crash_and_damage(lab)
        command, report = reports(lab)
        util(lab, *command, "--config", config(lab, 0), report, code=2)  # not confirmed
        output = util(lab, *command, "--config", config(lab, 0), report, "--confirm", "lab")
        rename(lab, re.search("new cluster id: ([0-9a-f]{16})", output)[1])
        lab.ctl("lab", "start", 0, code=0)
        until(lambda: has_all(lab, 0), 30, "node 0 has all keys")
        for node in (BAD_LOG, BAD_SUPERBLOCKS):
            shutil.rmtree(data(lab, node))
            os.mkdir(data(lab, node))
            lab.ctl("cluster", "init", "--join", "--engine", ENGINE, "--config", config(lab, node),
                    code=0)
            lab.ctl("lab", "start", node, code=0)
            lab.ctl("node", "register", f"node{node}", "--id", node, "--address",
                    f"10.77.0.{node + 1}", code=0)
            until(lambda: has_all(lab, node), 30, f"node {node} catches up")
        lab.serving()
        until(lambda: lab.status()["cluster"]["copies_min"] == 2, 20, "copies_min returns to 2")
        note("damaged: all keys survived the loss of two logs")


main(test)
