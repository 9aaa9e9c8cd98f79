#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""continuous.py BUILD_DIR [CASE...]: snapshots, and a continuous backup through mistakes, node
failures, an outage of its destination and damaged files."""
import os
import re
import shutil
import signal
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from recorded import Lab, Load, audit, deltas, open_accounts, put, restores
from rig import Client, eventually, expect, labs, note, until

RESTORE = "backups", "restore"


def replace(lab, jobs, *arguments):
    owner = jobs.report(jobs.owner())
    said = lab.ctl(*RESTORE, *arguments, "--force", code=0).err
    jobs.await_takeover(owner.epoch)
    return said


def snapshot(lab, jobs, _):
    exports = Path(lab.path("exports"))
    exports.mkdir()
    load = Load(lab, jobs)
    until(lambda: lab.ctl("kv", "get", "announced").code == 0, 60, "the first job")
    note(lab.ctl("backups", "export", exports / "one", code=0).err.strip())
    load.stop()
    lab.ctl("kv", "put", "marker", "newer", code=0)
    lab.ctl(*RESTORE, exports, "--missing", "--force", code=0)
    expect(lab.ctl("kv", "get", "marker").out == "newer\n", "--missing keeps existing keys")
    lab.error("CAIRN-0680", 2, *RESTORE, exports, "--force", "--until", "1m")
    expect(f"{exports}/one" in lab.ctl("backups", "list", exports, code=0).out, "it is listed")
    replace(lab, jobs, exports)
    eventually(lambda: audit(lab, jobs))


def mistake(lab, jobs, far):
    load = Load(lab, jobs)
    lab.await_cut()
    before_ms = lab.await_cut()
    load.stop()
    for client in Client(lab.redis(0)), jobs.connect():
        with client:
            client.says("OK", "FLUSHALL")
    lab.await_cut()
    lab.error("CAIRN-0435", 2, *RESTORE, far, "--force")
    for text, code in ("soon", 2), ("2099-01-01", 2), ("2020-01-01", 3):
        lab.error("CAIRN-0680", code, *RESTORE, far, "--force", "--until", text)
    said = lab.ctl("backups", "verify", far, "--until", "now", code=0).err
    expect("but its full backup has" in said, said)
    lab.ctl("hosted", "export", "jobs", lab.path("rdb"), "--backup", far, "--until", before_ms,
            env={"CAIRN_REDIS_SERVER": lab.program("redis")}, code=0)
    expect(b"made" in Path(lab.path("rdb")).read_bytes(), "the export has the keys")
    replace(lab, jobs, far, "--hosted", "jobs", "--until", before_ms)
    with jobs.connect() as queue:
        expect(queue("GET", "made"), "the hosted database is restored")
    lab.ctl("kv", "get", "announced", code=3)
    said = replace(lab, jobs, far, "--until", before_ms)
    expect("using the state as of" in said, said)
    expect(eventually(lambda: audit(lab, jobs)) * 1000 <= before_ms, "no later write is restored")


def idle(lab, _, far):
    def uploads_nothing():
        before = deltas(far)
        for _ in range(3):
            lab.await_cut()
        expect(deltas(far) == before, "an idle cluster uploads nothing")

    eventually(uploads_nothing, 60)
    expect(re.search(r"backup lacks the last \d+ s", lab.ctl("status", "-o", "table").out),
           "the status shows the loss")


def node_failures(lab, _, far):
    def roles():
        return [r.get("role") for r in lab.recorders()]

    until(lambda: sorted(map(str, roles())) == ["active", "standby", "standby"], 60, "standbys")
    history, active = lab.recorders()[0]["history"], roles().index("active")
    lab.ctl("kv", "put", "marker", "unsent", code=0)
    lab.ctl("lab", "kill", active, code=0)
    after_ms = lab.await_cut()
    lab.ctl("lab", "start", active, code=0)
    lab.serving()
    lab.ctl("cluster", "restart", code=0, timeout=300)
    put(lab, "restarted")
    expect(lab.recorders()[0]["history"] == history, "the chain continues")
    restores(lab, far, "unsent", "--until", after_ms)


def outage(lab, _, far):
    far.rename(lab.path("unmounted"))
    lab.ctl("kv", "put", "marker", "first", code=0)
    until(lambda: lab.recorders() and "CAIRN-1160" in lab.ctl("health").err, 90, "the warning")
    expect(lab.metric("cairn_backup_loss_seconds") > 15, "the metric shows the loss")
    expect("does not exist" in lab.ctl("backups", "status", code=1).err, "the cause is reported")
    lab.ctl("kv", "put", "marker", "second", code=0)
    Path(lab.path("unmounted")).rename(far)
    lab.await_cut()
    restores(lab, far, "second")


def damage(lab, _, far):
    running_s = put(lab, "earlier") // 1000  # before the last state that stays restorable
    put(lab, "intact")
    count = len(deltas(far))
    put(lab, "damaged")
    put(lab, "stranded")
    lab.ctl("backups", "verify", code=0)
    copy = Path(shutil.copytree(far, lab.path("copy")))
    victim = deltas(copy)[count]
    data = victim.read_bytes()
    for harm in (lambda: victim.write_bytes(data[:-1] + bytes([data[-1] ^ 1])),
                 lambda: victim.write_bytes(data[:-1]), victim.unlink):
        harm()
        said = lab.error("CAIRN-0681", 1, "backups", "restore", copy, "--force").err
        restores(lab, copy, "intact", "--until", said.partition("--until ")[2].split()[0])
        lab.error("CAIRN-0681", 1, "backups", "verify", copy)
    periods = lab.ctl("backups", "list", copy, "-o", "json", code=0).json()["periods"]
    expect(periods[-1]["broken"], f"{periods}")

    stranger = time.strftime("cairn-%Y-%m-%dT%H%M%SZ-0000000000000001-9999keys-1bytes.age",
                             time.gmtime(running_s))
    (copy / stranger).write_text("x")
    lab.error("CAIRN-0435", 2, "backups", "verify", copy, "--until", "now")

    backups = set(far.glob("*.age"))
    deltas(far)[count].unlink()
    lab.schedule(far)  # makes the nodes check the destination now
    until(lambda: set(far.glob("*.age")) - backups, 150, "a new full backup")
    put(lab, "repaired")
    restores(lab, far, "repaired")


def retention(lab, _, far):
    put(lab, "old")
    oldest = deltas(far)[0]
    lab.schedule(far, "--every", "5s", "--keep", 2)
    until(lambda: put(lab, "recent") and not oldest.exists(), 120, "old deltas are deleted")
    lab.schedule(far, "--keep", 0, "--every", "24h")
    until(lambda: time.sleep(1) or "RUNNING" not in lab.ctl("backups", "status").out, 60, "no run")
    put(lab, "last")
    restores(lab, min(far.glob("*.age")), "last", "--until", "now")


def recorder_pids(lab):
    daemons = [lab.pid("cairnd", node) for node in range(3)]
    children = " ".join(Path(f"/proc/{pid}/task/{pid}/children").read_text() for pid in daemons)
    return [int(pid) for pid in children.split()
            if b"--record" in Path(f"/proc/{pid}/cmdline").read_bytes()]


def outrun(lab, _, far):
    """The writes overflow every recorder's feed, so a new history starts."""
    put(lab, "followed")
    history, pids = lab.recorders()[0]["history"], eventually(lambda: recorder_pids(lab))
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    lab.ctl("kv", "import", "-", data="".join(f"{i:0500}\tx\n" for i in range(10000)), code=0)
    lab.ctl("kv", "put", "marker", "outrun", code=0)
    until(lambda: lab.recorders() and "CAIRN-1160" in lab.ctl("health").err, 90, "the warning")
    between = int(time.time())
    for pid in pids:
        os.kill(pid, signal.SIGCONT)
    lab.await_cut()
    expect(lab.recorders()[0]["history"] != history, "the chain has ended")
    restores(lab, far, "outrun")
    expect("interrupted" in restores(lab, far, "followed", "--until", between), "the gap is named")


