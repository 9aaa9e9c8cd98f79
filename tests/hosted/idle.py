#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""idle.py BUILD_DIR [PART...]: an idle database stops writing to the disks, keeps its owner, and
still fails over."""
import contextlib
import os
import signal
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from faults import killed_cluster, killed_host, killed_node, partition, paused_server
from isolation import Lab
from rig import Client, expect, labs, note, until


def await_rest(database, meanwhile=lambda: None):
    """Returns the owner. Each pause exceeds the silence after which a standby takes over."""
    def is_resting():
        before = database.lab.counted("log.records")
        for _ in range(10):
            meanwhile()
            time.sleep(0.2)
        return database.lab.counted("log.records") == before

    database.settle()
    until(is_resting, 60, "the logs do not grow")
    return database.settle()


def rests(database, node):
    """Occasional reads cause no writes. A write and an operator's commands work as usual."""
    lab = database.lab
    with Client(database.address(node)) as client:
        await_rest(database, lambda: client.says(b"first", "GET", "key"))
        info = lab.ctl("log", "info", "hosted.idle", "-o", "json", code=0).json()
        expect(info["writer_alive"], f"a resting owner is reported as alive: {info}")
        client.says("OK", "SET", "other", "value")
    database.expect_equal_servers()
    for command in ("hosted", "snapshot", "idle"), ("cluster", "verify"):
        await_rest(database)
        lab.ctl(*command, code=0)
    expect(await_rest(database) == node, "an idle database keeps its owner")
    lab.ctl("hosted", "handover", "idle", code=0)


def paused_owner(database, node):
    """The former owner has a read in its socket when it resumes, and must not serve it."""
    with Client(database.address(node)) as stale:
        stale.says("OK", "SET", "paused", "old")
        await_rest(database)
        host = database.signal(node, signal.SIGSTOP)
        try:
            with Client(database.address(database.owner(other_than=node))) as client:
                client.says(b"old", "GET", "paused")
                client.says("OK", "SET", "paused", "new")
            stale.send("GET", "paused")
        finally:
            with contextlib.suppress(ProcessLookupError):  # cairnd kills a host that hangs
                os.kill(host, signal.SIGCONT)
        with contextlib.suppress(EOFError, ConnectionError):
            expect(False, f"a fenced owner returned {stale.read()}")


def paused_standby(database, node):
    """Without an echo, the owner resumes its heartbeats and stops counting that standby."""
    other = (node + 1) % 3
    host = database.signal(other, signal.SIGSTOP)
    until(lambda: not database.report(node).standbys >> other & 1, 30, "the owner notices")
    before = database.lab.counted("log.records")[node]
    until(lambda: database.lab.counted("log.records")[node] > before + 10, 30, "heartbeats resume")
    with contextlib.suppress(ProcessLookupError):
        os.kill(host, signal.SIGCONT)


PARTS = (rests, paused_owner, paused_standby, killed_host, paused_server, partition, killed_node,
         killed_cluster)


def test(build, args):
    with Lab(build) as lab:
        lab.up()
        database = lab.create("idle", "--memory", "16MiB")
        with database.connect() as client:
            client.says("OK", "SET", "key", "first")
        for part in [globals()[name] for name in args] or PARTS:
            node = await_rest(database)
            part(database, node)
            note(f"{part.__name__}: node {node}, then node {database.settle()}")
            with database.connect() as client:
                client.says(b"first", "GET", "key")
        await_rest(database)


labs.main(test)
