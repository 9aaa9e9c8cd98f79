#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""mistakes.py BUILD_DIR [PART...]: routine operations catch an operator's mistakes."""
import contextlib
import pathlib
import re
import signal
import subprocess
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, until
from remote import play_parts


def pids(lab):
    return [lab.pid("cairn-dataplane", node) for node in range(3)]


@contextlib.contextmanager
def edited(lab, nodes, start, line):
    """Temporarily replace the configuration line with this start."""
    paths = [pathlib.Path(lab.dir, f"node{node}", "node.toml") for node in nodes]
    texts = {path: path.read_text() for path in paths}
    for path, text in texts.items():
        path.write_text(re.sub(f"(?m)^{re.escape(start)}.*", line, text))
    yield
    for path, text in texts.items():
        path.write_text(text)


def bad_configuration(lab):
    lab.ctl("kv", "import", "-", "--retry", data="".join(f"k{i}\tv\n" for i in range(3000)), code=0)
    lab.serving()
    before = pids(lab)
    for start, line, reason in (("keys_max", "key_max = 9000", "key_max"),
                                ("keys_max", "keys_max = 2000", "but the data needs"),
                                ("data =", f'data = "{lab.dir}"', "contains no log"),
                                ("device", 'device = "af_packet:absent0"', "absent0")):
        with edited(lab, [2], start, line):
            expect(reason in lab.error("CAIRN-0619", 5, "cluster", "restart").err, reason)
            expect(reason in lab.ctl("node", "restart", 2, code=1).err, reason)
    expect(pids(lab) == before, "no node was stopped")
    until(lambda: len(re.findall(r" OK +[1-9]\d% ", lab.ctl(
        "status", "--wide", "-o", "table", *lab.socket(0)).out)) == 3, 30,
        "status shows all memory use")


def two_restarts(lab):
    lab.serving()
    first = lab.spawn("cluster", "restart", stderr=subprocess.PIPE, text=True)
    expect("restarting" in first.stderr.readline(), "the first restart begins")
    first.send_signal(signal.SIGSTOP)
    expect("another rolling" in lab.error("CAIRN-0619", 5, "cluster", "restart").err, "locked")
    first.terminate()
    first.send_signal(signal.SIGCONT)
    expect(first.wait() == -signal.SIGTERM, "the signal ends the first restart")
    lab.ctl("node", "lock", 2, "--owner", 7, code=0)  # so the lock has been released
    lab.serving()
    lab.error("CAIRN-0307", 5, "node", "restart", 2)
    lab.error("CAIRN-0619", 5, "cluster", "restart")
    lab.ctl("node", "lock", 2, "--owner", 7, "--release", code=0)
    lab.serving()
    lab.ctl("cluster", "restart", code=0)


def ttls(lab):
    lab.ctl("kv", "put", "timedplain", "x", code=0)
    expect("TTL" not in lab.ctl("kv", "export", "timed", code=0).err, "no TTLs, no warning")
    for size in 1, 20000:
        lab.ctl("kv", "put", f"timed{size}", "x" * size, "--ttl", "1h", code=0)
    expect("omits TTLs, so 2 of" in lab.ctl("kv", "export", "timed", code=1).err, "export fails")
    expect(lab.ctl("kv", "export", "timed", "--drop-ttl", code=0).out.count("\n") == 3, "accepted")


def users(lab):
    def acl(*words):
        until(lambda: lab.ctl("redis", "--", "acl", *words).code == 0, 30, f"ACL {words}")

    def named(option):
        done = lab.ctl("backups", "restore", option, lab.path("backup"), code=0)
        return re.findall(r"Redis user '(\w+)'", done.err)

    acl("setuser", "shop", "on", ">secret")
    lab.ctl("backups", "export", lab.path("backup"), code=0)
    expect(named("--missing") == [], "identical users need no warning")
    acl("deluser", "shop")
    acl("setuser", "admin", "on", ">other")
    expect(named("--missing") == ["shop"], "the omitted user is named")
    expect(named("--force") == ["admin"], "the removed user is named")


def backup_age(lab):
    expect(lab.ctl("backups", "export", lab.path("absent", "file")).code != 0, "the backup fails")
    expect(lab.metric("cairn_backup_age_seconds") is None, "a failed backup does not count")
    lab.ctl("backups", "export", lab.path("first"), code=0)
    lab.ctl("lab", "kill", 0, "--only", "daemon", code=0)
    lab.ctl("lab", "start", 0, code=0)
    expect(lab.metric("cairn_backup_age_seconds") < 300, "the age survives a restart of cairnd")


def shrunk(lab):
    lab.ctl("lab", "kill", 2, code=0)
    lab.ctl("node", "remove", 2, "--yes", code=0)
    lab.await_word("HEALTHY", seconds=60)
    expect("CAIRN-0148" not in lab.ctl("health").err, "two replicas remain")
    lab.ctl("node", "remove", 1, "--yes", "--force", code=0)
    until(lambda: "CAIRN-0148" in lab.ctl("health").err and
          lab.metric("cairn_cluster_single_replica") == 1, 30, "one replica is reported")


def test(build, args):
    with Lab(build) as lab:
        lab.up("--keys", 20000, "--wal-bytes", "32MiB")
        play_parts(lab, args, (backup_age, ttls, users, bad_configuration, two_restarts, shrunk))


main(test)
