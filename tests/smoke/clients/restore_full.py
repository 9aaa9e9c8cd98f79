#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""restore_full.py BUILD_DIR: the backup of a full store fits a cluster with the same settings,
whether the key table, the value memory or the log was the limit."""

import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note


def load(lab, prefix, count, value_bytes):
    with open(lab.path("records"), "w") as f:
        f.writelines(f"{prefix}{i}\t{'v' * value_bytes}\n" for i in range(count))
    return lab.ctl("kv", "import", lab.path("records"))


def export(lab):
    return sorted(lab.ctl("kv", "export", code=0).out.splitlines())


def round_trip(lab, name, settings, loads):
    lab.up(*settings)
    results = [load(lab, f"{i}:", *records) for i, records in enumerate(loads)]
    expect("NO_SPACE" in results[-1].err, f"{name}: the store is not full: {results[-1]}")
    wanted = export(lab)
    note(f"{name}: {len(wanted)} keys")
    lab.ctl("backups", "export", lab.path(name), "--rate", 0, code=0)
    lab.ctl("lab", "down", code=0)
    lab.up(*settings, "--for-backup", lab.path(name))
    lab.ctl("backups", "restore", lab.path(name), code=0)
    expect(export(lab) == wanted, f"{name}: the restored data differs")
    lab.ctl("kv", "del", "0:0", code=0)
    lab.histories.clear()  # they lack the writes of the restore
    lab.ctl("lab", "down", code=0)


def test(build, _args):
    small_log = ["--keys", 200000, "--wal-bytes", "16MiB"]
    with Lab(build) as lab:
        round_trip(lab, "keys", ["--keys", 2000, "--wal-bytes", "16MiB"], [(1899, 1), (1000, 1)])
        round_trip(lab, "memory", ["--wal-bytes", "128MiB"], [(90000, 800)])
        round_trip(lab, "log", small_log, [(20000, 800)])
        # With several shards, some of the large values lie near the end of the backup.
        round_trip(lab, "large", [*small_log, "--shards", 4],
                   [(4, 1000000), (8, 100000), (20000, 800)])


main(test)
