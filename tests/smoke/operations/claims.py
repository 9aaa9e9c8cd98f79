#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""claims.py BUILD_DIR [TEST...]: the status matches what clients can do, the printed fixes work,
and no command causes an outage or ignores a setting silently. Needs root."""
import contextlib
import ctypes
import glob
import json
import os
import pty
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, Lab, expect, main, note, until

SMALL = ("--wal-bytes", "16MiB", "--keys", "4096", "--timers",
         "lab,lease_us=1000000,detect_us=800000,election_us=600000")
PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207


def can_write(lab, *options, env=None):
    return lab.ctl("kv", "put", "app/k", "v", "--timeout", "1s", *options, env=env).code == 0


def follow(lab, pattern, *options):
    """Run each command that matches the pattern in the fixes of health."""
    commands = until(lambda: re.findall(f"cairnctl ({pattern})", lab.ctl("health").err), 30,
                     f"health suggests {pattern}")
    for command in commands:
        lab.ctl(*command.split(), *options, code=0)


def expect_no_writes(lab, error):
    """The command line, the status page's data and the metrics agree with a client."""
    def page_reports_outage():
        status = json.loads(lab.ctl("api", "/v1/overview", *lab.socket(0), code=0).out)["status"]
        return status["cluster"]["state"] == "NO_QUORUM" and not status["healthy"]

    lab.await_health("NO_QUORUM", 1, error)
    until(lambda: 'cairn_cluster_state{state="NO_QUORUM"} 1' in
          lab.ctl("metrics", *lab.socket(0)).out, 30, "the metric reports the outage")
    until(page_reports_outage, 30, "the status page's data reports the outage")
    expect(not can_write(lab), "writes fail")


def test_power_failure(lab):
    """The cluster waits for a node that is down, while another still has its read lease."""
    lab.ctl("backups", "export", lab.path("backup"), code=0)
    lab.ctl("lab", "kill", 2, code=0)
    until(lambda: can_write(lab), 30, "two nodes accept writes")
    lab.ctl("lab", "kill", 1, code=0)
    for path in (os.path.join(lab.dir, "node1/data/trusted"),
                 *glob.glob(os.path.dirname(lab.socket(1)[1]) + "/dataplane.*")):
        os.remove(path)
    lab.ctl("lab", "start", 1, "--wait", "1ms")
    expect_no_writes(lab, "CAIRN-0176")
    until(lambda: "0 of 3 members serving" in lab.ctl("status", "-o", "table").out, 30,
          "the last lease of node 0 ends")
    heading = lab.ctl("status", "-o", "table").out
    expect("known backup" in heading, heading)
    follow(lab, "cluster resume", "--yes")
    until(lambda: can_write(lab), 30, "the fix works")


def test_skipped_founder(lab):
    """An initial member first starts after another one has been lost."""
    def start(*nodes):
        for node in nodes:
            lab.ctl("lab", "start", node, "--wait", "1ms")

    lab.ctl("lab", "kill", "all", code=0)
    for node in range(3):
        for path in glob.glob(os.path.join(lab.dir, f"node{node}/data/*")):
            os.remove(path)
        lab.ctl("cluster", "init", "--engine", ENGINE, "--config",
                os.path.join(lab.dir, f"node{node}/node.toml"), code=0)
    start(0, 1)
    follow(lab, "cluster resume --bootstrap", "--yes")
    until(lambda: can_write(lab), 30, "two initial members accept writes")
    lab.ctl("kv", "put", "kept", "yes", code=0)
    lab.ctl("lab", "kill", 1, code=0)
    until(lambda: lab.status()["cluster"]["leader"] is None, 30, "the leader steps down")
    start(2)
    expect_no_writes(lab, "CAIRN-0175")
    expect("do not continue" not in lab.ctl("health").err, "health advises against the only fix")
    follow(lab, "cluster resume --bootstrap", "--yes")
    until(lambda: can_write(lab), 60, "the fix works")
    expect(lab.ctl("kv", "get", "kept", code=0).out == "yes\n", "the data remains")
    follow(lab, "lab start")
    lab.serving()


