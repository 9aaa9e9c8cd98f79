#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the short test suite, some of its tests, or parts of the long suite."""
import argparse
import contextlib
import fcntl
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import time

import cleanup
from parts import BRIEF_PARTS, PARTS, part_of
from progress import Progress
from selection import select

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
LOG_DIR = ".build/log"
WAITING_LABS = 2
STOP_SIGNALS = signal.SIGINT, signal.SIGTERM, signal.SIGHUP
STARTED = time.monotonic()


def report(text):
    print(f"[{time.monotonic() - STARTED:3.0f}s] {text}", file=sys.stderr, flush=True)


def shell(script):
    """The command line for a script that may call the functions in mgmt/quickstart/."""
    return ["bash", "-c", f"SECONDS={time.monotonic() - STARTED:.0f}\n"
            f". mgmt/quickstart/builds.sh\n{script}"]


def introspect(directory, what):
    with open(f"{directory}/meson-info/intro-{what}.json", encoding="utf-8") as f:
        return json.load(f)


def suites_of(test):
    return {suite.partition(":")[2] for suite in test["suite"]}


def programs(targets: list[dict], tests: list[dict]) -> set[str]:
    """The IDs of the default targets, except internal libraries and the programs of these tests."""
    omitted = {test["cmd"][0] for test in tests}
    return {t["id"] for t in targets if t["build_by_default"] and
            (t["installed"] or (t["type"] != "static library" and t["filename"][0] not in omitted))}


def read_results(path):
    """Meson's results by test name, up to the first unreadable one."""
    results = {}
    with contextlib.suppress(OSError, ValueError), open(path, errors="replace") as f:
        for result in map(json.loads, f):
            results[re.split("[ :]", result["name"])[-1]] = result
    return results


class Runner:
    """Runs the steps of the parts and counts their results."""

    def __init__(self, root):
        self.id = cleanup.run_id(root)
        self.env = dict(os.environ, CAIRN_TEST_RUN=self.id,
                        CAIRN_EVIDENCE=f"{root}/{LOG_DIR}/failed",
                        PATH=f"{os.environ['PATH']}:{root}/.build/peers/usr/bin",
                        UBSAN_OPTIONS="halt_on_error=1:print_stacktrace=1",
                        ASAN_OPTIONS="strict_string_checks=1:detect_stack_use_after_return=0")
        self.part = None
        self.meson_pid = None
        self.passed = 0
        self.failures = []
        self.durations = []

    def sweep(self):
        cleanup.sweep(self.id, ".build/release/mgmt/cairnctl", self.meson_pid)

    def count(self, name, passed):
        if passed:
            self.passed += 1
        else:
            self.failures.append(f"{self.part}: {name}")
            report(f"FAILED: {name}")
        return passed

    def start(self, command, env=None, **options):
        """A separate session keeps Ctrl-C from reaching the command; sweep() stops it instead."""
        return subprocess.Popen(command, env=self.env | (env or {}), stdin=subprocess.DEVNULL,
                                start_new_session=True, **options)

    def check(self, name, script):
        """Runs a shell script that counts as one test."""
        report(f"{self.part}: {name}")
        return self.count(name, self.start(shell(script)).wait() == 0)

    def build_and_test(self, kind, selected, everything=True, **env):
        """Builds and runs the Meson tests for which selected(name, suites) is true."""
        directory = ".build/" + ("release" if kind == "mutants" else kind)
        if not self.check(f"configure ({kind})", f"build {kind} build.ninja"):
            return
        all_tests, targets = introspect(directory, "tests"), introspect(directory, "targets")
        tests = [t for t in all_tests if selected(t["name"], suites_of(t))]
        needed = {target for test in tests for target in test["depends"]}
        scripted = any(not test["cmd"][0].startswith(os.path.realpath(directory)) for test in tests)
        if self.part == "short":
            needed |= programs(targets, all_tests)
        elif kind == "release" and (everything or scripted):
            needed = set()  # builds everything, because scripts run undeclared programs
        targets = [os.path.relpath(t["filename"][0], os.path.realpath(directory))
                   for t in targets if t["id"] in needed]
        if self.check(f"compile ({kind})", shlex.join(["build", kind, *targets])):
            self.test(directory, [test["name"] for test in tests], env)

    def test(self, directory, names, env=None):
        """A test that is skipped or has no result counts as failed."""
        if not names:
            self.count(f"no test was selected in {directory}", False)
            return
        # Meson appends the name of the test setup to that of the log.
        path = f"{directory}/meson-logs/{self.part}-all.json"
        with contextlib.suppress(FileNotFoundError):
            os.remove(path)
        status = self.run_meson(directory, names, env)
        results, failures = read_results(path), len(self.failures)
        for name in names:
            result = results.get(name, {"result": "no result", "duration": 0})
            label = f"{name} in {directory}"
            self.durations.append((result["duration"], label))
            if not self.count(f"{label} ({result['result']})", result["result"] == "OK"):
                for stream in "stdout", "stderr":
                    print(*(result.get(stream) or "").splitlines()[-40:], sep="\n", file=sys.stderr)
        if status and len(self.failures) == failures:
            self.count(f"meson test exited with status {status}", False)

    def run_meson(self, directory, names, env):
        # The short suite's labs mostly wait, so they should not keep other tests off the CPUs.
        jobs = ["--num-processes", str(len(os.sched_getaffinity(0)) + WAITING_LABS)]
        options = ["--logbase", self.part, *(jobs if self.part in BRIEF_PARTS else [])]
        meson = self.start(["meson", "test", "-C", directory, "--no-rebuild", "--setup", "all",
                            *options, *names], env, stdout=subprocess.PIPE,
                           stderr=subprocess.STDOUT, text=True, errors="replace")
        self.meson_pid = meson.pid
        with open(f"{LOG_DIR}/test-{self.part}-{os.path.basename(directory)}.log", "w") as log:
            for line in meson.stdout:
                log.write(line)
                if re.match(r" *\d+/\d+ |ERROR", line):
                    sys.stderr.write(line)
        meson.stdout.close()
        self.meson_pid = None
        return meson.wait()

    def run_selection(self, words):
        directory, self.part = ".build/release", "selection"
        if not self.check("configure (release)", "build release build.ninja"):
            return
        tests, targets = introspect(directory, "tests"), introspect(directory, "targets")
        short = {t["name"] for t in tests if part_of(t["name"], suites_of(t)) in BRIEF_PARTS}
        names = set()
        for word in words:
            found = select(word, tests, targets, short)
            if not found:
                sys.exit(f"No test matches '{word}'. Give a source directory, part of the name of "
                         "a test in the short suite, or the full name of any test.")
            names |= found
        self.build_and_test("release", lambda name, _: name in names, everything=False)

    def run_part(self, name):
        part = PARTS[name]
        self.part = name
        if part.before:
            part.before(self)
        if part.build:
            self.build_and_test(part.build, lambda *test: part_of(*test) == name)
        if part.after:
            part.after(self)

    def run_parts(self, names, progress, resume):
        for name in names:
            if resume and (tests := progress.passed(name)) is not None:
                report(f"Part {name} {progress.describe(name)}.")
                self.passed += tests
                continue
            progress.discard(name)
            self.sweep()
            passed, failures, started = self.passed, len(self.failures), time.monotonic()
            self.run_part(name)
            if len(self.failures) == failures:
                progress.record(name, self.passed - passed)
            report(f"Part {name} took {time.monotonic() - started:.0f} s.")

    def summarize(self):
        for seconds, name in sorted(self.durations, reverse=True)[:10]:
            report(f"Slowest: {seconds:4.0f} s  {name}")
        for failure in self.failures:
            report(f"FAILED: {failure}")
        report(f"The logs are in {LOG_DIR} and .build/*/meson-logs.")
        print(f"{self.passed} passed, {len(self.failures)} failed")


