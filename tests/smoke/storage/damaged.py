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
WHOLE, ROT, HEADLESS = range(3)  # the nodes


def data(lab, node, *names):
    return os.path.join(lab.dir, f"node{node}", "data", *names)


def config(lab, node):
    return os.path.join(lab.dir, f"node{node}", "node.toml")


def util(lab, *args, code=0):
    done = subprocess.run([os.path.join(lab.bin, "cairnutil"), *map(str, args)], text=True,
                          capture_output=True, stdin=subprocess.DEVNULL, timeout=60, check=False)
    expect(done.returncode == code, f"wanted exit {code}: {done}")
    return done.stdout + done.stderr


def damage(lab, node, *places):
    with open(data(lab, node, "stream-0.wal"), "r+b") as f:
        for place in places:
            f.seek(place)
            f.write(b"\xff\xff")


def has_all(lab, node):
    done = lab.ctl("kv", "export", "--node", node)
    return dict(line.split("\t") for line in done.out.splitlines()) == ROWS


def night(lab):
    """Check the output of health, and of the commands that need a majority."""
    for key, value in ROWS.items():
        lab.ctl("kv", "put", key, value, code=0)
    lab.ctl("lab", "kill", "all", code=0)
    damage(lab, ROT, 5 * 4096 + 100)
    damage(lab, HEADLESS, 16, 4096 + 16)
    lab.ctl("lab", "start", "-w", "1s")
    until(lambda: "CAIRN-0137" in lab.ctl("health").err, 60, "node 1 says that it begins anew")
    until(lambda: "CAIRN-0114" in lab.ctl("health").err, 60, "node 0 hears no majority")
    said = lab.ctl("health", code=1).err
    expect("cairnutil inspect REPORT ..." in said, f"and names a cure: {said}")
    expect("CAIRN-0204" in said, f"node 2 names its damage: {said}")
    lab.ctl("member", "remove", ROT, "--yes", "--timeout", "1s", code=7)
    again = lab.error("CAIRN-0315", 5, "member", "add", "node1", "--id", ROT, "--address",
                      "10.77.0.2").err
    expect("cairnctl node remove" in again, f"its name is taken: {again}")
    lab.ctl("lab", "kill", "all", code=0)
    expect(os.path.exists(data(lab, ROT, "stream-0.wal.damaged")), "the damaged log is kept")


def reports(lab):
    """Inspecting directories or reports names the unusable nodes. Run the suggested commands."""
    files = []
    damage(lab, WHOLE, 16)
    for node in range(3):
        files.append(lab.path(f"node{node}.json"))
        with open(files[-1], "w") as f:
            f.write(util(lab, "inspect", "--data", data(lab, node), "-o", "json",
                         code=0 if node == ROT else 1))
    folders = [("--data", data(lab, node)) for node in range(3)]
    for node, why in (ROT, "has no cluster data"), (HEADLESS, "has a damaged log"):
        for pair in (files[0], files[node]), (files[node], files[0]), (*folders[0], *folders[node]):
            said = util(lab, "inspect", *pair, code=5)
            expect(f"{why}" in said and "fix: leave it out" in said, f"{pair}: {said}")
        util(lab, "recover", "--unsafe", "--yes", "--config", config(lab, 0), files[0],
             files[node], code=5)
        said = util(lab, "recover", "--unsafe", "--yes", "--config", config(lab, node),
                    code=5 if node == ROT else 1)
        expect("fix: choose a node" in said, f"alone it cannot, either: {said}")
    said = util(lab, "inspect", files[0])
    command = re.search(r"cairnutil (recover --unsafe) --config FILE (\S+)\n", said)
    expect(command, f"what to type: {said}")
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
        night(lab)
        command, report = reports(lab)
        util(lab, *command, "--config", config(lab, 0), report, code=2)  # not confirmed
        said = util(lab, *command, "--config", config(lab, 0), report, "--confirm", "lab")
        rename(lab, re.search("new cluster id: ([0-9a-f]{16})", said)[1])
        lab.ctl("lab", "start", 0, code=0)
        until(lambda: has_all(lab, 0), 30, "all is there")
        for node in (ROT, HEADLESS):
            shutil.rmtree(data(lab, node))
            os.mkdir(data(lab, node))
            lab.ctl("cluster", "init", "--join", "--engine", ENGINE, "--config", config(lab, node),
                    code=0)
            lab.ctl("lab", "start", node, code=0)
            lab.ctl("member", "add", f"node{node}", "--id", node, "--address",
                    f"10.77.0.{node + 1}", code=0)
            until(lambda: has_all(lab, node), 30, f"node {node} has copied all")
        lab.serving()
        until(lambda: lab.status()["cluster"]["copies_min"] == 2, 20, "as safe as before")
        note("damaged: two logs lost, nothing else")


main(test)
