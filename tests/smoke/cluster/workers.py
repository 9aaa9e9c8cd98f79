#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""workers.py BUILD_DIR: nodes go on with another number of workers, 3 and then 2 in place of 1, one
node after the other. Killed in the midst of it, again and again, they begin once more; nothing is
lost, nothing is left over."""
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until

RECORDS = 4000
KILLS = 3


def data(lab, node):
    return os.path.join(lab.dir, f"node{node}", "data")


def logs(lab, node):
    return sorted(name for name in os.listdir(data(lab, node)) if name.startswith("stream"))


def set_workers(lab, node, workers):
    path = os.path.join(lab.dir, f"node{node}", "node.toml")
    with open(path) as f:
        text = re.sub(r"workers = \d+", f"workers = {workers}", f.read())
    with open(path, "w") as f:
        f.write(text)


def killed(lab, node):
    """Its dataplane dies while it writes new logs; its daemon starts another one."""
    def begun():
        return any(name.endswith(".next") for name in logs(lab, node))
    until(begun, 60, "new logs are being written")
    pid = lab.pid("cairn-dataplane", node)
    if pid and begun():
        os.kill(pid, signal.SIGKILL)
        until(lambda: lab.pid("cairn-dataplane", node) != pid, 30, "it is gone")
        return 1
    return 0


def change(lab, node, workers):
    lab.ctl("lab", "kill", node, code=0)
    set_workers(lab, node, workers)
    start = lab.spawn("lab", "start", node, stdout=subprocess.DEVNULL)
    kills = sum(killed(lab, node) for _ in range(KILLS if node == 0 else 1))
    expect(start.wait(120) == 0, f"node {node} with {workers} workers")
    lab.serving()
    wanted = [f"stream-{i}.wal" for i in range(workers)]
    expect(logs(lab, node) == wanted, f"one log each: {logs(lab, node)}")
    return kills


def everything(lab, node):
    return sorted(lab.ctl("kv", "export", "--node", node, code=0).out.splitlines())


def verified(lab):
    for node in range(3):
        done = subprocess.run([os.path.join(lab.bin, "cairnutil"), "verify", "--data",
                               data(lab, node)], capture_output=True, text=True, timeout=60,
                              check=False)
        expect(done.returncode == 0, f"node {node}: {done}")


def damaged(lab, node):
    """One of the old logs is: the node copies everything, and has its new logs all the same."""
    lab.ctl("lab", "kill", node, code=0)
    with open(os.path.join(data(lab, node), "stream-1.wal"), "r+b") as f:
        f.seek(8192 + 100)
        f.write(b"damage")
    set_workers(lab, node, 4)
    lab.ctl("lab", "start", node, code=0)
    lab.serving(60)
    with open(os.path.join(lab.dir, f"node{node}", "cairnd.log")) as f:
        expect("log_damaged" in f.read(), "the node says so")
    wanted = [f"stream-{i}.wal" for i in range(4)]
    expect([name for name in logs(lab, node) if name.endswith(".wal")] == wanted, logs(lab, node))


def stored(lab, node):
    """Returns the store's fill level in percent and the node's total log size."""
    own = lab.status(*lab.socket(node))["nodes"][0]
    return own["store"]["percent"], own["log"]["bytes_max"]


def memory_follows_shards(lab):
    """Three workers for four shards hold as much as one. For skewed data, the error has the fix."""
    lab.up("--shards", 4, "--keys", 8000, "--wal-bytes", "16MiB")
    lab.ctl("kv", "import", "-", data="".join(f"key{i}\tv\n" for i in range(5200)), code=0)
    change(lab, 1, 3)
    expect(stored(lab, 1)[0] < 72, f"65% full with one worker, now {stored(lab, 1)}")
    lab.ctl("lab", "down", code=0)

    # The tag selects shard 1, whose worker has 20,000 keys by shards and 26,667 by workers.
    # The excess must be larger than the Raft entries that a start leaves unapplied.
    lab.up("--shards", 4, "--keys", 80000, "--wal-bytes", "16MiB")
    lab.ctl("kv", "import", "-", data="".join(f"{{c}}{i}\tv\n" for i in range(24500)), code=0)

    # With four workers, the data does not fit. The node must keep its logs as they are.
    lab.ctl("lab", "kill", 0, code=0)
    set_workers(lab, 0, 4)
    lab.ctl("lab", "start", 0, code=1)
    expect("stream-1.wal" not in logs(lab, 0), logs(lab, 0))
    lab.ctl("lab", "kill", 0)
    set_workers(lab, 0, 1)
    lab.ctl("lab", "start", 0, code=0)
    lab.serving()
    expect(len(everything(lab, 0)) == 24500, "the node has kept every key")

    # Nor does it fit three workers. The quota follows the smallest node, so all nodes must grow.
    lab.ctl("lab", "kill", 1, code=0)
    set_workers(lab, 1, 3)
    lab.ctl("lab", "start", 1, code=1)
    advice = re.search(r"keys_max to at least (\d+)", Path(lab.dir, "node1/cairnd.log").read_text())
    expect(advice, "the node names the size that suffices")
    lab.ctl("lab", "kill", "all")
    for config in Path(lab.dir).glob("node*/node.toml"):
        config.write_text(re.sub(r"keys_max = \d+", f"keys_max = {advice[1]}", config.read_text()))
    lab.ctl("lab", "start", code=0)
    lab.serving()
    expect(len(everything(lab, 1)) == 24500, "the node has every key")


def test(build, _args):
    with Lab(build) as lab:
        memory_follows_shards(lab)
    with Lab(build) as lab:
        lab.up("--shards", 4, "--wal-bytes", "64MiB")
        with open(lab.path("records"), "w") as f:
            f.writelines(f"key{i}\t{i:0200}\n" for i in range(RECORDS))
        lab.ctl("kv", "import", lab.path("records"), code=0)
        kills = 0
        for workers in (3, 2):
            for node in range(3):
                kills += change(lab, node, workers)
                lab.ctl("kv", "incr", "changes", "--node", node, code=0)
            note(f"{workers} workers everywhere, {kills} kills so far")
            for node in range(3):
                found = everything(lab, node)
                expect(len(found) == RECORDS + 1, f"node {node} has {len(found)} keys")
        expect(kills > 0, "none was killed in the midst")
        before = everything(lab, 0)
        note("a damaged log")
        damaged(lab, 2)
        expect(everything(lab, 2) == before, "it has copied all of it")
        lab.ctl("lab", "kill", "all", code=0)
        verified(lab)
        lab.ctl("lab", "start", code=0)
        lab.serving()
        expect(everything(lab, 1) == before, "the same after all nodes were killed")


main(test)
