#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""limits.py BUILD_DIR: a node respects the limits of its control group. The test supplies the
group's files in a private mount namespace, which needs root."""
import os
import pathlib
import re
import subprocess
import sys
import time

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[2]))
from harness.isolation import CGROUPS, run, write
from harness.lab import Lab, expect, until
from harness.namespaces import new_mounts


def configure(lab, pattern, replacement):
    path = pathlib.Path(lab.dir, "node0", "node.toml")
    text, count = re.subn(pattern, replacement, path.read_text())
    expect(count == 1, f"{path} matches {pattern}")
    path.write_text(text)


def check(lab):
    return subprocess.run([f"{lab.bin}/cairnd", "--check", "-c", f"{lab.dir}/node0/node.toml"],
                          capture_output=True, text=True, check=False)


def restart(lab):
    lab.ctl("lab", "kill", "all", code=0)
    return lab.ctl("lab", "start")


def shorter_timers_wait_for_old_leases(lab):
    configure(lab, r"lease_us = \d+", "lease_us = 1000000")
    began = time.monotonic()
    expect(restart(lab).code == 0, "the node starts")
    expect(time.monotonic() - began >= 3, "the node served before its old grants expired")
    expect(lab.nodes()[0]["dataplane"]["timers"] == "configured", lab.nodes())


def cpu_quota(lab):
    write(CGROUPS, "cpu.max", "50000 100000")
    configure(lab, r"\[timers\][^[]*", "")
    configure(lab, 'idle = "wait"', f"cores = [{min(os.sched_getaffinity(0))}]")
    done = check(lab)
    expect(done.returncode == 0 and "0.50 CPUs" in done.stderr and "longer timers" in done.stderr,
           done)
    expect(restart(lab).code == 0, "the node starts")
    dataplane = lab.nodes()[0]["dataplane"]
    expect((dataplane["timers"], dataplane["idle"]) == ("shared", "wait"), dataplane)


def memory_limit(lab):
    write(CGROUPS, "memory.max", 64 << 20)
    done = check(lab)
    expect(done.returncode == 2 and "control group is 64 MiB" in done.stderr, done)
    lab.ctl("lab", "kill", "all", code=0)
    lab.ctl("lab", "start", "--wait", "1s")
    until(lambda: "under the control group's limit" in lab.ctl("status").err, 60,
          "the dataplane reports the limit")
    write(CGROUPS, "memory.max", 1 << 30)
    expect(check(lab).returncode == 0 and restart(lab).code == 0, "the node fits a higher limit")
    write(CGROUPS, "memory.high", 64 << 20)
    done = check(lab)
    expect(done.returncode == 0 and "MemoryHigh" in done.stderr, done)
    until(lambda: re.search("CAIRN-0166.*MemoryHigh", lab.ctl("health").err), 60, "health warns")
    write(CGROUPS, "memory.high", "max")
    write(CGROUPS, "memory.current", 1 << 30)  # other programs have taken the rest
    until(lambda: "CAIRN-0166" in lab.ctl("health").err, 60, "health reports the shortage")
    pid, refused = lab.pid("cairn-dataplane", 0), lab.ctl("node", "restart", 0, "--yes")
    expect(refused.code != 0 and "CAIRN-0210" in refused.err, refused)
    expect(lab.pid("cairn-dataplane", 0) == pid, "the node keeps running")
    write(CGROUPS, "memory.current", 0)
    until(lambda: "CAIRN-0166" not in lab.ctl("health").err, 60, "the warning ends")


try:
    new_mounts()
except PermissionError:
    sys.exit(77)
run("mount", "-t", "tmpfs", "tmpfs", CGROUPS)
with Lab(sys.argv[1]) as node:
    node.up("--nodes", 1, "--links", "udp", "--wal-bytes", "16MiB", "--timers",
            "lease_us=3000000,recover_ms=3000,holddown_ms=3000")
    for case in (shorter_timers_wait_for_old_leases, cpu_quota, memory_limit):
        case(node)
with Lab(sys.argv[1]) as node:  # still under the CPU quota
    node.up("--nodes", 1, "--links", "udp", "--wal-bytes", "16MiB", "--timers", "auto")
    expect(node.nodes()[0]["dataplane"]["timers"] == "shared", node.nodes())
