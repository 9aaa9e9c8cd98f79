#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""bench_latency.py BUILD_DIR [PART...]: the latency benchmark yields every ratio, and its load
generator checks values and keeps its schedule."""
import json
import os
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness import ROOT, fetched
from harness.lab import Lab, expect, main


def generator(lab, build):
    def load(*words):
        return subprocess.run([f"{build}/perf/paced_load", *words, "keys=10", "secs=0.3"],
                              capture_output=True, text=True, check=False, timeout=120)

    lab.up("--nodes", 1, "--links", "udp", "--keys", 4096, "--wal-bytes", "16MiB")
    about, counts = lab.description(), set()
    for system in ("cairn", about["gateway"][0]), ("redis", about["redis"][0]):
        expect(json.loads(load(*system, "fill=1", "writes=1").stdout)["requests"] == 10, "fill")
        found = json.loads(load(*system, "rate=1000", "writes=0.5").stdout)
        expect({"read_p90_us", "write_p999_us"} <= found["figures"].keys(), found)
        counts.add(found["requests"])
        lab.ctl("kv", "put", "key:00000007", "x" * 64, code=0)
        done = load(*system, "fill=1")
        expect(done.returncode == 1 and "incorrect" in done.stderr, done)
    expect(len(counts) == 1 and 250 < min(counts) < 350, f"equal arrivals: {counts}")
    for shape in ("writes=0.5 zipf=1", "load=merged", "load=merged writes=1", "load=multi writes=1",
                  "load=absent", "ttl=100 value=2001"):
        done = load("redis", about["redis"][0], "connections=3", "pipeline=4", "preload=1",
                    *shape.split())
        expect(done.returncode == 0 and json.loads(done.stdout)["requests"] % 4 == 0, done)
    lab.ctl("lab", "down", code=0)


def test(build, parts):
    with Lab(build) as lab:
        generator(lab, build)
        fetched.redis_server(lab.tmp)
        done = subprocess.run(
            [ROOT / "perf/scenarios/latency.py", build, *parts, "--rounds=1", "--secs=0.5",
             "--keys=5000", "--rates=500", "--mixed=500", "--baseline", build, "--dir", lab.tmp,
             "--save", lab.tmp], check=False, stdout=subprocess.PIPE, text=True,
            env=dict(os.environ, PATH=f"{lab.tmp}:{os.environ['PATH']}"))
        print(done.stdout)
        verdicts = re.findall(r" (met|missed)$", done.stdout, re.M)
        expect(done.returncode == 0 and len(verdicts) >= (len(parts) or 10), "every ratio")


main(test)
