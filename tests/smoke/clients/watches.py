#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""watches.py BUILD_DIR [PART...]: cairnctl kv watch, and bank transfers with backups and faults."""
import itertools
import json
import os
import signal
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.backup_file import backup_chunks
from harness.lab import Lab, expect, main, note, until, version

ACCOUNTS, BALANCE = 150, 1000
MARKER = ".redis/restore/0000000000000001"  # of an unfinished restore of backup_chunks()


class WatchLab(Lab):
    def recorded(self, args):
        return list(map(str, args))  # single-key histories cannot express transactions

    def load(self, records):
        self.ctl("kv", "import", "-", code=0,
                 data="".join(f"{key}\t{value}\n" for key, value in records))

    def stored(self, prefix):
        lines = self.ctl("kv", "export", "--drop-ttl", code=0).out.splitlines()
        return dict(line.split("\t") for line in lines if line.startswith(prefix))

    def total(self, name):
        sockets = self.description()["control"]
        lines = "".join(self.ctl("metrics", "--socket", s).out for s in sockets).splitlines()
        return sum(int(line.split()[1]) for line in lines if line.startswith(name + " "))


class Watcher:
    def __init__(self, lab, *args):
        self.path = Path(lab.path(f"watch{len(lab.children)}"))
        with self.path.open("w") as out:
            self.process = lab.spawn("kv", "watch", "-o", "json", *args, stdout=out)
        until(lambda: {"event": "synced"} in self.events(), 60, "the watch starts")

    def events(self):
        return [json.loads(line) for line in self.path.read_text().split("\n")[:-1]]

    def copy(self):
        expect(self.process.poll() is None, "the watch has ended")
        values, versions = {}, {}
        for event in self.events():
            key = event.get("key")
            if event["event"] == "del":
                del values[key]
            elif key:
                now = version(event["version"])
                expect(key not in versions or now > versions[key], f"backwards: {event}")
                values[key], versions[key] = event["value"], now
        return values

    def reaches(self, values, what):
        until(lambda: self.copy() == values, 90, what)


def commands(lab):
    lab.up("--shards", 4, "--workers", 2, "--keys", 10000)
    lab.load([("a", 1), ("ab", 2), ("b", 3)])
    expect(lab.ctl("kv", "watch", "a", "--count", 1, code=0).out == "put\ta\t1\n", "text output")
    lab.ctl("kv", "watch", "", code=2)
    lab.ctl("kv", "watch", "k" * 513, code=2)
    key, prefix = Watcher(lab, "a"), Watcher(lab, "--prefix", "a")
    once = Watcher(lab, "b", "--changes", "--count", 1)
    expect((key.copy(), prefix.copy()) == ({"a": "1"}, {"a": "1", "ab": "2"}), "the initial state")
    until(lambda: lab.total("cairn_watchers") == 3, 60, "the metric counts the watches")
    lab.ctl("kv", "txn", "-", data="if absent b\ndel b", code=5)
    lab.ctl("kv", "expire", "b", "--ttl", "1h", code=0)
    expect(once.process.wait(60) == 0 and "ttl_ms" in once.events()[1], "an abort is no change")
    large = "x" * (1 << 20)
    lab.ctl("kv", "put", "a", "-", data=large, code=0)
    lab.ctl("kv", "expire", "ab", "--ttl", "200ms", code=0)
    for watcher in key, prefix:
        watcher.reaches({"a": large}, "a large value and an expiry arrive")
    prefix.process.send_signal(signal.SIGSTOP)
    lab.ctl("kv", "del", "a", code=0)
    lab.load((f"a{i:0100}", i) for i in range(5000))
    prefix.process.send_signal(signal.SIGCONT)
    prefix.reaches(lab.stored("a"), "a stopped watcher catches up")
    key.reaches({}, "the deletion arrives")
    until(lambda: lab.total("cairn_watch_gaps_total") > 0, 60, "the feed has overflowed")
    subprocess.run([os.path.join(lab.bin, "..", "tests", "smoke", "watch_api"),
                    ",".join("gw:" + e for e in lab.description()["gateway"])],
                   env=lab.env, check=True, timeout=200)


