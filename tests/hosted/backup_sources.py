#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""backup_sources.py BUILD_DIR [CASE...]: a schedule in a lab, and which files a restore chooses."""
import shutil
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from recorded import Lab, put, restores
from rig import Client, expect, labs, note, until


def second_lab(lab):
    other = Lab(Path(lab.bin).parent)
    other.env["CAIRN_CONFIG_DIR"] = lab.env["CAIRN_CONFIG_DIR"]
    return other


def rehearsal(lab, far):
    """The restored lab also lacks the keys of a lease that ended between two deltas."""
    lease = lab.ctl("lease", "grant", "8s", code=0).out.strip()
    lab.ctl("kv", "put", "leased", "x", "--lease", lease, code=0)
    until(lambda: time.sleep(0.5) or lab.ctl("kv", "get", "leased").code == 3, 60, "the lease ends")
    before_ms = put(lab, "right")
    put(lab, "wrong")
    with second_lab(lab) as drill:
        drill.up("--nodes", 1, "--for-backup", far, "--until", before_ms)
        drill.ctl("backups", "restore", far, "--until", before_ms, code=0)
        drill.ctl("kv", "get", "leased", code=3)
        expect(drill.ctl("kv", "get", "marker").out == "right\n", "the earlier state")
        for command in "schedule", "take":
            drill.error("CAIRN-0943", 5, "backups", command, far, "--keep", 1)
        drill.error("CAIRN-0943", 5, "backups", "take", far, "--keep", 1,
                    "--config", Path(drill.dir, "node0/node.toml"))
        drill.ctl("backups", "take", drill.path("own"), code=0)


def damaged_base(lab, far):
    lab.ctl("backups", "take", code=0)
    put(lab, "bridged")
    copy = Path(shutil.copytree(far, lab.path("copy")))
    newest = max(copy.glob("*.age"))
    newest.write_bytes(newest.read_bytes()[:-16] + bytes(16))
    expect("is unreadable" in restores(lab, copy, "bridged"), "the damage is reported")
    lab.error("CAIRN-0681", 1, "backups", "verify", copy)


def manual_retention(lab, far):
    """Manual backups do not shorten the period that the schedule promises."""
    before = set(far.glob("*.age"))
    lab.ctl("backups", "take", far, "--keep", 1, code=0)
    Path(lab.path("alias")).symlink_to(far)
    lab.ctl("backups", "take", lab.path("alias"), "--keep", 1, code=0)
    lab.ctl("backups", "schedule", "--keep", 0, code=0)
    lab.ctl("backups", "take", far, "--keep", 1, code=0)
    expect(before < set(far.glob("*.age")), "the earlier backups remain")
    put(lab, "continued")
    restores(lab, far, "continued")


def corrections(lab, _):
    """The count in a backup's name, on which retention relies, has a corrected key once."""
    lab.ctl("kv", "import", "-", data="".join(f"k{i}\t{i:01000}\n" for i in range(2000)), code=0)
    lab.ctl("backups", "take", lab.path("counted"), code=0)
    backup = lab.spawn("backups", "take", lab.path("counted"), "--rate", "500KiB")
    with Client(lab.redis(0)) as gateway:
        for key in range(30):
            gateway.says("OK", "SET", f"k{key}", "changed")
            time.sleep(0.15)
    expect(backup.wait(60) == 0, "the backup succeeds")
    idle, busy = lab.ctl("backups", "list", lab.path("counted"), "-o", "json").json()["backups"]
    expect(idle["keys"] == busy["keys"], f"{idle} {busy}")


def unmounted(lab, _):
    """A directory that disappears just before an upload is not created again."""
    share, wrapper = Path(lab.path("share")), Path(lab.path("rclone"))
    share.mkdir()
    # The first listing looks for the backup key, and the second precedes the upload.
    wrapper.write_text(f'#!/bin/sh\n{shutil.which("rclone")} "$@" || exit\n'
                       f'mkdir {share}.listed || mv {share} {share}.gone\n')
    wrapper.chmod(0o755)
    lab.error("CAIRN-0940", 1, "backups", "take", share,
              env={"PATH": f"{lab.tmp}:{lab.env['PATH']}"})
    expect(not share.exists(), "nothing is written to the local disk")


def second_cluster(lab, far):
    alone_ms, own = put(lab, "alone"), min(far.glob("*.age"))
    with second_lab(lab) as other:
        other.up("--nodes", 1, "--no-auth")
        other.ctl("backups", "schedule", far, "--continuous", "1s", "--keep", 1, code=0)
        put(other, "foreign")
    shared_ms = put(lab, "shared")
    for _ in range(2):  # the newest full backup is the other cluster's, and then this one's
        lab.error("CAIRN-0435", 2, "backups", "verify", far, "--until", "now")
        lab.ctl("backups", "verify", code=0)
        restores(lab, far, "alone", "--until", alone_ms)
        restores(lab, own, "shared", "--until", shared_ms)
        lab.ctl("backups", "take", code=0)


def slow_run(lab, far):
    """A new rate ends a run that would take an hour."""
    lab.error("CAIRN-0944", 7, "backups", "schedule", far, "--rate", "1KiB", "--wait", "5s")
    lab.ctl("backups", "schedule", far, "--rate", 0, "--wait", "90s", code=0)


def no_quorum(lab, _):
    for node in 1, 2:
        lab.ctl("lab", "kill", node, code=0)
    until(lambda: "PAUSED" in lab.ctl("backups", "status").out, 60, "the backups pause")
    lab.error("CAIRN-0944", 1, "backups", "status")
    lab.ctl("lab", "start", code=0)
    lab.serving()


def node_down(lab, far):
    lab.ctl("lab", "kill", 0, code=0)
    lab.await_word("DEGRADED")
    for _ in range(2):
        lab.ctl("backups", "schedule", far, "--keep", 9, "--context", "lab", code=0)
    lab.ctl("backups", "stop", "--dir", lab.dir, code=0)
    lab.ctl("lab", "start", 0, code=0)
    until(lambda: lab.ctl("backups", "status").code == 3, 60, "no node has a schedule")


def test(build, names):
    with Lab(build) as lab:
        far = Path(lab.path("far"))
        far.mkdir()
        lab.up()
        lab.ctl("backups", "schedule", far, "--continuous", "1s", code=0)
        for case in (rehearsal, damaged_base, manual_retention, corrections, unmounted,
                     second_cluster, slow_run, no_quorum, node_down):
            if case.__name__ in names or not names:
                note(case.__name__)
                case(lab, far)


labs.main(test)
