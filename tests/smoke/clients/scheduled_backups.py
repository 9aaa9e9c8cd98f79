#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""scheduled_backups.py BUILD_DIR: nightly backups into one directory, concurrent backups, backups
during an outage, and a restore while clients are writing."""
import json
import os
import re
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until

NIGHTS = 3
RECORDS = 3000
TIMEOUT = "--timeout", "300ms"


def util(lab, *args, code=0):
    done = subprocess.run([os.path.join(lab.bin, "cairnutil"), *args], capture_output=True,
                          text=True, timeout=60, check=False)
    expect(done.returncode == code, f"cairnutil {args}: {done}")
    return done.stdout + done.stderr


def fill(lab):
    with open(lab.path("records"), "w") as f:
        f.writelines(f"key{i}\t{i:0200}\n" for i in range(RECORDS))
    lab.ctl("kv", "import", lab.path("records"), code=0)


def wanted():
    return sorted(f"key{i}\t{i:0200}" for i in range(RECORDS))


def stop_cluster(lab, child=None):
    """Stop the cluster for longer than the request timeout. A running command must resume. If
    `child` is None, a backup starts during the outage and must wait."""
    lab.ctl("lab", "kill", "all", code=0)
    child = child or lab.spawn("backups", "export", lab.path("late"), *TIMEOUT)
    lab.error("CAIRN-0430", 6, "kv", "count", *TIMEOUT)
    lab.error("CAIRN-0430", 6, "kv", "count", *TIMEOUT)
    expect(child.poll() is None, "the command ended during the outage")
    lab.ctl("lab", "start", "all", code=0)
    expect(child.wait(100) == 0, "the command failed after the outage")


def outage(lab):
    child = lab.spawn("backups", "export", lab.path("long"), "--rate", "200KiB", *TIMEOUT)
    until(lambda: os.path.exists(lab.path("long.partial")), 30, "the backup starts")
    stop_cluster(lab, child)
    # Keys are scanned again, because the node has changed.
    text = util(lab, "verify", "--restore", "-o", "json", lab.path("long"))
    expect(json.loads(text)["values"] >= RECORDS, f"the backup lacks values: {text}")
    # A slow reader prolongs the command.
    with open(lab.path("text"), "wb") as f:
        child = lab.spawn("kv", "export", "key", "--window", "1", *TIMEOUT,
                          stdout=subprocess.PIPE)
        f.write(child.stdout.read(1000))
        lab.ctl("lab", "kill", "all", code=0)
        lab.error("CAIRN-0430", 6, "kv", "count", *TIMEOUT)
        lab.ctl("lab", "start", "all", code=0)
        f.write(child.stdout.read())
    expect(child.wait(100) == 0, "the export failed after the outage")
    with open(lab.path("text")) as f:
        expect(sorted(set(f.read().splitlines())) == wanted(), "the export is incomplete")
    stop_cluster(lab)


def outage_of_scan(lab):
    """The outage starts during a scan for keys, not during the read of a value."""
    lab.ctl("kv", "import", "-", data="".join(f"more{i}\t\n" for i in range(20000)), code=0)
    lab.ctl("backups", "export", lab.path("more"), code=0)
    for command in (("backups", "export", "-", "--since", lab.path("more")),
                    ("kv", "export", "more", "--window", 1024)):
        with open(lab.path("said"), "w+") as errors, ThreadPoolExecutor(1) as pool:
            child = lab.spawn(*command, *TIMEOUT, stdout=subprocess.PIPE, stderr=errors)
            child.stdout.read(1000)  # it cannot end before the rest is read
            lab.ctl("lab", "kill", "all", code=0)
            pool.submit(child.stdout.read)
            lab.error("CAIRN-0430", 6, "kv", "count", "--timeout", "2s")
            lab.ctl("lab", "start", "all", code=0)
            code = child.wait(100)
            errors.seek(0)
            expect(code == 0, f"{command} failed after the outage: {code} {errors.read()}")
    lab.ctl("kv", "del", "--prefix", "more", "--yes", code=0)


def export_times_out(lab):
    """An export that ends because no node responds never reports success."""
    child = lab.spawn("kv", "export", "key", "--window", "2", "--patience", "10s", *TIMEOUT,
                      stdout=subprocess.PIPE)
    child.stdout.read(1000)
    lab.ctl("lab", "kill", "all", code=0)
    text = child.stdout.read().decode()
    expect(len(text.splitlines()) < RECORDS - 100, "the export ended before the outage")
    expect(child.wait(100) in (1, 6), f"the incomplete export exited with {child.returncode}")
    lab.ctl("lab", "start", "all", code=0)


def name_conflict(lab):
    """Two backups compete for one name, and then another file takes the name during a backup."""
    path = lab.path("name")
    child = lab.spawn("backups", "export", path, "--rate", "500KiB")
    until(lambda: os.path.exists(path + ".partial"), 30, "the backup starts")
    lab.error("CAIRN-0431", 5, "backups", "export", path)
    with open(path, "w") as f:
        f.write("theirs")
    expect(child.wait(60) == 5, "the backup must report that its name is taken")
    with open(path) as f:
        expect(f.read() == "theirs", "the backup overwrote another file")
    util(lab, "verify", path + ".1")
    expect(not os.path.exists(path + ".partial"), "the partial file remains")


def nights(lab):
    """Each backup is incremental to the previous one."""
    directory, since = lab.path("nights"), ()
    os.mkdir(directory)
    for night in range(1, NIGHTS + 1):
        path = os.path.join(directory, str(night))
        lab.ctl("kv", "put", "night", night, code=0)
        result = lab.ctl("backups", "export", path, *since, code=0)
        expect((night == 1) == (" 0 unchanged" in result.err), str(result))
        since = "--since", path
    text = util(lab, "verify", "--restore", directory)
    expect(f"restores {RECORDS + 1} values" in text, text)
    os.mkdir(lab.path("alone"))
    util(lab, "join", lab.path("alone", "joined"), path)
    text = util(lab, "verify", "--restore", lab.path("alone", "joined"))
    expect(f"restores {RECORDS + 1} values" in text, f"the merged backup is incomplete: {text}")
    return directory


def damaged(lab, directory):
    """A damaged chain fails verification. Returns a new full backup."""
    with open(os.path.join(directory, sorted(os.listdir(directory))[-2]), "r+b") as f:
        f.seek(200)
        f.write(b"damaged")
    util(lab, "verify", "--restore", directory, code=1)
    newest = os.path.join(directory, "full")
    lab.ctl("backups", "export", newest, code=0)
    return newest


def restore_with_writers(lab, directory, newest):
    """Clients are admitted before the restore ends. Their acknowledged writes are kept."""
    lab.ctl("lab", "down", code=0)
    lab.up("--nodes", 1, "--for-backup", directory)
    with open(newest, "rb") as f:
        data = f.read()
    child = lab.spawn("backups", "restore", "-", "--missing", stdin=subprocess.PIPE,
                      stderr=subprocess.PIPE)
    child.stdin.write(data[:1000])
    child.stdin.flush()
    lab.ctl("cluster", "open", code=0)
    lab.ctl("kv", "put", "key7", "new", code=0)
    lab.ctl("kv", "put", "key8", "new", code=0)
    err = child.communicate(data[1000:], timeout=100)[1].decode()
    expect(child.returncode == 0 and "2 keys have a newer" in err, err)
    expect(lab.ctl("kv", "get", "key7", code=0).out == "new\n", "restore overwrote a newer value")
    lab.ctl("kv", "del", "key9", code=0)
    lab.error("CAIRN-0434", 5, "backups", "restore", directory)
    err = lab.ctl("backups", "restore", directory, "--missing", code=0).err
    expect("1 keys restored" in err, err)
    expect(lab.ctl("kv", "get", "key7", code=0).out == "new\n", "--missing overwrote a key")
    lab.ctl("backups", "restore", directory, "--force", code=0)
    text = lab.ctl("kv", "export", "key", code=0).out
    expect(sorted(text.splitlines()) == wanted(), "--force did not restore the original values")
    lab.histories.clear()  # they lack the restore's writes


def half_forced(lab, data):
    """Start a forced restore with half of its input. Return the process and the last key."""
    first, *_, last = (f"key{int(n[:-200])}" for n in re.findall(rb"key(\d{201,})", data))
    lab.ctl("kv", "put", first, "wrong", code=0)
    child = lab.spawn("backups", "restore", "-", "--force", stdin=subprocess.PIPE,
                      stderr=subprocess.PIPE)
    child.stdin.write(data[:len(data) // 2])
    child.stdin.flush()
    until(lambda: lab.ctl("kv", "get", first).out != "wrong\n", 30, "the restore starts")
    return child, last


def forced(lab, newest):
    """--force overwrites only the versions that existed at its start. A signal ends it while its
    input is idle, and it reports how to continue."""
    with open(newest, "rb") as f:
        data = f.read()
    child, last = half_forced(lab, data)
    lab.ctl("kv", "put", last, "new", code=0)
    err = child.communicate(data[len(data) // 2:], timeout=100)[1].decode()
    expect(child.returncode == 0 and "1 keys have a newer" in err, err)
    expect(lab.ctl("kv", "get", last, code=0).out == "new\n", "restore overwrote a newer value")
    child, _ = half_forced(lab, data)
    child.terminate()
    expect(child.wait(30) == -signal.SIGTERM, f"expected death by SIGTERM: {child.returncode}")
    err = child.communicate()[1].decode()
    expect("keys restored" in err and "CAIRN-0425" in err and "again with --force" in err, err)
    lab.ctl("backups", "restore", newest, "--force", "--window", 1024, code=0)
    lab.histories.clear()


def too_large(lab):
    """A new cluster with smaller logs takes all but what is too large for it."""
    lab.ctl("kv", "put", "large", "-", data="x" * 900000, code=0)
    lab.ctl("backups", "export", lab.path("large"), code=0)
    lab.ctl("lab", "down", code=0)
    lab.up("--nodes", 1, "--wal-bytes", "8MiB", "--keys", 20000)
    err = lab.error("CAIRN-0436", 1, "backups", "restore", lab.path("large")).err
    expect("'large': the value (900000 bytes)" in err, f"the error omits the key: {err}")
    text = lab.ctl("kv", "export", "key", code=0).out
    expect(sorted(text.splitlines()) == wanted(), "the other keys were not restored")
    lab.histories.clear()


def test(build, _):
    with Lab(build) as lab:
        lab.up("--nodes", 1)
        fill(lab)
        for case in (outage, outage_of_scan, export_times_out, name_conflict):
            note(case.__name__)
            case(lab)
        note("nights")
        directory = nights(lab)
        note("restore with writers")
        newest = damaged(lab, directory)
        restore_with_writers(lab, directory, newest)
        forced(lab, newest)
        too_large(lab)


main(test)
