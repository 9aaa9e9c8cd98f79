#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""cutover.py BUILD_DIR [PART...]: what `hosted create --from` checks and converts, with the newest
Redis as the source and Valkey on the node."""
import os
import pathlib
import random
import subprocess
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))
from moved import Queue, start
from rig import Client, Error, Lab, eventually, expect, free_port, labs, note

FUTURE_MS = 4000000000000


def create(source, *options):
    return ("hosted", "create", "jobs", "--port", free_port(), "--memory", "16MiB", "--force",
            "--from", source, *options)


def delete(lab):
    lab.ctl("hosted", "delete", "jobs", "--yes", code=0)


def settings(lab, source, where):
    def created(*options):
        done = lab.ctl(*create("unix://" + where, "-o", "json", *options), code=0)
        delete(lab)
        return done.json()["eviction"], done.json()["keyspace_events"], done.err

    expect("not copied" not in (said := created()[2]), said)
    source.says("OK", "CONFIG", "SET", "maxmemory", "1gb", "maxmemory-policy", "allkeys-lfu",
                "notify-keyspace-events", "Ex", "timeout", 300)
    source.says("OK", "ACL", "SETUSER", "shop")
    *options, said = created()
    expect(options == ["allkeys-lfu", "Ex"], f"{options}")
    expect(all(text in said for text in ("timeout '300'", "users", "maxmemory 1GiB")), said)
    said = lab.ctl("kv", "import", "unix://" + where, "--dry-run", code=1).err
    expect("allkeys-lfu" in said and "notify-keyspace-events" in said, said)
    source.says("OK", "ACL", "SETUSER", "default", "-config")
    *options, said = created("--eviction", "noeviction")
    expect(options == ["noeviction", ""] and "refuses CONFIG GET" in said, said)


def writers(lab, source, where):
    url, queue = "unix://" + where, Queue()
    queue.produce = queue.consume = lambda client: client.many([("INCR", "n"), ("WAIT", 9, 20)])
    keyboard, terminal = os.openpty()
    with queue.running(where):
        lab.error("CAIRN-0447", 8, *create(url))
        delete(lab)
        said = lab.error("CAIRN-0485", 1, *create(url, "--follow"), data="\n").err
        expect("still writing" in said, said)
        child = lab.spawn(*create(url, "--follow"), stdin=terminal, stderr=subprocess.PIPE,
                          text=True)
        expect(any("press Enter" in line for line in child.stderr), "a prompt")
        os.write(keyboard, b"\n")
        for wanted in "still writing", "press Enter":
            expect(any(wanted in line for line in child.stderr), f"it prints '{wanted}'")
    source.many([("SET", n, "expiry is no write", "PX", 100 * n) for n in range(1, 300)])
    os.write(keyboard, b"\n")
    expect(child.wait(120) == 0, child.stderr.read())
    expect(int(lab.ctl("redis", "--hosted", "jobs", "get", "n").out) == int(source("GET", "n")),
           "every write was copied")


def saving(lab, source, where):
    """A save resets the count of writes, and a ping that it outlasts advances the offset."""
    source.many([("SET", "n", 1), ("CONFIG", "SET", "repl-diskless-sync", "no")])
    source.says("OK", "CONFIG", "SET", "repl-ping-replica-period", 3600)
    lab.ctl(*create("unix://" + where), code=0)
    delete(lab)
    source.says("OK", "CONFIG", "SET", "repl-ping-replica-period", 1, "rdb-key-save-delay", 3000000)
    said = lab.error("CAIRN-0447", 8, *create("unix://" + where)).err
    expect("may have later writes" in said, said)
    delete(lab)
    lab.ctl(*create("unix://" + where, "--follow"), data="\n", code=0)


def slow_load(lab, source, where):
    """Only the temporary server has --databases among its arguments."""
    slow = pathlib.Path(lab.path("slow-server"))
    slow.write_text(f'#!/bin/sh\nserver={lab.program("valkey")}\n'
                    'case "$*" in *--databases*) ln -sf $server "$0"; sleep 7; esac\n'
                    'exec $server "$@"\n')
    slow.chmod(0o755)
    os.chmod(lab.tmp, 0o711)
    lab.set_hosted(0, server=slow)
    eventually(lambda: expect(lab.hosted_state(0)["server_program"] == str(slow), "a reload"))
    source.says("OK", "CONFIG", "SET", "repl-timeout", 3)
    lab.ctl(*create("unix://" + where, "--follow"), data="\n", code=0)
    expect(slow.is_symlink(), "the load was delayed")


def fill(source):
    """Writes every encoding. Returns the reads that show the data."""
    rng = random.Random(1)
    values = [sign * 3 ** n for n in range(0, 40, 2) for sign in (1, -1)] + [
        "", "ab" * 500, *map(rng.randbytes, (63, 64, 125, 126, 4095, 4096, 16377, 16378, 16379))]
    fields = range(len(values))
    reads = []
    source.says("OK", "CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
    for db, entries in (0, 512), (3, 0):
        source("SELECT", db)
        source("CONFIG", "SET", "hash-max-listpack-value", 20000, *(
            w for kind in ("hash", "zset") for w in (f"{kind}-max-listpack-entries", entries)))
        for field, value in enumerate(values):
            source.many([("HSET", 7, field, value), ("HSET", "h" * 99, field, value),
                         ("HSET", "plain", field, value), ("RPUSH", "list", value),
                         ("SADD", "set", value), ("SADD", "numbers", field), ("SADD", "few", "a"),
                         ("ZADD", "sorted", field, field), ("XADD", "stream", "*", field, value)])
        source.many([("XGROUP", "CREATE", "stream", "group", 0), ("PEXPIREAT", 7, FUTURE_MS),
                     ("XREADGROUP", "GROUP", "group", "worker", "COUNT", 3, "STREAMS", "stream",
                      ">"), ("XGROUP", "CREATE", "empty", "group", "$", "MKSTREAM"),
                     ("PEXPIREAT", "stream", FUTURE_MS), ("SET", "string", 1)])
        reads += [("SELECT", db), ("XRANGE", "stream", "-", "+"), ("XINFO", "GROUPS", "stream"),
                  ("XPENDING", "stream", "group"), ("LRANGE", "list", 0, -1), ("DBSIZE",),
                  *(("PEXPIRETIME", key) for key in source("KEYS", "*"))]
        for key in 7, "h" * 99:
            reads.append(("HMGET", key, *fields))
            if source.many([("HPEXPIREAT", key, FUTURE_MS + n, "FIELDS", 1, n)
                            for n in fields[::2]])[0] == [1]:
                reads.append(("HPEXPIRETIME", key, "FIELDS", len(fields), *fields))
    return reads


def conversion(lab, source, where):
    reads = fill(source)
    source.says("OK", "SAVE")
    with lab.create("jobs", "--memory", "16MiB", "--from", lab.path("source")).connect() as client:
        for read in reads:
            client.says(source(*read), *read)
    delete(lab)
    data = pathlib.Path(lab.path("source")).read_bytes()
    for damaged in data[:-20], data.replace(b"worker", b"walker"):
        pathlib.Path(lab.path("damaged")).write_bytes(damaged)
        lab.error("CAIRN-0448", 1, *create(lab.path("damaged")))
    for command in "ARSET odd 1 element", "XADD odd IDMP producer request * f v":
        if not isinstance(source(*command.split()), Error):
            said = lab.error("CAIRN-0448", 1, *create("unix://" + where)).err
            expect("the key 'odd'" in said, said)
            source("DEL", "odd")


def test(build, args):
    for part in args or ("settings", "writers", "saving", "slow_load", "conversion"):
        with Lab(build) as lab:
            lab.up("--nodes", 1, servers=["valkey"])
            # Valkey 9.1 cannot read every encoding of Redis 7.0.
            where = start(lab, lab.newest_redis(fallback="valkey"), "source")
            with Client(where) as source:
                globals()[part](lab, source, where)
            note(f"{part}: passed")


labs.main(test)
