#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""backup.py BUILD_DIR [short | latency [MIB]]: a backup under load has every write that was
acknowledged before it began, even if a node fails. A restored cluster gives an identical export.
Truncated, damaged and interrupted backups are invalid. `short` ends after the first restore.
`latency 1000` measures write latency during a backup of 1 GB."""
import glob
import os
import signal
import subprocess
import sys
from pathlib import Path
from statistics import median


sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import ENGINE, expect, main, note, until, version
from harness.smoke.operations.remote import Remote

RECORDS = 30000
PAIRS, PAIRS_MAX = 5, 15
RATIO_MAX = 1.5
VERSIONS_SINCE = 1 << 40


def backup(lab, name, *args, code=0):
    return lab.ctl("backups", "export", lab.path(name), *args, code=code)


def export(lab):
    return sorted(lab.ctl("kv", "export", code=0).out.splitlines())


def recreate(lab, *args):
    """Create another, empty cluster."""
    lab.ctl("lab", "down", code=0)
    lab.up(*args)


def under_load(lab):
    """Returns what had been acknowledged when the full backup began."""
    with open(lab.path("records"), "w") as f:
        f.writelines(f"key{i}\t{i:0200}\n" for i in range(RECORDS))
    acked = lab.path("acked")
    load = lab.spawn("kv", "import", lab.path("records"), "--acked", acked, "--window", "64",
                     stdout=subprocess.DEVNULL)
    until(lambda: os.path.exists(acked) and os.path.getsize(acked) > 1000000, 60,
          "the import starts")
    with open(acked) as f:
        # Read the growing file in one call, or the rest of a partial line would look like a line.
        before = [line.rpartition("\t")[0] for line in f.read().split("\n")[:-1]]
    child = lab.spawn("backups", "export", lab.path("full"), "--rate", "2MiB")
    until(lambda: os.path.exists(lab.path("full.partial")) or child.poll() is not None, 30,
          "the backup starts")
    lab.ctl("lab", "kill", 1, code=0)
    expect(child.wait(100) == 0, "the backup failed when a node was killed")
    expect(load.wait(100) == 0, "the import failed")
    lab.ctl("lab", "start", 1, code=0)
    lab.serving()
    return before


def changes(lab):
    """Only what has changed is copied again."""
    for i in range(5):
        lab.ctl("kv", "del", f"key{i}", code=0)
    lab.ctl("kv", "put", "key9", "other", code=0)
    backup(lab, "second", "--since", lab.path("full"))
    lab.ctl("kv", "put", "new", "", code=0)
    lab.ctl("kv", "put", "key0", "back", code=0)
    err = backup(lab, "third", "--since", lab.path("second")).err
    expect(f"2 keys copied, {RECORDS - 5} unchanged, 0 deleted" in err, f"third: {err}")
    lab.error("CAIRN-0431", 5, "backups", "export", lab.path("full"))
    os.mkdir(lab.path("alone"))
    os.link(lab.path("third"), lab.path("alone", "third"))
    err = backup(lab, "fourth", "--since", lab.path("alone", "third")).err
    expect("not in the same directory" in err and "\n0 keys copied" in err,
           f"expected no copied keys, and a warning about the base: {err}")


def util(lab, *args):
    done = subprocess.run([os.path.join(lab.bin, "cairnutil"), *args], capture_output=True,
                          text=True, timeout=60, check=False)
    return done.returncode, done.stdout + done.stderr


def invalid_backups(lab):
    """An interrupted backup leaves no file, and an incomplete one restores nothing."""
    child = lab.spawn("backups", "export", lab.path("part"), "--rate", "100KiB",
                      stderr=subprocess.DEVNULL)
    until(lambda: os.path.exists(lab.path("part.partial")), 30, "the backup starts")
    child.send_signal(signal.SIGINT)
    expect(child.wait(30) == 1, f"an interrupted backup exited with {child.returncode}")
    expect(not [n for n in os.listdir(lab.tmp) if n.startswith("part")], "a partial file remains")
    with open(lab.path("full"), "rb") as f:
        intact = f.read()
    for name, data, word in (("cut", intact[:-1], "truncated"),
                             ("wrong", intact[:99999] + b"!" + intact[100000:], "damaged")):
        with open(lab.path(name), "wb") as f:
            f.write(data)
        code, text = util(lab, "verify", lab.path(name))
        expect(code == 1 and word in text, f"{name}: {code} {text}")
        lab.error("CAIRN-0433", 1, "backups", "restore", "--force", lab.path(name))
    os.mkdir(lab.path("series"))
    os.link(lab.path("full"), lab.path("series", "full"))
    with open(lab.path("second"), "rb") as f, open(lab.path("series", "second"), "wb") as cut:
        cut.write(f.read()[:-1])
    said = lab.error("CAIRN-0681", 1, "backups", "restore", "--force", lab.path("series")).err
    expect("series/full" in said, f"the error names the intact backup: {said}")
    code, text = util(lab, "join", lab.path("joined"), lab.path("series"))
    expect(code == 1 and "series/full" in text, f"join has ignored the newest backup: {text}")
    code, text = util(lab, "inspect", lab.path("second"))
    expect(code == 0 and "  deleted      key4\n" in text and "builds on" in text, text)


def restored(lab, before):
    wanted = export(lab)
    third = lab.path("third")
    recreate(lab)
    lab.error("CAIRN-0435", 2, "backups", "restore", lab.path("alone", "third"))
    err = lab.ctl("backups", "restore", lab.path("full"), code=0).err
    expect("warning: this cluster may reuse versions" in err, f"versions: {err}")
    expect(set(before) <= set(export(lab)), "the backup lacks a previously acknowledged write")
    lab.error("CAIRN-0434", 5, "backups", "restore", lab.path("full"))
    err = backup(lab, "foreign", "--since", lab.path("full")).err
    expect("taking a full backup" in err and " 0 unchanged" in err, f"another cluster: {err}")
    code, text = util(lab, "verify", "--restore", lab.path("full"), lab.path("foreign"))
    expect(code == 0, f"verify must accept the new cluster's backup as the newer one: {text}")
    recreate(lab, "--for-backup", third)
    err = lab.ctl("backups", "restore", third, code=0).err
    expect("warning" not in err, f"unexpected warning with --for-backup: {err}")
    expect(export(lab) == wanted, "the export differs after the restore")
    for key in ("key9", "never-there"):
        made = version(lab.ctl("kv", "put", key, "x", code=0).out.strip())[0]
        expect(made > VERSIONS_SINCE, f"the version does not exceed the old cluster's: {made}")
    lab.ctl("kv", "del", "never-there", code=0)


def over_ssh(lab):
    """Over SSH, a backup goes through standard output, and a single file can be restored."""
    wanted = export(lab)
    with open(lab.path("far"), "wb") as f:
        f.write(lab.there("backups", "export", "-", text=False, code=0).out)
    expect(util(lab, "verify", lab.path("far"))[0] == 0, "the remote backup is invalid")
    lab.error("CAIRN-0904", 2, "--host", "there", "backups", "export", lab.path("x"))
    recreate(lab)
    expect("warning" in lab.there("backups", "restore", lab.path("far"), code=0).err,
           "no warning about reused versions")
    recreate(lab, "--for-backup", lab.path("far"))
    lab.there("backups", "restore", lab.path("far"), code=0)
    expect(export(lab) == wanted, "the export differs after the remote restore")


def format_all(lab, *args):
    """All nodes lose their disks, and are reformatted with the same configuration."""
    for node in range(3):
        lab.ctl("lab", "kill", node, code=0)
    for node in range(3):
        home = os.path.join(lab.dir, f"node{node}")
        for log in glob.glob(os.path.join(home, "**", "stream-*"), recursive=True):
            os.remove(log)
        lab.ctl("cluster", "init", "--engine", ENGINE, "--config",
                os.path.join(home, "node.toml"), *args, code=0)
    lab.ctl("lab", "start", code=0)


def lost_again(lab, name):
    """The disks are lost again during a restore, which continues in the next cluster. That cluster
    is incomplete, so it stays closed to clients."""
    recreate(lab, "--for-backup", lab.path(name))
    child = lab.spawn("backups", "restore", lab.path(name), stderr=subprocess.PIPE, text=True)
    until(lambda: max(int(n["store"]["keys"]) for n in lab.nodes()) > 1000, 30,
          "the restore starts")
    format_all(lab, "--for-backup", lab.path(name))
    err = child.communicate(timeout=100)[1]
    expect(child.returncode == 1 and "has lost keys" in err, f"{child.returncode}: {err}")
    expect(lab.word() == "RECOVERING", f"a partly restored cluster must stay closed: {lab.word()}")
    lab.ctl("backups", "restore", lab.path(name), "--missing", code=0)
    text = util(lab, "inspect", lab.path(name))[1]
    expect(f"values       {len(export(lab))}," in text, f"keys of the backup are missing: {text}")


def same_id(lab):
    """Versions distinguish the backup's cluster from one recreated with the same ID."""
    recreate(lab)
    lab.ctl("kv", "put", "key", "1", code=0)
    lab.ctl("kv", "put", "key", "2", code=0)
    backup(lab, "same")
    lab.ctl("kv", "del", "key", code=0)
    err = lab.ctl("backups", "restore", lab.path("same"), code=0).err
    expect("warning" not in err, f"unexpected warning for the same cluster: {err}")
    format_all(lab)
    lab.serving()
    err = lab.ctl("backups", "restore", lab.path("same"), code=0).err
    expect("warning: this cluster may reuse versions" in err, f"recreated cluster: {err}")


