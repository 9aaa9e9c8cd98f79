# SPDX-License-Identifier: Apache-2.0
"""Removes the processes and labs that an interrupted or timed-out test leaves behind.

Lab processes are daemons, so no process group contains them. Instead, every process of a test run
inherits CAIRN_TEST_RUN=ID, and tests/harness/lab.py includes the ID in its directory names.
"""
import base64
import contextlib
import glob
import hashlib
import os
import signal
import subprocess
import time

GRACE_SECS = 30


def run_id(root):
    """The ID is fixed for a checkout, so a run also cleans up after a predecessor that was killed.
    It is short because a lab's socket paths have a length limit."""
    digest = hashlib.sha256(f"{os.getuid()} {root}".encode()).digest()
    return base64.b32encode(digest)[:5].decode()


def processes(run):
    found = set()
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/environ", "rb") as f:
            if f"CAIRN_TEST_RUN={run}".encode() in f.read().split(b"\0"):
                found.add(int(pid))
    return found


def send(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def sweep(run, cairnctl, meson_pid=None):
    """Terminates the run's processes and removes its labs.

    Meson kills a test half a second after terminating it, which is too soon for the test to remove
    its namespaces and mounts. Meson is therefore suspended until the tests have exited.
    """
    suspended = {meson_pid} if meson_pid else set()
    send(suspended, signal.SIGSTOP)
    remaining = processes(run) - suspended
    send(remaining, signal.SIGTERM)
    send(remaining, signal.SIGCONT)
    deadline = time.monotonic() + GRACE_SECS
    while processes(run) - suspended and time.monotonic() < deadline:
        time.sleep(0.1)
    send(processes(run), signal.SIGKILL)
    for top in glob.glob(f"/var/tmp/cairn-{run}-*"):
        if os.path.islink(top) or os.stat(top).st_uid != os.getuid():
            continue
        for directory, _, names in os.walk(top):
            if "lab.json" in names and os.path.exists(cairnctl):
                subprocess.run([cairnctl, "lab", "down", "--dir", directory], check=False)
        subprocess.run(["rm", "-rf", "--one-file-system", top], check=False)
