#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""catch_up.py BUILD_DIR: status shows the progress and the remaining time of a catch-up."""
import pathlib
import subprocess
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, until

KEYS = 40000  # of 200 bytes, which take about ten seconds at 1 MiB/s


def watch(lab, build):
    def progress():
        found = lab.members().get(2, {})
        return found.get("catch_up") or {}

    lab.up("--shards", 2, "--value-bytes", "48MiB")
    lab.ctl("lab", "kill", 2, code=0)
    subprocess.run([f"{build}/perf/cairn-bench", "run", "--closed", "--inflight", "256",
                    "--servers", "0", "--keys", str(KEYS), "--value", "200", "--preload", "only"],
                   env=lab.env, check=True, capture_output=True, timeout=100)
    config = pathlib.Path(lab.path("lab", "node2", "node.toml"))
    config.write_text(config.read_text().replace("join_mib_s = 0", "join_mib_s = 1"))
    lab.spawn("lab", "start", 2)
    until(lambda: 0 < progress().get("percent", 0) < 70 and progress().get("remaining_s"), 60,
          "an estimate early in the transfer")
    first = progress()["percent"]
    shown = lab.ctl("status")
    expect("node2: catching up, " in shown.err and " left" in shown.err, shown)
    until(lambda: progress().get("percent", 0) > first, 60, "further progress")
    lab.await_word("HEALTHY", seconds=90)
    until(lambda: not progress(), 10, "the progress disappears")


def test(build, _):
    with Lab(build) as lab:
        watch(lab, build)


if __name__ == "__main__":
    main(test)
