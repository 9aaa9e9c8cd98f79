#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""bench_growth.py BUILD_DIR: the growth benchmark measures all its rows at small sizes."""
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness import ROOT
from harness.lab import Lab, expect, main

ROWS = 17


def test(build, _args):
    with Lab(build) as lab:
        done = subprocess.run([ROOT / "perf/scenarios/growth.py", build, "--rounds=1",
                               "--secs=0.05", "--divisor=200", "--dir", lab.tmp],
                              check=False, stdout=subprocess.PIPE, text=True)
        verdicts = re.findall(r"\| (met|missed) \|$", done.stdout, re.M)
        expect(len(verdicts) == ROWS, f"each row has a verdict: {done.stdout}")
        expect(done.returncode == ("missed" in verdicts), "the exit status reports a missed target")


main(test)
