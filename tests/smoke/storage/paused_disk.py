#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""paused_disk.py BUILD_DIR: three nodes without io_uring share a disk that pauses. Reads continue
during the pause, the waiting writes complete after it, and the missing io_uring is no warning."""
import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until

NODES = range(3)


def test(build, _):
    with Lab(build) as lab:
        paused = lab.path("paused")
        shim = os.path.join(os.path.abspath(build), "tests", "smoke", "libpaused_disk.so")
        lab.env.update(LD_PRELOAD=shim, PAUSED_DISK=paused)
        lab.up("--wal-bytes", "16MiB", "--keys", 10000)
        lab.serving()
        disks = [node["dataplane"] for node in lab.nodes()]
        expect({disk["disk"] for disk in disks} == {"pwritev2"}, f"the disk backend: {disks}")
        warned = "CAIRN-0110" in lab.ctl("status").err
        expect(not (warned and disks[0]["direct"]), "direct I/O without io_uring is no warning")
        lab.ctl("kv", "put", "setting", "on", code=0)
        for node in NODES:
            lab.ctl("kv", "get", "setting", "--node", node, code=0)

        os.mkdir(paused)
        try:
            writes = [lab.spawn("kv", "put", f"key{node}", "1", "--node", node, "--timeout", "60s",
                                stdout=subprocess.DEVNULL) for node in NODES]
            until(lambda: len(os.listdir(paused)) == len(NODES), 30, "every node waits for a write")
            for node in NODES:
                value = lab.ctl("kv", "get", "setting", "--node", node, code=0).out.strip()
                expect(value == "on", f"node {node} returns {value!r} during the pause")
            expect(all(write.poll() is None for write in writes), "no write ends during the pause")
        finally:
            os.rename(paused, lab.path("resumed"))
        expect([write.wait(60) for write in writes] == [0, 0, 0], "the writes complete")
        lab.serving()
        note("paused_disk: every node served a read while its log write was held")


main(test)
