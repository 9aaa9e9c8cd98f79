#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""bench_sweep.py BUILD_DIR [PART...]: sweeps, result files, reports and failover in cairn-bench,
and its use with an operator's SSH key."""
import json
import os
import subprocess
import sys
import xml.etree.ElementTree as ET
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, expect, main, until
from keys import OPERATOR, VIEWER
from remote import Remote, play_parts

BRIEF = "--keys 20 --secs 0.5 --warmup 0.2"


def start(lab, line):
    child = subprocess.Popen([os.path.join(lab.bin, "..", "perf", "cairn-bench"), *line.split()],
                             env=dict(lab.env, CAIRN_KEY=lab.path("bench.key")), cwd=lab.tmp,
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    lab.children.append(child)
    return child


def finish(child, *codes):
    out = child.communicate(timeout=100)[0]
    expect(child.returncode in codes, f"{child.args}: exit {child.returncode}: {out}")
    return out


def saved(lab, name):
    with open(lab.path(name + ".json"), encoding="utf-8") as f:
        return json.load(f)


def chart_text(lab, name):
    return "".join(ET.parse(lab.path(name + ".svg")).getroot().itertext())


def sweep(lab):
    """The outcome of each step depends on the machine, so either exit code is acceptable."""
    child = start(lab, f"sweep {BRIEF} --mix get,put,cas --from 100 --to 200 --factor 2 --save a "
                       "--label a<b")
    out = finish(child, 0, 1)
    result = saved(lab, "a")
    steps = result["steps"]
    sustained = [step["rate"] for step in steps if not step["saturation"]]
    expect(result["complete"] and [steps[0]["rate"], steps[-1]["rate"]] == [100, 200], out)
    expect(result["sustained_rate"] == max(sustained, default=0), result)
    expect(child.returncode == (0 if sustained else 1), out)
    for step in steps:
        expect(step["linearizable"] and step["all"]["count"] > 0, step)
        expect(sum(b["count"] for b in step["histogram"]) == step["all"]["count"], step)
    cluster = result["cluster"]
    expect((cluster["engine"], cluster["shards"]) == (ENGINE, 2), cluster)
    expect(len(cluster["members"]) == 3, cluster)
    expect(all(m["version"] and m["workers"] == 1 for m in cluster["members"]), cluster)
    expect(result["client"]["host"] == os.uname().nodename, result["client"])
    expect(result["settings"]["mix"] == {"get": 1, "put": 1, "cas": 1}, result["settings"])
    expect("a<b" in chart_text(lab, "a"), "the chart lacks its label")


def saturation(lab):
    """No request completes in a microsecond, so the sweep ends after two rates."""
    out = finish(start(lab, f"sweep {BRIEF} --from 100 --max-p99 0.001 --save b"), 1)
    steps = saved(lab, "b")["steps"]
    expect("no rate was sustained" in out and len(steps) == 2, out)
    expect(all(step["saturation"] for step in steps), steps)


def report(lab):
    finish(start(lab, f"run {BRIEF} --rate 200 --save single --context lab"), 0)
    finish(start(lab, "report single.json --chart runs.svg"), 0)
    expect("Latency histogram" in chart_text(lab, "runs"), "a run is plotted over time")
    out = finish(start(lab, "report a.json b.json single.json"), 0)
    for text in (out, chart_text(lab, "report")):
        expect("a<b" in text and "single" in text, text)


def bad_input(lab):
    for line, code, named in (("sweep --from 9 --to 8", 2, "--from 9"),
                              ("sweep --factor 1", 2, "--factor"),
                              ("sweep --closed", 2, "--closed"),
                              ("sweep --save absent/x", 1, "absent"),
                              ("run --secs 86400 --interval 0.01", 2, "--interval"),
                              ("run --context absent", 2, "absent"),
                              ("report", 2, "result files"),
                              ("report absent.json", 1, "absent.json"),
                              ("report lab/lab.json", 1, "no measurements"),
                              ("report --chart a.json b.json", 2, ".svg")):
        expect(named in finish(start(lab, line), code), line)


def operator(lab):
    env = {"CAIRN_TEST_FORCED": OPERATOR}
    result = lab.there("bench", "run", *BRIEF.split(), "--rate", "200", "--cleanup", "-o", "json",
                       code=0, env=env).json()
    expect(result["linearizable"] and result["cluster"]["engine"] == ENGINE, result)
    result = lab.there("bench", "sweep", *BRIEF.split(), "--to", "200", "-o", "json",
                       env=env).json()
    expect(result["complete"] and result["steps"][0]["all"]["count"] > 0, result)
    expect("otto@laptop: bench sweep" in lab.ctl("events").out, "the sweep was not audited")
    expect("--keys '0'" in lab.there("bench", "run", "--keys", "0", code=2, env=env).err, "error")
    lab.there("bench", "sweep", "--save", lab.path("x"), code=2, env=env)
    lab.error("CAIRN-0905", 4, "--host", "there", "bench", "run", env={"CAIRN_TEST_FORCED": VIEWER})


def failover(lab):
    """With default options, no request fails because one node of three dies."""
    child = start(lab, "run --op get --rate 200 --keys 20 --client 1 --secs 5 --warmup 0 "
                       "--timeout 30 --save failover")
    until(lambda: len(set(lab.ctl("kv", "list", "bench1-", "-H").out.split())) == 20, 30, "preload")
    lab.ctl("lab", "kill", "2", code=0)
    out = finish(child, 0)
    result = saved(lab, "failover")
    expect(result["failed"] == 0 and "until s" in out and "cumulative" in out, out)
    expect([point["end_s"] for point in result["series"]] == [1, 2, 3, 4, 5], result["series"])


def test(build, args):
    with Remote(build) as lab:
        lab.up("--secure", "--shards", "2", "--keys", "4096", "--wal-bytes", "32MiB")
        lab.ctl("client", "add", "bench", "--read", "bench", "--write", "bench", "--out",
                lab.path("bench.key"), code=0)
        lab.serving()
        play_parts(lab, args, (sweep, saturation, report, bad_input, operator, failover))


if __name__ == "__main__":
    sys.exit(main(test))
