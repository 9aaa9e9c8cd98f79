#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""starting.py BUILD_DIR: starting hosted databases excludes no node. The emulated appliances of
tests/guests/created.py need longer timers, so they cannot show this."""
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.cabling import epoch
from rig import Lab, expect, labs


def test(build, _):
    expect(not labs.TOLERANT, "this test needs the default timers; unset CAIRN_SMOKE_TOLERANT")
    with Lab(build) as lab:
        lab.up("--value-bytes", "128MiB")
        before = epoch(lab)
        for name in "jobs", "cache", "sessions":
            with lab.create(name, "--memory", "16MiB").connect() as client:
                client.says("OK", "SET", "key", name)
            expect(epoch(lab) == before, f"{name} changed the view: {lab.ctl('events').out}")


labs.main(test)
