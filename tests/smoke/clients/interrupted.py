#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""interrupted.py BUILD_DIR [ROUNDS [RECORDS [SEED]]]: imports, backups and restores that are ended
or disturbed at random moments: by a signal, a dead node, a lost network, a full disk. Repeated,
each has all records, and nothing else; no half of a file has a name. Needs root."""
import json
import os
import random
import signal
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until

SIGNALS = {"TERM": signal.SIGTERM, "INT": signal.SIGINT, "KILL": signal.SIGKILL}
KINDS = *SIGNALS, "node", "network", "full"
RECORD_BYTES = 128  # in a log
BALLAST_BYTES = 50000
PATIENCE = 600  # seconds, for whatever goes through all records


def kinds(rounds):
    """Each as often as the others, in any order."""
    drawn = [kind for _ in range(0, rounds, len(KINDS))
             for kind in random.sample(KINDS, len(KINDS))]
    return drawn[:rounds]


class Command:
    """One that something happens to after a part of the time that it takes alone."""

    def __init__(self, lab, *args):
        """Does it once, undisturbed."""
        start = time.monotonic()
        lab.ctl(*args, code=0, timeout=PATIENCE)
        self.lab, self.seconds, self.ends = lab, time.monotonic() - start, Counter()

    def rounds(self, count):
        """What is to happen in each. One in which it came too late is made again."""
        for how in kinds(count):
            late = None
            while late != self.ends["too late"]:
                late = self.ends["too late"]
                yield how

    def disturb(self, how, *args):
        """True: it has ended well all the same."""
        child = self.lab.spawn(*args, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        moment = random.uniform(0, self.seconds)
        time.sleep(moment)
        if child.poll() is not None:
            expect(child.returncode == 0, f"undisturbed: exit {child.returncode}")
            self.seconds = moment
            self.ends["too late"] += 1
            return True
        if how in SIGNALS:
            child.send_signal(SIGNALS[how])
        elif how == "node":
            node = random.randrange(3)
            self.lab.ctl("lab", "kill", node, code=0)
            self.lab.ctl("lab", "start", node, code=0)
        else:
            self.lab.ctl("lab", "fault", "drop=100%", code=0)
            time.sleep(0.3)
            self.lab.ctl("lab", "fault", "off", code=0)
        code = child.wait(PATIENCE)
        expect(how in SIGNALS or code == 0, f"it goes on after a lost {how}: exit {code}")
        self.ends[how + (" ended it" if code else "")] += 1
        return code == 0

    def in_full_logs(self, records, *args):
        """Other keys leave room for a part of the records only; afterwards they go. Returns those
        of them whose writes ended as UNKNOWN: these may take effect when there is room again."""
        lab, value = self.lab, "x" * BALLAST_BYTES
        count = log_mib(records) * 2**20 // BALLAST_BYTES
        lab.ctl("kv", "import", "-", data="".join(f"ballast{i:05}\t{value}\n"
                                                  for i in range(count)))
        with open(lab.histories[lab.dir]) as f:
            unknown = {f"{line.split()[2]}\t{value}" for line in f if line.endswith(" UNKNOWN\n")}
        keys = lab.ctl("kv", "list", "ballast", code=0).out.split()
        expect(0 < len(keys) < count, f"the logs are full with {len(keys)} of {count} values")
        for key in keys[:random.randint(0, records * RECORD_BYTES // BALLAST_BYTES // 2)]:
            lab.ctl("kv", "del", key, code=0)
        done = lab.ctl(*args, timeout=PATIENCE)
        expect(done.code != 0 and "NO_SPACE" in done.err, f"it says that there is no room: {done}")
        lab.ctl("kv", "del", "--prefix", "ballast", "--yes", code=0)
        lab.serving(120)  # one that was left out meanwhile comes back with a full log
        for node in range(3):
            until(lambda n=node: lab.ctl("kv", "put", "ballast", "x", "--node", n).code == 0, 60,
                  f"node {node} has heard that all have room")
        lab.ctl("kv", "del", "ballast", code=0)
        self.ends["full ended it"] += 1
        return unknown

    def on_full_disk(self, path, size):
        """A backup of this size, to a disk that takes a part of it."""
        folder = self.lab.path("small")
        os.makedirs(folder, exist_ok=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={random.randint(1, size - 4096)}",
                        "none", folder], check=True)
        try:
            done = self.lab.ctl("backups", "export", os.path.join(folder, os.path.basename(path)),
                                "--rate", 0)
            expect(done.code != 0 and "No space left" in done.err, f"the disk is full: {done}")
            expect(not os.listdir(folder), f"and nothing stays there: {os.listdir(folder)}")
        finally:
            subprocess.run(["umount", folder], check=True)
        self.ends["full ended it"] += 1


def log_mib(records):
    return max(32, 2 * records * RECORD_BYTES >> 20)


def up(lab, records, *args):
    lab.up("--keys", max(400000, records * 2), "--wal-bytes", f"{log_mib(records)}MiB", *args)


def anew(lab, records, *args):
    lab.ctl("lab", "down", code=0)
    up(lab, records, *args)


def write_records(path, prefix, records):
    wanted = {f"{prefix}{i}\t{i:060}" for i in range(records)}
    with open(path, "w") as f:
        f.write("\n".join(wanted) + "\n")
    return wanted


def has_only(lab, wanted, perhaps=frozenset()):
    found = set(lab.ctl("kv", "export", code=0, timeout=PATIENCE).out.splitlines()) - perhaps
    expect(found == wanted, f"{len(wanted - found)} records lack, {len(found - wanted)} are others")
    lab.histories.clear()  # they lack what restore has written, and what was killed has not said


def imports(lab, rounds, records):
    """Each into a new cluster. One that says that all went well is not repeated."""
    args = "kv", "import", lab.path("import"), "--retry"
    wanted = write_records(lab.path("import"), "import", records)
    command = Command(lab, *args)
    has_only(lab, wanted)
    lab.ctl("kv", "del", "--prefix", "import", "--yes", code=0, timeout=PATIENCE)
    has_only(lab, set())
    for how in command.rounds(rounds):
        unknown = command.in_full_logs(records, *args) if how == "full" else set()
        if how == "full" or not command.disturb(how, *args):
            lab.ctl(*args, code=0, timeout=PATIENCE)
        has_only(lab, wanted, unknown)
        anew(lab, records)
    note(f"imports: {dict(command.ends)}")


def backups(lab, rounds, records):
    command = Command(lab, "backups", "export", lab.path("alone"), "--rate", 0)
    for i, how in enumerate(command.rounds(rounds)):
        path = lab.path(f"backup{i}")
        if how == "full":
            command.on_full_disk(path, os.path.getsize(lab.path("alone")))
        else:
            command.disturb(how, "backups", "export", path, "--rate", 0)
        if not os.path.exists(path):
            lab.ctl("backups", "export", path, "--rate", 0, code=0, timeout=PATIENCE)
        expect(not os.path.exists(path + ".partial"), "and leaves nothing in the end")
        done = subprocess.run([os.path.join(lab.bin, "cairnutil"), "verify", "--restore", "-o",
                               "json", path], capture_output=True, check=True, timeout=100)
        expect(json.loads(done.stdout)["values"] >= records, f"{path}: {done.stdout}")
    note(f"backups: {dict(command.ends)}")


def restores(lab, rounds, wanted):
    """Of each of those backups, into a new cluster. One made for it lets no other keys in."""
    anew(lab, len(wanted), "--for-backup", lab.path("alone"))
    command = Command(lab, "backups", "restore", lab.path("alone"))
    for i, how in enumerate(command.rounds(rounds)):
        path, unknown = lab.path(f"backup{i % rounds}"), set()
        if how == "full":
            anew(lab, len(wanted))
            unknown = command.in_full_logs(len(wanted), "backups", "restore", "--missing", path)
        else:
            anew(lab, len(wanted), "--for-backup", path)
            command.disturb(how, "backups", "restore", path)
        lab.ctl("backups", "restore", "--missing", path, code=0, timeout=PATIENCE)
        has_only(lab, wanted, unknown)
    note(f"restores: {dict(command.ends)}")


def test(build, args):
    rounds, records, seed = (int(args[i]) if len(args) > i else default for i, default in
                             enumerate((len(KINDS), 20000, time.time_ns() % 10**6)))
    random.seed(seed)
    # A shell starts background jobs with this one ignored, and their children would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    note(f"{rounds} rounds, {records} records, seed {seed}")
    with Lab(build) as lab:
        up(lab, records)
        imports(lab, rounds, records)
        wanted = write_records(lab.path("records"), "key", records)
        lab.ctl("kv", "import", lab.path("records"), "--retry", code=0, timeout=PATIENCE)
        backups(lab, rounds, records)
        restores(lab, rounds, wanted)


main(test)
