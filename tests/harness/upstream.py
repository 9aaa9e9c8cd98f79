# SPDX-License-Identifier: Apache-2.0
"""upstream.py: runs the tests in Redis' source package against an external server."""
import collections
import os
import pathlib
import random
import re
import shutil
import subprocess

from harness import fetched, lab as labs


def copy(build, directory):
    """Returns a tree in `directory` that contains the tests."""
    shutil.copytree(fetched.source(build, "redis", "bookworm") + "/tests", directory + "/tests")
    return directory


def patch(tree, name, old, new):
    path = pathlib.Path(tree, "tests", name)
    before, found, after = path.read_text().partition(old)
    labs.expect(found, f"{name} contains {old}")
    path.write_text(before + new + after)


def run(tree, where, unit, tags, *options):
    """Returns how often each test passed, and the output."""
    host, port = where.split(":")
    done = subprocess.run(
        ["tclsh", "tests/test_helper.tcl", "--host", host, "--port", port, "--single",
         f"unit/{unit}", "--tags", tags, "--durable", "--clients", "1", "--timeout", "2400",
         "--baseport", str(random.randrange(2000, 30000)),  # it looks for a free one from there
         *options],
        cwd=tree, env=dict(os.environ, TERM="dumb"), capture_output=True, text=True,
        errors="replace", timeout=3000, check=False)
    return (collections.Counter(re.findall(r"^\[ok\]: (.*) \(\d+ ms\)$", done.stdout, re.M)),
            done.stdout + done.stderr)


def excused(program):
    """Returns the indented names in suite_excused.txt, which is in the directory of `program`."""
    with open(pathlib.Path(program).with_name("suite_excused.txt")) as f:
        return {line.strip() for line in f if line.startswith("  ")}
