#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs steps of the publishing workflows against local files."""
import os
import re
import subprocess
import tempfile
import textwrap
import unittest
from pathlib import Path

WORKFLOWS = Path(__file__).resolve().parents[2] / ".github/workflows"


def step(workflow, name):
    text = (WORKFLOWS / workflow).read_text()
    return textwrap.dedent(re.search(rf"name: {name}\n +run: \|\n((?: {{10}}.*\n)+)", text)[1])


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
    return subprocess.run(["bash", "-ec", step("publish.yml", "Publish the Go module")],
                          cwd=clone / "work", env=env, check=False, capture_output=True).returncode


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

    def test_a_stale_site_fails_the_deployment(self):
        script = "sleep() { :; }\n" + step("repositories.yml", "Compare the public index")
        for served, code in ("new", 0), ("old", 1):
            with tempfile.TemporaryDirectory() as name:
                for site, index in ("site", "new"), ("public", served):
                    Path(name, site, "apt").mkdir(parents=True)
                    Path(name, site, "apt/InRelease").write_text(index)
                done = subprocess.run(["bash", "-ec", script], cwd=name, capture_output=True,
                                      env=dict(os.environ, SITE=f"file://{name}/public/"),
                                      check=False)
                self.assertEqual(done.returncode, code)


if __name__ == "__main__":
    unittest.main()
