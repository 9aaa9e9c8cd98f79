#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""undecided.py BUILD_DIR: hosted databases in a read-only cluster whose catalog is undecided."""
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import undecided
from harness.lab import expect, main
from rig import Database, Lab, free_port

CATALOG = ".redis/hosted"
CUT_OFF_SECONDS = 2


def test(build, _args):
    with Lab(build) as lab:
        lab.up("--witness")
        lab.ctl("cluster", "copies", 2, "--yes", code=0)
        jobs = Database(lab, "jobs", free_port())
        jobs.nodes = 0, 1  # the witness runs no host
        lab.ctl("hosted", "create", "jobs", "--port", jobs.port, "--memory", "16MiB", code=0)
        jobs.settle()
        with jobs.connect() as client:
            client("SET", "job", "queued")
        if jobs.owner() != 1:
            lab.ctl("hosted", "handover", "jobs", "node1", code=0)
        jobs.settle()
        with undecided.losing_node_1(lab, [CATALOG]):
            pass
        expect("undecided" in lab.ctl("kv", "get", CATALOG, "--timeout", "2s").err,
               "the catalog is not undecided")

        listed = lab.ctl("hosted", "list", "-o", "json", code=0).json()["databases"]
        expect([d["name"] for d in listed] == ["jobs"], f"the list is {listed}")
        shown = lab.ctl("hosted", "status", "jobs", code=1)  # because it has no owner
        expect("node0" in shown.out and not shown.err, f"the status is not shown: {shown}")
        end = time.monotonic() + 2 * CUT_OFF_SECONDS
        while time.monotonic() < end:
            expect(not jobs.report(0).cut_off, "the standby believes that it has lost its cluster")
            time.sleep(0.1)

        lab.ctl("lab", "start", code=0)
        jobs.settle()
        with jobs.connect() as client:
            expect(client("GET", "job") == b"queued", "the database has lost its key")


main(test)
