#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""restored.py BUILD_DIR: a restore refuses a cluster that is too small for the hosted databases,
and completes their logs in a cluster that is full for other keys."""
import itertools
import random
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.backup_file import backup_chunks, backup_records
from rig import Database, Lab, expect, labs, until


def expect_no_database(lab):
    for prefix in ".redis/hosted", ".redis/log/":
        expect(lab.ctl("kv", "list", prefix, code=0).out == "", f"keys were written under {prefix}")


def late_catalog(lab, backup):
    """A backup that runs during transactions has the catalog after the logs."""
    records = sorted(backup_records(Path(backup).read_bytes()),
                     key=lambda record: not record[0].startswith(b".redis/log/"))
    said = lab.error("CAIRN-0483", 5, "backups", "restore", "-", "--missing",
                     data=b"".join(backup_chunks(records)), text=False).err
    expect("is unusable until a restore" in str(said), said)
    expect("jobs" not in lab.ctl("hosted", "list", code=0).out, "the database is not defined")


def full_cluster(lab):
    """The restore deletes the log at its first large value, before an ordinary key fails."""
    def load(prefix, count, code):
        lab.ctl("kv", "import", "-", "--patience", "2s", code=code,
                data="".join(f"{prefix}{i}\tx\n" for i in range(count)))

    def fill():
        """Returns true if live keys fill the store. Tombstones would free their space later."""
        load(f"filler{next(rounds)}-", 60000, 1)
        store = lab.nodes()[0]["store"]
        return store["space"] != "OK" and store["tombstones"] < 1000

    rounds = itertools.count()
    backup, large = lab.path("full"), random.Random(1).randbytes(2 << 20)
    lab.up("--nodes", 1)
    lab.ctl("config", "set", "memory.keys_max=60000", "--force", "--yes", code=0, timeout=300)
    jobs = lab.create("jobs", "--memory", "16MiB")
    with jobs.connect() as client:
        for _ in range(10):  # the log outgrows the budget
            client.says("OK", "SET", "large", large)
        until(lambda: jobs.report(0).snapshot_bytes > len(large), 60, "a snapshot")
        client.says("OK", "SET", "name", "saved")
        load("absent", 5000, 0)
        lab.ctl("backups", "export", backup, code=0)
        client.says("OK", "SET", "name", "changed")
    lab.ctl("kv", "del", "--prefix", "absent", "--yes", code=0)
    until(fill, 60, "live keys fill the cluster")
    owner = jobs.report(0).pid
    said = lab.error("CAIRN-0436", 1, "backups", "restore", backup, "--force").err
    expect("NO_SPACE" in said and "log 'hosted.jobs' restored" in said, said)
    until(lambda: (report := jobs.report(0)) and report.pid != owner, 60, "the host restarts")
    with jobs.connect() as client:
        client.says(b"saved", "GET", "name")
        expect(client("GET", "large") == large, "the snapshot is restored")


def test(build, _):
    with Lab(build) as lab:
        backup = lab.path("backup")
        lab.up("--nodes", 1)
        jobs = lab.create("jobs", "--memory", "24MiB")
        with jobs.connect() as client:
            client.says("OK", "SET", "name", "jobs")
        lab.ctl("kv", "put", "plain", "1", code=0)
        lab.ctl("backups", "export", backup, code=0)
        lab.ctl("backups", "restore", backup, "--force",
                code=0)  # its own reservation counts only once
        lab.ctl("lab", "down", code=0)

        lab.up("--nodes", 1, "--wal-bytes", "64MiB")
        said = lab.error("CAIRN-0483", 5, "backups", "restore", backup).err
        expect("node0" in said and "raise [" in said, said)
        expect(lab.ctl("kv", "list", code=0).out == "", "nothing was written")
        expect_no_database(lab)
        lab.error("CAIRN-0483", 5, "backups", "restore", "-", data=Path(backup).read_bytes(),
                  text=False)
        expect_no_database(lab)
        late_catalog(lab, backup)
        lab.ctl("lab", "down", code=0)

        lab.up("--nodes", 1)
        expect("cannot check" not in lab.ctl("backups", "restore", backup, code=0).err,
               "the check has run")
        with Database(lab, "jobs", jobs.port).connect() as client:
            client.says(b"jobs", "GET", "name")
        lab.ctl("lab", "down", code=0)
        full_cluster(lab)


labs.main(test)
