# SPDX-License-Identifier: Apache-2.0
"""What the measurement scripts in perf/scenarios share.

  command    common options, signal handling and error reporting
  workspace  a temporary directory, child processes and their CPU time
  network    veth links between network namespaces
  servers    Cairn labs, Redis, Valkey and etcd, and their load generators
  paced      those servers under the load of paced_load
  rounds     interleaved samples, medians and paired ratios
  paired     tables of paired comparisons, and their result files
  charts     SVG charts of those tables
  systems    the systems and loads of the survey
  survey     measures each of those on its own, for such a table
"""
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[3] / "tests"))  # for harness
