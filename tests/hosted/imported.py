#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""imported.py BUILD_DIR: `hosted create --from` loads every type from a file or a server, and
leaves nothing behind if the data is invalid or the command is interrupted."""
import os
import signal
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from rig import SERVER, Client, Lab, expect, free_port, labs, note, resp, until

LIBRARY = "#!lua name=shop\nredis.register_function('answer', function() return 42 end)"
WRITES = [("SET", "string", "value", "PXAT", 4000000000000), ("RPUSH", "list", "a", "b"),
          ("SADD", "set", 1, 2), ("ZADD", "sorted", 1, "a", 2, "b"), ("HSET", "hash", "f", "v"),
          ("XADD", "stream", "1-1", "f", "v"), ("XGROUP", "CREATE", "stream", "group", 0),
          ("XREADGROUP", "GROUP", "group", "worker", "STREAMS", "stream", ">"),
          ("PFADD", "counted", "a", "b"), ("FUNCTION", "LOAD", LIBRARY),
          ("SET", "large", os.urandom(3_000_000)), ("SELECT", 15), ("SET", "last", 1),
          ("SELECT", 0)]
READS = [("GET", "string"), ("PEXPIRETIME", "string"), ("LRANGE", "list", 0, -1),
         ("SMEMBERS", "set"), ("ZRANGE", "sorted", 0, -1, "WITHSCORES"), ("HGETALL", "hash"),
         ("XRANGE", "stream", "-", "+"), ("XPENDING", "stream", "group"), ("PFCOUNT", "counted"),
         ("FCALL", "answer", 0), ("GET", "large"), ("SELECT", 15), ("GET", "last"), ("SELECT", 0)]


def create(source):
    return "hosted", "create", "jobs", "--port", free_port(), "--memory", "16MiB", "--from", source


def expect_nothing(lab):
    for prefix in ".redis/hosted", ".redis/log/":
        keys = lab.ctl("kv", "list", prefix, code=0).out
        expect(keys in ("", ".redis/hosted/names\n"), f"keys remain: {keys}")


def loads(lab, source, wanted):
    jobs = lab.create("jobs", "--memory", "16MiB", "--from", source)
    for _ in range(2):
        with jobs.connect() as client:
            expect(client.many(READS) == wanted, f"the data from {source} differs")
        lab.ctl("hosted", "handover", "jobs", code=0)
        jobs.settle()
    lab.ctl("hosted", "delete", "jobs", "--yes", code=0)
    expect_nothing(lab)


def refusals(lab, source, url, file):
    with open(file, "rb") as f:
        data = f.read()
    at = len(data) // 2
    damaged = {"truncated": (data[:-1000], "CAIRN-0448"), "text": (b"key\tvalue\n", "CAIRN-0485"),
               "flipped": (data[:at] + bytes([data[at] ^ 1]) + data[at + 1:], "CAIRN-0448"),
               "newer": (b"REDIS0099" + data[9:], "CAIRN-0448"), "twice": (data * 2, "CAIRN-0448")}
    for name, (content, error) in damaged.items():
        with open(lab.path(name), "wb") as f:
            f.write(content)
        said = lab.ctl(*create(lab.path(name)))
        expect(said.code != 0 and error in said.err, said)
    lab.error("CAIRN-0485", 1, *create(lab.path("absent")))
    lab.error("CAIRN-0480", 2, *create(url + "?db=1"))
    source.many([("SELECT", 16), ("SET", "beyond", 1)])
    expect("database 16" in lab.error("CAIRN-0485", 5, *create(url)).err, "a high database")
    source.many([("FLUSHDB",), ("SELECT", 0), ("SET", "compressible", "x" * 20_000_000)])
    expect("exceeds --memory" in lab.error("CAIRN-0485", 5, *create(url)).err, "too much data")
    source.many([("DEL", "compressible"), ("ACL", "SETUSER", "default", "-sync")])
    expect("+sync" in lab.error("CAIRN-0485", 1, *create(url)).err, "SYNC is forbidden")
    source("ACL", "SETUSER", "default", "+sync")
    expect_nothing(lab)
    note("invalid sources")


def interrupt(lab, file, number):
    """Signals the command while it waits for the nodes to confirm the reservation."""
    for _ in range(10):
        child = lab.spawn(*create(file), "--force", stderr=subprocess.PIPE)
        lab.ctl("kv", "watch", ".redis/hosted", "--count", 1, code=0)
        child.send_signal(number)
        said = child.communicate(timeout=120)[1].decode()
        if lab.ctl("hosted", "handover", "jobs", "node9").err.count("CAIRN-0481"):
            return said
        lab.ctl("hosted", "delete", "jobs", "--yes", code=0)  # the signal came too late
    raise labs.Failed("the command always finished first")


def later_format(lab):
    """Valkey reads a list in the format of Redis 7.4, but not a hash whose fields have TTLs."""
    def write(kind):
        with open(lab.path("later"), "wb") as f:
            f.write(b"REDIS0012\xfe\x00" + kind + b"\x05queue\x02\x01a\x01b\xff" + bytes(8))
        return lab.path("later")

    expect("too old" in lab.error("CAIRN-0448", 1, *create(write(b"\x18"))).err, "an unknown type")
    with lab.create("jobs", "--memory", "16MiB", "--from", write(b"\x01")).connect() as client:
        client.says([b"a", b"b"], "LRANGE", "queue", 0, -1)


def test(build, _):
    with Lab(build) as lab:
        lab.up("--wal-bytes", "512MiB")
        where, file = lab.path("source.sock"), lab.path("dump.rdb")
        lab.children.append(subprocess.Popen(
            [lab.program(SERVER), "--port", "0", "--unixsocket", where, "--dir", lab.tmp,
             "--save", "", "--databases", "32", "--repl-diskless-sync-delay", "0",
             "--repl-ping-replica-period", "3600"],
            stdout=subprocess.DEVNULL))
        until(lambda: resp.answers(where, "PING") == "PONG", 30, "the source has started")
        with Client(where) as source:
            source.many(WRITES)
            wanted = source.many(READS)
            expect(not any(isinstance(reply, resp.Error) for reply in wanted), wanted[:10])
            source.says("OK", "SAVE")
            refusals(lab, source, "unix://" + where, file)
            for diskless in "yes", "no":
                source.says("OK", "CONFIG", "SET", "repl-diskless-sync", diskless)
                loads(lab, "unix://" + where, wanted)
            note("a running server")

        said = interrupt(lab, file, signal.SIGINT)
        expect("CAIRN-0425" in said, said)
        expect_nothing(lab)
        interrupt(lab, file, signal.SIGKILL)
        until(lambda: "CREATING" in lab.ctl("hosted", "list", code=0).out, 30, "the leftover")
        expect(all(node["hosted"][0]["pid"] == 0 for node in lab.nodes() if "hosted" in node),
               "an incomplete database runs")
        loads(lab, file, wanted)
        note("a file, after two interruptions")
        if SERVER == "valkey":
            later_format(lab)


labs.main(test)
