#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""space.py BUILD_DIR: a database at its budget refuses new data but serves reads and pops, and its
log stays within its limit. An interrupted snapshot is never published."""
import contextlib
import os
import random
import signal
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from rig import Error, Lab, expect, is_running, labs, note, until

BUDGET = 16 << 20
LOG_BYTES_MAX = BUDGET + (4 << 20)
BATCH, VALUE_BYTES = 50, 10000

values = random.Random(88)


def batch(*words):
    return [(*words, values.randbytes(VALUE_BYTES)) for _ in range(BATCH)]


def fill(database, client):
    count = 0
    while True:
        replies = client.many(batch("LPUSH", "queue"))
        refused = [reply for reply in replies if isinstance(reply, Error)]
        count += len(replies) - len(refused)
        expect(count * VALUE_BYTES <= BUDGET, "the data stays within the budget")
        if refused:
            break
    while not isinstance(client("LPUSH", "small", "x" * 500), Error):
        pass
    expect(refused[0].startswith("OOM") and count * VALUE_BYTES > BUDGET / 2, f"{count}: {refused}")
    node = database.owner()
    until(lambda: "CAIRN-0184" in database.problem(node), 30, "the full database is reported")
    until(lambda: database.report(node).refused_writes, 30, "refusals are counted")
    return count


def serves_when_full(client, count):
    client.says(count, "LLEN", "queue")
    for _ in range(4 * BATCH):
        expect(len(client("BRPOP", "queue", 1)[1]) == VALUE_BYTES, "a full database serves pops")
    client.says(count - 4 * BATCH + 1, "LPUSH", "queue", "space again")


def churn(database, client, node, total_bytes, limit=LOG_BYTES_MAX):
    """Overwrites one key, and returns the largest log that the owner reported."""
    peak = 0
    for _ in range(total_bytes // (BATCH * VALUE_BYTES)):
        expect(set(client.many(batch("SET", "churn"))) == {"OK"}, "writes succeed")
        report = database.report(node)
        peak = max(peak, report.log_bytes)
        expect(report.snapshot_bytes <= BUDGET, f"the snapshot fits the budget: {report}")
    expect(peak <= limit + 2 * BATCH * VALUE_BYTES, f"the log reached {peak} bytes")
    return peak


def shorten_log(lab, database, client, node):
    def reserved(*options):
        said = lab.ctl("hosted", "set", "jobs", *options, "-o", "json", code=0)
        return said.json()["reserved_bytes"]

    before = reserved("--log", "long")
    expect("'half'" in lab.ctl("hosted", "set", "jobs", "--log", "half", code=2).err, "bad --log")
    until(lambda: reserved("--log", "short") < before - BUDGET // 2, 30, "less space is reserved")
    expect(reserved("--keyspace-events", "off") < before, "other options keep the short log")
    churn(database, client, node, BUDGET)
    churn(database, client, node, 2 * BUDGET, LOG_BYTES_MAX - BUDGET // 2)
    expect(reserved("--log", "long") == before, "the long log gets its space again")


def kill_midway(child, data_bytes):
    """Returns True if it killed the process after a part of the RDB file, and before the rest."""
    def written():
        with open(f"/proc/{child}/io") as f:
            return int(f.read().split("wchar:")[1].split()[0])

    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        while is_running(child) and written() < 1 << 20:
            time.sleep(0.001)
        os.kill(child, signal.SIGSTOP)
        is_midway = 1 << 20 <= written() < data_bytes - (1 << 20)
        os.kill(child, signal.SIGKILL if is_midway else signal.SIGCONT)
        return is_midway
    return False


def interrupt_snapshot(database, client, node):
    """Kills the server's child while it is writing the RDB file. The file must be discarded."""
    server = database.report(node).server_pid
    data_bytes = (client("LLEN", "queue") - 1) * VALUE_BYTES  # which are incompressible

    def postponed():
        return database.log(node).count("snapshot_postponed")

    def interrupt():
        client.many(batch("SET", "churn"))
        with open(f"/proc/{server}/task/{server}/children") as f:
            return any(kill_midway(int(child), data_bytes) for child in f.read().split())

    def is_discarded():
        stored = database.report(node).snapshot_bytes
        expect(stored >= data_bytes, f"a snapshot has only {stored} of {data_bytes} bytes")
        return postponed() > before

    before = postponed()
    until(interrupt, 120, "the server's child is killed")
    until(is_discarded, 30, "the owner discards the file")


def flush_during_snapshots(database, client, node):
    """FLUSHALL kills the server's child. That must not count as a snapshot that does not fit."""
    server = database.report(node).server_pid

    def flush_if_forked():
        with open(f"/proc/{server}/task/{server}/children") as f:
            if not f.read().split():
                return False
        client.says("OK", "FLUSHALL")
        return True

    def fill_and_flush():
        for _ in range(8):
            replies = client.many(batch("LPUSH", "queue") + [("LTRIM", "queue", 0, 8 * BATCH)])
            expect(not any(isinstance(reply, Error) for reply in replies), f"{replies[0]}")
            if flush_if_forked():
                return True
        return False

    for _ in range(2):
        until(fill_and_flush, 120, "FLUSHALL meets a snapshot")
        for _ in range(8):
            client.many(batch("LPUSH", "queue"))
        end = time.monotonic() + 1.5  # a failed snapshot would be repeated after a second
        while not flush_if_forked() and time.monotonic() < end:
            time.sleep(0.001)
        churn(database, client, node, 2 * BUDGET)


def restart_all(lab, database):
    before = database.digest(database.owner())
    lab.ctl("lab", "kill", "all", code=0)
    lab.ctl("lab", "start", "all", code=0)
    database.expect_equal_servers()
    expect(database.digest(0) == before, "the snapshot and the log contain everything")


def test(build, _):
    with Lab(build) as lab:
        lab.up()
        database = lab.create("jobs", "--memory", BUDGET)
        with database.connect() as client:
            count = fill(database, client)
        lab.ctl("hosted", "handover", "jobs", code=0)
        node = database.settle()
        with database.connect() as client:
            serves_when_full(client, count)
            note(f"the log's peak: {churn(database, client, node, 5 * BUDGET) >> 20} MiB")
            expect(database.report(node).snapshots >= 3, "the owner has taken snapshots")

            # A standby that stops reading keeps its pin for a while, and then has to load again.
            standby = (node + 1) % 3
            paused = database.signal(standby, signal.SIGSTOP)
            churn(database, client, node, 2 * BUDGET)
            with contextlib.suppress(ProcessLookupError):  # cairnd kills a host that hangs
                os.kill(paused, signal.SIGCONT)
            database.expect_equal_servers()
            interrupt_snapshot(database, client, node)
            shorten_log(lab, database, client, node)
            flush_during_snapshots(database, client, node)
        restart_all(lab, database)


labs.main(test)