@contextlib.contextmanager
def blocked(thread):
    ptrace = ctypes.CDLL(None).ptrace
    expect(ptrace(PTRACE_SEIZE, thread, None, None) == 0 and
           ptrace(PTRACE_INTERRUPT, thread, None, None) == 0, "the test may trace the dataplane")
    os.waitpid(thread, 0)
    try:
        yield
    finally:
        ptrace(PTRACE_DETACH, thread, None, None)


def test_blocked_thread(lab):
    """While the main thread blocks, the node serves named clients and applies revocations."""
    def is_served(name):
        return can_write(lab, "--endpoints", endpoint, "--node", 0,
                         env={"CAIRN_KEY": lab.path(name)})

    endpoint = lab.ctl("kv", "endpoints", code=0).out.strip()
    for name in "kept", "revoked":
        lab.ctl("client", "add", name, "--write", "app/", "--out", lab.path(name), code=0)
        until(lambda name=name: is_served(name), 30, f"{name} is served")
    with blocked(lab.pid("cairn-dataplane", 0)):
        lab.await_health("WARNINGS", 8, "node0: CAIRN-0156")  # after the lease would have ended
        expect(is_served("kept") and is_served("revoked"), "the lease was renewed")
        lab.ctl("client", "remove", "revoked", *lab.socket(1), code=0)
        expect(not is_served("revoked"), "the revocation is in effect")
        until(lambda: is_served("kept"), 10, "other clients are still served")
    until(lambda: "CAIRN-0156" not in lab.ctl("health").err, 30, "the warning ends")
    state = Path(lab.dir, "node0/data/keys.state")
    until(lambda: "revoked" not in state.read_text(), 30, "the node stores the revocation")


def on_terminal(lab, answer, *words):
    master, terminal = pty.openpty()
    os.write(master, answer)
    code = subprocess.run([lab.ctl_path, *words], stdin=terminal, stderr=terminal, env=lab.env,
                          timeout=60, check=False).returncode
    os.close(terminal)
    os.close(master)
    return code


def test_stops(lab):
    """Each node is asked alone, as through a context, and right after the previous stop."""
    expect("CAIRN-0621" not in lab.ctl("node", "stop", *lab.socket(2), code=0).err, "it is spare")
    for verb in "stop", "restart":
        expect(on_terminal(lab, b"n\n", "node", verb, *lab.socket(1)) == 2, f"{verb} asks")
    lab.error("CAIRN-0621", 2, "node", "drain", "node1", "--force")
    until(lambda: can_write(lab), 30, "nothing was changed")
    expect(on_terminal(lab, b"y\n", "node", "restart", "node1") == 0, "the operator may agree")
    until(lambda: can_write(lab), 30, "the node is back")
    lab.error("CAIRN-0621", 0, "node", "stop", *lab.socket(1))
    expect(on_terminal(lab, b"", "node", "stop", "node0") == 0, "a stopped cluster needs no answer")
    lab.ctl("node", "start", "node0", "--wait", "0s", code=0)
    lab.await_health("NO_QUORUM", 1, "start the stopped nodes")
    said = lab.ctl("health").err
    expect(said.startswith("node1: CAIRN-0108") and "node replace" not in said, said)
    follow(lab, r"node start node\d", "--wait", "0s")
    lab.serving()


def test_driver_args(lab):
    """No node of a lab uses a driver that takes arguments."""
    lab.error("no driver 'af_paket'", 5, "config", "set", "net.driver_args=af_paket:a=1", "--force")
    lab.error("CAIRN-0159", 5, "config", "set", "net.driver_args=net_af_packet:a=1")
    lab.error("CAIRN-0159", 0, "config", "set", "net.driver_args=net_af_packet:a=1", "--force")
    follow(lab, "config unset net.driver_args")
    expect("CAIRN-0159" not in lab.ctl("status").err, "the notice ends")


def test(build, names):
    for name in names or ("power_failure", "skipped_founder", "blocked_thread", "stops",
                          "driver_args"):
        with Lab(build) as lab:
            lab.ctl("lab", "up", "--engine", ENGINE, *SMALL,
                    *["--secure"] * (name == "blocked_thread"), code=0)
            lab.serving()
            globals()["test_" + name](lab)
        note(f"passed: {name}")


main(test)
