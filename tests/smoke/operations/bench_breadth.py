#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""bench_breadth.py BUILD_DIR: the breadth benchmark measures a few rows with both engines, and
prints them with the worst ratio first."""
import os
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness import ROOT, fetched
from harness.lab import Lab, expect, main

RUNS = {
    ("--engine=hermes",): [
        "target: HINCRBY, 1,000 fields", "gateway: GET, large (1 MiB)",
        "gateway: SET and GETDEL, hot key", "gateway: PUBLISH, small (1 subscriber)",
        "gateway: connect, AUTH, PING and QUIT", "libcairn: cairn_txn, hot key",
        "libcairn: cairn_log_open and cairn_log_read, small (1 B)", "hosted: INCR",
        "bulk: SCAN, large (300 keys)", "bulk: restore / loading three servers, large (300 keys)"],
    ("--engine=raft", "--reads=confirmed", "--seed=7"): [
        "gateway: INCR, hot key", "gateway: HGETALL, hot key", "libcairn: cairn_incr"],
}
TIME = r"[\d.]+ [µm]?s"
LINE = rf"\| (.+) \| ([\d.]+) \([\d.]+ to [\d.]+\) \| {TIME} \| {TIME} \| Redis \S+ \|"


def test(build, _args):
    with Lab(build) as lab:
        fetched.redis_server(lab.tmp)
        for options, names in RUNS.items():
            done = subprocess.run(
                [ROOT / "perf/scenarios/breadth.py", build, *options, "--rounds=2", "--secs=0.02",
                 "--peers=redis", "--keys=300", "--dir", lab.tmp,
                 "--rows", "|".join(f"^{re.escape(name)}$" for name in names)],
                check=False, stdout=subprocess.PIPE, text=True,
                env=dict(os.environ, PATH=f"{lab.tmp}:{os.environ['PATH']}"))
            expect(done.returncode == 0, f"the benchmark succeeds: {done.stdout}")
            found = re.findall(LINE, done.stdout)
            expect(sorted(name for name, _ in found) == sorted(names),
                   f"each row appears once: {done.stdout}")
            ratios = [float(ratio) for _, ratio in found]
            expect(ratios == sorted(ratios, reverse=True), f"the worst is first: {done.stdout}")


main(test)
