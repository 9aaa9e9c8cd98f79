#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""backup_clocks.py BUILD_DIR: a continuous backup with wrong and jumping wall clocks."""
import os
import re
import struct
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from recorded import Lab, put, restores
from rig import expect, labs, note, until

DAY = 86400


def set_clock(lab, node, seconds):
    fd = os.open(lab.path(f"skew{node}"), os.O_WRONLY | os.O_CREAT)
    os.write(fd, struct.pack("q", seconds))
    os.close(fd)


def start(lab, node):
    lab.ctl("lab", "start", node, code=0, env={
        "LD_PRELOAD": f"{lab.bin}/../tests/hosted/libskew.so",
        "SKEW_FILE": lab.path(f"skew{node}")})
    lab.serving()


def active(lab):
    def find():
        roles = [str(r.get("role")) for r in lab.recorders()]
        return sorted(roles) == ["active", "standby", "standby"] and roles

    return until(find, 90, "two standbys").index("active")


def has_true_dates(lab, far, name):
    lab.ctl("kv", "put", "marker-timed", name, "--ttl", "1h", code=0)
    expect(put(lab, name) <= time.time() * 1000 + 200, "the cut is not dated in the future")
    before_ms = int(time.time() * 1000)
    time.sleep(0.5)  # a corrected date may be early by the delay of a heartbeat
    put(lab, "later")
    restores(lab, far, name, "--until", before_ms)
    expect(3400 < int(lab.ctl("redis", "TTL", "marker-timed", code=0).out) <= 3601, "the TTL")


def one_wrong_clock(lab, far):
    node, first = active(lab), min(far.glob("*.age"))
    for seconds in 30 * DAY, -600:
        set_clock(lab, node, seconds)
        lab.ctl("backups", "take", "--config", f"{lab.dir}/node{node}/node.toml", code=0)
        lab.ctl("backups", "take", code=0)
        has_true_dates(lab, far, seconds % 7)
        nodes = lab.ctl("backups", "status", "-o", "json", code=0).json()["nodes"]
        expect(all(n["loss_s"] < 60 for n in nodes), f"{nodes}")
    lab.error("CAIRN-0680", 2, "backups", "verify", "--until", "2099-01-01T00:00:00.000Z")
    expect(first.exists(), "retention has kept the first backup")
    set_clock(lab, node, 0)


def takeover(lab, far):
    """Whichever standby takes over has a wrong clock, and no majority agrees any more."""
    node = active(lab)
    set_clock(lab, (node + 1) % 3, -DAY)
    set_clock(lab, (node + 2) % 3, 600)
    lab.ctl("lab", "kill", node, code=0)
    has_true_dates(lab, far, "taken over")
    start(lab, node)


def all_are_set_back(lab, far):
    def step(seconds):
        for node in range(3):
            set_clock(lab, node, seconds)
        until(lambda: all(abs(r.get("cut_ms", 0) / 1000 - time.time() - seconds) < 10
                          for r in lab.recorders()), 60, "the dates follow the clocks")

    put(lab, "before")
    step(1800)
    lab.ctl("kv", "put", "marker", "ahead", code=0)
    after_ms = (time.time() + 1801) * 1000
    until(lambda: lab.recorders()[0]["cut_ms"] > after_ms, 60, "a cut")
    said = lab.ctl("backups", "verify", code=0).err
    expect("dated in the future" in said, said)
    restores(lab, far, "ahead", "--until", "0s ago")  # counts from the cluster's clock
    step(0)
    put(lab, "after")
    said = lab.error("CAIRN-0435", 2, "backups", "verify", "--until", "0s ago").err
    restores(lab, far, "after")
    for value, date in zip(("before", "after"), re.findall(r"dated (\S+)", said), strict=True):
        restores(lab, far, value, "--until", date)


def postdated(lab, far):
    """An old backup whose wrong date is about to arrive must not become the newest."""
    lab.ctl("backups", "schedule", "--continuous", "off", code=0)
    lab.ctl("kv", "put", "marker", "newest", code=0)
    old = max(far.glob("*.age"))
    date = time.strftime("cairn-%Y-%m-%dT%H%M%S", time.gmtime(time.time() + 3000))
    old.rename(far / (date + old.name[len(date):]))
    lab.ctl("backups", "schedule", "--keep", 3, code=0)
    restores(lab, far, "newest")


def test(build, _):
    with Lab(build) as lab:
        far = Path(lab.path("far"))
        far.mkdir()
        lab.up()
        for node in range(3):
            set_clock(lab, node, 0)
            lab.ctl("lab", "kill", node, code=0)
            start(lab, node)
        lab.ctl("backups", "schedule", far, "--continuous", "1s", "--keep", 2, code=0)
        for case in one_wrong_clock, takeover, all_are_set_back, postdated:
            note(case.__name__)
            case(lab, far)


labs.main(test)
