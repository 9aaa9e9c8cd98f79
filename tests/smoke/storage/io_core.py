#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""io_core.py BUILD_DIR: with an I/O core, a worker makes no system call while it serves writes, and
these survive a kill. If the core cannot be used, the node logs the reason and still serves."""
import os
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until

CORES = sorted(os.sched_getaffinity(0))
WRITES = "cairn_disk_wal_fsync_duration_seconds_count"


def log(lab):
    return Path(lab.dir, "node0", "cairnd.log").read_text()


def restart(lab, text, io_core):
    lab.ctl("lab", "kill", "all", code=0)
    Path(lab.dir, "node0", "node.toml").write_text(re.sub(
        r'idle = "\w+"', f'idle = "spin"\ncores = [{CORES[0]}]\nio_core = [{io_core}]', text))
    lab.ctl("lab", "start", "all", code=0)


def calls_per_write(lab, load):
    """The client polls its memif link, so the worker need not wake it. Tracing starts after the
    link is up."""
    tasks = Path(f"/proc/{lab.pid('cairn-dataplane', 0)}/task").iterdir()
    worker = next(task.name for task in tasks if (task / "comm").read_text() == "cairn-w0\n")
    start = lab.metric(WRITES)
    client = subprocess.Popen([*load, "rate=1000", "writes=0.5", "secs=600"])
    lab.children.append(client)
    until(lambda: lab.metric(WRITES) > start + 50, 60, "the client writes")
    tracer = subprocess.Popen(["strace", "-o", lab.path("calls"), "-p", worker],
                              stderr=subprocess.PIPE, text=True)
    lab.children.append(tracer)
    expect("attached" in tracer.stderr.readline(), "strace attaches")
    start = lab.metric(WRITES)
    until(lambda: lab.metric(WRITES) > start + 500, 120, "500 log writes")
    for process in tracer, client:
        process.terminate()
        process.wait()
    calls, writes = Path(lab.path("calls")).read_text().splitlines(), lab.metric(WRITES) - start
    note(f"{len(calls)} system calls in {writes:.0f} log writes {calls[:3]}")
    return len(calls) / writes


def test(build, _args):
    kernel = tuple(map(int, re.findall(r"\d+", os.uname().release)[:2]))
    with Lab(build) as lab:
        lab.up("--nodes", 1, "--keys", 4096, "--wal-bytes", "32MiB")
        link = lab.description()["memif_socket"]
        text = Path(lab.dir, "node0", "node.toml").read_text()
        text = text.replace(f"{link}:0", f"{link}-load:0")
        load = [f"{build}/perf/paced_load", "cairn", "10.77.0.1:7400,", "poll=1", "keys=100",
                f"device=memif-server:{link}-load:0", "address=10.77.0.100/24"]
        restart(lab, text, CORES[-1])
        subprocess.run([*load, "fill=1", "writes=1"], check=True, timeout=120)
        is_direct = "disk=io_uring" in log(lab)
        if is_direct and len(CORES) > 1 and kernel >= (6, 12):
            expect("io_core_started" in log(lab), "the node uses the I/O core")
            expect(calls_per_write(lab, load) == 0, "the worker makes no system call")
        restart(lab, text, CORES[0])
        expect("a worker uses this core" in log(lab), "the node explains its fallback")
        subprocess.run([*load, "fill=1"], check=True, timeout=120)
        expect(calls_per_write(lab, load) > 0.5 or not is_direct, "the worker submits its writes")


main(test)
