#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""lease_library.py BUILD_DIR [PART...]: the leases and locks of libcairn, through lease_api.c."""
import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until


def endpoints(lab):
    return ",".join("gw:" + e for e in lab.description()["gateway"])


def run(lab, part, **env):
    program = os.path.join(lab.bin, "..", "tests", "smoke", "lease_api")
    return subprocess.run([program, endpoints(lab), part], env=dict(lab.env, **env), check=True,
                          timeout=300, stdout=subprocess.PIPE, text=True).stdout


def total(lab, name):
    sockets = lab.description()["control"]
    lines = "".join(lab.ctl("metrics", "--socket", s).out for s in sockets).splitlines()
    return sum(int(line.split()[1]) for line in lines if line.startswith(name + " "))


def basics(lab):
    lab.up("--shards", 4, "--workers", 2, "--keys", 20000)
    run(lab, "basics")
    until(lambda: total(lab, "cairn_leases_expired_total") > 0, 60, "an expiry is counted")
    expect(total(lab, "cairn_leases_revoked_total") > 0, "revocations are counted")


def example(lab):
    lab.up()
    program = os.path.join(lab.bin, "..", "dataplane", "client", "cairn-example-election")

    def start(*args):
        lab.children.append(subprocess.Popen([program, endpoints(lab), *args], env=lab.env,
                                             stdout=subprocess.PIPE, text=True))
        return lab.children[-1]

    first = start("a")
    token = int(first.stdout.readline().split()[-1])
    until(lambda: total(lab, "cairn_leases") == 1, 60, "the lease is counted")
    second = start("b", "1")
    first.kill()
    expect(int(second.stdout.readline().split()[-1]) > token, "the token increases")
    expect(second.wait(60) == 0, "the second leader resigns")


def full(lab):
    lab.up("--shards", 4, "--keys", 5000)
    run(lab, "full")


def permissions(lab):
    lab.up("--secure")
    keys = {"CAIRN_KEY": lab.path("all.key"), "SHOP_KEY": lab.path("shop.key")}
    for name, prefix, key in ("all", "", keys["CAIRN_KEY"]), ("shop", "shop/", keys["SHOP_KEY"]):
        lab.ctl("client", "add", name, "--read", prefix, "--write", prefix, "--out", key, code=0)
    run(lab, "permissions", **keys)


def restore(lab):
    backup = lab.path("backup")
    lab.up("--shards", 4)
    token = int(run(lab, "before_backup"))
    lab.ctl("backups", "export", backup, code=0)
    for piped in False, True:
        lab.ctl("lab", "down", code=0)
        lab.up("--for-backup", backup)
        with open(backup, "rb") as source:
            lab.ctl("backups", "restore", "-" if piped else backup, code=0, text=False,
                    data=source.read() if piped else None)
        expect(int(run(lab, "after_restore")) > token, "tokens increase across a restore")


def test(build, names):
    for part in basics, example, full, permissions, restore:
        if not names or part.__name__ in names:
            with Lab(build) as lab:
                part(lab)
            note(part.__name__)


if __name__ == "__main__":
    main(test)
