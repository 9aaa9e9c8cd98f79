#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""witness_copies.py BUILD_DIR [BUILD_DIR_OF_0.7.0]: two data nodes and a witness keep the single
copy that release 0.7.0 chose, during and after a rolling upgrade, until the cluster grows."""
import os
import signal
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
import release
from harness.lab import Lab, expect, main, note, until

FEW_COPIES = "CAIRN-0136"


def cluster(lab):
    return lab.status(*lab.socket(0))["cluster"]


def upgrade(lab, node):
    os.kill(lab.pid("cairnd", node), signal.SIGTERM)
    until(lambda: not lab.pid("cairnd", node), 30, f"node {node} stops")
    until(lambda: lab.ctl("kv", "put", "k", node, "--node", int(node == 0), "--timeout",
                          "2s").code == 0, 30, f"writes continue without node {node}")
    lab.ctl("lab", "start", node, code=0)
    lab.serving()


def expect_one_copy(lab):
    until(lambda: FEW_COPIES in lab.ctl("health", *lab.socket(0)).err, 30, "health reports it")
    expect(cluster(lab)["copies_min"] == 1, f"the value stays in force: {cluster(lab)}")


def test(build, args):
    old_build = args[0] if args else release.build(release.previous(build), build)
    with Lab(old_build) as lab:
        lab.up("--witness", "--keys", 20000, "--wal-bytes", "16MiB")
        expect(cluster(lab)["copies_min"] == 1, "release 0.7.0 chooses one copy")
        lab.bin = os.path.join(os.path.abspath(build), "mgmt")
        lab.ctl_path = os.path.join(lab.bin, "cairnctl")

        note("mixed releases, with a new and an old leader")
        upgrade(lab, 0)
        for leader in 0, 1:
            lab.ctl("leader", "transfer", leader, code=0)
            lab.ctl("node", "drain", 1 - leader, "--yes", code=0)
            lab.ctl("node", "undrain", 1 - leader, code=0)
            lab.serving()
            expect_one_copy(lab)

        note("all nodes upgraded")
        upgrade(lab, 1)
        upgrade(lab, 2)
        until(lambda: cluster(lab)["version"] != "0.7.0", 30, "the cluster version rises")
        expect_one_copy(lab)

        note("a third data node comes and goes")
        lab.ctl("lab", "add", code=0)
        until(lambda: cluster(lab)["copies_min"] == 2, 30, "the value follows the size")
        lab.serving()
        lab.ctl("node", "remove", 3, "--yes", code=0)
        expect(cluster(lab)["copies_min"] == 2, "the former default does not come back")
        expect(FEW_COPIES not in lab.ctl("health", *lab.socket(0)).err, "the notice is gone")


main(test)
