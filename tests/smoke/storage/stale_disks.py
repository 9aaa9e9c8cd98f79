#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""stale_disks.py BUILD_DIR: nodes start from older copies of their disks, which a peer detects.

- One stale node must not help an excluded member to serve reads.
- A stale node must not pass for the member that it was after the copy had been taken.
- Two stale nodes of three cannot regain their votes. The cluster must stop, health must name the
  remedy, and that remedy must keep every write that the third disk holds. The test follows
  docs/guides/unsafe-recovery.md.
"""
import pathlib
import shutil
import subprocess
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, until

NODES = (0, 1, 2)
STALE = (0, 2)
INTACT = 1
OLD = {f"key{i}": "old" for i in range(50)}
NEW = {key: "new" for key in OLD if key != "key0"}


def path(lab, node, name):
    return pathlib.Path(lab.dir, f"node{node}", name)


def util(lab, *args):
    done = subprocess.run([pathlib.Path(lab.bin, "cairnutil"), *args], capture_output=True,
                          text=True, timeout=60, check=False)
    expect(done.returncode == 0, f"cairnutil failed: {done}")
    return done.stdout


def write(lab, rows):
    lab.ctl("kv", "import", "-", data="".join(f"{k}\t{v}\n" for k, v in rows.items()), code=0)


def start(lab, nodes):
    for node in nodes:
        lab.ctl("lab", "start", node, "-w", "1ms")


def take_copy(lab, node):
    """The other nodes keep running, so they can later detect the copy."""
    lab.ctl("lab", "kill", node, code=0)
    shutil.copytree(path(lab, node, "data"), path(lab, node, "copy"))
    lab.ctl("lab", "start", node, code=0)
    lab.serving()


def restore_copy(lab, node):
    shutil.rmtree(path(lab, node, "data"))
    path(lab, node, "copy").rename(path(lab, node, "data"))


def make_disks_stale(lab):
    write(lab, OLD)
    for node in STALE:
        take_copy(lab, node)
    write(lab, NEW)
    lab.ctl("kv", "del", "key0", code=0)
    for node in STALE:
        lab.ctl("lab", "kill", node, code=0)
    for node in STALE:
        restore_copy(lab, node)
    start(lab, STALE)


def await_health(lab, *words, options=()):
    """Returns the first output of health that has all the words."""
    def output():
        done = lab.ctl("health", *options)
        text = done.out + done.err
        return text if all(word in text for word in words) else None

    return until(output, 60, f"health {options} reports {words}")


def expect_no_read(lab, node, timeout):
    read = lab.ctl("kv", "get", "key1", "--node", node, "--timeout", timeout)
    expect(read.code != 0 and read.out == "", f"node {node} serves a read: {read}")


def expect_safe_stop(lab):
    for node in NODES:
        await_health(lab, "NO_QUORUM", "3 of 3 voters", options=lab.socket(node))
    text = await_health(lab, "NO_QUORUM", "CAIRN-0127")
    expect("docs/guides/unsafe-recovery.md" in text, f"health names no remedy: {text}")
    for node in NODES:
        expect_no_read(lab, node, "1s")


def recover(lab):
    """Recovers all nodes together, and returns the new cluster ID."""
    lab.ctl("lab", "kill", "all", code=0)
    reports = [path(lab, node, "report.json") for node in NODES]
    for node, report in zip(NODES, reports):
        report.write_text(util(lab, "inspect", "--data", path(lab, node, "data"), "-o", "json"))
    advice = util(lab, "inspect", *reports)
    expect("recover --unsafe" in advice, f"inspect advises no recovery: {advice}")
    outputs = [util(lab, "recover", "--unsafe", "--confirm", "lab", "--config",
                    path(lab, node, "node.toml"), *reports) for node in NODES]
    ids = {output.partition("new cluster id: ")[2].split()[0] for output in outputs}
    expect(len(ids) == 1, f"several cluster IDs: {ids}")
    return ids.pop()


def set_cluster_id(lab, cluster):
    old = lab.description()["cluster"]
    configs = [path(lab, node, "node.toml") for node in NODES]
    for file in (*configs, pathlib.Path(lab.dir, "lab.json")):
        file.write_text(file.read_text().replace(old, cluster))


def exported(lab, node):
    return dict(line.split("\t") for line in lab.ctl("kv", "export", "--node", node, code=0)
                .out.splitlines())


def excluded_member_serves_nothing(lab):
    """Nodes 0 and 2 continue without node 1. Node 2 then forgets that, and node 0 is down."""
    write(lab, OLD)
    take_copy(lab, 2)
    lab.ctl("lab", "partition", "0,2|1", code=0)
    until(lambda: lab.ctl("kv", "put", "key1", "new", "--node", 0).code == 0, 60, "writes resume")
    for node in (0, 2):
        lab.ctl("lab", "kill", node, code=0)
    restore_copy(lab, 2)
    lab.ctl("lab", "partition", "off", code=0)
    start(lab, (2,))
    await_health(lab, "CAIRN-0127", "2 of 3 voters", options=lab.socket(2))
    expect_no_read(lab, 1, "5s")
    start(lab, (0,))
    lab.serving(60)
    for node in NODES:
        expect(exported(lab, node) == OLD | {"key1": "new"}, f"node {node} lacks the write")


def incarnation(lab, node):
    members = lab.status(*lab.socket(node))["members"]
    return next(int(member["incarnation"]) for member in members if member["node"] == node)


def stale_node_catches_up_again(lab):
    """Node 2 rejoins in an incarnation that node 1 never sees. Only node 1 detects the copy."""
    write(lab, OLD)
    take_copy(lab, 2)
    lab.ctl("lab", "kill", 2, code=0)
    lab.ctl("kv", "put", "key1", "old", "--timeout", "30s", code=0)
    lab.ctl("lab", "partition", "0,2|1", code=0)
    start(lab, (2,))
    until(lambda: lab.ctl("kv", "put", "key1", "new", "--node", 2).code == 0, 60, "writes resume")
    used = incarnation(lab, 2)
    for node in (0, 2):
        lab.ctl("lab", "kill", node, code=0)
    restore_copy(lab, 2)
    lab.ctl("lab", "partition", "off", code=0)
    start(lab, (2,))
    await_health(lab, "CAIRN-0127", "2 of 3 voters", options=lab.socket(2))
    start(lab, (0,))
    first = until(lambda: lab.ctl("kv", "get", "key1", "--node", 2).out, 60, "node 2 serves")
    expect(first == "new\n", f"node 2 serves a stale value: {first}")
    lab.serving(60)
    expect(incarnation(lab, 2) > used, f"node 2 has resumed as incarnation {used}")
    for node in NODES:
        expect(exported(lab, node) == OLD | {"key1": "new"}, f"node {node} lacks the write")


def stale_majority_is_recovered(lab):
    make_disks_stale(lab)
    expect_safe_stop(lab)
    set_cluster_id(lab, recover(lab))
    start(lab, NODES)
    lab.serving(60)
    for node in NODES:
        rows = exported(lab, node)
        expect(rows == NEW, f"node {node} differs from the disk of node {INTACT}: {rows}")
    lab.ctl("kv", "put", "later", "yes", code=0)


def test(build, _):
    for scenario in (excluded_member_serves_nothing, stale_node_catches_up_again,
                     stale_majority_is_recovered):
        with Lab(build) as lab:
            lab.up("--nodes", len(NODES), "--wal-bytes", "16MiB", "--keys", 10000)
            scenario(lab)


main(test)
