#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""qualify.py BUILD_DIR: `cairn-bench qualify` measures a node and leaves its data unchanged."""
import hashlib
import json
import os
import pathlib
import signal
import subprocess
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, note, until


def command(lab):
    return [f"{sys.argv[1]}/perf/cairn-bench", "qualify", "--secs", "0.3",
            "--config", f"{lab.dir}/node0/node.toml"]


def qualify(lab, *options):
    return subprocess.run([*command(lab), *options], env=lab.env,
                          capture_output=True, text=True, check=False, timeout=200)


def findings(lab):
    done = qualify(lab, "-o", "json")
    report = json.loads(done.stdout)
    expect(done.returncode == (report["result"] == "failed"), done)
    return {f["check"]: f for f in report["findings"]}


def running(lab):
    def sampled():
        for i in range(20):
            lab.ctl("kv", "put", f"k{i}", "v", "--node", 0, code=0)
        return "floor_us" in findings(lab)["latency"]

    until(sampled, 60, "the node has timed enough writes")
    before = lab.ctl("kv", "export", "--with-version", code=0).out
    found = findings(lab)
    expect(found["peer"].get("rtt_us") and "lab_latency" not in found, found)
    expect(found["latency"].get("floor_us", 0) > found["flush"]["p50_us"], found)
    table = qualify(lab).stdout
    note(table)
    expect("fix: list one core per worker" in table, table)
    after = lab.ctl("kv", "export", "--with-version", code=0).out
    expect(sorted(after.splitlines()) == sorted(before.splitlines()), "the data changed")


def stopped(lab):
    def files():
        return {p.name: p.is_file() and hashlib.sha1(p.read_bytes()).digest()
                for p in pathlib.Path(lab.dir, "node0", "data").iterdir()}

    lab.ctl("node", "stop", *lab.socket(0), code=0)
    before = files()
    found = findings(lab)
    note(found["lab_latency"])
    expect(found["flush"]["samples"] > 0 and found["peer"]["result"] == "skipped", found)
    expect("floor_us" in found["lab_latency"] or "MiB of" in found["lab_latency"]["text"], found)
    expect(files() == before, "the data directory changed")


def interrupted(lab):
    data = pathlib.Path(lab.dir, "node0", "data")
    with subprocess.Popen(command(lab), env=lab.env, start_new_session=True) as child:
        until(lambda: any(data.glob("qualify-*/lab.json")) or child.poll() is not None, 60,
              "the temporary lab starts")
        if child.returncode is None:
            os.killpg(child.pid, signal.SIGTERM)
    expect(not any(data.glob("qualify-*")), "the temporary lab was left behind")


def bad_options(lab):
    for option in ("--config", "--dir", "--lab", "--secs"):
        done = qualify(lab, option, lab.path("absent"))
        expect(done.returncode == 2 and "absent" in done.stderr, done)


with Lab(sys.argv[1]) as cluster:
    cluster.up("--wal-bytes", "16MiB")
    for case in (running, stopped, interrupted, bad_options):
        case(cluster)