def filters(lab):
    lab.up("--shards", 4)
    lab.load([("a", 1), ("ab", 1)])
    gone = lab.ctl("kv", "watch", "none", "--deletions", "--count", 1, code=0)
    expect(gone.out == "del\tnone\n", f"an absent key: {gone}")
    plain, values = Watcher(lab, "a"), Watcher(lab, "--prefix", "a", "--new-values", "--changes")
    deletions = Watcher(lab, "a", "--deletions", "--count", 1)
    seen = 0
    for command, printed in (("expire a --ttl 1h", 0), ("put a 1", 0), ("put a 2", 1),
                             ("persist a", 0), ("put a 1", 1), ("del a", 1), ("put a 1", 1)):
        count, seen = len(plain.events()), seen + printed
        lab.ctl("kv", *command.split(), code=0)
        until(lambda: len(plain.events()) > count and len(values.events()) > seen, 60, command)
    expect([e.get("value") for e in values.events()[1:]] == ["2", "1", None, "1"], values.events())
    expect(deletions.process.wait(60) == 0 and
           deletions.events()[1:] == [{"event": "del", "key": "a"}], deletions.events())


def expect_total(values, what):
    total = sum(map(int, values))
    expect(total == ACCOUNTS * BALANCE, f"{what} has a total of {total}")


def snapshot(lab):
    found = lab.ctl("kv", "txn", "-", "-o", "json", "--timeout", "90s", code=0,
                    data="\n".join(f"get bank/{i}" for i in range(ACCOUNTS))).json()["results"]
    expect_total((r.get("value", 0) for r in found), "a snapshot")


def restore(lab, path, piped=False, force=False):
    if not force:
        lab.ctl("kv", "del", "--prefix", "bank/", "--yes", code=0)
    lab.ctl("backups", "restore", "-" if piped else path, *["--force"] * force, code=0, text=False,
            data=Path(path).read_bytes() if piped else None)
    accounts = lab.stored("bank/")
    expect_total(accounts.values(), f"{path} ({piped=}, {force=})")
    return accounts


def corrected_backup(records):
    return b"".join(backup_chunks(records))


def resumed_restore(lab):
    """A resumed restore does not succeed while a key has its value from before a transaction."""
    lab.up("--nodes", 1)
    data = corrected_backup([(b"a", b"100"), (b"b", b"130"), (b"c", b"1"), (b"a", b"90"),
                             (b"a", b""), (b"a", b"70"), (b"b", b""), (b"b", b"130"), (b"c", b"")])
    path = Path(lab.path("corrected"))
    path.write_bytes(data)
    for source in "-", path:
        lab.load([("a", 100), ("c", 1)])  # a client happens to write the uncorrected values
        done = lab.ctl("backups", "restore", source, "--missing", data=data, text=False, code=0)
        expect(lab.stored("") == {"a": "100", "b": "130", "c": "1"}, f"a live cluster: {done}")
        for key in "abc":
            lab.ctl("kv", "del", key, code=0)
        lab.ctl("backups", "restore", "-", data=corrected_backup([(b"a", b"100")])[:-1], text=False,
                code=1)
        done = lab.ctl("backups", "restore", source, "--missing", data=data, text=False, code=5)
        expect(lab.stored("")["a"] == "100", "--missing has overwritten a key")
        expect(b"'a'" in done.err and b"delete" not in done.err, f"the advice: {done}")
        lab.ctl("kv", "del", "a", code=0)
        lab.ctl("backups", "restore", source, "--missing", data=data, text=False, code=0)
        expect(lab.stored("") == {"a": "70", "b": "130"}, "no correction, or the marker remains")
    lab.ctl("kv", "put", "a", "100", code=0)
    lab.ctl("backups", "restore", "-", "--force", data=data, text=False, code=0)
    expect(lab.stored("") == {"a": "70", "b": "130"}, "--force has not corrected the key")
    for source in "-", path:
        lab.ctl("lab", "down", code=0)
        lab.up("--nodes", 1, "--for-backup", path)
        partial = corrected_backup([(b"a", b"100"), (b"c", b"1")])[:-1]
        failed = lab.ctl("backups", "restore", "-", data=partial, text=False, code=1)
        expect("2 keys restored" in str(failed.err), f"the truncated stream: {failed}")
        lab.ctl("backups", "restore", source, "--missing", data=data, text=False, code=5)
        lab.ctl("backups", "restore", source, "--force", data=data, text=False, code=0)
        expect(lab.stored("") == {"a": "70", "b": "130"}, "a closed cluster is not corrected")


