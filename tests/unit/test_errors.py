#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The error table is complete, and mgmt/common/errors.py reports mistakes in a copy of it."""
import configparser
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TABLE, PAGE = "mgmt/common/errors.ini", "docs/reference/error-codes.md"


def run(root, *options):
    done = subprocess.run([sys.executable, ROOT / "mgmt/common/errors.py", "--root", root,
                           *options], capture_output=True, text=True, check=False)
    return f"{done.returncode} {done.stderr}".strip()


class Errors(unittest.TestCase):
    def copy_with(self, name, addition):
        root = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, root)
        for path in TABLE, PAGE, "mgmt/common/problem_id.h", "mgmt/common/error_id.h":
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / path, root / path)
        with open(root / name, "a", encoding="utf-8") as f:
            f.write(addition)
        return root

    def test_the_tree_is_current(self):
        self.assertEqual(run(ROOT, "--check"), "0")

    def test_fixes_of_warnings_are_complete_commands(self):
        """A command that a fix tells the operator to run exists, and has its arguments."""
        usage = dict(re.findall(r'^\t\{"([a-z ]+)", "([^"]*)",',
                                (ROOT / "mgmt/cairnctl/main.c").read_text(), re.M))
        table = configparser.ConfigParser(interpolation=None)
        table.read(ROOT / TABLE)
        fixes = [table[code].get("fix", "").replace("\n", " ") for code in table.sections()
                 if code[6:8] in ("01", "02")]
        commands = re.findall(r"(?:^|: |')cairnctl ([^,;'\n]*?)(?=[,;']|\. |$)", "\n".join(fixes),
                              re.M)
        self.assertGreater(len(commands), 25)
        for command in commands:
            path = max((p for p in usage if (command + " ").startswith(p + " ")), key=len)
            # Without its optional NODE, a node command fails in a context.
            needed = [w for w in usage[path].split() if usage[path] == "[NODE]" or w[0] != "["]
            self.assertGreaterEqual(len(command[len(path):].split()), len(needed), command)

    def test_mistakes(self):
        for name, addition, message in (
                ("mgmt/script", "echo CAIRN-9999", "mgmt/script: add CAIRN-9999"),
                (TABLE, "[CAIRN-0001]\nmeaning = Twice.", "already exists"),
                (TABLE, "[CAIRN-9999]\nname = NEW\nmeaning = New.", "no group 99xx"),
                (TABLE, "[CAIRN-9999]\nmeaning = New.", "a name and a meaning"),
                (TABLE, "[CAIRN-9999]\nname = NO_QUORUM\nmeaning = New.", "has the name of")):
            self.assertRegex(run(self.copy_with(name, addition), "--check"), "^1 .*" + message)

    def test_a_new_id_reaches_the_page(self):
        root = self.copy_with(TABLE, "[CAIRN-9999]\nname = NEW\ngroup = 04xx\n"
                                     "meaning = 100%\n  new.")
        self.assertRegex(run(root, "--check"), "^1 .*out of date")
        self.assertEqual(run(root), "0")
        self.assertIn(b"| CAIRN-9999 | 100% new. |", (root / PAGE).read_bytes())
        self.assertIn('#define ERROR_NEW "CAIRN-9999"',
                      (root / "mgmt/common/error_id.h").read_text())


if __name__ == "__main__":
    unittest.main()