def parse_arguments():
    parser = argparse.ArgumentParser(prog="./quickstart test", description=__doc__)
    group = parser.add_mutually_exclusive_group()
    group.add_argument("words", nargs="*", default=[], metavar="DIRECTORY|NAME",
                       help="run only the tests of this source directory or feature")
    group.add_argument("--part", action="append", choices=PARTS, metavar="NAME",
                       help="run this part (may be repeated)")
    group.add_argument("--all", action="store_true",
                       help="run every part that has not yet passed on its current inputs")
    group.add_argument("--status", action="store_true",
                       help="show on which commit each part has passed; fail unless all have")
    group.add_argument("--list", action="store_true", help="list the parts")
    return parser.parse_args()


def prepare(names):
    """Checks privileges and installs packages before any test starts."""
    privileged = [name for name in names if PARTS[name].root]
    if privileged and subprocess.run(["unshare", "--net", "--mount", "true"]).returncode:
        sys.exit(f"These parts create namespaces and mounts: {', '.join(privileged)}. Run them as "
                 "root, on a host or in a container started with --privileged.")
    groups = " ".join(PARTS[name].dependencies for name in names)
    if subprocess.run(shell(f"install_dependencies build develop {groups}")).returncode:
        sys.exit(1)


def print_status(progress):
    """Returns whether every part has passed on its current inputs."""
    for name in PARTS:
        print(f"{name:16} {progress.describe(name)}")
    return all(progress.passed(name) is not None for name in PARTS)


def interrupt(number, _frame):
    for other in STOP_SIGNALS:
        signal.signal(other, signal.SIG_IGN)
    os.write(2, b"\nInterrupted. Stopping the tests and removing their labs.\n")
    sys.exit(128 + number)


def main():
    args = parse_arguments()
    if args.list:
        for name, part in PARTS.items():
            print(f"{name:16} {part.summary}{' (needs root)' if part.root else ''}")
        return 0
    if args.status:
        return 0 if print_status(Progress(ROOT)) else 1
    names = list(PARTS) if args.all else args.part or ["short"]
    os.chdir(ROOT)
    os.makedirs(LOG_DIR, exist_ok=True)
    with open(".build/test.lock", "w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit(f"Tests are already running in {ROOT}. Wait, or use another checkout.")
        for number in STOP_SIGNALS:
            if (number, signal.getsignal(number)) != (signal.SIGHUP, signal.SIG_IGN):  # nohup
                signal.signal(number, interrupt)
        prepare(names)
        runner = Runner(ROOT)
        try:
            if args.words:
                runner.run_selection(args.words)
            else:
                runner.run_parts(names, Progress(ROOT), resume=args.all)
        finally:
            runner.sweep()
    if args.all:
        print_status(Progress(ROOT))
    runner.summarize()
    return 1 if runner.failures else 0


if __name__ == "__main__":
    sys.exit(main())