def large(lab, _, far):
    """A restore merges a chain of more than 64 MiB in several steps."""
    with Client(lab.redis(0)) as gateway:
        for turn in range(6):
            for key in range(16):
                gateway.says("OK", "SET", f"marker{key}", str(turn) * 900000)
            put(lab, turn)
        restores(lab, far, 5)
        expect(gateway("GET", "marker1") == b"5" * 900000, "the last value is restored")


def credentials(lab, _, far):
    lab.ctl("client", "add", "latecomer", "--read", "x", "--out", "-", code=0)

    def has_key_file():
        lab.await_cut()
        lab.tool("age", "-d", "-i", lab.env["CAIRN_BACKUP_KEY"], "-o", lab.path("plain"),
                 deltas(far)[-1])
        return b"latecomer" in Path(lab.path("plain")).read_bytes()

    until(has_key_file, 30, "a delta has the new key file")
    expect(lab.ctl("backups", "verify", "-o", "json", code=0).json()["settings"], "it is merged")


def test(build, names):
    with Lab(build) as lab:
        far = Path(lab.path("far"))
        far.mkdir()
        lab.up()
        jobs = lab.create("jobs", "--memory", "16MiB")
        open_accounts(lab)
        lab.schedule(far, "--continuous", "1s")
        put(lab, "start")
        put(lab, "again")
        for case in (snapshot, mistake, idle, credentials, outage, node_failures, damage, outrun,
                     large, retention):
            if case.__name__ in names or not names:
                note(case.__name__)
                case(lab, jobs, far)


labs.main(test)
