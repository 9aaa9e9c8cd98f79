#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""newest.py BUILD_DIR [PART...]: data that only recent Valkey and Redis releases can store survives
an import, the log and a snapshot. Without micromamba, the distribution's releases are tested."""
import signal
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from rig import Client, Error, Lab, expect, free_port, labs, note, resp, until

FUTURE_MS = 4000000000000
MESSAGE = "x" * 1000000
# Pairs of a write and the read that shows its effect. "KEY" is replaced with a key of their own.
CASES = [(f"SET KEY 1 PXAT {FUTURE_MS}", "PEXPIRETIME KEY"),
         (f"HSETEX KEY PXAT {FUTURE_MS} FIELDS 2 f v g w", "HPEXPIRETIME KEY FIELDS 2 f g"),
         ("XADD KEY IDMP producer request * f v", "XADD KEY IDMP producer request * f v"),
         ("VADD KEY VALUES 2 1 0 element", "VEMB KEY element"),
         ("ARSET KEY 1000 element", "ARGET KEY 1000")]


def write(client, prefix):
    """Returns the reads of the cases that the server supports, with their replies."""
    reads = {}
    for number, case in enumerate(CASES):
        command, read = (tuple(c.replace("KEY", f"{prefix}{number}").split()) for c in case)
        reply = client(*command)
        if isinstance(reply, Error):
            expect("unknown command" in reply or "Invalid stream ID" in reply, f"{case}: {reply}")
        else:
            reads[read] = client(*read)
            expect(not isinstance(reads[read], Error), f"{case}: {reads[read]}")
    return reads


def start_source(lab, program):
    where = lab.path("source.sock")
    lab.children.append(subprocess.Popen(
        [program, "--port", "0", "--unixsocket", where, "--dir", lab.tmp, "--save", "",
         "--repl-diskless-sync-delay", "0"], stdout=subprocess.DEVNULL))
    until(lambda: resp.answers(where, "PING") == "PONG", 30, "the source has started")
    return Client(where), "unix://" + where


def expect_after_restart(database, reads):
    old = database.signal(0, signal.SIGKILL)
    until(lambda: (r := database.report(0)) and r.pid != old and r.is_listening, 60, "a restart")
    with database.connect() as client:
        for read, wanted in reads.items():
            client.says(wanted, *read)


def round_trip(lab, program):
    lab.up("--nodes", 1, servers=[program])
    source, url = start_source(lab, program)
    with source:
        reads = write(source, "imported")
    database = lab.create("jobs", "--memory", "16MiB", "--from", url)
    with database.connect() as client:
        reads.update(write(client, "logged"))
    expect_after_restart(database, reads)
    with database.connect() as client:
        client.many([("PUBLISH", "nobody", MESSAGE)] * 11)
    until(lambda: database.report(0).snapshots, 60, "a snapshot is stored")
    expect_after_restart(database, reads)
    note(f"{database.report(0).server}: {' '.join(sorted({read[0] for read in reads}))}")


def valkey(lab):
    round_trip(lab, lab.program("valkey"))


def redis(lab):
    round_trip(lab, lab.newest_redis())


def conversion(lab):
    """Valkey converts its data for a server that lacks its format, as far as that is possible."""
    lab.up("--nodes", 1, servers=[lab.newest_redis()])
    create = "hosted", "create", "jobs", "--port", free_port(), "--memory", "16MiB", "--force"
    source, url = start_source(lab, lab.program("valkey"))
    with source:
        source.says("OK", "SET", "plain", 1)
        if source("HSETEX", "hash", "EX", 3600, "FIELDS", 1, "f", "v") == 1:
            said = lab.ctl(*create, "--from", url)
            expect(said.code != 0 and "needs a newer server" in said.err, said)
            source.says(1, "DEL", "hash")
    if lab.newest_redis() == lab.program("redis"):  # Redis 7.0 reads no file from Valkey
        lab.error("CAIRN-0448", 1, *create, "--from", url)
        return
    with lab.create("jobs", "--memory", "16MiB", "--from", url).connect() as client:
        client.says(b"1", "GET", "plain")


def early_hashes(lab):
    """The release candidates of Redis 7.4 wrote hashes with expiring fields as types 22 and 23."""
    lab.up("--nodes", 1, servers=[lab.program("valkey")])
    expiry = FUTURE_MS.to_bytes(8, "little")
    table = b"\x02\x81" + expiry[::-1] + b"\x01f\x01v" + b"\x00\x01g\x01w"
    entries = b"\x81f\x02\x81v\x02\xf4" + expiry + b"\x09" + b"\x81g\x02\x81w\x02\x00\x01"
    listpack = (len(entries) + 7).to_bytes(4, "little") + b"\x06\x00" + entries + b"\xff"
    path = Path(lab.path("early.rdb"))
    path.write_bytes(b"REDIS0012\xfe\x00\x16\x01a" + table + b"\x17\x01b" + bytes([len(listpack)]) +
                     listpack + b"\xff" + bytes(8))
    if b"v=9." not in subprocess.check_output([lab.program("valkey"), "--version"]):
        return
    with lab.create("jobs", "--memory", "16MiB", "--from", path).connect() as client:
        for key in "a", "b":
            client.says([b"v", b"w"], "HMGET", key, "f", "g")
            client.says([FUTURE_MS, -1], "HPEXPIRETIME", key, "FIELDS", 2, "f", "g")


def test(build, args):
    for part in args or ("valkey", "redis", "conversion", "early_hashes"):
        with Lab(build) as lab:
            globals()[part](lab)
            note(f"{part}: passed")


labs.main(test)
