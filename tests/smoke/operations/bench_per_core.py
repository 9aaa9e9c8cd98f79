#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""bench_per_core.py BUILD_DIR: the per-core benchmark measures every row, and its load generator
notices a wrong value and a refused request."""
import json
import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness import ROOT, fetched
from harness.lab import Lab, expect, main


def generator(lab, build, key, *load):
    about = lab.description()
    child = subprocess.Popen([os.path.join(build, "perf", "packet_load"), "udp",
                              about["gateway"][0], about["cluster"], lab.path(key), *load,
                              "10000"],
                             stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    lab.children.append(child)
    return child


def expect_failure(child, wanted):
    out, errors = child.communicate(timeout=120)
    expect(child.returncode == 1 and wanted in errors and not out, f"{wanted}: {out} {errors}")


def test(build, _args):
    with Lab(build) as lab:
        lab.up("--nodes", 1, "--links", "udp", "--keys", 20000, "--wal-bytes", "32MiB")
        lab.ctl("client", "add", "all", "--read", "", "--write", "", "--out", lab.path("all"),
                code=0)
        lab.ctl("client", "add", "reader", "--read", "", "--out", lab.path("reader"), code=0)
        expect_failure(generator(lab, build, "reader", "put", "4", "1", "0", "1"), "DENIED")
        for load in "fill", "put", "get":
            child = generator(lab, build, "all", load, "4", "13", "0", "0.2")
            expect(child.wait(timeout=120) == 0, f"{load}: {child.communicate()}")
        child = generator(lab, build, "all", "get", "4", "16", "0", "100")
        lab.ctl("kv", "put", "key:00000007", "x" * 64, code=0)
        expect_failure(child, "key:00000007 does not have the value written last")
        lab.ctl("lab", "down", code=0)

        fetched.redis_server(lab.tmp)
        done = subprocess.run([ROOT / "perf/scenarios/per_core.py", build, "--rounds", "1",
                               "--keys", "10000",
                               "--dir", lab.tmp, "--save", lab.path("result.json")], check=False,
                              env=dict(os.environ, PATH=f"{lab.tmp}:{os.environ['PATH']}"))
        expect(done.returncode == 0, "the benchmark succeeds")
        with open(lab.path("result.json")) as f:
            sides = {row["name"]: [series["name"] for series in row["series"]]
                     for row in json.load(f)["rows"]}
        expect(sides == dict.fromkeys(("get", "get-full", "put", "put-full"),
                                      ["memif", "udp", "Redis"]), f"the rows are {sides}")


main(test)