def two_clusters(lab):
    """A restore writes to another cluster than the local one. The local cluster is unchanged, and
    the restore does not report that clients are admitted."""
    recreate(lab, "--for-backup", lab.path("far"))
    other = {"CAIRN_LAB_DIR": lab.path("other")}
    lab.ctl("lab", "up", "--nodes", 1, "--engine", ENGINE, "--for-backup", lab.path("foreign"),
            "--dir", lab.path("other"), code=0)
    endpoints = ",".join("gw:" + e for e in lab.description()["gateway"])
    try:
        err = lab.ctl("backups", "restore", lab.path("far"), "-e", endpoints, env=other, code=6).err
        expect("still closed to clients" in err, f"restore must report the closed cluster: {err}")
        local_id = lab.ctl("status", "-o", "json", env=other).json()["cluster"]["id"]
        expect(f"another cluster, {local_id}" in err, f"restore must name the local cluster: {err}")
        expect(lab.word() == "RECOVERING", f"the restored cluster must stay closed: {lab.word()}")
        lab.ctl("cluster", "open", code=0)
        word = lab.ctl("health", env=other).out.strip()
        expect(word == "RECOVERING", f"the local cluster must stay closed: {word}")
    finally:
        lab.ctl("lab", "down", "--dir", lab.path("other"), judge=False)


