#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""survivors.py BUILD_DIR: two of four nodes are lost permanently, and neither survivor is the
newest in everything. With Raft, each has stale replicas of half of the shards. With Hermes, one was
down. The tools report this, and the survivors recover together with all the newest values."""
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, Lab, expect, main, note, until

RAFT = ENGINE == "raft"
KEYS = [f"key{i}" for i in range(100)]
SURVIVORS = (0, 1)


def rows(text):
    """Every tenth value is a large one."""
    return {key: text * (500 if i % 10 == 0 else 1) for i, key in enumerate(KEYS)}


def write(lab, text):
    lab.ctl("kv", "import", "-", data="".join(f"{k}\t{v}\n" for k, v in rows(text).items()),
            code=0)


def data(lab, node):
    return os.path.join(lab.dir, f"node{node}", "data")


def copy(source, target):
    subprocess.run(["cp", "-a", "--sparse=always", source, target], check=True)


def util(lab, *args, code=0, **env):
    done = subprocess.run([os.path.join(lab.bin, "cairnutil"), *map(str, args)], text=True,
                          capture_output=True, stdin=subprocess.DEVNULL, timeout=60, check=False,
                          env=dict(os.environ, **env))
    expect(done.returncode == code, f"wanted exit {code}: {done}")
    return done.stdout + done.stderr


def disaster(lab):
    """Lose nodes 2 and 3, so that only nodes 0 and 1 have the data."""
    write(lab, "old")
    if not RAFT:
        lab.ctl("lab", "kill", 1, code=0)
        until(lambda: lab.ctl("kv", "del", KEYS[-1]).code == 0, 20, "writes resume")
    else:
        lab.ctl("lab", "kill", "all", code=0)
        for node in SURVIVORS:
            copy(data(lab, node), lab.path(f"old{node}"))
        lab.ctl("lab", "start", code=0)
        lab.serving()
        lab.ctl("kv", "del", KEYS[-1], code=0)
    write(lab, "new")
    lab.ctl("kv", "del", KEYS[0], code=0)
    lab.ctl("lab", "kill", "all", code=0)
    for node in SURVIVORS if RAFT else ():
        log = f"stream-{1 - node}.wal"
        shutil.copy(lab.path(f"old{node}", log), os.path.join(data(lab, node), log))
    for node in (2, 3):
        shutil.rmtree(data(lab, node))


def report(lab):
    """Write a report file for each survivor, and check what inspect makes of them."""
    files = []
    for node in SURVIVORS:
        files.append(lab.path(f"node{node}.json"))
        with open(files[-1], "w") as f:
            f.write(util(lab, "inspect", "--data", data(lab, node), "-o", "json"))
    output = json.loads(util(lab, "inspect", *files, "-o", "json"))
    with open(files[0]) as f:
        voters = json.load(f)["streams"][0]["view"]["voters"]
    expect(voters == list(range(4)), f"wrong voters: {voters}")
    lacks = {node["node"]: node["lacks"] for node in output["nodes"]}
    wanted = {0: [1, 3, 5, 7], 1: [0, 2, 4, 6]} if RAFT else {0: [], 1: list(range(8))}
    expect(lacks == wanted, f"wrong stale shards: {output}")
    data_args = [word for node in SURVIVORS for word in ("--data", data(lab, node))]
    text = util(lab, "inspect", *data_args)
    expect("recover --unsafe --config FILE node0.json node1.json" in text, f"wrong advice: {text}")
    return files


def bad_reports(lab, files):
    """Invalid reports and those of another node are refused without any change."""
    with open(files[0]) as f:
        good = json.load(f)
    bad = lab.path("bad.json")
    for path, value in ((("streams",), []), (("streams", 0, "node"), 7),
                        (("streams", 0, "view", "state"), "00"), (("streams", 0, "cluster"), "x"),
                        (("streams", 1, "shards", 0, "shard"), 64), (("streams", 0, "view"), [])):
        text = json.loads(json.dumps(good))
        at = text
        for step in path[:-1]:
            at = at[step]
        at[path[-1]] = value
        with open(bad, "w") as f:
            json.dump(text, f)
        expect("CAIRN-0816" in util(lab, "inspect", files[1], bad, code=1), f"{path}")
    with open(bad, "w") as f:
        f.write('{"schema": 1, "streams"')
    expect("CAIRN-0816" in util(lab, "inspect", bad, code=1), "wrong error for a truncated report")
    expect("CAIRN-0813" in util(lab, "inspect", files[0], files[0], code=5),
           "wrong error for a duplicate report")
    expect("CAIRN-0816" in recover(lab, 0, files[1:], code=5), "the node's own report is required")


def recover(lab, node, files, code=0, **env):
    return util(lab, "recover", "--unsafe", "--yes", "--config",
                os.path.join(lab.dir, f"node{node}", "node.toml"), *files, code=code, **env)


def recover_together(lab, build, files):
    """Recover both nodes, with one interruption. Return the new ID, on which they must agree
    whatever the order of the reports."""
    shim = os.path.join(os.path.abspath(build), "tests", "smoke", "liblast_write.so")
    recover(lab, 0, files, code=-9, LD_PRELOAD=shim, LAST_WRITE="5")
    expect("CAIRN-0816" in recover(lab, 0, (), code=5), "resuming must require the reports")
    ids = set()
    for node in SURVIVORS:
        output = recover(lab, node, files if node else reversed(files))
        expect("nodes 0 1 are the only nodes" in output, f"{output}")
        expect(recover(lab, node, files) == output, "the repeated recovery's output differs")
        ids.add(new_id(output))
    expect(len(ids) == 1, f"several cluster IDs: {ids}")
    return ids.pop()


def other_is_lost(lab):
    """One survivor fails before both have served, so the other must recover alone."""
    before, old = lab.description()["cluster"], lab.path("recovered")
    copy(data(lab, 0), old)
    lab.ctl("lab", "start", 0, "-w", "1s")
    lab.ctl("lab", "kill", "all", code=0)
    expect("CAIRN-0816" in recover(lab, 0, (), code=5), "recovering alone must require a report")
    own = lab.path("alone.json")
    with open(own, "w") as f:
        f.write(util(lab, "inspect", "--data", data(lab, 0), "-o", "json"))
    output = recover(lab, 0, (own,))
    expect("node 0 is the only node" in output, f"{output}")
    expect(recover(lab, 0, (own,)) == output, "the repeated recovery's output differs")
    rename(lab, new_id(output))
    lab.ctl("lab", "start", 0, code=0)
    until(lambda: lab.ctl("kv", "get", KEYS[1]).code == 0, 30, "node 0 serves alone")
    lab.ctl("lab", "kill", "all", code=0)
    shutil.rmtree(data(lab, 0))
    os.rename(old, data(lab, 0))
    rename(lab, before)


def before(lab, node, cluster):
    """Return the cluster ID in the copy of the logs that recovery has kept."""
    return json.loads(util(lab, "inspect", "-o", "json", "--data", os.path.join(
        data(lab, node), f"before-{cluster}")))["streams"][0]["cluster"]


def repeat_recovery(lab, files, old, served):
    """Repeating the command after a start keeps both the saved logs and the new writes."""
    lab.ctl("lab", "kill", "all", code=0)
    for node in SURVIVORS:
        output = recover(lab, node, files, code=5 if served else 0)
        expect(("has served since" if served else "nodes 0 1 are the only nodes") in output, output)
        expect(before(lab, node, lab.description()["cluster"]) == old,
               "the saved logs were replaced")


def new_id(output):
    return output.partition("new cluster id: ")[2].split()[0]


def rename(lab, cluster):
    old = lab.description()["cluster"]
    for path in [os.path.join(lab.dir, f"node{n}", "node.toml") for n in range(4)] + [
            os.path.join(lab.dir, "lab.json")]:
        with open(path) as f:
            text = f.read()
        with open(path, "w") as f:
            f.write(text.replace(old, cluster))


def has_all(lab, node):
    wanted = rows("new")
    del wanted[KEYS[0]]
    done = lab.ctl("kv", "export", "--node", node)
    return dict(line.split("\t") for line in done.out.splitlines()) == wanted


def test(build, _):
    with Lab(build) as lab:
        lab.up("--nodes", 4, "--shards", 8, "--workers", 2, "--wal-bytes", "16MiB", "--keys", 10000)
        disaster(lab)
        files = report(lab)
        bad_reports(lab, files)
        old = lab.description()["cluster"]
        rename(lab, recover_together(lab, build, files))
        other_is_lost(lab)
        lab.ctl("lab", "start", 0, "-w", "1s")  # one node is no majority
        until(lambda: lab.state(0) == "WAITING", 30, "node 0 waits")
        repeat_recovery(lab, files, old, served=False)
        lab.ctl("lab", "start", 0, "-w", "1s")
        lab.ctl("lab", "start", 1, code=0)
        for node in SURVIVORS:
            until(lambda: has_all(lab, node), 30, f"node {node} has every newest value")
        cluster = lab.status()["cluster"]
        expect((cluster["members"], cluster["unsafe_recoveries"]) == (2, 1),
               f"expected two members and one unsafe recovery: {cluster}")
        repeat_recovery(lab, files, old, served=True)
        lab.ctl("lab", "start", 0, "-w", "1s")
        lab.ctl("lab", "start", 1, code=0)
        until(lambda: has_all(lab, 0), 30, "node 0 still has all values")
        note("survivors: both nodes serve all values")
        # Add a lost node again with a new disk.
        os.mkdir(data(lab, 2))
        lab.ctl("cluster", "init", "--config", os.path.join(lab.dir, "node2", "node.toml"),
                "--engine", ENGINE, "--join", code=0)
        lab.ctl("lab", "start", 2, code=0)
        lab.ctl("node", "register", "node2", "--address", "10.77.0.3", "--id", 2, code=0)
        until(lambda: lab.state(2) == "SERVING" and has_all(lab, 2), 30, "node 2 catches up")


main(test)
