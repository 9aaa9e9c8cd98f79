# SPDX-License-Identifier: Apache-2.0
"""The Python modules that tests and benchmarks share.

Each script adds tests/ to sys.path, so that it also runs without Meson or PYTHONPATH.
The other directories of tests/ appear as subpackages, as in `harness.upgrade.release`."""
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

__path__ = [str(ROOT / "tests/harness"), str(ROOT / "tests")]
