#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""overload.py BUILD_DIR [measure]: ten times the load that a cluster can take, and then 0.7 of it:
what is too much is refused early, nobody is taken for dead, and soon all is done again. `measure`:
for a minute."""
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, Lab, expect, main, note, until

CLIENTS, UNDER_WAY = 3, 4096
SHARDS = 64  # a client has 256 requests under way in each
FACTOR, AFTER, AFTER_SECS = 10, 0.7, 8
BACK_WITHIN = 2.0
HALT_SECS = 20
GROWTH_MAX = 32 << 10  # KiB, of all processes
SLICE, ENOUGH = 0.25, 0.95


def load(lab, client, *args):
    """cairn-bench with a client port of its own: its process."""
    bench = os.path.join(lab.bin, "..", "perf", "cairn-bench")
    child = subprocess.Popen([bench, "run", "--target", f"lab:{lab.dir}", "--client", str(client),
                              "--warmup", "0", "--failover", "0.14", "-o", "json",
                              *map(str, args)], stdout=subprocess.PIPE, text=True)
    lab.children.append(child)
    return child


def await_halt(child):
    """Until the load is over: --halt."""
    def halted():
        return os.waitid(os.P_PID, child.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT | os.WNOHANG)
    until(halted, HALT_SECS, "a client has ended its load")


def result(child, secs):
    out = child.communicate(timeout=secs + 60)[0]
    expect(child.returncode == 0, f"cairn-bench: exit {child.returncode}: {out[-600:]}")
    return json.loads(out)


def memory(lab):
    """KiB that the lab's processes have allocated. The resident size would also grow as a node
    first uses the rings and tables that it has sized at its start."""
    total = 0
    for pid in lab.processes():
        with open(f"/proc/{pid}/status") as f:
            total += sum(int(line.split()[1]) for line in f
                         if line.startswith(("VmData", "RssShmem")))
    return total


def lives(lab):
    """What changes when a node is left out, or starts anew."""
    return [(n["node"]["incarnation"], n["cluster"]["epoch"]) for n in lab.nodes()]


def overload(lab, most, secs):
    """Ten times `most` for so long, and 0.7 of it from shortly before the end on."""
    for i in range(CLIENTS):  # under overload, a client would preload its keys too late
        expect(load(lab, i, "--preload", "only").wait(60) == 0, "the keys are written")
    before = memory(lab)
    children = [load(lab, i, "--rate", FACTOR * most // CLIENTS, "--inflight", UNDER_WAY, "--secs",
                     secs, "--preload", "no", "--halt") for i in range(CLIENTS)]
    time.sleep(secs - 1)  # the length of the load: nothing is waited for
    grown = memory(lab) - before
    after = load(lab, CLIENTS, "--rate", AFTER * most, "--secs", HALT_SECS,
                 "--keys", 1000, "--record", lab.path("after"))
    # To check what they saw takes much of the cores that the nodes need: it waits.
    for child in children:
        await_halt(child)
    time.sleep(AFTER_SECS + 1)
    after.send_signal(signal.SIGUSR1)
    then, alive = result(after, AFTER_SECS), lives(lab)
    for child in children:
        child.send_signal(signal.SIGCONT)
    results = [result(child, secs) for child in children]
    outcomes = {}
    for r in results:
        for status, count in r["ops"]["put"]["outcomes"].items():
            outcomes[status] = outcomes.get(status, 0) + count
    note(f"{ENGINE}: {FACTOR * most}/s for {secs} s: "
         f"{sum(r['all']['ops_s'] for r in results):.0f}/s done, p99 "
         f"{max(r['all']['p99_us'] for r in results) / 1000:.0f} ms, "
         f"{sum(r['refused'] for r in results)} refused, "
         f"{sum(r['retransmits'] for r in results)} sent again, {outcomes}, {grown} KiB more")
    expect(sum(r["refused"] for r in results) > 0, "nodes refuse what is too much for them")
    expect(grown < GROWTH_MAX, f"queues have bounds: {grown} KiB more")
    return max(r["end_ns"] for r in results), then, alive


def back_after(lab, most, ended_ns, after):
    """Seconds from the end of the overload until the second begins in which all that is due is
    done."""
    done = [0] * int(AFTER_SECS / SLICE)
    begin_ns = max(ended_ns, after["begin_ns"])
    with open(lab.path("after")) as f:
        for line in f:
            words = line.split()
            at = -1 if words[0] == "#" else int(words[-2]) - begin_ns
            if words[-1] == "OK" and 0 <= at < AFTER_SECS * 1e9:
                done[int(at / SLICE / 1e9)] += 1
    width = int(1 / SLICE)
    full = [at for at in range(len(done) - width + 1)
            if sum(done[at:at + width]) >= ENOUGH * AFTER * most]
    note(f"{ENGINE}: then {AFTER * most:.0f}/s; done in each {SLICE} s: {done}")
    expect(full, "all that is due is done again")
    return (begin_ns - ended_ns) / 1e9 + full[0] * SLICE


def test(build, args):
    with Lab(build) as lab:
        lab.up("--shards", SHARDS)
        most = int(lab.bench("--closed", "--inflight", 1024)[0])
        before = lives(lab)
        ended_ns, then, alive = overload(lab, most, 60 if args else 5)
        back = back_after(lab, most, ended_ns, then)
        note(f"{ENGINE}: back after {back:.2f} s")
        expect(alive == before, f"nobody was taken for dead: {before}, {alive}")
        expect(back <= BACK_WITHIN, f"wanted within {BACK_WITHIN} s")


main(test)
