#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""versions.py BUILD_DIR: nodes that differ. The oldest server and an accurate clock are preferred,
and a server that cannot apply the log or load the snapshot never takes over."""
import os
import signal
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.resp import answers
from rig import Lab, expect, labs, until


def hand_over(database, node):
    def is_owner():
        if database.settle() == node:
            return True
        database.lab.ctl("hosted", "handover", database.name, node)
        return False

    until(is_owner, 120, f"node {node} is the owner")


def successor(database):
    node = database.settle()
    database.lab.ctl("hosted", "handover", database.name, code=0)
    return database.owner(other_than=node)


def unreplicated_script(database):
    """With one release everywhere, a failed command must not cost the database its standbys."""
    with database.connect() as client:
        client("SET", "odd", "string")
        client("EVAL", "redis.set_repl(redis.REPL_NONE); redis.call('DEL', 'odd')", 0)
        client.many([("LPUSH", "odd", "element"), ("DEL", "odd")])
    standby = (database.owner() + 1) % 3
    until(lambda: "diverged" in database.log(standby), 30, "the standby warns")
    database.expect_equal_servers()


def skewed_clock(lab, build, database):
    hand_over(database, 0)
    shim = os.path.join(os.path.abspath(build), "tests", "hosted", "libskew.so")
    lab.ctl("lab", "kill", 1, code=0)
    lab.ctl("lab", "start", 1, env={"LD_PRELOAD": shim}, code=0)
    until(lambda: "CAIRN-0183" in database.problem(1), 60, "the clock is reported")
    expect("60 s ahead" in database.problem(1) and "CAIRN-0183" not in database.problem(2),
           f"{database.problem(1)} {database.problem(2)}")
    until(lambda: database.settle() == 0 and successor(database) == 2 or hand_over(database, 0), 30,
          "the standby with the accurate clock is preferred")
    lab.ctl("lab", "kill", 1, code=0)
    lab.ctl("lab", "start", 1, code=0)


def replace_server(database, node, program):
    before = database.report(node)
    database.lab.set_hosted(node, server=program)
    until(lambda: (r := database.report(node)) and r.pid != before.pid, 60, "the host restarts")
    database.settle()


def upgrade(lab, database):
    with database.connect() as client:
        client.many([("RPUSH", "list", 1, 2), ("ZADD", "scores", 1, "a"), ("HSET", "hash", "f", 1),
                     ("XADD", "stream", "*", "f", 1), ("SET", "timed", 1, "EX", 3600)])
    for node in 0, 1:
        replace_server(database, node, lab.program("valkey"))
    hand_over(database, 0)
    expect(database.report(0).server.startswith("valkey"), "Valkey has taken over from Redis")
    expect(successor(database) == 2, "the older server is preferred")
    database.expect_equal_servers()


def without_sadd(lab):
    older = lab.path("older")
    with open(older, "w") as f:
        f.write(f'#!/bin/sh\nexec {lab.program("redis")} "$@" --rename-command sadd ""\n')
    os.chmod(older, 0o755)
    return older


def unknown_command(lab, database):
    replace_server(database, 2, without_sadd(lab))
    hand_over(database, 0)
    with database.connect() as client:
        client.says(1, "SADD", "set", "new")
    until(lambda: "CAIRN-0182" in database.log(2), 30, "the older server reports it")
    database.signal(0, signal.SIGKILL)
    expect(database.settle([0, 1]) != 2, "it does not take over")
    members = until(lambda: answers(database.address(database.owner()), "SMEMBERS", "set"), 30,
                    "the set has survived")
    expect(members == [b"new"], f"{members}")


def newer_snapshot(lab, database):
    with database.connect() as client:
        while database.report(database.owner()).snapshots == 0:
            client("SET", "filler", "x" * 500000)
    lab.set_hosted(2, server=lab.program("redis"))
    until(lambda: "CAIRN-0182" in (p := database.problem(2)) and "snapshot" in p, 120,
          "the older server reports that it cannot load the snapshot")
    until(lambda: "Wrong signature" in database.problem(2), 60, "the report gives the reason")
    lab.set_hosted(2, server=lab.program("valkey"))
    database.expect_equal_servers()


def failed_command(lab, database):
    """A failed command that Valkey wrote is harmless, although Redis wrote earlier ones."""
    with database.connect() as client:
        client("EVAL", "redis.set_repl(redis.REPL_NONE) redis.call('SADD', 'scratch', 'x') "
               "redis.set_repl(redis.REPL_ALL) redis.call('RENAME', 'scratch', 'result')", 0)
    lab.ctl("lab", "kill", "all", code=0)
    lab.ctl("lab", "start", "all", code=0)
    database.settle()
    for _ in range(2):  # the second finds no write since the first
        before = snapshot_position(lab)
        lab.ctl("hosted", "snapshot", "jobs", code=0)
        expect(snapshot_position(lab) > before, "a requested snapshot is stored")


def snapshot_position(lab):
    return lab.ctl("log", "info", "hosted.jobs", "-o", "json", code=0).json()["snapshot"]


def override(lab):
    """After a downgrade, the operator can start the database without the unknown commands."""
    lab.up("--nodes", 1, servers=["valkey"])
    database = lab.create("jobs", "--memory", "16MiB")
    with database.connect() as client:
        client.many([("SET", "first", 1), ("SADD", "set", "new"), ("SET", "last", 2)])
    lab.set_hosted(0, server=without_sadd(lab))
    until(lambda: "--ignore-errors" in database.problem(0), 60, "the refusal names the override")
    lab.ctl("hosted", "snapshot", "jobs", "--ignore-errors", code=0)
    old = database.signal(0, signal.SIGKILL)
    until(lambda: (r := database.report(0)) and r.pid != old, 60, "the host restarts")
    with database.connect() as client:
        client.says([b"1", None, b"2"], "MGET", "first", "set", "last")


def changed_encoding(lab):
    """Valkey 9.1 cannot read a list element of this size that Redis 7.0 has stored."""
    jobs = [b"x" * 16378, b"next"]
    lab.up("--nodes", 1, servers=["redis"])
    database = lab.create("jobs", "--memory", "16MiB")
    with database.connect() as client:
        client.says(2, "RPUSH", "queue", *jobs)
    lab.ctl("hosted", "snapshot", "jobs", code=0)
    lab.set_hosted(0, server=lab.program("valkey"))

    def is_refused():
        return "CAIRN-0182" in database.problem(0)

    def serves():
        report = database.report(0)
        return report and report.server.startswith("valkey") and answers(
            database.address(0), "LLEN", "queue") == 2

    until(lambda: is_refused() or serves(), 60, "Valkey refuses or serves the snapshot")
    if is_refused():
        lab.set_hosted(0, server=lab.program("redis"))
    with database.connect() as client:
        client.says(jobs, "LRANGE", "queue", 0, -1)


def test(build, _):
    with Lab(build) as lab:
        changed_encoding(lab)
    with Lab(build) as lab:
        override(lab)
    with Lab(build) as lab:
        lab.up(servers=["redis"] * 3)
        database = lab.create("jobs", "--memory", "16MiB")
        unreplicated_script(database)
        skewed_clock(lab, build, database)
        upgrade(lab, database)
        unknown_command(lab, database)
        newer_snapshot(lab, database)
        failed_command(lab, database)


labs.main(test)
