# SPDX-License-Identifier: Apache-2.0
"""Records which parts have passed on which commit, so that `--all` runs only the others."""
import hashlib
import json
import os
import subprocess

from parts import PARTS


def read_sources(root):
    """A hash of each file. Unlike a commit ID, these cover uncommitted changes and archives."""
    sources = {}
    for directory, children, names in os.walk(root):
        children[:] = sorted(c for c in children if c[0] != "." and c != "__pycache__" and
                             not os.path.exists(os.path.join(directory, c, "meson-private")))
        for path in filter(os.path.isfile, (os.path.join(directory, n) for n in sorted(names))):
            with open(path, "rb") as f:
                sources[os.path.relpath(path, root)] = hashlib.sha256(f.read()).digest()
    sources.pop(".git", None)  # in a linked working tree
    return sources


def describe_commit(root):
    if not os.path.exists(os.path.join(root, ".git")):
        return "unknown"
    return subprocess.run(["git", "-c", "safe.directory=*", "-C", root, "describe", "--always",
                           "--dirty", "--abbrev=8", "--exclude=*"], capture_output=True, text=True,
                          check=False).stdout.strip() or "unknown"


class Progress:
    def __init__(self, root):
        self.path = os.path.join(root, ".build", "passed-parts.json")
        self.sources, self.commit = read_sources(root), describe_commit(root)
        try:
            with open(self.path, encoding="utf-8") as f:
                self.records = json.load(f)
        except (OSError, ValueError):
            self.records = {}

    def fingerprint(self, part):
        digest = hashlib.sha256()
        for path, content in self.sources.items():
            if not path.startswith(PARTS[part].ignores):
                digest.update(os.fsencode(path) + b"\0" + content)
        return digest.hexdigest()

    def passed(self, part):
        """Returns the number of tests if the part has passed on its current inputs, or None."""
        record = self.records.get(part)
        return record["tests"] if record and record["inputs"] == self.fingerprint(part) else None

    def describe(self, part):
        if part not in self.records:
            return "has not passed"
        change = "" if self.passed(part) is not None else ", but its inputs have changed"
        return f"passed on {self.records[part]['commit']}{change}"

    def record(self, part, tests):
        self.records[part] = {"commit": self.commit, "inputs": self.fingerprint(part),
                              "tests": tests}
        self.save()

    def discard(self, part):
        self.records.pop(part, None)
        self.save()

    def save(self):
        with open(self.path + ".new", "w", encoding="utf-8") as f:
            json.dump(self.records, f)
        os.replace(self.path + ".new", self.path)
