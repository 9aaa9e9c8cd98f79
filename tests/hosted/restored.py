#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""restored.py BUILD_DIR: a restore refuses a cluster that is too small for the hosted databases."""
from pathlib import Path

from rig import Database, Lab, expect, labs


def expect_no_database(lab):
    for prefix in ".redis/hosted", ".redis/log/":
        expect(lab.ctl("kv", "list", prefix, code=0).out == "", f"keys were written under {prefix}")


def test(build, _):
    with Lab(build) as lab:
        backup = lab.path("backup")
        lab.up("--nodes", 1)
        jobs = lab.create("jobs", "--memory", "24MiB")
        with jobs.connect() as client:
            client.says("OK", "SET", "name", "jobs")
        lab.ctl("kv", "put", "plain", "1", code=0)
        lab.ctl("backup", backup, code=0)
        lab.ctl("restore", backup, "--force", code=0)  # its own reservation counts only once
        lab.ctl("lab", "down", code=0)

        lab.up("--nodes", 1, "--wal-bytes", "64MiB")
        said = lab.error("CAIRN-0483", 5, "restore", backup).err
        expect("node0" in said and "raise [" in said, said)
        expect(lab.ctl("kv", "list", code=0).out == "", "nothing was written")
        expect_no_database(lab)
        lab.error("CAIRN-0483", 5, "restore", "-", data=Path(backup).read_bytes(), text=False)
        expect_no_database(lab)
        lab.ctl("lab", "down", code=0)

        lab.up("--nodes", 1)
        expect("cannot check" not in lab.ctl("restore", backup, code=0).err, "the check has run")
        with Database(lab, "jobs", jobs.port).connect() as client:
            client.says(b"jobs", "GET", "name")


labs.main(test)
