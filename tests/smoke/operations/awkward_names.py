#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""awkward_names.py BUILD_DIR: runs a lab, backups and a context in directories whose names mean
something in TOML, JSON, log fields, patterns, shells and rclone. Real parsers read the output."""
import os
import shlex
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until

NAME = "a\"b\\ c='[d]*$e\u201b\u2409"
SMALL = "--nodes", "1", "--links", "udp", "--wal-bytes", "16MiB", "--keys", "20000"


def configuration(lab):
    node = Path(lab.dir, "node0")
    settings = tomllib.loads((node / "node.toml").read_text())
    expect(settings["node"]["data"] == str(node / "data"), f"the data directory: {settings}")
    expect(os.path.dirname(settings["cluster"]["keys"]) == lab.dir, f"the key file: {settings}")
    shown = subprocess.run([f"{lab.bin}/cairnd", "-c", node / "node.toml", "--show-config"],
                           capture_output=True, text=True, check=True).stdout
    expect(tomllib.loads(shown)["node"]["data"] == str(node / "data"), shown)


def hint(lab):
    keys = Path(lab.path("keys " + NAME))
    settings = tomllib.loads(Path(lab.dir, "node0/node.toml").read_text())
    shutil.copy(settings["cluster"]["keys"], keys)
    keys.chmod(0o644)
    printed = lab.ctl("keys", "status", "--file", keys).err
    expect("fix: chmod" in printed, printed)
    subprocess.run(["sh", "-c", printed.partition("fix: ")[2].partition(";")[0]], check=True)
    expect(keys.stat().st_mode & 0o777 == 0o600, f"this fix has no effect: {printed}")


def log_fields(lab):
    lab.ctl("kv", "put", NAME[:-2], "1", code=0)
    lab.ctl("--host", "node", "kv", "del", NAME[:-2], code=0)
    lab.ctl("--host", "node", "kv", "put", "x" * 200, "1", code=0)
    lab.ctl("--host", "node", "kv", "del", "x" * 200, code=0)
    lab.ctl("redis", "--", "acl", "setuser", 'u"=count', "on", ">secret", code=0)
    lab.ctl("redis", "--", "auth", 'u"=count', "wrong")
    log = Path(lab.dir, "node0", "cairnd.log")
    until(lambda: "login_failed" in log.read_text(), 30, "the failed login is logged")
    records = []
    for line in log.read_text().splitlines():
        fields = [word.split("=", 1) for word in shlex.split(line)[4:]]
        expect(all(len(field) == 2 for field in fields) and len(dict(fields)) == len(fields), line)
        records.append(dict(fields))
    expect(any(r.get("text") == f"ops: kv del {NAME[:-2]}" for r in records), f"audit: {records}")
    expect(any(r.get("text", "").endswith("x [truncated]") for r in records), "a long command")
    expect(any(r.get("user") == 'u"=count' for r in records), f"failed login: {records}")


def backups(lab):
    destination = lab.path("backups " + NAME)
    os.mkdir(destination)
    lab.ctl("kv", "put", "kept", "1", code=0)
    lab.ctl("backups", "schedule", destination, "--continuous", "1s", code=0)
    lab.ctl("kv", "put", "later", "2", code=0)
    until(lambda: subprocess.run([f"{lab.bin}/cairnutil", "get", "later", destination], env=lab.env,
                                 capture_output=True, check=False).returncode == 0, 60, "a delta")
    lab.ctl("backups", "stop", code=0)
    lab.ctl("lab", "down", code=0)
    lab.up(*SMALL)
    lab.ctl("backups", "restore", destination, code=0)
    expect(lab.ctl("kv", "export", code=0).out == "kept\t1\nlater\t2\n", "the restored keys")
    lab.histories.clear()  # a history has no record of the restore
    others = [name for name in os.listdir(lab.tmp) if name.startswith("backups ")]
    expect(others == ["backups " + NAME], f"rclone has used other directories: {others}")


def context(lab):
    lab.ctl("context", "set", "awkward", "node", code=0)
    expect("awkward" in lab.ctl("context", "list", code=0).out, "the context is not listed")
    lab.ctl("context", "delete", "awkward", code=0)


def test(build, _):
    with Lab(build) as lab:
        for name in "line\nbreak", os.fsdecode(b"\xff"):
            result = lab.ctl("lab", "up", "--dir", lab.path(name), *SMALL, text=False, code=2)
            expect(b"CAIRN-0502" in result.err, result)
            expect(not os.path.exists(lab.path(name)), "a refused lab has left its directory")
        lab.dir = lab.path(NAME)
        ssh = Path(lab.path("ssh"))
        ssh.write_text(f"#!/bin/bash\nSSH_ORIGINAL_COMMAND=${{!#}} exec {shlex.quote(lab.ctl_path)}"
                       " remote --role operator --name ops\n")
        ssh.chmod(0o700)
        lab.env.update(CAIRN_LAB_DIR=lab.dir, CAIRN_CONFIG_DIR=lab.path("contexts " + NAME),
                       CAIRN_SSH=str(ssh), TMPDIR=lab.path("tmp " + NAME))
        os.mkdir(lab.env["TMPDIR"])
        lab.up("--secure", *SMALL)
        configuration(lab)
        hint(lab)
        log_fields(lab)
        context(lab)
        if shutil.which("rclone") and shutil.which("age"):
            backups(lab)
        else:
            note("skipped the backups, which need rclone and age")


main(test)
