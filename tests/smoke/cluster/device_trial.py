#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""device_trial.py BUILD_DIR: a change to af_xdp: is kept only after the port has sent each of its
buffers. An ordinary restart sends no such frames. Needs root."""
import pathlib
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main
from harness.namespaces import isolate

POOL_BYTES = 8192 * 1500  # the smallest pool, in full frames


def sent_bytes(lab):
    port = lab.status(*lab.socket(0))["nodes"][0]["ports"][0]
    expect(port["device"] == "af_xdp:eth0" and port["link"] == "up", str(port))
    return port["tx_bytes"]


def test(build, _):
    isolate()
    with Lab(build) as lab:
        lab.up("--links", "veth", "--keys", 20000, "--wal-bytes", "16MiB")
        lab.ctl("config", "set", "--node", 0, "net.device=af_xdp:eth0", "--yes", code=0)
        expect(sent_bytes(lab) >= POOL_BYTES, "the trial has sent the whole pool")
        lab.ctl("node", "restart", 0, "--yes", code=0)
        lab.serving(60)
        expect(sent_bytes(lab) < POOL_BYTES, "a restart is no trial")


main(test)
