# SPDX-License-Identifier: Apache-2.0
"""release.py: the previous release, built from this repository's history, once per build folder."""
import fcntl
import os
import re
import shutil
import subprocess

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
TARGETS = ["mgmt/cairnctl", "mgmt/cairnd", "mgmt/cairn-dataplane", "mgmt/cairn-switch",
           "mgmt/cairnutil"]
RECORDER = "tests/cluster/cairn-recorder"


class NoHistory(Exception):
    """The commit is not in this checkout."""


def releases():
    """[(commit, what it is)], oldest first."""
    with open(os.path.join(HERE, "releases.txt")) as f:
        lines = [line.strip().split(" ", 1) for line in f]
    return [(line[0], line[-1]) for line in lines if line[0] and not line[0].startswith("#")]


def version_of(build_folder):
    text = subprocess.check_output([f"{build_folder}/mgmt/cairnd", "--version"], text=True)
    return re.search(r"\d+\.\d+\.\d+", text)[0]


def previous(build_folder):
    """The commit of the last release that is older than this build."""
    def numbers(version):
        return [int(part) for part in version.split(".")]

    return [commit for commit, text in releases()
            if (found := re.match(r"release (\d+\.\d+\.\d+)", text)) and
            numbers(found[1]) < numbers(version_of(build_folder))][-1]


def source(commit, folder):
    """The files of that commit."""
    git = ["git", "-c", f"safe.directory={ROOT}", "-C", ROOT]
    if subprocess.run([*git, "cat-file", "-e", commit + "^{commit}"], capture_output=True,
                      check=False).returncode:
        raise NoHistory(f"commit {commit} is not in {ROOT}: this test needs a clone with the whole "
                        "history (git fetch --unshallow), not an archive of the files")
    os.makedirs(folder)
    with subprocess.Popen([*git, "archive", commit], stdout=subprocess.PIPE) as archive:
        subprocess.run(["tar", "-x", "-C", folder], stdin=archive.stdout, check=True)
    if archive.returncode:
        raise NoHistory(f"git archive {commit} ended with {archive.returncode}")


def build(commit, beside):
    """The build folder of that release; made when it is not there, or not whole."""
    top = os.path.join(os.path.dirname(os.path.abspath(beside)), "releases", commit)
    os.makedirs(os.path.dirname(top), exist_ok=True)
    with open(top + ".lock", "w") as lock:  # another test may be building the same release
        fcntl.flock(lock, fcntl.LOCK_EX)
        return build_in(top, commit)


def build_targets(commit, beside, *targets):
    """Like build, and also builds these Ninja targets."""
    out = build(commit, beside)
    subprocess.run(["ninja", "-C", out, *targets], check=True, capture_output=True)
    return out


def build_in(top, commit):
    out, done = os.path.join(top, "build"), os.path.join(top, "done")
    if os.path.exists(done):
        return out
    shutil.rmtree(top, ignore_errors=True)
    source(commit, os.path.join(top, "source"))
    log = os.path.join(top, "log")
    with open(log, "w") as f:
        for command in (["meson", "setup", out, os.path.join(top, "source")],
                        ["ninja", "-C", out, *TARGETS, "perf/check/cairn-check", RECORDER]):
            if subprocess.run(command, stdout=f, stderr=f, check=False).returncode:
                raise RuntimeError(f"{' '.join(command[:2])} of release {commit} failed: see {log}")
    with open(done, "w"):
        pass
    return out
