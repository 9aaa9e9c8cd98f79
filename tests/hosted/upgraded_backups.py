#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""upgraded_backups.py BUILD_DIR [BUILD_DIR_OF_0.5.0 BUILD_DIR_OF_0.6.0]: a continuous backup keeps
its history through a rolling upgrade from 0.5.0 under load, and every cut on the way restores a
consistent state."""
import os
import re
import signal
import subprocess
import sys
from datetime import datetime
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


def check_old_reader(lab, old, far, until_ms):
    """Release 0.5.0 cannot see the new names, so it must not take its last state for the latest."""
    new, lab.ctl_path = lab.ctl_path, f"{old}/mgmt/cairnctl"
    latest = lab.ctl("backups", "verify", far)
    expect(latest.code != 0, f"the old release succeeds with stale data: {latest}")
    lab.ctl("backups", "verify", far, "--until", until_ms, code=0)
    lab.ctl_path = new


def state_ms(said):
    instant = re.search(r"using the state as of (\S+)", said)[1]
    return round(datetime.fromisoformat(instant).timestamp() * 1000)


def check_later_reader(lab, later, far, cuts):
    """Release 0.6.0 reads the new names, so a barrier, which it does not know, must not stop it."""
    new, lab.ctl_path = lab.ctl_path, f"{later}/mgmt/cairnctl"
    for until_ms in cuts.values():
        said = lab.ctl("backups", "verify", far, "--until", until_ms, code=0).err
        expect(state_ms(said) == until_ms, f"not {until_ms}: {said}")
    said = lab.ctl("backups", "verify", far, code=0).err
    expect(state_ms(said) >= max(cuts.values()), f"not the latest state: {said}")
    lab.ctl_path = new


def test(build, args):
    old = args[0] if args else release.build("39f82e9f", build)
    later = args[1] if args else release.build("91183bf9", build)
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
        until(lambda: put(lab, "new") and list(far.glob("deltas-*-*/*.age")), 120, "the new names")
        until(lambda: list(far.glob("cairn-*keys-75bytes.age")), 120, "the barrier")
        check_old_reader(lab, old, far, cuts["old"])
        check_later_reader(lab, later, far, cuts)
        lab.ctl("backups", "take", code=0)
        cuts["new"] = put(lab, "new")
        check_later_reader(lab, later, far, cuts)
        expect(lab.recorders()[0]["history"] == history, "the history has continued")
        expect(list(far.glob("*-snapshot-*.age")), "a full backup has a new name")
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
