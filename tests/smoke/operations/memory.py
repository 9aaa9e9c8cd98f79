#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A node with the settings of `cairnctl cluster size` holds the data and stays within the computed
RAM. Its memory follows the data, and it restarts after it is killed when full."""
import json
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))  # tests/
from harness.lab import ENGINE, Lab, expect, main, note, until

PAGE_BYTES = 4096


def size(lab, *args):
    return subprocess.run([lab.ctl_path, "cluster", "size", *map(str, args)], text=True,
                          capture_output=True, check=False, timeout=30)


def resident(lab):
    status = Path(f"/proc/{lab.pid('cairn-dataplane', 0)}/status").read_text()
    return int(re.findall(r"VmRSS:\s*(\d+)", status)[0]) * 1024


def worker_faults(lab):
    threads = Path(f"/proc/{lab.pid('cairn-dataplane', 0)}/task").glob("*/stat")
    return next(int(fields[9]) for fields in (path.read_text().split() for path in threads)
                if fields[1] == "(cairn-w0)")


def write(lab, numbers, value_bytes):
    path = Path(lab.path("keys.jsonl"))
    path.write_text("".join(json.dumps({"key": f"key:{n:08}", "value": "v" * value_bytes}) + "\n"
                            for n in numbers))
    return lab.ctl("kv", "import", path)


def fill(lab, keys, value_bytes, has_gateway):
    plan = json.loads(size(lab, "--keys", keys, "--key-size", 12, "--value-size", value_bytes,
                           "--engine", ENGINE, "-o", "json").stdout)
    settings = plan["settings"]
    lab.up("--nodes", 1, "--links", "udp", "--shards", settings["cluster.shards"],
           "--keys", settings["memory.keys_max"], "--value-bytes", settings["memory.value_bytes"],
           "--wal-bytes", settings["storage.wal_bytes"])
    if not has_gateway:  # the store is then in private memory
        lab.ctl("lab", "kill", "all", code=0)
        path = Path(lab.dir, "node0", "node.toml")
        path.write_text(re.sub(r"\[redis\][^[]*", "", path.read_text()))
        lab.ctl("lab", "start", code=0)
    expect(resident(lab) < plan["ram_bytes"] / 3, f"the empty node takes {resident(lab)} bytes")
    expect(write(lab, range(keys // 2), value_bytes).code == 0, "half of the keys fit")
    faults = worker_faults(lab)
    expect(write(lab, range(keys // 2, keys), value_bytes).code == 0, "all keys fit")
    faults, pages = worker_faults(lab) - faults, keys // 2 * value_bytes // PAGE_BYTES
    note(f"the worker took {faults} faults for {pages} pages of values")
    expect(faults < pages / 2, "another thread populates the store")
    until(lambda: 0.8 < (lab.metric("cairn_capacity_used_ratio") or 0) < 0.95, 30,
          "the data takes about 90% of the capacity")
    refused = write(lab, range(keys, keys * 5 // 4), value_bytes)
    expect(refused.code != 0 and lab.metric("cairn_capacity_used_ratio") > 0.95, refused)
    expect(resident(lab) <= plan["ram_bytes"], f"the full node takes {resident(lab)} bytes")
    before = lab.ctl("kv", "count", code=0).out
    lab.ctl("lab", "kill", "all", code=0)
    lab.ctl("lab", "start", code=0)
    expect(lab.ctl("kv", "count", code=0).out == before, "the restarted node has every key")
    expect(resident(lab) <= plan["ram_bytes"], f"the restarted node takes {resident(lab)} bytes")


def disk_space(lab):
    """Like cluster create, the command enables spill files even without a hosted database."""
    for args, spills in ((), True), (("--set", "storage.spill=false"), False):
        done = size(lab, "--keys", 100, "--value-size", "1kB", *args, "-o", "json")
        plan = json.loads(done.stdout)
        logs = plan["settings"]["storage.wal_bytes"]
        expect(plan["settings"]["storage.spill"] is spills, plan)
        expect(plan["log_bytes"] == logs + spills * logs // 2, plan)
        expect(plan["disk_bytes"] == plan["log_bytes"] + logs, "a damaged log can be replaced")


def bad_input(lab):
    for args, text in (("", "--keys"), ("--keys 5", "--value-size"), ("--hosted 1KiB", "1KiB"),
                       ("--keys 5 --value-size 2MiB", "2MiB"), ("--hosted 16MiB " * 9, "at most 8"),
                       ("--keys 1M --value-size 2kB", "such as 1000000"),
                       ("--keys 5 --value-size 1.3K", "such as 2KiB"),
                       ("--keys 900000000 --value-size 1MiB", "several clusters"),
                       ("--hosted 1GiB --engine paxos", "paxos"),
                       ("--hosted 1GiB --set memory.keys_max=5000", "computes"),
                       ("--hosted 1GiB --set cpu.workers=4 --set cluster.shards=2", "shards")):
        done = size(lab, *args.split())
        expect(done.returncode == 2 and text in done.stderr and not done.stdout, done)


def test(build, _):
    with Lab(build) as lab:
        bad_input(lab)
        disk_space(lab)
        fill(lab, 200_000, 500, has_gateway=True)
    with Lab(build) as lab:
        fill(lab, 20_000, 5000, has_gateway=False)


main(test)
