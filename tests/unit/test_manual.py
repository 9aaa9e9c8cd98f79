#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""test_manual.py BUILD_DIR: an installation has a man page for each exported function, and its
cairnctl prints the pages of the manual."""
import json
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

BUILD = Path(sys.argv.pop(1))
DOCS = Path(__file__).resolve().parents[2] / "docs"
INSTALLED = json.loads((BUILD / "meson-info/intro-installed.json").read_text())


class ManPages(unittest.TestCase):
    def test_each_exported_function_has_one(self):
        libraries = filter(re.compile(r"/libcairn[-\w]*\.so(\.\d+){3}$").search, INSTALLED)
        symbols = subprocess.check_output(["nm", "-D", "--defined-only", *libraries], text=True)
        functions = set(re.findall(r" T (cairn_\w+)", symbols))
        pages = {Path(target).stem for target in INSTALLED.values() if "/man3/" in target}
        self.assertLessEqual({"cairn_put", "cairn_lock_acquire", "cairn_dpdk_open"}, functions)
        self.assertEqual(functions - pages, set())


class Help(unittest.TestCase):
    def setUp(self):
        self.prefix = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.prefix / "bin").mkdir()
        shutil.copy(BUILD / "mgmt/cairnctl", self.prefix / "bin")

    def install_manual(self):
        target, = (target for target in INSTALLED.values() if target.endswith("/docs"))
        shutil.copytree(DOCS, self.prefix / target[target.rindex("share/"):])

    def help(self, page):
        return subprocess.run([self.prefix / "bin/cairnctl", "help", page], capture_output=True,
                              text=True, check=False)

    def test_a_page_is_printed(self):
        self.install_manual()
        for argument, page in (("docs/guides/timers.md", "guides/timers.md"),
                               ("guides/timers.md", "guides/timers.md"),
                               ("../reference/cli.md#environment", "reference/cli.md"),
                               ("docs", "README.md")):
            result = self.help(argument)
            self.assertEqual((result.returncode, result.stdout), (0, (DOCS / page).read_text()))

    def test_other_files_are_not(self):
        self.install_manual()
        (self.prefix / "outside.md").write_text("not a page\n")
        for argument in ("guides/absent.md", "docs/guides", "docs/../../../../outside.md",
                         str(self.prefix / "outside.md")):
            result = self.help(argument)
            self.assertEqual((result.returncode, result.stdout), (3, ""))
            self.assertIn(f"no page '{argument}'", result.stderr)

    def test_a_missing_manual_is_reported(self):
        result = self.help("docs/guides/timers.md")
        self.assertEqual(result.returncode, 3)
        self.assertIn("the manual is not installed", result.stderr)


unittest.main()
