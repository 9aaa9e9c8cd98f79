#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""bench_run.py BUILD_DIR: the workloads of `cairn-bench run`, on a lab with a witness."""
import collections
import json
import os
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect


def bench(lab, options, code=0):
    done = subprocess.run([os.path.join(sys.argv[1], "perf", "cairn-bench"), "run", "--rate", "1k",
                           "--secs", "1", "--warmup", "0", "--keys", "100", "--timeout", "30",
                           "-o", "json", *options.split()], env=lab.env, capture_output=True,
                          text=True, check=False, timeout=100)
    expect(done.returncode == code, f"{options}: {done}")
    if not done.stdout:
        return done.stderr
    report = json.loads(done.stdout)
    expect(all(set(op["outcomes"]) == {"OK"} for op in report["ops"].values()), report)
    return report


def workloads(lab):
    for name, share in (("a", 0.5), ("B", 0.05), ("c", 0), ("f", 0.5)):
        report = bench(lab, f"--workload {name} --record {lab.path('history')}")
        count, puts = report["all"]["count"], report["ops"].get("put", {"count": 0})["count"]
        expect(abs(puts / count - share) < 0.04 and report["value_bytes"] == 1024, report)
        expect(report["checked"] == 100 + count + (puts if name == "f" else 0), report)
    with open(lab.path("history"), encoding="ascii") as f:
        uses = collections.Counter(re.findall(r"bench0-k(\d+)", f.read()))
    hottest = uses["0"] / (sum(uses.values()) - 100)
    expected = 1 / sum(rank ** -0.99 for rank in range(1, 101))
    expect(abs(hottest - expected) < 0.04, f"the hottest key has {hottest}, not {expected}")


def large_values(lab):
    bench(lab, "--mix get,put --value 1048576 --keys 2 --rate 20")
    endpoint = "gw:" + lab.description()["gateway"][0]  # keeps the read out of the lab's history
    value = lab.ctl("kv", "get", "bench0-k1", "-e", endpoint, code=0, text=False).out
    expect(len(value) >= 1 << 20, f"only {len(value)} bytes")


def preload_and_cleanup(lab):
    lab.ctl("kv", "put", "bench-of-a-user", "1", code=0)
    bench(lab, "--preload only")
    bench(lab, "--preload no --workload f --value 64 --cleanup")
    left = lab.ctl("kv", "list", "bench", "-H", code=0).out.splitlines()
    expect(len(left) == 1 and "bench-of-a-user" in left[0], left)
    expect("--preload only" in bench(lab, "--preload no --op get", code=1), "no advice")


def threads(lab):
    for transport in "memif", "udp":
        report = bench(lab, f"--threads 3 --transport {transport} --workload a")
        count = report["all"]["count"]
        expect(800 < count < 1200 and report["checked"] == 100 + count, report)
    bench(lab, "--threads 3 --workload a --preload no")


def witness(lab):
    bench(lab, "--endpoints " + ",".join(lab.description()["gateway"][:3]))
    expect("witness" in bench(lab, "--servers 2", code=2), "the witness was accepted")


def bad_options(lab):
    for options in ("--workload e", "--zipf 1", "--value 1048577", "--preload no --op cas",
                    "--threads 17", "--inflight 2 --threads 3"):
        expect(options.split()[-1] in bench(lab, options, code=2), options)


with Lab(sys.argv[1]) as cluster:
    cluster.up("--witness")
    for case in (workloads, large_values, preload_and_cleanup, threads, witness, bad_options):
        case(cluster)
