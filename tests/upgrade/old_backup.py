#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""old_backup.py BUILD_DIR [BUILD_DIR_OF_0.2.0]: the backup of release 0.2.0 fails while the cluster
has a lease or a log, which it would omit. Other commands keep working."""
import os
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
import release
from harness.lab import Lab, expect, main


def test(build, args):
    old_build = args[0] if args else release.build("35ea50a0", os.path.abspath(build))
    with Lab(build) as lab, Lab(old_build) as old:
        lab.up("--shards", 2, "--keys", 20000, "--wal-bytes", "32MiB")
        old.env = lab.env
        old.recorded = lab.recorded = lambda words: list(map(str, words))
        path = lab.path("backup")

        def back_up(client):
            client.ctl("backup", path, code=0)
            os.unlink(path)

        def expect_refusal():
            done = old.ctl("backup", path)
            expect(done.code != 0 and "CAIRN-0430" in done.err and "BAD_REQUEST" in done.err,
                   f"the old backup fails: {done}")
            expect(not os.path.exists(path), "it leaves no file")
            back_up(lab)
            old.ctl("kv", "put", "scratch/a", "1", code=0)
            old.ctl("kv", "del", "--prefix", "scratch/", "--yes", code=0)
            expect(old.ctl("kv", "export", code=0).out == "plain\t1\n", "the old export works")

        lab.ctl("kv", "put", "plain", "1", code=0)
        back_up(old)

        lab.ctl("log", "append", "jobs", "first", code=0)
        expect_refusal()
        lab.ctl("lab", "kill", "all", code=0)
        lab.ctl("lab", "start", code=0)
        expect_refusal()
        lab.ctl("log", "delete", "jobs", "--yes", code=0)
        back_up(old)

        lease = lab.ctl("lease", "grant", "1h", code=0).out.strip()
        expect_refusal()
        lab.ctl("lease", "revoke", lease, code=0)
        back_up(old)


main(test)
