#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""bench_core.py BUILD_DIR: `cairn-bench core` measures every row, with figures that can be, and
leaves nothing behind; what does not fit into memory it leaves out, and says so."""
import json
import os
import resource
import subprocess
import sys
import tempfile

LITTLE = 500 << 20  # bytes of address space: enough for no cluster


def expect(true, what):
    if not true:
        sys.exit(f"bench_core: {what}")


def core(*args, **more):
    program = os.path.join(sys.argv[1], "perf", "cairn-bench")
    return subprocess.run([program, "core", *args], capture_output=True, text=True, check=False,
                          timeout=100, **more)


def look_at(row):
    """On any machine a request takes more than the floor, and less than a millisecond."""
    expect(row["requests"] > 0 and row["floor_ns"] > 0 and row["client_ns"] > 0, f"nothing: {row}")
    expect(row["floor_ns"] < row["cpu_ns"] < 1e6 and row["cpu_least_ns"] > 0,
           f"not to be believed: {row}")
    expect(abs(row["ops_cpu_s"] * row["cpu_ns"] / 1e9 - 1) < 0.01, f"they disagree: {row}")
    expect(row["requests_per_frame"] > 4, f"requests do not share frames: {row}")


def every_row(folder):
    done = core("--keys", "500,1k", "--turns", "3", "--secs", "0.05", "--dir", folder, "-o", "json")
    expect(done.returncode == 0, f"failed: {done.stderr}")
    rows = {(r["engine"], r["op"], r["keys"], r.get("log")): r
            for r in json.loads(done.stdout)["rows"]}
    for engine in ("hermes", "raft"):
        wanted = [(engine, "get", 500, None), (engine, "put", 500, "memory"),
                  (engine, "get", 1000, None), (engine, "put", 500, "disk")]
        expect([key for key in rows if key[0] == engine] == wanted, f"rows: {list(rows)}")
        expect(rows[wanted[0]]["cpu_ns"] < rows[wanted[1]]["cpu_ns"],
               f"a get costs more than a put at three nodes: {rows}")
    for row in rows.values():
        look_at(row)
    expect(os.listdir(folder) == [], f"left behind: {os.listdir(folder)}")


def so_many_requests():
    done = core("--engine", "raft", "--op", "get", "--keys", "100", "--requests", "5k", "--turns",
                "2", "-o", "json")
    row = json.loads(done.stdout)["rows"][0]
    expect(10000 <= row["requests"] <= 13000, f"not 5,000 in each of two turns: {row}")


def no_memory():
    done = core("--engine", "hermes", "--op", "get", "--keys", "5m", preexec_fn=lambda:
                resource.setrlimit(resource.RLIMIT_AS, (LITTLE, LITTLE)))
    expect(done.returncode == 0 and "skipped: " in done.stdout and "ulimit -v" in done.stdout,
           f"without memory: {done.stdout} {done.stderr}")


def wrong_arguments():
    for wrong in (["--keys", "0"], ["--keys", "many"], ["--engine", "paxos"], ["--clients", "999"],
                  ["10k"]):
        expect(core(*wrong).returncode == 2, f"{wrong} was accepted")
    done = core("--op", "put", "--log", "disk", "--keys", "100", "--dir", "/nowhere")
    expect(done.returncode == 1 and "/nowhere" in done.stderr, f"no folder: {done}")


with tempfile.TemporaryDirectory(dir=os.environ.get("TMPDIR", "/var/tmp")) as name:
    every_row(name)
so_many_requests()
no_memory()
wrong_arguments()
print("cairn-bench core: every row has its figures")
