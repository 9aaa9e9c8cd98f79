#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""sharding.py BUILD_DIR: the manual's twemproxy configuration spreads keys over two clusters, and
grants no held lock again while one is down. With auto_eject_hosts, it does. Needs root."""
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import ROOT, lab as labs
from harness.lab import expect, note, until
from harness.namespaces import isolate
from harness.resp import Client, Lab

SAFE, EJECTING = "127.0.0.1:6379", "127.0.0.2:6379"
LOCKS = 100


def ask(where, *words):
    try:
        with Client(where) as client:
            client("auth", "PASSWORD")
            return client(*words)
    except (OSError, EOFError):
        return "closed"


def take_locks(where):
    return sum(ask(where, "set", f"{where}/{n}", "mine", "nx") == "OK" for n in range(LOCKS))


def start_proxy(one, two):
    page = (ROOT / "docs/guides/several-clusters.md").read_text()
    safe = re.search(r"```yaml\n(.*?)```", page, re.S)[1]
    safe = safe.replace("10.0.1.10:6379", one.redis(0)).replace("10.0.2.10:6379", two.redis(0))
    safe = re.sub(r"timeout: \d+", "timeout: 60000", safe)  # for a busy machine
    ejecting = safe.replace("cairn:", "ejecting:").replace(SAFE, EJECTING).replace(
        "auto_eject_hosts: false", "auto_eject_hosts: true")
    Path(one.path("proxy.yml")).write_text(safe + ejecting)
    one.children.append(subprocess.Popen(["nutcracker", "-c", one.path("proxy.yml"), "-a",
                                          "127.0.0.1", "-o", one.path("proxy.log")]))
    until(lambda: ask(EJECTING, "ping") == "PONG", 60, "the proxy listens")


def test(build, _):
    isolate()
    with Lab(build) as one, Lab(build) as two:
        for lab in one, two:
            lab.up_patient("--nodes", 1, "--wal-bytes", "32MiB")
            lab.ctl("redis", "--", "acl", "setuser", "default", ">PASSWORD", code=0)
        start_proxy(one, two)
        expect(take_locks(SAFE) == take_locks(EJECTING) == LOCKS, "free locks are granted")
        sizes = [ask(lab.redis(0), "dbsize") for lab in (one, two)]
        expect(sum(sizes) == 2 * LOCKS and min(sizes) > LOCKS / 2, f"keys are spread: {sizes}")
        for reply, command in (("OK", "mset a 1 b 2"), ([b"1", b"2"], "mget a b"),
                               (1, "hset h f v"), (1, "eval return(1) 2 {a}1 {a}2"),
                               *(("closed", command) for command in (
                                   "multi", "watch a", "scan 0", "select 1", "hello 3",
                                   "publish c m"))):
            expect(ask(SAFE, *command.split()) == reply, f"{command} gives {reply}")
        two.ctl("lab", "kill", 0, code=0)
        safe, ejecting = take_locks(SAFE), take_locks(EJECTING)
        note(f"of {LOCKS} held locks, {safe} are granted again, and {ejecting} with ejection")
        expect(safe == 0 < ejecting, "only ejection grants held locks")
        two.ctl("lab", "start", 0, code=0)
        until(lambda: ask(SAFE, "mget", *(f"{SAFE}/{n}" for n in range(LOCKS))) ==
              [b"mine"] * LOCKS, 60, "all locks are still held after the cluster returns")


labs.main(test)
