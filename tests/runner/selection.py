# SPDX-License-Identifier: Apache-2.0
"""Finds the tests of a source directory or a feature, for `./quickstart test WORD...`."""
import os
import re


def sources_of(test, targets):
    """The test's scripts and inputs, and the sources of its program, relative to the root."""
    paths = [word for word in test["cmd"] if os.path.isabs(word) and os.path.isfile(word)]
    for target in targets:
        if test["cmd"][0] in target["filename"]:
            paths += [path for part in target["target_sources"] for path in part.get("sources", ())]
    return [os.path.relpath(path) for path in paths]


def concerns(path, directory):
    """Whether the file is in the directory, or includes one of its headers, also through a rig."""
    if path.startswith(directory + "/"):
        return True
    if not path.endswith((".c", ".h")) or not os.path.isfile(path):
        return False
    with open(path, encoding="utf-8") as f:
        headers = re.findall(r'^#include "(.*)"', f.read(), re.M)
    return any(header.startswith(directory + "/") or
               (header.endswith("_rig.h") and concerns(header, directory)) for header in headers)


def select(word, tests, targets, short):
    """Returns test names. Only its full name selects a test that is not among the `short` ones."""
    if os.path.isdir(word):
        directory = os.path.relpath(word)
        return {test["name"] for test in tests if test["name"] in short and
                any(concerns(path, directory) for path in sources_of(test, targets))}
    return {test["name"] for test in tests
            if test["name"] == word or (word in test["name"] and test["name"] in short)}
