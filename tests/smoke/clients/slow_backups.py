#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""slow_backups.py BUILD_DIR [PART...]: backups through slow and blocked pipes while Redis clients
write. The part `gibibyte` runs only if it is named."""
import itertools
import os
import random
import resource
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness import lab as labs
from harness.resp import Client, Lab

expect, note, until = labs.expect, labs.note, labs.until
KIB, MIB = 1 << 10, 1 << 20
BALANCE, WRITERS = 1000000, 3
RATIO_MAX = 1.2


class Bank:
    """Each value starts with a balance. A writer transfers money between its own accounts."""

    def __init__(self, lab, accounts, value_bytes, *options):
        self.lab, self.accounts, self.value_bytes = lab, accounts, value_bytes
        self.options = options or ("--keys", 50000, "--wal-bytes", "128MiB")
        self.updates = [0] * WRITERS
        self.stopping, self.threads = threading.Event(), []
        lab.up_patient(*self.options)
        value = (b"%010d" % BALANCE).ljust(value_bytes, b".")
        with Client(lab.redis(0)) as client:
            for i in range(accounts):
                client.says("OK", "SET", f"account{i}", value)
        lab.ctl("backups", "export", lab.path("idle"), "--rate", 0, code=0, timeout=600)
        self.idle_bytes = os.path.getsize(lab.path("idle"))
        os.remove(lab.path("idle"))

    def write(self, writer, atomic):
        own = dict.fromkeys(range(writer, self.accounts, WRITERS), BALANCE)
        names, rng = list(own), random.Random(writer)
        with Client(self.lab.redis(writer)) as client:
            while not self.stopping.is_set():
                pair, amount = rng.sample(names, 2), rng.randint(1, 100)
                own[pair[0]] -= amount
                own[pair[1]] += amount
                sets = [("SETRANGE", f"account{i}", 0, f"{own[i]:010}") for i in pair]
                if atomic:
                    while client.many([("MULTI",), *sets, ("EXEC",)])[-1] != [self.value_bytes] * 2:
                        pass
                else:
                    for command in sets:
                        client(*command)
                self.updates[writer] += 2

    def start(self, atomic=True):
        self.threads = [threading.Thread(target=self.write, args=(writer, atomic), daemon=True)
                        for writer in range(WRITERS)]
        for thread in self.threads:
            thread.start()
        until(lambda: all(self.updates), 60, "the writers have started")

    def stop(self):
        expect(all(thread.is_alive() for thread in self.threads), "a writer has failed")
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def written_bytes(self):
        return sum(self.updates) * self.value_bytes

    def backup(self, *args, **more):
        with open(self.lab.path("report"), "w") as report:
            return self.lab.spawn("backups", "export", "-", *args, stdout=subprocess.PIPE,
                                  stderr=report,
                                  **more)

    def report(self):
        return Path(self.lab.path("report")).read_text()

    def receive(self, child, speed=None):
        """Reads the pipe at `speed` times the write rate. Returns the size relative to idle."""
        start, total = self.written_bytes(), 0
        with open(self.lab.path("backup"), "wb") as out:
            while data := child.stdout.read1(64 * KIB):
                total += out.write(data)
                expect(total < 30 * self.idle_bytes, "the backup does not end")
                if speed:
                    until(lambda: (self.written_bytes() - start) * speed >= total, 60,
                          "the writers continue")
        child.wait(60)
        note(f"{total} bytes, {total / self.idle_bytes:.3f} times the idle backup of "
             f"{self.idle_bytes}; clients wrote {self.written_bytes() - start}\n{self.report()}")
        return total / self.idle_bytes

    def expect_restored(self):
        self.stop()
        self.lab.ctl("lab", "down", code=0)
        self.lab.up_patient(*self.options)
        self.lab.ctl("backups", "restore", self.lab.path("backup"), code=0, timeout=1200)
        with Client(self.lab.redis(0)) as client:
            values = [client("GET", f"account{i}") for i in range(self.accounts)
                      if self.value_bytes < 32 * KIB or i % 64 == 0]
            balances = [int(client("GETRANGE", f"account{i}", 0, 9)) for i in range(self.accounts)]
            client.says(self.accounts, "DBSIZE")
        expect(all(len(value) == self.value_bytes for value in values), "a value is incomplete")
        expect(sum(balances) == self.accounts * BALANCE, f"the total is {sum(balances)}")
        expect(set(balances) != {BALANCE}, "the backup holds no transfer")
        note(f"restored {len(balances)} accounts with the right total")

    def metric(self, name):
        sockets = self.lab.description()["control"]
        lines = "".join(self.lab.ctl("metrics", "--socket", s).out for s in sockets).splitlines()
        return sum(int(line.split()[1]) for line in lines if line.startswith(name + " "))


def expect_small(bank, speed):
    child = bank.backup()
    ratio = bank.receive(child, speed)
    expect(child.returncode == 0 and ratio <= RATIO_MAX, f"exit {child.returncode}, size {ratio}")


def slow_pipe(lab):
    bank = Bank(lab, 300, 16 * KIB)
    bank.start()
    expect_small(bank, 0.3)
    bank.expect_restored()


def gibibyte(lab):
    bank = Bank(lab, 16384, 64 * KIB, "--keys", 6000000, "--wal-bytes", "4GiB")
    bank.start()
    start = time.monotonic()
    expect_small(bank, 0.8)
    note(f"the backup took {time.monotonic() - start:.0f} s")
    bank.expect_restored()


def plain_writes(lab):
    """Writes outside transactions need few corrections too."""
    bank = Bank(lab, 150, 16 * KIB)
    bank.start(atomic=False)
    for _ in range(3):
        expect_small(bank, 0.3)
    bank.stop()


def blocked_pipe(lab):
    """Nodes delay transactions only for a lock watch that lags or catches up."""
    bank = Bank(lab, 3000, 400, "--keys", 8000)  # a change feed of 1,024 names
    child = bank.backup()
    until(lambda: bank.metric("cairn_watchers") == 1, 60, "the backup watches locks")
    bank.start()
    until(lambda: sum(bank.updates) > 6000, 200, "transactions commit while the scan is blocked")
    until(lambda: "copying: " in bank.report(), 60, "the backup reports its progress")
    expect(bank.metric("cairn_watch_gaps_total") == 0, "the blocked backup has missed locks")
    head = bytearray()

    def in_last_step():
        polls = bank.metric("cairn_watch_polls_total")
        time.sleep(0.3)
        if bank.metric("cairn_watch_polls_total") != polls:
            head.extend(child.stdout.read1(16 * KIB))
        return "writing: " in bank.report()

    until(in_last_step, 300, "the backup is blocked in its last step")
    expect(bank.metric("cairn_watchers") == 0, "the backup still watches locks")
    Path(lab.path("backup")).write_bytes(head + child.stdout.read())
    expect(child.wait(60) == 0, bank.report())
    bank.expect_restored()


def small_temporary_space(lab):
    def limit():
        resource.setrlimit(resource.RLIMIT_FSIZE, (256 * KIB,) * 2)

    bank = Bank(lab, 60, 16 * KIB)
    bank.start()
    child = bank.backup(preexec_fn=limit)
    bank.receive(child, 0.3)
    expect(child.returncode == 0 or "set TMPDIR" in bank.report(), "no advice for a slow pipe")
    for attempt in itertools.count():
        child = bank.backup("--rate", "1MiB", preexec_fn=limit)
        bank.receive(child)
        expect(child.returncode == 0, "a fast pipe needs no temporary space")
        if "larger than necessary" in bank.report():
            break
        expect(attempt < 10, "the changed values always fit")
    bank.expect_restored()


def test(build, args):
    for part in args or ("slow_pipe", "plain_writes", "blocked_pipe", "small_temporary_space"):
        with Lab(build) as lab:
            globals()[part](lab)
            note(f"{part}: passed")


labs.main(test)
