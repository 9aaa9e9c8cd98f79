#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""test_runner.py BUILD_DIR: tests of test selection, counting, resumption and cleanup."""
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import run
from parts import PARTS, part_of
from progress import Progress
from selection import select

BUILD = sys.argv.pop(1)
TESTS, TARGETS = run.introspect(BUILD, "tests"), run.introspect(BUILD, "targets")
ROOT = Path(run.ROOT)


class Selection(unittest.TestCase):
    def test_any_suite_leads_to_a_part_that_runs_meson_tests(self):
        self.assertEqual(part_of("x", {"new"}), "short")
        for suite in "new", *PARTS:
            for kind in "long", "smoke":
                part = part_of("x", {kind, suite})
                self.assertTrue(PARTS[part].build)
                self.assertEqual(part == "short", suite == "short")

    def test_ci_runs_the_slow_tests_that_the_short_suite_omits(self):
        self.assertEqual(part_of("worker_ring", {"unit"}), "extended")
        self.assertEqual(part_of("sim_hot", {"sim"}), "extended")
        self.assertEqual(part_of("cluster_kill", {"smoke", "short"}), "extended")
        self.assertIn("--part extended", (ROOT / ".ci/run").read_text())

    def test_words_select_by_directory_or_name(self):
        short = {"wal", "wal_ring", "membership", "smoke_cluster"}
        os.chdir(ROOT)
        for word, expected in (("storage/", {"wal", "wal_ring"}), ("ring", {"wal_ring"}),
                               ("tests/smoke", {"smoke_cluster"}), ("sim_all", {"sim_all"}),
                               ("no such test", set())):
            self.assertEqual(select(word, TESTS, TARGETS, short), expected)

    def test_names_are_unique(self):
        names = [test["name"] for test in TESTS]
        self.assertEqual([name for name in names if names.count(name) > 1], [])

    def test_every_unit_test_and_script_is_registered(self):
        registered = {Path(word).stem for test in TESTS for word in test["cmd"]}
        for pattern in "unit/**/test_*.c", "replay/*.txt", "raft/*.txt":
            found = {path.stem for path in (ROOT / "tests").glob(pattern)}
            self.assertTrue(found)
            self.assertEqual(found - registered, set(), "add these to a meson.build")

    def test_every_part_is_documented(self):
        page = (ROOT / "docs/development/testing.md").read_text()
        self.assertEqual([name for name in PARTS if f"| `{name}` |" not in page], [])


class Execution(unittest.TestCase):
    def setUp(self):
        self.root = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, self.root)
        os.chdir(self.root)
        os.makedirs(run.LOG_DIR)

    def run_all(self, failing=None, interrupted=None):
        """Returns the names of the parts that were started."""
        runner, started = run.Runner(self.root), ""
        letters = dict(zip(("short", "model", "lint", "mutants"), "abcd"))

        def run_part(name):
            nonlocal started
            started += (name := letters[name])
            if name == interrupted:
                raise KeyboardInterrupt
            runner.count(name, name != failing)

        runner.run_part = run_part
        try:
            runner.run_parts(letters, Progress(self.root), resume=True)
        except KeyboardInterrupt:
            pass
        return started

    def test_resumption_skips_only_passed_parts(self):
        self.assertEqual(self.run_all(failing="a", interrupted="c"), "abc")
        self.assertEqual(self.run_all(), "acd")
        self.assertEqual(self.run_all(), "")

    def test_changed_sources_start_afresh(self):
        Path("source.c").write_text("old")
        self.run_all(interrupted="c")
        Path("source.c").write_text("new")
        self.assertEqual(self.run_all(), "abcd")

    def test_a_change_invalidates_only_the_parts_that_use_the_file(self):
        self.run_all()
        Path("README.md").write_text("new")
        self.assertEqual(Progress(self.root).describe("model"), "passed on unknown")
        self.assertIn("its inputs have changed", Progress(self.root).describe("lint"))
        self.assertEqual(self.run_all(), "ac")

    def test_skipped_and_missing_tests_fail(self):
        Path("meson.build").write_text("""project('p')
            add_test_setup('all')
            foreach code : ['0', '1', '77']
              test('exit' + code, find_program('sh'), args: ['-c', 'exit ' + code], suite: 'unit')
            endforeach""")
        subprocess.run(["meson", "setup", "build"], check=True, capture_output=True)
        runner = run.Runner(self.root)
        runner.part = "part"
        runner.test("build", ["exit0", "exit1", "exit77"])
        self.assertEqual((runner.passed, len(runner.failures)), (1, 2))
        runner.test("build", ["absent"])
        runner.test("build", [])
        self.assertEqual((runner.passed, len(runner.failures)), (1, 4))

    def test_sweep_removes_only_its_own_run(self):
        ours, other = run.Runner(self.root), run.Runner(self.root + "-other")
        children = []
        for runner in ours, other:
            self.addCleanup(runner.sweep)
            children.append(runner.start([sys.executable, "-uc", "import signal; print(); "
                                          "signal.pause()"], stdout=subprocess.PIPE))
            children[-1].stdout.readline()
        labs = [tempfile.mkdtemp(prefix=f"cairn-{r.id}-", dir="/var/tmp") for r in (ours, other)]
        ours.sweep()
        self.assertEqual((children[0].wait(), children[1].poll()), (-signal.SIGTERM, None))
        self.assertEqual([os.path.exists(lab) for lab in labs], [False, True])


class WithoutApt(unittest.TestCase):
    def install(self, entries):
        script = f"has_apt() {{ false; }}; dependencies[x]='{entries}'; install_dependencies x"
        return subprocess.run(run.shell(script), cwd=ROOT, capture_output=True, text=True)

    def test_continues_if_nothing_is_missing(self):
        self.assertEqual(self.install("bash a=cmocka.pc b=json.py c=-").returncode, 0)

    def test_lists_what_is_missing(self):
        done = self.install("bash absent a=absent.pc b=absent.py c=absent.a")
        self.assertEqual(done.returncode, 1)
        self.assertCountEqual([line.split()[0] for line in done.stderr.splitlines()[1:]],
                              ["absent", "absent.pc", "absent.py", "absent.a"])


unittest.main(buffer=True)
