#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""background.py BUILD_DIR [PART...]: backups, hung snapshots and slow replays do not stop a
database."""
import contextlib
import os
import random
import signal
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from rig import Lab, Workers, expect, labs, note, until

MIB = 1 << 20
BUDGET_MIB = int(os.environ.get("CAIRN_HOSTED_MIB", 24))
VALUE = random.Random(102).randbytes(100000)
KEYS = (BUDGET_MIB - 4) * 17 // 2  # each takes 112 KiB, and the server needs the remaining MiB


def value(number):
    return b"%10d" % number + VALUE


class Writer:
    """Overwrites the keys in turn, so that the last number determines all the data."""

    def __init__(self, client):
        self.client, self.number = client, 0
        self.write(KEYS)

    def write(self, count):
        for _ in range(count):
            self.number += 1
            replies = self.client.many([("MULTI",), ("SET", self.number % KEYS, value(self.number)),
                                        ("SET", "last", self.number), ("EXEC",)])
            expect(replies[-1] == ["OK", "OK"], f"{replies}")


def expect_restored(lab, database, backup, least):
    host = database.report(0).pid
    lab.ctl("backups", "restore", backup, "--force", code=0, timeout=600)
    until(lambda: (r := database.report(0)) and r.pid != host, 60, "the host restarts")
    with database.connect() as client:
        last = int(client("GET", "last"))
        expect(last >= least, f"the backup ends at write {last}, before {least}")
        for number in range(last - KEYS + 1, last + 1):
            expect(client("GET", number % KEYS) == value(number), f"write {number} is restored")


def start(lab):
    lab.up("--nodes", 1, "--wal-bytes", f"{max(BUDGET_MIB * 20, 512)}MiB", "--keys",
           BUDGET_MIB * 20000)
    return lab.create("jobs", "--memory", BUDGET_MIB * MIB)


def busy(lab):
    """A nearly full database takes half of its peak rate of writes during default backups."""
    database, reads, writes = start(lab), [], []

    def read(client, *_):
        began = time.monotonic()
        client.says(1, "EXISTS", "last")
        reads.append(time.monotonic() - began)
        time.sleep(0.02)

    with database.connect() as client:
        writer, began = Writer(client), time.monotonic()
        writer.write(2 * KEYS)
        interval = (time.monotonic() - began) / KEYS
        with Workers(database, 1, read, timeout=60):
            for name, *since in ("full",), ("next", "--since", lab.path("full")):
                least, backup = writer.number, lab.spawn("backups", "export", lab.path(name),
                                                         *since)
                while backup.poll() is None:
                    began = time.monotonic()
                    writer.write(1)
                    writes.append(time.monotonic() - began)
                    time.sleep(max(interval - writes[-1], 0))
                expect(backup.returncode == 0, f"the backup '{name}' succeeds")
        memory = database.report(0).memory_bytes / (BUDGET_MIB * MIB)
    note(f"{memory:.0%} full, {len(VALUE) / interval / MIB:.0f} MiB/s of writes; slowest read "
         f"{max(reads):.3f} s, slowest write {max(writes):.3f} s")
    expect_restored(lab, database, lab.path("next"), least)


def suspended(lab):
    """The owner trims the log under a suspended backup, which then copies the log again."""
    database = start(lab)
    with database.connect() as client:
        writer = Writer(client)
        lab.ctl("backups", "export", lab.path("full"), "--rate", 0, code=0)
        writer.write(KEYS // 4)
        backup = lab.spawn("backups", "export", lab.path("next"), "--since", lab.path("full"),
                           "--no-snapshot", "--rate",
                           "64KiB", stderr=subprocess.PIPE, text=True)
        until(lambda: any(pin["position"] and pin["instance"] == "backup" for pin in lab.ctl(
            "log", "info", "hosted.jobs", "-o", "json").json()["pins"]), 60, "the backup's pin")
        backup.send_signal(signal.SIGSTOP)
        writer.write(3 * KEYS)
        backup.send_signal(signal.SIGCONT)
    said = backup.communicate(timeout=120)[1]
    expect(backup.returncode == 0 and "copying it again" in said, said)
    expect_restored(lab, database, lab.path("next"), writer.number)


def hung(lab):
    """The owner hands over if the process that writes a snapshot hangs."""
    lab.up()
    database = lab.create("jobs", "--memory", BUDGET_MIB * MIB)
    owner = database.owner()
    server, epoch = database.report(owner).server_pid, database.report(owner).epoch

    def stop_child():
        writer.write(2)
        with open(f"/proc/{server}/task/{server}/children") as f:
            for child in f.read().split():
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(child), signal.SIGSTOP)
                    return True
        return False

    with database.connect() as client:
        writer = Writer(client)
        until(stop_child, 300, "the server's child is stopped")
    database.await_takeover(epoch)
    expect("snapshot_hung" in database.log(owner), "the owner has logged the reason")
    with database.connect() as client:
        client.says(b"%d" % writer.number, "GET", "last")
        Writer(client).write(KEYS)


def replay(lab):
    """Unions are short in the log, but slow to execute again."""
    def unite(client, seconds):
        while int(client("INFO", "commandstats").split(b"sunionstore:")[-1].split(b",")[1]
                  .partition(b"usec=")[2]) < seconds * 1e6:
            client.many([("SUNIONSTORE", "union", "a", "b")] * 20)

    lab.up("--nodes", 2)
    database = lab.create("jobs", "--memory", BUDGET_MIB * MIB)
    owner = database.owner()
    with database.connect() as client:
        client("EVAL", "for i = 1, 5000 do redis.call('SADD', 'a', 'a' .. i) "
               "redis.call('SADD', 'b', 'b' .. i) end", 0)
        client.says(10000, "SUNIONSTORE", "union", "a", "b")
        unite(client, 2)
        client.says("OK", "SET", "last", 1)
        old = database.signal(1 - owner, signal.SIGKILL)
        until(lambda: (r := database.report(1 - owner)) and r.pid != old and r.role == "standby",
              120, "the standby returns")
        with database.private(1 - owner) as standby:
            standby.says(b"1", "GET", "last")
        unite(client, 5.1)
    until(lambda: database.report(owner).snapshots, 60, "a snapshot shortens the replay")


def test(build, args):
    for part in args or ("busy", "suspended", "hung", "replay"):
        with Lab(build) as lab:
            globals()[part](lab)
            note(f"{part}: passed")


labs.main(test)