def restore_without_marker(lab):
    """Neither a credential without .redis/ nor a full store keeps a restore from working."""
    lab.up("--nodes", 1, "--secure", "--keys", 2000)
    key, path = lab.path("data.key"), Path(lab.path("corrected"))
    lab.ctl("client", "add", "data", "--read", "", "--write", "", "--out", key, code=0)
    data = corrected_backup([(b".redis/messages", b"9"), (b"a", b"100"), (b"a", b""),
                             (b"a", b"70")])
    path.write_bytes(data)
    limited = {"env": {"CAIRN_KEY": key}, "text": False}
    partial = corrected_backup([(b"a", b"100")])[:-1]
    done = lab.ctl("backups", "restore", "-", data=partial, code=1, **limited)
    expect(b"cannot write the marker" in done.err, f"no warning: {done}")
    for source in "-", path:
        done = lab.ctl("backups", "restore", source, "--missing", data=data, code=5, **limited)
        expect(b"'a'" in done.err, f"the uncorrected key is not listed: {done}")
    lab.ctl("backups", "restore", path, "--force", code=0, **limited)
    expect(lab.stored("") == {"a": "70"}, "--force has not corrected the key")
    lab.ctl("kv", "put", "a", "100", code=0)
    full = lab.ctl("kv", "import", "-", data="".join(f"{i}\tv\n" for i in range(3000)))
    expect("NO_SPACE" in full.err, f"the store is not full: {full}")
    done = lab.ctl("backups", "restore", "-", "--force", data=corrected_backup([(b"a", b"70")]),
                   text=False,
                   code=0)
    expect(b"NO_SPACE" in done.err and lab.stored("a") == {"a": "70"}, f"a full store: {done}")


def disposable_keys(lab):
    """The gateways' own state is not in a backup, and does not keep a cluster from being empty."""
    lab.up("--nodes", 1)
    empty, path = lab.path("empty"), lab.path("one")
    lab.ctl("redis", "script", "load", "return 1", code=0)
    lab.load((".redis/" + name, 0) for name in
             ("sentinels", "messages/9", "subscribers/9", "turns/9", "restore/9"))
    expect("0 keys copied" in lab.ctl("backups", "export", empty, code=0).err,
           "the backup is not empty")
    lab.load([(".redis/3/a", 1)])
    expect("1 keys copied" in lab.ctl("backups", "export", path, code=0).err, "database 3 is data")
    expect("has 1 keys" in lab.ctl("backups", "restore", path, code=5).err,
           "the count of existing keys")
    lab.ctl("kv", "del", ".redis/3/a", code=0)
    lab.ctl("backups", "restore", path, code=0)
    lab.ctl("kv", "get", ".redis/3/a", code=0)


