#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the previous release's own tests with real processes against the programs of this build.

Those tests use the product as a script written for that release would, so a failure is a break
unless differences.toml classifies it. Each entry there corrects the old test, whose remaining
checks therefore still run."""
import argparse
import contextlib
import json
import os
import runpy
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import tomllib
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))  # tests/
from harness.upgrade import release

CLASSES = {"wording", "internal detail", "corrected wrong result", "removed with an upgrade step"}
DIFFERENCES = Path(__file__).with_name("differences.toml")


def apply_differences(commit, source):
    recorded = tomllib.loads(DIFFERENCES.read_text())
    if recorded["release"] != commit:
        sys.exit(f"{DIFFERENCES} is for {recorded['release']}; start it afresh for {commit}")
    for entry in recorded.get("difference", ()):
        path = source / entry["file"]
        text = path.read_text()
        if entry["class"] not in CLASSES or not entry["reason"] or text.count(entry["old"]) != 1:
            sys.exit(f"{DIFFERENCES}: this entry needs a class, a reason and one match: {entry}")
        path.write_text(text.replace(entry["old"], entry["new"]))


def choose(previous, source, words):
    """Returns the tests with these names, and those of these parts that do not use Raft."""
    part_of = runpy.run_path(str(source / "tests/runner/parts.py"))["part_of"]
    chosen, unused = [], set(words)
    for test in json.loads(Path(previous, "meson-info/intro-tests.json").read_text()):
        suites = {suite.partition(":")[2] for suite in test["suite"]}
        part = part_of(test["name"], suites)
        is_in_part = part in words and "smoke" in suites and "raft" not in test["name"]
        if test["name"] in words or is_in_part:
            chosen.append(test)
            unused -= {test["name"], part}
    if unused:
        sys.exit(f"The previous release has no test or part named {', '.join(sorted(unused))}.")
    return chosen


def run(test, translate, build, log):
    """Returns whether the test passes. Its process group ends with it."""
    environment = os.environ | {name: translate(value) for name, value in test["env"].items()}
    with subprocess.Popen([translate(word) for word in test["cmd"]], env=environment,
                          cwd=build, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                          start_new_session=True) as child:
        try:
            return child.wait(test["timeout"]) == 0
        except subprocess.TimeoutExpired:
            return False
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(child.pid, signal.SIGTERM)


def make_translator(previous, source, build):
    """Returns a function that redirects paths to the corrected tests and to the new programs."""
    info = json.loads(Path(previous, "meson-info/meson-info.json").read_text())["directories"]

    def translate(text):
        relative = os.path.join(info["build"], os.path.relpath(info["source"], info["build"]))
        for old, new in (relative, source), (info["source"], source), (info["build"], build):
            text = text.replace(old, str(new))
        return text
    return translate


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build")
    parser.add_argument("words", nargs="+", metavar="PART|TEST", help="of the previous release")
    parser.add_argument("--previous", metavar="DIR", help="an existing build of that release")
    args = parser.parse_args()
    build = os.path.abspath(args.build)
    commit = release.previous(build)
    previous = args.previous or release.build(commit, build)
    source, failed = Path(tempfile.mkdtemp(prefix="cairn-previous-"), "source"), []
    try:
        release.source(commit, source)
        apply_differences(commit, source)
        tests = choose(previous, source, args.words)
        translate = make_translator(previous, source, build)
        for test in tests:
            with tempfile.TemporaryFile("w+", errors="replace") as log:
                start, passed = time.monotonic(), run(test, translate, build, log)
                print(f"{'ok' if passed else 'FAILED':6} {test['name']} "
                      f"({time.monotonic() - start:.0f} s)", flush=True)
                if not passed:
                    failed.append(test["name"])
                    log.seek(0)
                    print(*log.readlines()[-25:], sep="", flush=True)
    finally:
        shutil.rmtree(source.parent)
    print(f"{len(tests) - len(failed)} passed, {len(failed)} failed", *failed)
    sys.exit(1 if failed else 0)


main()
