# SPDX-License-Identifier: Apache-2.0
"""Records which parts have passed on the current sources, so that `--all` can resume."""
import hashlib
import json
import os


def fingerprint(root):
    """A hash of the source tree. Unlike a commit ID, it covers uncommitted changes and archives."""
    digest = hashlib.sha256()
    for directory, children, names in os.walk(root):
        children[:] = sorted(c for c in children if c[0] != "." and c != "__pycache__" and
                             not os.path.exists(os.path.join(directory, c, "meson-private")))
        for name in sorted(names):
            path = os.path.join(directory, name)
            if os.path.isfile(path):
                with open(path, "rb") as f:
                    digest.update(os.fsencode(os.path.relpath(path, root)) + b"\0" + f.read())
    return digest.hexdigest()


class Progress:
    def __init__(self, root):
        self.path = os.path.join(root, ".build", "test-progress.json")
        self.sources = fingerprint(root)
        try:
            with open(self.path, encoding="utf-8") as f:
                self.passed = json.load(f)[self.sources]  # part name -> number of tests
        except (OSError, ValueError, KeyError):
            self.passed = {}

    def record(self, part, tests):
        self.passed[part] = tests
        self.save()

    def discard(self, *parts):
        for part in parts:
            self.passed.pop(part, None)
        self.save()

    def save(self):
        with open(self.path + ".new", "w", encoding="utf-8") as f:
            json.dump({self.sources: self.passed}, f)
        os.replace(self.path + ".new", self.path)
