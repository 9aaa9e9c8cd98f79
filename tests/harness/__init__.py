# SPDX-License-Identifier: Apache-2.0
"""The Python modules that tests and benchmarks share. docs/development/testing.md lists them.

Each directory of scripts has a symbolic link to this package, so a script needs no PYTHONPATH.
The other directories of tests/ appear as subpackages, as in `harness.upgrade.release`."""
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

__path__ = [str(ROOT / "tests/harness"), str(ROOT / "tests")]
