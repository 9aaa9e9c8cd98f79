#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The manual builds as a site, and a broken link or anchor fails that build."""
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SITE = "mgmt/packaging/site"


def build(root, out):
    return subprocess.run(["mkdocs", "build", "-f", root / SITE / "mkdocs.yml", "-d", out],
                          env=os.environ | {"PYTHONDONTWRITEBYTECODE": "1"}, capture_output=True,
                          text=True, check=False)


class Site(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_every_page_is_in_the_navigation(self):
        result = build(ROOT, self.work)
        self.assertEqual(result.returncode, 0, result.stderr)
        menu = (self.work / "index.html").read_text().partition("<nav")[2]
        for page in (ROOT / "docs").glob("*/*.md"):
            self.assertIn(f'"{page.relative_to(ROOT / "docs").with_suffix(".html")}"', menu)

    def test_a_broken_link_fails(self):
        shutil.copytree(ROOT / SITE, self.work / SITE)
        (self.work / "docs").mkdir()
        (self.work / "docs/README.md").write_text("# Manual\n\n## Start\n\n- [Page](page.md)\n")
        for link, works in (("README.md#start", True), ("README.md#end", False),
                            ("absent.md", False), ("../absent.md", False)):
            (self.work / "docs" / "page.md").write_text(f"# Page\n\nSee [this]({link}).\n")
            result = build(self.work, self.work / "out")
            self.assertEqual(result.returncode == 0, works, f"{link}: {result.stderr}")


if not shutil.which("mkdocs"):
    sys.exit(77)
unittest.main()
