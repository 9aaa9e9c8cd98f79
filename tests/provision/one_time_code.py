#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""one_time_code.py BUILD_DIR: logs in with the code on the console, through OpenSSH with the
appliance's sshd and PAM configuration. Needs root."""
import os
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.image.machine import Machine, enter, run
from harness.lab import expect, note, until
from openssh import fetch_openssh, install_openssh

ROOT = Path(__file__).resolve().parents[2]


def start_sshd(machine):
    machine.write("run/sshd/.exists", "")
    server = subprocess.Popen(machine.command("/usr/sbin/sshd", "-D", "-e"))
    until(lambda: ":22 " in run("ss", "-ltn", capture_output=True).stdout, 60, "sshd listens")
    return server


def works(machine, key, code):
    """Return True if this key and password can run cairnctl."""
    machine.write("test/askpass", f"#!/bin/sh\necho {code}\n")
    os.chmod(machine.path("test/askpass"), 0o755)
    ssh = (f"ssh -F none -i /test/{key} -o IdentitiesOnly=yes -o StrictHostKeyChecking=no "
           "-o UserKnownHostsFile=/dev/null -o NumberOfPasswordPrompts=1")
    return machine.do("env", "SSH_ASKPASS=/test/askpass", "SSH_ASKPASS_REQUIRE=force",
                      f"CAIRN_SSH={ssh}", "cairnctl", "--host", "cairn@127.0.0.1",
                      "version").returncode == 0


def test(machine):
    install_openssh(machine.root)
    run("cp", "-r", *(ROOT / "mgmt/image/files/etc" / name for name in ("ssh", "pam.d")),
        machine.path("etc"))
    run("cp", machine.path("test/build/mgmt/cairnctl"), machine.path("usr/bin"))
    machine.write("etc/passwd", "".join(f"{name}:x:{uid}:{uid}::/:/bin/sh\n" for name, uid in (
        ("root", 0), ("sshd", 100), ("cairn", 101), ("nobody", 65534))))
    for name in "systemctl", "journalctl", "systemd-cat":  # PAM does not pass on the PATH
        run("cp", "--remove-destination", machine.path("test/bin/" + name), machine.path("usr/bin"))
    for key in "first", "second":
        machine.do("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "/test/" + key)
    machine.setup()
    code = machine.read("run/cairn-setup/code").strip()
    server = start_sshd(machine)
    expect(not works(machine, "second", "AAAA-AAAA-AAAA"), "a wrong code is refused")
    expect(works(machine, "first", code), "the code opens a session")
    expect(not works(machine, "second", code), "the code works once")
    server.terminate()
    server.wait()
    start_sshd(machine)
    expect(works(machine, "first", ""), "the key is sufficient from now on")
    expect(not works(machine, "second", code), "no other key is accepted")
    note("passed: the one-time code")


fetch_openssh()
enter(sys.argv)
run("ip", "link", "set", "lo", "up")
directory = tempfile.mkdtemp(prefix="cairn-code-")
run("mount", "-t", "tmpfs", "tmpfs", directory)
try:
    test(Machine(directory, os.path.abspath(sys.argv[1])))
finally:
    run("umount", "-R", "-l", directory)
    os.rmdir(directory)
