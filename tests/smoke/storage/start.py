#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""start.py BUILD_DIR [KEYS LOG_MIB]: how long a node with a full log takes from its start until it
serves, beside dd reading the same file from the same disk."""
import os
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, Lab, expect, main, note, until

KEYS, LOG_MIB = 50000, 64
VALUE = 200
TURNS = 3
SECONDS_MAX = 5


def read_all(path):
    """Seconds that dd takes, past the cache."""
    begun = time.monotonic()
    subprocess.run(["dd", f"if={path}", "of=/dev/null", "bs=1M", "iflag=direct", "status=none"],
                   check=True, timeout=300)
    return time.monotonic() - begun


def start(lab):
    """Seconds until a node that was killed serves again."""
    lab.ctl("lab", "kill", "all", code=0)
    begun = time.monotonic()
    lab.ctl("lab", "start", code=0)
    until(lambda: lab.ctl("kv", "get", "key1").code == 0, 60, "it serves")
    return time.monotonic() - begun


def test(build, args):
    keys, mib = map(int, args) if args else (KEYS, LOG_MIB)
    with Lab(build) as lab:
        lab.up("--nodes", 1, "--keys", keys + keys // 8, "--wal-bytes", f"{mib}MiB")
        with open(lab.path("keys"), "w") as f:
            f.writelines(f"key{i}\t{i:0{VALUE}}\n" for i in range(keys))
        lab.ctl("kv", "import", lab.path("keys"), code=0, timeout=600)
        while lab.logged() < mib << 20:
            lab.bench("--closed", "--inflight", 512, "--keys", 1000, "--value", VALUE, secs=4)
        path = os.path.join(lab.dir, "node0", "data", "stream-0.wal")
        pairs = sorted((start(lab), read_all(path)) for _ in range(TURNS))
        own, file = pairs[TURNS // 2]
        found = lab.ctl("kv", "count", "key", code=0).out
        expect(str(keys) in found, f"{keys} keys: {found}")
        note(f"{ENGINE}: {keys} keys, log of {mib} MiB: serves after {own:.2f} s; dd reads the file"
             f" in {file:.2f} s: {own / file:.1f} times that")
        expect(own <= SECONDS_MAX, f"wanted at most {SECONDS_MAX} s")


main(test)
