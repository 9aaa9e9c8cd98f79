#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""encrypted_backups.py BUILD_DIR: encrypted backups with age and rclone, the daemons that take them
on a schedule, and their alerts. tests/provision/first_year.py covers the commands that need SSH."""
import json
import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until
from harness.ports import free_port

RECORDS = "".join(f"key{i:04}\tconfidential{i}\n" for i in range(3000))
# Wraps rclone. A file in its directory makes every upload fail or hang.
RCLONE = """#!/bin/sh
case "$*" in *copyto*)
    [ ! -e "${0%/*}/fail" ] || { echo "Failed to copyto: quota exceeded" >&2; exit 1; }
    while [ -e "${0%/*}/hang" ]; do sleep 0.2; done
esac
exec REAL "$@"
"""


def output(lab, *command):
    return subprocess.run(command, env=lab.env, capture_output=True, check=True).stdout


def take(lab, destination, *options):
    done = lab.ctl("backups", "take", destination, "--config", f"{lab.dir}/node0/node.toml",
                   *options, code=0)
    return Path(done.out.strip())


def encryption(lab):
    backup = take(lab, lab.path("manual"))
    key = Path(lab.env["CAIRN_CONFIG_DIR"], "backup-key.txt")
    secret = re.search(r"secret (\w+)", lab.ctl("keys", "export", code=0).out)[1].encode()
    sealed, plain = backup.read_bytes(), output(lab, "age", "-d", "-i", key, backup)
    expect(key.stat().st_mode & 0o777 == 0o600, "the backup key is private")
    for text in b"confidential", secret:
        expect(text in plain and text not in sealed, f"{text} is encrypted")
    expect(output(lab, f"{lab.bin}/cairnutil", "get", "key0007", backup) == b"confidential7", "get")
    output(lab, f"{lab.bin}/cairnutil", "verify", backup)

    other, damaged = Path(lab.path("other.txt")), Path(lab.path("damaged"))
    restore = "backups", "restore", backup, "--missing"
    lab.error("CAIRN-0941", 1, *restore, env={"CAIRN_BACKUP_KEY": str(other)})
    other.write_bytes(output(lab, "age-keygen"))
    lab.error("CAIRN-0941", 1, *restore, env={"CAIRN_BACKUP_KEY": str(other)})
    lab.error("CAIRN-0433", 3, "backups", "restore", "monday-02:00")
    lab.ctl("kv", "del", "key0001", code=0)
    for data in sealed[:-1], sealed[:-20] + bytes([sealed[-20] ^ 1]) + sealed[-19:]:
        damaged.write_bytes(data)
        lab.error("CAIRN-0941", 1, "backups", "restore", damaged, "--missing")
    lab.ctl("kv", "get", "key0001", code=3)
    other.write_bytes(b"\xef\xbb\xbf" + key.read_bytes().replace(b"\n", b" \r\n"))
    lab.ctl(*restore, env={"CAIRN_BACKUP_KEY": str(other)}, code=0)
    expect(lab.ctl("kv", "count", ".redis/restore/", "-o", "json").json()["keys"] == 0,
           "the secrets are not restored as a key")
    lab.histories.clear()  # the restore has undone a deletion


def mistyped_key(lab):
    """Every key that age rejects for its checksum gets a warning, even if it still decrypts."""
    backup, copy = take(lab, lab.path("mistyped")), Path(lab.path("copy.txt"))
    key = Path(lab.env["CAIRN_CONFIG_DIR"], "backup-key.txt").read_text().split()[-1]

    def mistype(index):
        return key[:index] + ("P" if key[index] == "Q" else "Q") + key[index + 1:]

    for text, code in (key, 0), (mistype(73), 0), (key[:-1], 0), (key + "Q", 0), (mistype(30), 1):
        copy.write_text(text + "\n")
        oracle = subprocess.run(["age-keygen", "-y", copy], capture_output=True, check=False)
        done = lab.ctl("backups", "verify", backup, env={"CAIRN_BACKUP_KEY": str(copy)}, code=code)
        expect(("wrong checksum" in done.err) == (oracle.returncode != 0), f"{text}: {done.err}")


def schedule(lab, every_s):
    key = Path(lab.env["CAIRN_CONFIG_DIR"], "backup-key.txt")
    text = json.dumps({"destination": "far:cairn", "every_s": every_s, "keep": 2, "rate": 0,
                       "at_s": int(time.time()) % every_s, "requested_s": int(time.time()),
                       "rclone": f"[far]\ntype = alias\nremote = {lab.path('far')}\n",
                       "recipients": output(lab, "age-keygen", "-y", key).decode().split()})
    for node in range(3):
        Path(lab.path("next")).write_text(text)
        os.rename(lab.path("next"), f"{lab.dir}/node{node}/backups.json")


def states(lab):
    return [n["state"] for n in lab.ctl("backups", "status", "-o", "json").json()["nodes"]]


def scheduled(lab):
    far, tools = Path(lab.path("far", "cairn")), Path(lab.path("bin"))
    strangers = {"notes.txt", "cairn-2020-01-01T020000Z",
                 "cairn-2020-01-01T020000Z-0000000000000001-2000keys-1bytes.age"}

    def own():
        return sorted(set(os.listdir(far)) - strangers)

    far.mkdir(parents=True)
    for name in strangers:
        (far / name).write_text("x")
    lab.error("CAIRN-0943", 3, "backups", "status")
    schedule(lab, 86400)
    until(lambda: own() and states(lab) == ["OK"] * 3, 60, "the first backup")
    expect(len(own()) == 1, f"only one node takes it: {own()}")
    expect("alias" not in lab.ctl("api", "/v1/status", *lab.socket(0), code=0).out,
           "the status omits the configuration of rclone")

    first = own()[0]
    lab.ctl("lab", "kill", 0, code=0)
    schedule(lab, 4)
    until(lambda: first not in own() and len(own()) >= 2, 90, "the other nodes take over")
    expect(strangers <= set(os.listdir(far)), "other files are never deleted")
    lab.ctl("lab", "start", 0, code=0)

    for trouble, code in ("fail", "CAIRN-0198"), ("hang", "CAIRN-0199"):
        (tools / trouble).touch()
        until(lambda code=code: lab.metric(f'cairn_node_warning{{id="{code}"}}') == 1, 90, code)
        said = lab.error("CAIRN-0944", 1, "backups", "status").err
        expect(trouble == "hang" or "quota exceeded" in said, said)
        expect(len(own()) >= 2, "a failure deletes nothing")
        (tools / trouble).unlink()
        until(lambda: not re.search("CAIRN-019[89]", lab.ctl("health").err), 90, "the recovery")
    for node in range(3):
        os.unlink(f"{lab.dir}/node{node}/backups.json")
    until(lambda: states(lab) == ["NONE"] * 3, 30, "the schedule has ended")


def local_schedule(lab):
    """A container schedules its node at every start, which must not make another backup due."""
    config, destination = ("--config", f"{lab.dir}/node0/node.toml"), lab.path("local")
    key = Path(lab.env["CAIRN_CONFIG_DIR"], "backup-key.txt")
    recipient = "--recipient", output(lab, "age-keygen", "-y", key).decode().strip()
    stored = Path(lab.dir, "node0", "backups.json")
    os.mkdir(destination)
    lab.error("CAIRN-0943", 3, "backups", "take", *config)
    lab.error("CAIRN-0943", 2, "backups", "schedule", destination, *config)
    lab.error("CAIRN-0943", 2, "backups", "schedule", "relative", *config, *recipient)
    lab.error("CAIRN-0925", 1, "backups", "schedule", destination, "--config", lab.path("none"),
              *recipient)
    lab.ctl("backups", "schedule", destination, *config, *recipient, code=0)
    until(lambda: os.listdir(destination) and states(lab)[0] == "OK", 60, "the first backup")
    stored.write_text(json.dumps({**json.loads(stored.read_text()), "requested_s": 1}))
    lab.ctl("backups", "schedule", destination, *config, *recipient, "--keep", 3, code=0)
    expect(json.loads(stored.read_text())["requested_s"] == 1, "another backup is due")
    taken = Path(lab.ctl("backups", "take", *config, code=0).out.strip())
    expect(taken.name in os.listdir(destination), f"{taken} is at the schedule's destination")
    expect(str(taken) in lab.ctl("backups", "list", code=0).out, "list finds the destination")
    expect(str(taken) in lab.ctl("backups", "verify", code=0).err, "verify takes the newest")
    stored.unlink()


def new_key(lab, name):
    output(lab, "age-keygen", "-o", lab.path(name))
    return output(lab, "age-keygen", "-y", lab.path(name)).decode().strip()


def omitted_options(lab):
    config, destination = ("--config", f"{lab.dir}/node0/node.toml"), lab.path("local")
    stored, command = Path(lab.dir, "node0", "backups.json"), ("backups", "schedule", *config)
    first, second = new_key(lab, "first"), new_key(lab, "second")
    lab.error("CAIRN-0943", 2, *command, "--recipient", first)
    lab.ctl(*command, destination, "--recipient", first, "--recipient", second, "--keep", 30,
            "--every", "6h", "--at", "03:30", "--rate", 0, code=0)
    before = json.loads(stored.read_text())
    lab.ctl(*command, destination, code=0)
    expect("after 30h" in lab.ctl(*command, "--every", "1h", code=0).err, "the shorter retention")
    expect(json.loads(stored.read_text()) == {**before, "every_s": 3600}, stored.read_text())
    output(lab, "age", "-d", "-i", lab.path("second"), take(lab, destination))
    expect(f"warning: {first}" in lab.ctl(*command, "--remove-recipient", first, code=0).err, first)
    lab.error("CAIRN-0651", 3, *command, "--remove-recipient", first)
    lab.error("CAIRN-0651", 2, *command, "--remove-recipient", second)
    lab.error("CAIRN-0651", 2, *command, "--recipient", Path(lab.path("first")).read_text())
    stored.unlink()


def other_key(lab):
    """A timer without the right key must not replace the backups that the saved key decrypts."""
    before = os.listdir(lab.path("manual"))
    new_key(lab, "wrong")
    for key in "absent", "wrong":
        lab.error("CAIRN-0652", 5, "backups", "take", lab.path("manual"), "--keep", 1, "--config",
                  f"{lab.dir}/node0/node.toml", env={"CAIRN_BACKUP_KEY": lab.path(key)})
    expect(os.listdir(lab.path("manual")) == before, "the backups are unchanged")
    expect(not os.path.exists(lab.path("absent")), "no key was created")


def list_and_verify(lab):
    lab.env.update(RCLONE_CONFIG_NEAR_TYPE="alias", RCLONE_CONFIG_NEAR_REMOTE=lab.path("near"))
    lab.error("CAIRN-0433", 3, "backups", "list", "near:cairn")
    old, new = take(lab, "near:cairn"), take(lab, "near:cairn")
    os.truncate(lab.path("near", "cairn", old.name), 100)
    listed = lab.ctl("backups", "list", "near:cairn", "-o", "json", code=0).json()["backups"]
    expect([(b["path"], b["complete"]) for b in listed] == [(str(old), False), (str(new), True)],
           f"{listed}")
    found = lab.ctl("backups", "verify", "near:cairn", "-o", "json", code=0).json()
    expect(found["keys"] == RECORDS.count("\n") and found["settings"], f"{found}")
    lab.error("CAIRN-0941", 1, "backups", "verify", old)
    lab.error("CAIRN-0941", 1, "backups", "verify", new,
              env={"CAIRN_BACKUP_KEY": lab.path("wrong")})


def shared_destination(lab):
    """The first backup of a drill must not stand in for those of the live cluster."""
    own = take(lab, lab.path("shared"))
    drill = shutil.copy(own, own.with_name(re.sub(r"Z-\w+", "Z-" + "1" * 16, own.name)))
    own = own.rename(own.with_name("cairn-2020" + own.name[10:]))
    restore = "backups", "restore", "--force", "--dry-run"
    for options in (), ("--prefix", "key"):
        expect(str(own) in lab.error("CAIRN-0435", 2, *restore, own.parent, *options).err, "advice")
    lab.ctl(*restore, drill, code=0)
    own.unlink()
    lab.ctl(*restore, own.parent, code=0)


def sized_lab(lab):
    """The default lab cannot hold a hosted database."""
    lab.ctl("hosted", "create", "jobs", "--port", free_port(), "--memory", "32MiB", "--force",
            code=0)
    take(lab, lab.path("manual"), "--keep", 1)
    expect(len(os.listdir(lab.path("manual"))) == 1, "--keep has deleted the first backup")
    lab.ctl("lab", "down", code=0)
    lab.up("--nodes", 1, "--for-backup", lab.path("manual"))
    lab.ctl("backups", "restore", lab.path("manual"), code=0)
    expect(sorted(lab.ctl("kv", "export", "key", code=0).out.splitlines()) == RECORDS.splitlines(),
           "the data is back")
    lab.ctl("kv", "get", "key1", "--endpoints", lab.ctl("kv", "endpoints", code=0).out.strip(),
            code=4)  # other local users lack the credential
    until(lambda: lab.ctl("hosted", "status", "jobs").code == 0, 60, "the database serves")
    lab.histories.clear()


def test(build, _):
    expect(shutil.which("age") and shutil.which("rclone"), "age and rclone are installed")
    with Lab(build) as lab:
        wrapper = Path(lab.path("bin", "rclone"))
        wrapper.parent.mkdir()
        wrapper.write_text(RCLONE.replace("REAL", shutil.which("rclone")))
        wrapper.chmod(0o755)
        os.chmod(lab.tmp, 0o755)
        os.symlink(shutil.which("redis-check-rdb"), lab.path("bin", "redis-server"))
        lab.env.update(PATH=f"{wrapper.parent}:{os.environ['PATH']}",
                       CAIRN_CONFIG_DIR=lab.path("config"))
        lab.up("--secure", "--wal-bytes", "1GiB")
        lab.ctl("kv", "import", "-", data=RECORDS, code=0)
        for step in (encryption, scheduled, local_schedule, omitted_options, other_key,
                     mistyped_key, list_and_verify, shared_destination, sized_lab):
            step(lab)
            note(f"passed: {step.__name__}")


main(test)