def other_engine(lab):
    """An operator who has lost all disks need not know the cluster's engine."""
    wanted = export(lab)
    backup(lab, "either")
    lab.ctl("lab", "down", code=0)
    lab.ctl("lab", "up", "--engine", "raft" if ENGINE == "hermes" else "hermes", "--for-backup",
            lab.path("either"), code=0)
    lab.ctl("backups", "restore", lab.path("either"), code=0)
    expect(wanted and export(lab) == wanted, "the export differs with the other engine")
    lab.histories.clear()  # they would be judged by the rules of the first engine


def latency(lab, mib):
    """Measure write p99 at half of the peak load, alternately with and without a backup."""
    def run(*args):
        return lab.bench("--keys", 1000, *args)

    with open(lab.path("large"), "w") as f:
        f.writelines(f"large{i}\t{i:0800}\n" for i in range(mib * 1280))
    lab.ctl("kv", "import", lab.path("large"), code=0, timeout=600)
    half = int(run("--closed")[0] / 2)
    ratios = []
    # Single pairs are noisy on a shared machine, so doubtful results get more samples.
    while len(ratios) < PAIRS or (len(ratios) < PAIRS_MAX and median(ratios) > RATIO_MAX):
        name = lab.path(f"b{len(ratios)}")
        baseline = run("--rate", half)[2]
        child = lab.spawn("backups", "export", name)
        until(lambda name=name: os.path.exists(name + ".partial"), 60, "the backup starts")
        ratios.append(run("--rate", half)[2] / baseline)
        expect(child.poll() is None, "the backup ended before the measurement did")
        child.send_signal(signal.SIGINT)
        child.wait(600)
    note(f"{ENGINE}: {half} writes per second; p99 with / without a backup: "
         + " ".join(f"{r:.2f}" for r in ratios))
    expect(median(ratios) <= RATIO_MAX, f"wanted at most {RATIO_MAX}")
    backup(lab, "whole")


def test(build, args):
    with Remote(build) as lab:
        if args[:1] == ["latency"]:
            mib = int(args[1]) if len(args) > 1 else 64
            lab.up("--keys", max(400000, mib * 3300), "--wal-bytes", f"{max(256, mib * 4)}MiB")
            latency(lab, mib)
            return
        lab.up()
        before = under_load(lab)
        for case in (changes, invalid_backups):
            note(case.__name__)
            case(lab)
        note("restored")
        restored(lab, before)
        if args == ["short"]:
            return
        over_ssh(lab)
        two_clusters(lab)
        same_id(lab)
        lost_again(lab, "full")
        other_engine(lab)


main(test)
