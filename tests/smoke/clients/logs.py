#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""logs.py BUILD_DIR [PART...]: replicated logs with real processes, and their backups."""
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.backup_file import backup_chunks, backup_records
from harness.lab import Lab, expect, main, note, until

MIB = 1 << 20
FENCED, REPLACED = "stop 1", "stop 3"


class LogLab(Lab):
    def __init__(self, build):
        super().__init__(build)
        self.load_path = os.path.join(build, "tests/smoke/log_load")
        self.example_path = os.path.join(build, "dataplane/client/cairn-example-log")

    def recorded(self, args):
        return list(map(str, args))

    def endpoints(self):
        return self.ctl("kv", "endpoints", code=0).out.split()[0]

    def load(self, *args):
        return subprocess.run([self.load_path, self.endpoints(), *map(str, args)], check=True,
                              stdout=subprocess.PIPE, text=True, timeout=900, env=self.env).stdout

    def check(self, name):
        return json.loads(self.load(name, "check"))

    def info(self, name):
        return self.ctl("log", "info", name, "-o", "json", code=0).json()

    def records(self, name, *args):
        lines = self.ctl("log", "tail", name, *args, code=0).out.splitlines()
        return [line.split("\t")[1] for line in lines]

    def log_keys(self, name):
        keys = self.ctl("kv", "list", f".redis/log/{name}/", code=0).out.split()
        return {key for key in keys if "/p/" not in key}


class Process:
    def __init__(self, lab, *command):
        self.path = Path(lab.path(f"output{len(lab.children)}"))
        with self.path.open("w") as out:
            self.process = subprocess.Popen(list(map(str, command)), stdout=out, env=lab.env)
        lab.children.append(self.process)

    def lines(self):
        return self.path.read_text().split("\n")[:-1]

    def signal(self, number):
        self.process.send_signal(number)

    def kill(self):
        self.process.kill()
        self.process.wait()


def writer(lab, name, snapshot_bytes):
    return Process(lab, lab.load_path, lab.endpoints(), name, "write", snapshot_bytes)


def committed(writers):
    return max([int(line) for w in writers for line in w.lines() if line.isdigit()], default=0)


def active(processes):
    """Waits until one of the processes prints more, and returns it."""
    def progress(process):
        return sum(not line.startswith("stop") for line in process.lines())

    before = {p: progress(p) for p in processes}
    until(lambda: any(progress(p) > before[p] + 3 for p in processes), 60, "a writer is active")
    return max(processes, key=lambda p: progress(p) - before[p])


def commands(lab):
    lab.up("--shards", 4, "--wal-bytes", "64MiB")
    lab.error("CAIRN-0461", 3, "log", "info", "orders")
    lab.error("CAIRN-0461", 2, "log", "append", "a/b", "x")
    lab.error("CAIRN-0406", 2, "log", "append", "orders", "")
    expect(lab.ctl("log", "append", "orders", "created", "paid", code=0).out == "11\n", "position")
    large = "x" * 100000
    lab.ctl("log", "append", "orders", "-", data=f"{large}\n\nlast", code=0)
    expect(lab.records("orders") == ["created", "paid", large, "last"], "the records")
    expect(lab.records("orders", "--from", 7, "--count", 1) == ["paid"], "--from and --count")
    lab.error("CAIRN-0461", 2, "log", "tail", "orders", "--from", 999999)

    tail = Process(lab, lab.ctl_path, "log", "tail", "many", "--follow")
    for child in [lab.spawn("log", "append", "many", i, stdout=subprocess.DEVNULL)
                  for i in range(6)]:
        expect(child.wait(60) == 0, "concurrent commands take turns")
    expect(sorted(lab.records("many")) == list("012345"), "each record is appended once")
    until(lambda: len(tail.lines()) == 6, 60, "--follow prints new records")

    lab.ctl("log", "trim", "orders", "--before", 100011, code=0)
    expect(lab.records("orders") == ["last"], "tail starts after the discarded records")
    lab.error("CAIRN-0463", 5, "log", "tail", "orders", "--from", 0)
    expect("intact" in lab.ctl("log", "repair", "orders", "-y", code=0).err, "nothing to repair")

    live = writer(lab, "live", 0)
    active([live])
    expect(lab.info("live")["writer_alive"], "the writer is alive")
    lab.error("CAIRN-0462", 5, "log", "append", "live", "x")
    lab.error("CAIRN-0462", 5, "log", "delete", "live", "--yes")
    lab.error("CAIRN-0462", 5, "log", "append", "hosted.jobs", "x", "--force")
    expect(FENCED not in live.lines(), "the writer was not disturbed")
    live.kill()
    # A heartbeat that was in flight during the kill may still take effect.
    until(lambda: not lab.info("live")["writer_alive"], 60, "the writer is dead")
    lab.error("CAIRN-0606", 2, "log", "delete", "live")
    lab.ctl("log", "delete", "live", "--yes", code=0)
    expect(not lab.log_keys("live"), "no key remains")
    logs = lab.ctl("log", "list", "-o", "json", code=0).json()["logs"]
    expect([log["name"] for log in logs] == ["many", "orders"], f"the list: {logs}")
    guards(lab)


