#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""upgraded_backups.py BUILD_DIR [BUILD_DIR_OF_THE_LAST_RELEASE]: a continuous backup keeps its
history through a rolling upgrade under load, and every cut on the way restores a consistent
state."""
import os
import signal
import subprocess
import sys
from pathlib import Path
from threading import Event, Thread

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from recorded import ACCOUNTS, BALANCE, TRANSFER, Lab, open_accounts, put
from rig import Client, expect, is_running, labs, note, until

sys.path.append(str(Path(__file__).resolve().parents[1] / "upgrade"))
import release  # noqa: E402


def transfer(lab, node, stop):
    count = 0
    while not stop.wait(0.05):
        try:
            with Client(lab.redis(node)) as gateway:
                while not stop.wait(0.005):
                    count += 1
                    gateway("EVAL", TRANSFER, 3, ACCOUNTS[count % 50], ACCOUNTS[count % 47], "time",
                            count % 100, count)
        except (OSError, EOFError):
            pass  # the node restarts


def upgrade(lab, node):
    pid = lab.pid("cairnd", node)
    os.kill(pid, signal.SIGTERM)
    until(lambda: not is_running(pid), 60, "cairnd exits")
    lab.ctl("lab", "start", node, code=0)
    lab.serving(120)
    until(lambda: all(r.get("role") in ("active", "standby") for r in lab.recorders()), 150,
          "every node records again")


def audit(lab, source, value, until_ms):
    said = lab.ctl("backups", "restore", source, "--until", until_ms, "--force", code=0).err
    expect("warning" not in said, said)
    with Client(lab.redis(0)) as gateway:
        expect(gateway("GET", "marker") == value.encode(), f"not {value}: {said}")
        total = sum(map(int, gateway("MGET", *ACCOUNTS)))
    expect(total == BALANCE * len(ACCOUNTS), f"the accounts total {total} at {value}")


def test(build, args):
    old = args[0] if args else release.build(release.previous(build), build)
    if not os.path.exists(f"{old}/mgmt/cairn-redis"):
        subprocess.run(["ninja", "-C", old, "mgmt/cairn-redis"], check=True, capture_output=True)
    with Lab(old) as lab:
        far, stop = Path(lab.path("far")), Event()
        far.mkdir()
        lab.up()
        open_accounts(lab)
        lab.ctl("backups", "schedule", far, "--continuous", "1s", code=0)
        load = [Thread(target=transfer, args=(lab, node, stop), daemon=True) for node in range(3)]
        for thread in load:
            thread.start()
        cuts = {"old": put(lab, "old")}
        history, (first,) = lab.recorders()[0]["history"], far.glob("*.age")
        lab.bin = os.path.join(os.path.abspath(build), "mgmt")
        lab.ctl_path = os.path.join(lab.bin, "cairnctl")
        for node in range(3):
            upgrade(lab, node)
            cuts[f"node{node}"] = put(lab, f"node{node}")
            lab.ctl("backups", "take", code=0)
            note(f"node {node} is upgraded")
        cuts["new"] = put(lab, "new")
        expect(lab.recorders()[0]["history"] == history, "the history has continued")
        period, = lab.ctl("backups", "list", "-o", "json", code=0).json()["periods"]
        expect(not period["broken"], f"{period}")
        stop.set()
        for thread in load:
            thread.join()
        lab.ctl("backups", "stop", code=0)
        for value, until_ms in cuts.items():
            audit(lab, far, value, until_ms)
        audit(lab, first, "new", cuts["new"])
        said = lab.ctl("backups", "verify", first, code=0).err
        expect("not the latest state" in said, f"a file hides the later writes: {said}")


labs.main(test)
