#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""An encrypted channel is bound to the client's address, which changes with the transport."""
import os
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, main, note
from shared_memory import event_loop, fallback


def test(build, _):
    os.environ.pop("CAIRN_TRANSPORT", None)
    with Lab(build) as lab:
        lab.up("--secure", "--shards", 4, "--workers", 2)
        key = os.environ["CAIRN_KEY"] = lab.path("app.key")
        lab.ctl("client", "add", "app", "--read", "", "--write", "", "--out", key, code=0)
        for part in event_loop, fallback:
            part(lab)
            note(f"{part.__name__}: ok")


main(test)