def guards(lab):
    keys, head = lab.log_keys("many"), ".redis/log/many/head"
    for command in (("put", head, "x"), ("del", head), ("expire", head, "--ttl", "1s"),
                    ("incr", head), ("cas", head, "x", "--version", 0),
                    ("del", "--prefix", ".redis/log/m", "--yes")):
        lab.error("CAIRN-0460", 2, "kv", *command)
    lab.error("CAIRN-0460", 2, "kv", "txn", "-", data=f"del {head}\n")
    lab.error("CAIRN-0419", 1, "kv", "import", "-", data=f"{head}\tx\nplain\t1\n")
    lab.ctl("kv", "del", "--prefix", ".redis/", "--yes", code=0)
    expect(lab.ctl("kv", "export", code=0).out == "plain\t1\n", "an export has no log")
    watch = lab.ctl("kv", "watch", "", "--prefix", "--count", 1, code=0).out
    expect(watch == "put\tplain\t1\n", f"a watch sees no log: {watch}")
    expect("OK" in lab.ctl("redis", "flushall", code=0).out, "FLUSHALL")
    expect(lab.log_keys("many") == keys and len(lab.records("many")) == 6, "the log is intact")


def permissions(lab):
    lab.up("--secure", "--wal-bytes", "64MiB")
    env = {}
    for name, *rules in (("writer", "--write-log", "a"), ("reader", "--read-log", "a"),
                         ("other", "--read", "", "--write", "")):
        env[name] = {"CAIRN_KEY": lab.path(name), "CAIRN_ENDPOINTS": lab.endpoints()}
        lab.ctl("client", "add", name, *rules, "--out", lab.path(name), code=0)
    lab.error("CAIRN-0635", 2, "client", "grant", "writer", "--write-log", "a/b")
    until(lambda: lab.ctl("log", "append", "a", "x", env=env["writer"]).code == 0, 60, "append")
    until(lambda: lab.ctl("log", "tail", "a", env=env["reader"]).out == "0\tx\n", 60, "tail")
    for name, *command in (("writer", "append", "ab", "x"), ("reader", "append", "a", "x"),
                           ("reader", "delete", "a", "-y"), ("reader", "tail", "b"),
                           ("other", "append", "a", "x")):
        expect("CAIRN-0407" in lab.ctl("log", *command, env=env[name]).err, f"{name} {command}")
    lab.ctl("backups", "export", lab.path("unpinned"), code=0, env=env["other"])
    lab.ctl("client", "revoke", "reader", "--read-log", "a", code=0)
    until(lambda: "CAIRN-0407" in lab.ctl("log", "tail", "a", env=env["reader"]).err, 60, "revoke")


def example(lab):
    lab.up("--shards", 4, "--wal-bytes", "64MiB")
    started = [Process(lab, lab.example_path, lab.endpoints()) for _ in range(3)]
    running = list(started)
    for round_number in range(6):
        owner = active(running)
        if round_number % 2:
            owner.signal(signal.SIGSTOP)
            active([p for p in running if p is not owner])
            owner.signal(signal.SIGCONT)
            continue
        owner.kill()
        if round_number == 2:
            lab.ctl("lab", "kill", 0, code=0)
        running.remove(owner)
        started.append(Process(lab, lab.example_path, lab.endpoints()))
        running.append(started[-1])
    until(lambda: lab.info("tickets")["trimmed"] > 0, 60, "a snapshot trims the log")
    for process in running:
        process.kill()
    last = Process(lab, lab.example_path, lab.endpoints())
    active([last])
    before = [int(line.split()[1]) for p in started for line in p.lines()]
    expect(len(before) == len(set(before)), "a ticket was issued twice")
    expect(int(last.lines()[0].split()[1]) > max(before), "a new process continues the tickets")


