#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""recovery.py BUILD_DIR: unsafe recovery of a stale node is interrupted after each of its writes,
and then all nodes start. No old value may return. The node waits until recovery is complete or its
saved logs are restored."""
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until

KEYS = [f"key{i}" for i in range(60)]


class Recovery:
    """cairnutil recover on node 0."""

    def __init__(self, lab, build):
        self.lab = lab
        self.directory = os.path.join(lab.dir, "node0")
        self.data = os.path.join(self.directory, "data")
        self.shim = os.path.join(os.path.abspath(build), "tests", "smoke", "liblast_write.so")

    def run(self, *args, **env):
        if env:
            env["LD_PRELOAD"] = self.shim
        return subprocess.run(
            [os.path.join(self.lab.bin, "cairnutil"), "recover", "--unsafe", "--config",
             os.path.join(self.directory, "node.toml"), *args], capture_output=True, text=True,
            timeout=60, env=dict(os.environ, **env), stdin=subprocess.DEVNULL, check=False)

    def inspect(self):
        done = subprocess.run([os.path.join(self.lab.bin, "cairnutil"), "inspect", "--data",
                               self.data, "-o", "json"], capture_output=True, text=True,
                              timeout=60, check=False)
        return json_of(done)

    def restore(self, copy):
        shutil.rmtree(self.data)
        subprocess.run(["cp", "-a", "--sparse=always", copy, self.data], check=True)


def json_of(done):
    expect(done.returncode == 0, f"{done}")
    return json.loads(done.stdout)["streams"]


def write(lab, text):
    lab.ctl("kv", "import", "-", data="".join(f"{k}\t{text}\n" for k in KEYS), code=0)


def read(lab, *args):
    """Count the keys that have each value."""
    found = lab.ctl("kv", "export", "--keys", "-", *args, data="\n".join(KEYS) + "\n", code=0).out
    values = [line.split("\t")[1] for line in found.splitlines()]
    return {value: values.count(value) for value in set(values)}


def log_of(recovery):
    with open(os.path.join(recovery.directory, "cairnd.log"), errors="replace") as f:
        return f.read()


def refuses_to_start(lab, recovery):
    """Node 0 refuses to start, and reports why, with the command to finish or its new ID."""
    begun = recovery.inspect()[0]["recovery_begun"]
    error, fix = (("CAIRN-0220", "cairnutil recover --unsafe --config") if begun else
                  ("CAIRN-0203", "set [cluster] id ="))
    before = len(log_of(recovery))
    lab.error("CAIRN-0518", 1, "lab", "start", 0)
    until(lambda: re.search("gave_up .*\n", log_of(recovery)[before:]), 10, "cairnd gives up")
    output = log_of(recovery)[before:]
    expect(f"gave_up id={error}" in output and fix in output,
           f"the log lacks the error or its fix: {output}")
    expect("If they are back, roll" in output or "if the other nodes are back" in output,
           f"the log does not warn of a split brain: {output}")
    lab.ctl("lab", "kill", 0, code=0)


def interrupted(lab, recovery, copy):
    """Interrupt after each write, and with a full disk. Resuming always gives the same result."""
    output, writes = "", 1
    while True:
        recovery.restore(copy)
        how = {"LAST_WRITE": str(writes)}
        if writes % 2 == 0:
            how["DISK_FULL"] = "1"
        done = recovery.run("--yes", **how)
        if done.returncode == 0:
            break
        expect(writes % 2 or "repeat the command" in done.stderr, f"a full disk: {done}")
        refuses_to_start(lab, recovery)
        expect(read(lab) == {"new": len(KEYS)}, f"after write {writes}: {read(lab)}")
        done = recovery.run("--yes")
        expect(done.returncode == 0, f"resuming failed after write {writes}: {done}")
        again = recovery.run()
        expect(again.returncode == 0 and again.stdout == done.stdout, f"the rerun differs: {again}")
        output = output or done.stdout
        expect(done.stdout == output,
               f"the result depends on the interruption: {done.stdout} {output}")
        writes += 1
    note(f"recovery: interrupted after each of {writes - 1} writes")
    expect(writes > 5, f"only {writes} writes")
    return output


def rehearsed(recovery, copy):
    """Recovering a copy of the directory leaves the original unchanged. It also keeps a quarantined
    log, which a node would delete after catching up."""
    trial = copy + "-trial"
    subprocess.run(["cp", "-a", "--sparse=always", copy, trial], check=True)
    damaged = os.path.join(trial, "stream-0.wal.damaged")
    with open(damaged, "w"):
        pass
    before = recovery.inspect()
    done = recovery.run("--yes", "--data", trial)
    expect(done.returncode == 0 and f"{trial}/before-" in done.stdout,
           f"recovering the copy failed: {done}")
    expect(damaged in done.stdout and os.path.exists(damaged), f"{done.stdout}")
    expect(recovery.inspect() == before, "the configured data directory has changed")
    expect(recovery.run("--yes", "--data", trial, "--data", copy).returncode == 2,
           "two data directories must be a usage error")


def without_copy(recovery, copy, output):
    """If the logs cannot be copied, only --no-copy lets the recovery change them."""
    recovery.restore(copy)
    before = recovery.inspect()
    with open(re.search(r"original logs: (.*);", output)[1] + ".tmp", "w"):
        pass  # a file in place of the directory for the copy
    done = recovery.run("--yes")
    expect(done.returncode == 1 and "CAIRN-0815" in done.stderr and "--no-copy" in done.stderr,
           f"the recovery must refuse: {done}")
    expect(recovery.inspect() == before, "the refused recovery has changed the logs")
    done = recovery.run("--yes", "--no-copy")
    expect(done.returncode == 0, f"--no-copy failed: {done}")


def roll_back(lab, recovery, output):
    """Restoring the saved logs as the output advises returns the node to the old cluster."""
    command = re.search(r"\n +(mv .*/)\n +then set \[cluster\] id back to ([0-9a-f]{16})\n", output)
    expect(command[2] == lab.description()["cluster"], f"wrong old cluster ID: {output}")
    subprocess.run(["sh", "-c", command[1]], check=True)
    lab.ctl("lab", "start", code=0)
    lab.serving()
    until(lambda: read(lab, "--node", 0) == {"new": len(KEYS)}, 20, "node 0 catches up")


def test(build, _):
    with Lab(build) as lab:
        lab.up("--shards", 8, "--wal-bytes", "16MiB", "--keys", 10000)
        recovery = Recovery(lab, build)
        write(lab, "old")
        lab.ctl("lab", "kill", 0, code=0)
        until(lambda: lab.ctl("kv", "put", KEYS[0], "new").code == 0, 20, "writes resume")
        write(lab, "new")
        copy = lab.path("copy")
        subprocess.run(["cp", "-a", "--sparse=always", recovery.data, copy], check=True)
        rehearsed(recovery, copy)
        output = interrupted(lab, recovery, copy)
        refuses_to_start(lab, recovery)
        recovered = lab.path("recovered")
        os.rename(recovery.data, recovered)
        os.mkdir(recovery.data)
        without_copy(recovery, copy, output)
        recovery.restore(recovered)
        roll_back(lab, recovery, output)


main(test)
