#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""bench_report.py BUILD_DIR [PART...]: cairnctl bench report measures a cluster, leaves it as it
was, and writes files that can be published."""
import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, expect, main
from keys import OPERATOR
from remote import Remote, play_parts

BRIEF = ("bench", "report", "--keys=100", "--secs=1", "--to=400")


def state(lab):
    clients = lab.ctl("client", "list", "-H").out
    return lab.ctl("kv", "export", code=0).out, re.findall(r"bench-\w+", clients)


def saved(lab, name):
    text, page = (Path(lab.path(name + end)).read_text() for end in (".json", ".html"))
    secrets = re.findall(r"\b[0-9a-f]{32,}\b", Path(lab.dir, "cluster.keys").read_text())
    expect(secrets, "the key file has secrets")
    for word in (*secrets, "precious", "loadhost", "<script", lab.tmp,
                 lab.description()["memif_socket"]):
        expect(word not in text + page, f"the report contains '{word}'")
    expect(not re.search(r"\b(127|10)(\.\d+){3}\b", text + page), "the report has an address")
    return json.loads(text), page


def unused(lab):
    """An empty cluster needs no confirmation."""
    printed = lab.ctl(*BRIEF, "--save", lab.path("a"), "-o", "json", code=0, timeout=200).json()
    result, page = saved(lab, "a")
    expect(printed == result and result["complete"], result)
    expect(result["cluster"]["engine"] == ENGINE and len(result["nodes"]) == 3, result)
    for node in result["nodes"]:
        expect(node["cpus"] and node["memory_mib"] and node["findings"], node)
        expect(node["kernel"].startswith(os.uname().release) and node["kernel"] in page, node)
    expect(0 < result["floor"]["rtt_us"] <= result["lone"]["get"]["p50_us"] and
           result["lone"]["put"]["p50_us"] > 0, result)
    expect([s["op"] for s in result["sweeps"]] == ["get", "put"], result)
    expect(all(s["bottleneck"]["text"] in page for s in result["sweeps"]), page)
    loads = result["gateway"]["loads"]
    expect([load["op"] for load in loads] == ["get"] * 3 + ["set"] * 3, loads)
    expect(all(0 < load["completed_s"] < 500 and load["p50_us"] for load in loads), loads)
    expect(not any(load["failed"] for load in loads[:3]) and "Redis gateway" in page, loads)
    expect(page.count("<svg") == 2 and state(lab) == ("", []), "two charts, and no keys")


def clients(lab):
    """Two machines share the load, and a key with the usual name of a benchmark's key survives."""
    lab.ctl("kv", "put", "bench0-k1", "precious", code=0)
    before, words = state(lab), (*BRIEF, "--save", lab.path("b"), "--clients=local,loadhost")
    lab.error("CAIRN-0606", 2, *words)
    lab.ctl(*words, "--yes", "--threads=2", code=0, timeout=200)
    result, _ = saved(lab, "b")
    expect(len(result["clients"]) == 2 and result["cluster"]["in_use"], result)
    for sweep in result["sweeps"]:
        step = sweep["steps"][0]
        expect(300 < step["count"] + step["failed"] < 500, step)
        expect(all(node["mbit_s"] > 0 for node in step.get("nodes", ())), step)
    expect(state(lab) == before, "the keys and the credential were removed")


def failure(lab):
    before = state(lab)
    done = lab.ctl(*BRIEF, "--yes", "--save", lab.path("c"), "--clients=local,nowhere", code=1,
                   timeout=200)
    result, page = saved(lab, "c")
    expect("the load from nowhere failed" in done.err and "incomplete" in page, done)
    expect(result["nodes"][0]["findings"] and state(lab) == before, result)


def start(lab, *words):
    child = subprocess.Popen([lab.ctl_path, *words], env=lab.env, stderr=subprocess.PIPE, text=True,
                             start_new_session=True)
    lab.children.append(child)
    expect(any("one in flight" in line for line in child.stderr), "the load starts")
    return child


def exclusion(lab):
    """The rate is not raised while the cluster lacks a replica."""
    if ENGINE != "hermes":
        return
    child = start(lab, *BRIEF, "--yes", "--from=200", "--save", lab.path("x"))
    child.send_signal(signal.SIGSTOP)
    lab.ctl("lab", "kill", 2, code=0)
    lab.ctl("kv", "put", "written-without-node-2", "1", "--timeout=60s", code=0)
    child.send_signal(signal.SIGCONT)
    expect(any("(exclusion)" in line for line in child.stderr), "the exclusion is noticed")
    lab.ctl("lab", "start", 2, code=0)
    child.communicate(timeout=200)
    reads, writes = saved(lab, "x")[0]["sweeps"]
    expect(len(reads["steps"]) == 1 and reads["bottleneck"]["resource"] == "node", reads)
    expect(writes["steps"], "the run continues once the node is back")


def bypass(lab):
    device = "memif:{memif_socket}:{memif_client_first}".format(**lab.description())
    lab.ctl(*BRIEF, "--yes", "--save", lab.path("p"), "--clients=local", f"--device={device}",
            "--addresses=10.77.0.100/24", code=0, timeout=200)
    expect(saved(lab, "p")[0]["clients"][0]["transport"] == "dpdk", "the client uses DPDK")


def interruption(lab):
    before = state(lab)
    child = start(lab, *BRIEF, "--yes", "--clients=local", "--save", lab.path("d"))
    os.killpg(child.pid, signal.SIGTERM)
    expect("interrupted" in child.communicate(timeout=100)[1] and child.returncode, "it stops")
    expect(not saved(lab, "d")[0]["complete"] and state(lab) == before, "it cleans up")


def refusals(lab):
    Path(lab.path("taken.json")).write_text("mine")
    words = ("bench", "report", "--yes", "--save", lab.path("e"))
    lab.error("CAIRN-1090", 1, *BRIEF, "--save", lab.path("taken"))
    lab.error("CAIRN-1090", 1, *BRIEF, "--save", lab.path("absent", "x"))
    lab.error("CAIRN-1090", 2, *words, "--clients=,")
    lab.error("CAIRN-1090", 2, *words, "--clients=local", "--device=memif:x:0")
    lab.error("CAIRN-1091", 5, *words, "--keys=4000")
    for option, code in (f"--endpoints={lab.description()['gateway'][0]}", 4), ("--device=x", 2):
        lab.there("bench", "load", option, code=code, env={"CAIRN_TEST_FORCED": OPERATOR})
    lab.ctl("lab", "kill", 2, code=0)
    lab.error("CAIRN-1091", 6, *words, "--keys=100")
    expect(Path(lab.path("taken.json")).read_text() == "mine", "no file is replaced")
    expect(not list(Path(lab.tmp).glob("e.*")), "a refusal leaves no file")


def test(build, args):
    with Remote(build) as lab:
        lab.up("--secure", "--keys", 4096, "--wal-bytes", "32MiB")
        lab.serving()
        play_parts(lab, args,
                   (unused, clients, bypass, failure, interruption, exclusion, refusals))


main(test)
