#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""from_backup.py BUILD_DIR: --from-backup writes a backup directly to the logs. The replicas are
equal, have the backup's data and higher versions, and work like any others. A truncated stream
leaves no log, and a backup that may not fit is restored by the running cluster."""
import glob
import os
import random
import re
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, Lab, expect, main, until, version

# The limits of small, inline, pushed and large values, for keys of 6 bytes.
SIZES = 0, 1, 848, 849, 1322, 1323, 1360, 1361, 9521, 70000, 1 << 20
SMALL = "--wal-bytes", "32MiB", "--value-bytes", "32MiB"
BRIEF_SECS = 2


def export(lab):
    return sorted(lab.ctl("kv", "export", "--drop-ttl", code=0).out.splitlines())


def import_records(lab, records):
    lab.ctl("kv", "import", "-", data="".join(f"{k}\t{v}\n" for k, v in records), code=0)


def describe(lab, key):
    return lab.ctl("kv", "get", key, "-o", "json", code=0).json()


def token(lab):
    return int(lab.ctl("lock", "job", "--", "printenv", "CAIRN_LOCK_TOKEN", code=0).out)


def take_backups(lab):
    """Return the export that a restore must give, the last fencing token and a lease."""
    source = random.Random(1)
    lab.up("--nodes", 1, *SMALL)
    import_records(lab, ((f"key{i}", "old") for i in range(3000)))
    os.mkdir(lab.path("chain"))
    lab.ctl("backups", "export", lab.path("chain", "old"), "--rate", 0, code=0)
    import_records(lab, ((f"key{i}", i) for i in range(2000, 5000)))
    for i, size in enumerate(SIZES):
        value = source.randbytes(size).hex()[:size]
        import_records(lab, [(f"size{i:02}", value)])
        lab.ctl("kv", "put", f"timed{i:x}", "-", "--ttl", "1h", data=value, code=0)
    lease = lab.ctl("lease", "grant", "1h", code=0).out.strip()
    lab.ctl("kv", "put", "timed-lease", "attached", "--lease", lease, code=0)
    lab.ctl("log", "append", "orders", "first", "second", code=0)
    wanted, last_token = export(lab), token(lab)
    lab.ctl("kv", "put", "timed-brief", "gone", "--ttl", f"{BRIEF_SECS}s", code=0)
    expiry = time.monotonic() + BRIEF_SECS
    lab.ctl("backups", "export", lab.path("chain", "new"), "--since", lab.path("chain", "old"),
            "--rate", 0, code=0)
    end(lab)
    until(lambda: time.monotonic() > expiry, 10 * BRIEF_SECS, "the brief key expires")
    return wanted, last_token, lease


def without_ttls(lines):
    return [line.split("\t")[:2] for line in lines]


def check_data(lab, wanted):
    expect(without_ttls(export(lab)) == without_ttls(wanted), "the restored data differs")
    lab.ctl("cluster", "verify", code=0)


def restore(lab, source, *options):
    """Return the total number of restored keys, and those that the running cluster wrote."""
    report = lab.up("--from-backup", source, *options).err
    total = int(re.search(r"(\d+) keys restored", report)[1])
    return total, total - sum(map(int, re.findall(r"(\d+) of them were written", report)))


def check_direct(lab, wanted, last_token, lease):
    total, online = restore(lab, lab.path("chain"), "--nodes", 4, "--witnesses", 1, "--shards", 3,
                            "--workers", 2, *SMALL, "--value-bytes", "64MiB")
    expect(len(wanted) <= total < len(wanted) + 10, f"{total} of {len(wanted)} keys are reported")
    expect(online < 10, f"only the lease and the log need the cluster, not {online} keys")
    check_data(lab, wanted)
    expect(token(lab) > last_token, "fencing tokens increase")
    expect(lab.ctl("log", "tail", "orders", code=0).out.split()[1::2] == ["first", "second"],
           "the log is restored")
    for i in range(len(SIZES)):
        expect(3000 < describe(lab, f"timed{i:x}")["ttl_ms"] / 1000 <= 3600, "the TTL continues")
    restored = describe(lab, "size09")["version"]
    expect(version(restored)[0] > last_token, f"version {restored} may have been used before")
    lab.ctl("kv", "cas", "size09", "replaced", "--version", restored, code=0)
    lab.ctl("kv", "cas", "size09", "again", "--version", restored, code=5)
    lab.ctl("kv", "del", "key1", code=0)
    lab.ctl("lease", "revoke", lease, code=0)
    until(lambda: lab.ctl("kv", "get", "timed-lease").code == 3, 30, "the lease takes its key")

    changed = export(lab)
    lab.ctl("lab", "add", code=0)
    lab.ctl("lab", "kill", code=0)
    lab.ctl("lab", "start", code=0)
    lab.serving()
    check_data(lab, changed)


def check_truncated(lab):
    """A node whose stream ends early, or has bytes after its end, gets no log."""
    config, data = os.path.join(lab.dir, "node0", "node.toml"), lab.path("data")
    whole = Path(lab.path("chain", "old")).read_bytes()
    for stream in b"", whole[:len(whole) // 2], whole[:-1], whole + b"cancelled":
        done = subprocess.run([os.path.join(lab.bin, "cairnutil"), "format", "--config", config,
                               "--data", data, "--engine", ENGINE, "--versions-above=1000",
                               "--load-as-of=1"], input=stream, capture_output=True, check=False)
        expect(done.returncode == 1 and b"no log was created" in done.stderr, f"{done}")
        expect(not glob.glob(f"{data}/*"), f"files remain after {len(stream)} bytes")


def end(lab):
    lab.histories.clear()  # they lack the writes of a restore, and those with a TTL
    lab.ctl("lab", "down", code=0)


def test(build, _args):
    with Lab(build) as lab:
        wanted, last_token, lease = take_backups(lab)
        check_direct(lab, wanted, last_token, lease)
        check_truncated(lab)
        end(lab)
        _, online = restore(lab, lab.path("chain", "old"), "--nodes", 1, "--value-bytes", "4MiB")
        expect(online == len(export(lab)) == 3000, f"a small store has admitted {online} keys")
        end(lab)


main(test)
