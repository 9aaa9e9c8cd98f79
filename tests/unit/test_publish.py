#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The workflow's step that publishes the Go module can be repeated, against a local repository."""
import os
import re
import subprocess
import tempfile
import textwrap
import unittest
from pathlib import Path

WORKFLOW = Path(__file__).resolve().parents[2] / ".github/workflows/publish.yml"
STEP = re.search(r"name: Publish the Go module\n +run: \|\n((?: {10}.*\n)+)", WORKFLOW.read_text())


def publish(directory, contents):
    """Run the step in a new clone whose module has these contents, and return the exit code."""
    clone = Path(tempfile.mkdtemp(dir=directory))
    subprocess.run(["git", "clone", "-q", directory / "origin", clone / "work"], check=True,
                   capture_output=True)
    generator = clone / "work/mgmt/packaging/go_module.py"
    generator.parent.mkdir(parents=True)
    generator.write_text(f'#!/bin/sh\nmkdir "$2" && echo {contents} > "$2/go.mod"\n')
    generator.chmod(0o755)
    env = dict(os.environ, GITHUB_REPOSITORY="a/b", GITHUB_REF_NAME="v1.0.0", GITHUB_ACTOR="ci",
               RUNNER_TEMP=str(clone))
    return subprocess.run(["bash", "-ec", textwrap.dedent(STEP[1])], cwd=clone / "work", env=env,
                          check=False, capture_output=True).returncode


class Publish(unittest.TestCase):
    def test_a_second_run_keeps_the_tag(self):
        with tempfile.TemporaryDirectory() as name:
            directory = Path(name)
            subprocess.run(["git", "init", "-q", "--bare", directory / "origin"], check=True)
            tag = directory / "origin/refs/tags/go/v1.0.0"
            self.assertEqual(publish(directory, "first"), 0)
            commit = tag.read_text()
            self.assertEqual(publish(directory, "first"), 0)
            self.assertNotEqual(publish(directory, "changed"), 0)
            self.assertEqual(tag.read_text(), commit)


if __name__ == "__main__":
    unittest.main()
