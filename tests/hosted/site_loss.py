#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""site_loss.py BUILD_DIR [ROUNDS [INTERVAL_S]]: destroys all nodes under load, and restores a new
cluster from the continuous backup in an S3 store. Each new cluster is the next one's original."""
import os
import random
import signal
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from recorded import FAR, Lab, Load, audit, open_accounts
from rig import Database, expect, labs, note


def token(lab):
    return int(lab.ctl("lock", "leader", "--", "sh", "-c", "echo $CAIRN_LOCK_TOKEN", code=0).out)


def test(build, args):
    rounds, interval_s = int(args[0]) if args else 3, int(args[1]) if args[1:] else 2
    rng = random.Random(rounds)
    with Lab(build) as lab:
        lab.start_store()
        lab.up()
        jobs = lab.create("jobs", "--memory", "16MiB")
        open_accounts(lab)
        for number in range(rounds):
            load = Load(lab, jobs)
            lab.schedule(FAR, "--continuous", f"{interval_s}s")
            lab.await_cut()
            time.sleep(rng.uniform(1, 2) * interval_s)  # the loss may come at any stage of a delta
            last_token, pause_us = token(lab), max(r.get("pause_us", 0) for r in lab.recorders())
            daemons, lost_at = [lab.pid("cairnd", node) for node in range(3)], time.time()
            for pid in daemons:
                os.kill(pid, signal.SIGKILL)
            lab.ctl("lab", "kill", "all")
            lab.ctl("lab", "down", code=0)
            load.stop()

            lab.up("--for-backup", FAR)
            lab.ctl("keys", "set", "--clients", "optional", code=0)
            lab.ctl("backups", "restore", FAR, code=0)
            jobs = Database(lab, "jobs", jobs.port)
            jobs.settle()
            lab.await_gateway(0)
            lost_s = lost_at - audit(lab, jobs)
            note(f"loss {number + 1}: {lost_s:.1f} s are missing; the last pause was {pause_us} us")
            expect(lost_s <= interval_s + 5, "at most the interval and 5 s are missing")
            expect(token(lab) > last_token, "fencing tokens increase")


labs.main(test)