def backups(lab):
    """Backups that overlap trims and takeovers, restored under a live writer and elsewhere."""
    lab.up("--shards", 4, "--wal-bytes", "128MiB")
    lab.ctl("log", "append", "idle", "a", "b", code=0)
    writers = [writer(lab, "busy", MIB) for _ in range(2)]
    until(lambda: committed(writers) > 400000, 60, "the log has a snapshot")
    floors = []
    for i in range(4):
        owner = active(writers)
        floors.append(committed(writers))
        since = ["--since", lab.path(f"b{i - 1}")] if i % 2 else []
        backup = lab.spawn("backups", "export", lab.path(f"b{i}"), "--rate", "1MiB", *since)
        if i >= 2:
            owner.signal(signal.SIGSTOP)
            active([w for w in writers if w is not owner])
            owner.signal(signal.SIGCONT)
        expect(backup.wait(120) == 0, f"backup {i}")

    owner = active(writers)
    lab.error("CAIRN-0434", 5, "backups", "restore", lab.path("b0"))
    notes = lab.ctl("backups", "restore", lab.path("b0"), "--missing", code=0).err
    expect("not replaced" in notes, "--missing keeps an existing log")
    lab.ctl("backups", "restore", lab.path("b1"), "--force", code=0)
    until(lambda: all(REPLACED in w.lines() for w in writers), 60, "the restore stops the writers")
    active(writers)
    for w in writers:
        w.kill()
    expect(lab.check("busy")["end"] >= floors[1], "the restored log continues")

    lab.ctl("lab", "down", code=0)
    lab.up("--wal-bytes", "128MiB", "--for-backup", lab.path("b3"))
    lab.ctl("backups", "restore", lab.path("b3"), code=0)
    for i in (3, 2, 1, 0):
        if i == 0:
            lab.ctl("backups", "restore", "-", "--force", data=Path(lab.path("b0")).read_bytes(),
                    text=False,
                    code=0)
        elif i != 3:
            lab.ctl("backups", "restore", lab.path(f"b{i}"), "--force", code=0)
        state = lab.check("busy")
        expect(state["end"] >= floors[i] and state["snapshot_bytes"] == MIB, f"b{i}: {state}")
        expect(lab.records("idle") == ["a", "b"], "the idle log")

    # Only a cut includes the obsolete or unfinished snapshots that no writer has swept yet.
    lab.ctl("backups", "export", lab.path("full"), "--no-snapshot", code=0)
    data = Path(lab.path("full")).read_bytes()
    said = lab.ctl("backups", "export", lab.path("cut"), "--since", lab.path("full"), code=0).err
    expect(f" {len(backup_records(data)) - 2} unchanged" in said,
           f"of the base's keys, only the two heads are stored again: {said}")
    for name, base, *options in ("pinned", "full", "--no-snapshot"), ("next", "cut"):
        lab.ctl("backups", "export", lab.path(name), "--since", lab.path(base), *options, code=0)
        expect(os.path.getsize(lab.path(name)) < MIB // 10,
               f"{name}: the snapshot is not stored again")
    cut = data[:MIB // 2]
    lab.ctl("backups", "restore", "-", "--force", data=cut, text=False, code=1)
    expect(lab.check("busy")["end"] == state["end"], "a truncated pipe replaces no log")
    lab.ctl("log", "delete", "busy", "--yes", code=0)
    lab.ctl("backups", "restore", "-", "--missing", data=data[:-1], text=False, code=1)
    expect(lab.check("busy")["end"] == state["end"], "a failed restore publishes a complete log")
    lab.ctl("log", "delete", "busy", "--yes", code=0)
    said = lab.ctl("backups", "restore", "-", "--missing", data=cut, text=False, code=1).err
    expect("is unusable" in str(said), f"an incomplete log is named: {said}")
    lab.error("CAIRN-0462", 5, "log", "tail", "busy")
    lab.ctl("backups", "restore", lab.path("next"), "--missing", code=0)
    expect(lab.check("busy")["end"] == state["end"], "a second restore completes the log")
    lost_pin(lab)


def outrun(lab):
    """A backup that gets too little CPU time for a cut still has complete logs."""
    def is_no_snapshot():
        path.unlink(missing_ok=True)
        with report.open("w") as out:
            backup = lab.spawn("backups", "export", path, stderr=out)
        while backup.poll() is None and "not a snapshot" not in report.read_text():
            backup.send_signal(signal.SIGSTOP)
            lab.ctl("kv", "import", "-", data=records, code=0)
            backup.send_signal(signal.SIGCONT)
            time.sleep(0.002)
        code = backup.wait(120)
        expect(code == (8 if "not a snapshot" in report.read_text() else 0), report.read_text())
        return code == 8

    path, report = Path(lab.path("backup")), Path(lab.path("report"))
    lab.up("--nodes", 1, "--keys", 2000, "--value-bytes", "32MiB")  # a feed of 256 names
    lab.ctl("log", "append", "idle", "a", "b", code=0)
    records = "".join(f"{i:0200}\tx\n" for i in range(100))
    until(is_no_snapshot, 150, "the writes outrun a backup")
    alone = Path(lab.path("alone"))
    alone.mkdir()
    (alone / "newest").write_bytes(path.read_bytes())
    expect("alone/newest" in lab.error("CAIRN-0459", 1, "backups", "restore", alone,
                                       "--missing").err, "fix")
    for source in path, "-":
        lab.ctl("log", "delete", "idle", "--yes", code=0)
        lab.ctl("backups", "restore", source, "--missing", data=path.read_bytes(), text=False,
                code=0)
        expect(lab.records("idle") == ["a", "b"], "the log is restored")


def lost_pin(lab):
    lab.load("busy", "store", 8 * MIB)
    backup = lab.spawn("backups", "export", lab.path("lost"), "--rate", "256KiB", "--no-snapshot",
                       stderr=subprocess.PIPE, text=True)
    until(lambda: any(pin["position"] and pin["instance"] == "backup"
                      for pin in lab.info("busy")["pins"]), 60, "the backup pins the log")
    backup.send_signal(signal.SIGSTOP)
    lab.load("busy", "store", 0)
    lab.ctl("log", "trim", "busy", "--ignore-pins", code=0)
    backup.send_signal(signal.SIGCONT)
    said = backup.communicate(timeout=120)[1]
    expect(backup.returncode == 0 and "copying it again" in said, f"after a lost pin: {said}")
    end = lab.check("busy")["end"]
    lab.ctl("backups", "restore", lab.path("lost"), "--force", code=0)
    expect(lab.check("busy")["end"] == end, "the second copy is complete")


def partial(lab):
    """Restores that lack a log's head, or that fail before they reach the logs."""
    def restore(records, *args, **options):
        path.write_bytes(b"".join(backup_chunks(records)))
        return lab.ctl("backups", "restore", path, *args, **options).err

    lab.up("--secure", "--nodes", 1, "--wal-bytes", "64MiB")
    lab.ctl("client", "add", "logs", "--read", "", "--write-log", "a", "--write-log", "b",
            "--out", lab.path("key"), code=0)
    env = {"CAIRN_KEY": lab.path("key"), "CAIRN_ENDPOINTS": lab.endpoints()}
    path = Path(lab.path("backup"))
    for name in "a", "b":
        until(lambda: lab.ctl("log", "append", name, "saved", env=env).code == 0, 60, "append")
    lab.ctl("backups", "export", path, code=0)
    saved = backup_records(path.read_bytes())
    lab.ctl("log", "append", "a", "later", code=0)
    restore([r for r in saved if r[0] != b".redis/log/a/head"], "--force", code=0)
    expect(lab.records("a") == ["saved", "later"], "a log that the backup lost replaces nothing")

    lab.ctl("log", "delete", "b", "--yes", code=0)
    cut = backup_chunks([r for r in saved if r[0].startswith(b".redis/log/b/e/")])[:-1]
    lab.ctl("backups", "restore", "-", "--missing", data=b"".join(cut), text=False, code=1)
    lab.error("CAIRN-0462", 5, "log", "tail", "b")
    # More keys than RESTORE_WINDOW, so that the failure is known before the first key of a log.
    said = restore([(b"denied%d" % i, b"x") for i in range(3000)] + saved, "--force", env=env)
    expect("DENIED" in said and lab.records("b") == ["saved"], f"b is completed: {said}")
    expect(lab.records("a") == ["saved", "later"], "a failed restore replaces no further log")


def full(lab):
    lab.up("--shards", 4, "--wal-bytes", "16MiB")
    for name in ("a", "b"):
        lab.ctl("log", "append", name, "-", data=("x" * 999 + "\n") * 500, code=0)
    lab.ctl("kv", "import", "-", data="".join(f"k{i}\t{'v' * 800}\n" for i in range(30000)), code=1)
    lab.error("CAIRN-0404", 1, "log", "append", "a", "y" * 50000, "--timeout", "1s")
    lab.ctl("backups", "export", lab.path("backup"), code=0)
    lab.ctl("log", "trim", "a", "--before", 500 * 999, code=0)
    lab.ctl("log", "delete", "b", "--yes", code=0)
    expect(lab.log_keys("a") == {".redis/log/a/head"} and not lab.log_keys("b"), "keys remain")


def large(lab, mebibytes=48):
    lab.up("--shards", 4, "--keys", 4000 * mebibytes, "--wal-bytes", f"{3 * mebibytes}MiB")
    stored = json.loads(lab.load("large", "store", mebibytes * MIB))
    loaded = lab.check("large")
    note(f"stored: {stored}, loaded: {loaded}")
    expect(loaded["snapshot_bytes"] == mebibytes * MIB, "the whole snapshot")
    expect(max(stored["memory_kib"], loaded["memory_kib"]) < 32 * 1024, "bounded memory")


def gibibyte(lab):
    large(lab, 1024)


def speed(lab):
    lab.up("--shards", 4)
    note(lab.load("speed", "speed"))


def test(build, args):
    for part in args or ("commands", "permissions", "example", "backups", "partial", "full",
                         "large", "outrun"):
        with LogLab(build) as lab:
            globals()[part](lab)
            note(f"{part}: passed")


main(test)