def concurrent_restore(lab):
    """Corrections keep a client's write of the uncorrected value."""
    chunks = backup_chunks([(b"a", b"1"), (b"b", b"1"), (b"c", b"1"), (b"d", b"1"), (b"a", b""),
                            (b"a", b"2"), (b"b", b""), (b"c", b""), (b"c", b"2"), (b"d", b"")])
    path = Path(lab.path("corrected"))
    path.write_bytes(b"".join(chunks))
    # The client writes d before the restore does, so the origin of its value is uncertain.
    for option, keys, code in ("--missing", "ab", 0), ("--missing", "abd", 5), ("--force", "ab", 0):
        lab.up("--nodes", 1, "--for-backup", path)
        lab.ctl("backups", "restore", "-", data=corrected_backup([(b"e", b"1")])[:-1], text=False,
                code=1)
        process = lab.spawn("backups", "restore", "-", option, stdin=subprocess.PIPE,
                            stderr=subprocess.PIPE)
        process.stdin.write(b"".join(chunks[:4]))
        process.stdin.flush()
        until(lambda: lab.members()[0]["keys"] == 5, 60, "three keys are restored")
        lab.ctl("cluster", "open", code=0)
        until(lambda: len(lab.stored("")) == 4, 60, "clients see the keys")
        lab.load((key, 1) for key in keys)
        report = process.communicate(b"".join(chunks[4:]), timeout=60)[1].decode()
        stored = lab.stored("")
        lab.ctl("kv", "get", MARKER, code=0 if code else 3)
        expect(stored == {"c": "2", "e": "1", **dict.fromkeys(keys, "1")}, f"{option}: {stored}")
        expect(process.returncode == code and ("'d'" in report) == bool(code), report)
        lab.ctl("lab", "down", code=0)


def bank(lab):
    def client():
        endpoints = ["gw:" + e for e in lab.description()["gateway"]]
        seed = next(seeds)
        lab.children.append(subprocess.Popen(
            [os.path.join(lab.bin, "..", "tests", "smoke", "bank"),
             ",".join(endpoints[seed % 3:] + endpoints[:seed % 3]), str(ACCOUNTS), str(seed)],
            env=lab.env))
        return lab.children[-1]

    def kill_client():
        expect(clients[0].poll() is None, "a client has failed")
        clients[0].kill()
        clients.pop(0).wait()

    lab.up("--shards", 4)
    lab.load((f"bank/{i}", BALANCE) for i in range(ACCOUNTS))
    watcher, seeds, files = Watcher(lab, "--prefix", "bank/"), itertools.count(), []
    clients = [client() for _ in range(4)]
    corrected = 0
    for turn, victim in enumerate([None, 0, 1, 2, "all"]):
        since = ["--since", files[-1]] if turn % 2 else []
        files.append(lab.path(f"{turn}.backup"))
        backup = lab.spawn("backups", "export", files[-1], "--rate", 600, *since,
                           stderr=subprocess.PIPE)
        size = watcher.path.stat().st_size
        until(lambda: watcher.path.stat().st_size > size + 10000, 90, "transfers commit")
        kill_client()
        clients.append(client())
        if victim is not None:
            lab.ctl("lab", "kill", victim, code=0)
            lab.ctl("lab", "start", code=0)
        snapshot(lab)
        report = backup.communicate(timeout=200)[1].decode()
        expect(backup.returncode == 0, report)
        corrected += "corrections" in report
        note(" ".join(report.split()))
        lab.serving(90)
    expect(corrected > 0, "no backup overlapped a transaction")
    while clients:
        kill_client()
    snapshot(lab)
    watcher.reaches(lab.stored("bank/"), "the watcher's copy equals the store")
    for turn, path in enumerate(files):
        accounts = restore(lab, path)
        if turn % 2 == 0:
            expect(restore(lab, path, piped=True, force=turn == 2) == accounts, "a pipe differs")
    watcher.reaches(accounts, "the watcher follows the restores")


def test(build, args):
    for part in args or ("commands", "filters", "resumed_restore", "restore_without_marker",
                         "disposable_keys", "concurrent_restore", "bank"):
        with WatchLab(build) as lab:
            globals()[part](lab)
            note(f"{part}: passed")


main(test)
