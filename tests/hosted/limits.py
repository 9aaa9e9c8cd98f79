#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""limits.py BUILD_DIR [PART...]: an owner whose log is at its limit or does not commit, large
unread replies, lowered budgets, and restores and creations that meet other databases or commands.
"""
import contextlib
import os
import select
import signal
import socket
import struct
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.resp import answers, encode
from proxy import HEAD_UPDATES, SCANS, Proxy
from rig import Client, Error, Lab, expect, free_port, labs, note, until

MIB = 1 << 20
BUDGET, LOG_MIB = 16 * MIB, 20
# Messages enlarge the log but not the data.
PUBLISH = "for i = 1, ARGV[1] do redis.call('PUBLISH', 'nobody', string.rep('x', 2^20)) end"


def start(lab):
    lab.env["CAIRN_TRANSPORT"] = "udp"
    lab.up("--nodes", 1)
    proxy = Proxy(lab.description()["gateway"][0])
    lab.configure([0], endpoints=f'"{proxy.endpoint}"')
    return lab.create("jobs", "--memory", BUDGET), proxy


def is_answered(client):
    return bool(select.select([client.socket], [], [], 0)[0])


def await_throttling(database):
    """Waits in several steps, because one tick after a stall does not show that the host has seen
    the connections that were opened before the call."""
    for _ in range(4):
        wanted = database.report(0).throttled_ms + 150
        until(lambda ms=wanted: database.report(0).throttled_ms > ms, 60, "the owner is paused")


def pause(lab):
    """A sweep that never ends must not delay a new owner, but makes it pause at the log's limit."""
    database, proxy = start(lab)
    with database.connect() as client:
        client.says(3, "RPUSH", "queue", "a", "b", "c")
        for _ in range(LOG_MIB + 2):
            client("EVAL", PUBLISH, 0, 1)
    until(lambda: database.report(0).log_bytes < 10 * MIB, 60, "the log is trimmed")
    with proxy.stall(SCANS):
        old = database.signal(0, signal.SIGKILL)
        until(lambda: (r := database.report(0)) and r.pid != old and r.is_listening, 60, "restart")
        until(lambda: proxy.dropped, 60, "the new owner sweeps")
        with database.connect() as client:
            client.says(3, "LLEN", "queue")
            client.send("EVAL", PUBLISH, 0, LOG_MIB)
            client.read()
        await_throttling(database)
        for command in ("BRPOP", "queue", 1), ("RPOP", "queue"):
            with database.connect() as consumer:
                consumer.send(*command)
                await_throttling(database)
                expect(not is_answered(consumer), "commands wait")
        half_closed = database.connect()
        half_closed.socket.send(encode("INCR", "half"), socket.MSG_MORE)
        half_closed.socket.shutdown(socket.SHUT_WR)
        await_throttling(database)
        expect(not is_answered(half_closed), "a half-closed connection does not bypass the limit")
    with half_closed, database.connect() as client:
        expect(half_closed.read() == 1, "it is served after the pause")
        client.says([b"a", b"b", b"c"], "LRANGE", "queue", 0, -1)


def uncommitted(lab):
    """Consumers must not drain a queue while heartbeats succeed but entries do not."""
    database, proxy = start(lab)
    with database.connect() as consumer:
        consumer.says(500, "RPUSH", "queue", *range(500))
        with proxy.stall():
            for popped in range(1, 500):
                consumer.send("BLPOP", "queue", 0)
                if not select.select([consumer.socket], [], [], 2)[0]:
                    break
                consumer.read()
                time.sleep(0.02)  # the job's work
            expect(popped < 100, f"{popped} pops were delivered without a commit")
        expect(consumer.read() == [b"queue", b"%d" % (popped - 1)], "the next pop has waited")
        consumer.says(500 - popped, "LLEN", "queue")


def script(lab):
    database, _ = start(lab)
    with database.connect() as runner, database.connect() as other:
        runner.socket.sendall(encode("EVAL", PUBLISH, 0, LOG_MIB + 1) +
                              encode("EVAL", "while true do end", 0))
        until(lambda: "CAIRN-0185" in database.problem(0), 60, "the script is reported")
        await_throttling(database)
        other.says("OK", "SCRIPT", "KILL")
        other.says("OK", "SET", "after", 1)


def oversize(lab):
    """Scripts store more than the memory and the spill file can hold, and twice the log's limit."""
    database, _ = start(lab)
    with database.connect(timeout=300) as client:
        client.many([("SET", "value", os.urandom(MIB)), ("RPUSH", "queue", "job")])
        client("EVAL", "for i = 1, 400 do redis.call('COPY', 'value', i) end", 0)
        client("EVAL", PUBLISH, 0, 2 * LOG_MIB)
        client.says(1, "DEL", 1)
        until(lambda: "no snapshot can be stored" in database.problem(0), 60, "the report")
        client.says(Error("OOM"), "SET", "more", 1)
        client.says(Error("OOM"), "BLMOVE", "queue", "taken", "LEFT", "LEFT", 1)  # as documented
        client.says([b"queue", b"job"], "BLPOP", "queue", 1)
        client("EVAL", PUBLISH, 0, LOG_MIB // 4)
        until(lambda: "clients are waiting" in database.problem(0), 60, "the grace is spent")
    lab.ctl("hosted", "handover", "jobs", "--force", code=0)
    with database.connect(timeout=300) as client:
        client.says(399, "DEL", *range(2, 401))
        until(lambda: client("SET", "more", 1) == "OK", 120, "a snapshot ends the refusals")
        client.says(2, "DBSIZE")


def shrink(lab):
    """A snapshot that exceeds a new budget keeps its reserved space until it has been replaced."""
    def reserved():
        return struct.unpack_from("<Q", lab.ctl("kv", "get", ".redis/hosted", code=0,
                                                text=False).out)[0]

    lab.up("--nodes", 1, "--wal-bytes", "1GiB")
    database = lab.create("jobs", "--memory", 2 * BUDGET)
    with database.connect() as client:
        client("SET", 0, os.urandom(MIB))
        client("EVAL", "for i = 1, 20 do redis.call('COPY', 0, i) end", 0)
        client("EVAL", PUBLISH, 0, LOG_MIB)
        until(lambda: database.report(0).snapshot_bytes > BUDGET, 60, "a large snapshot")
        client.says(20, "DEL", *range(1, 21))
    lab.ctl("kv", "del", ".redis/hosted", code=0)
    until(lambda: not database.report(0), 60, "the log has lost its definition")
    said = lab.error("CAIRN-0483", 5, "hosted", "create", "jobs", "--port", database.port,
                     "--memory", BUDGET, "--force").err
    expect("earlier database" in said, said)
    database = lab.create("jobs", "--memory", 2 * BUDGET)
    until(lambda: lab.ctl("hosted", "status", "jobs", "-o", "json").json()["memory_bytes"] < BUDGET,
          60, "cairnd knows the usage")

    before, lower = reserved(), ("hosted", "set", "jobs", "--memory", BUDGET, "--force")
    host = database.signal(0, signal.SIGSTOP)
    try:
        lab.error("CAIRN-0486", 1, *lower, "--wait", "100ms")
    finally:
        os.kill(host, signal.SIGCONT)
    lab.ctl("hosted", "set", "jobs", "--pops", "held", code=0)
    expect(reserved() == before, "the space stays reserved")
    lab.ctl(*lower, "--wait", "1m", code=0)
    expect(reserved() < before, "the repeated command releases it")
    until(lambda: 0 < database.report(database.owner()).snapshot_bytes < 2 * MIB, 60, "a snapshot")
    lab.histories.clear()  # the history lacks the catalog writes of the hosted commands


def replies(lab):
    database, proxy = start(lab)
    job = os.urandom(3 * MIB)
    with database.connect() as client, Client(database.address(0)) as slow:
        # The kernel would otherwise enlarge the buffer, and take the replies from the server.
        slow.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 128 << 10)
        client.many([("RPUSH", "queue", job), ("RPUSH", "queue", job)])
        with proxy.stall():
            began = time.monotonic()
            slow.socket.sendall(encode("BRPOP", "queue", 0) * 2)
            proxy.await_entry()
            first_entry_s = time.monotonic() - began
        expect([slow.read(), slow.read()] == [[b"queue", job]] * 2, "both jobs arrive")
        expect(first_entry_s >= 0.4, "a pop was appended while its reply was being sent")

        client("SET", "value", job[:MIB])
        slow.socket.sendall(encode("GET", "value") * 12)
        until(lambda: b"cmd=get" in client("CLIENT", "LIST"), 60, "the replies are in the server")
        until(lambda: b"cmd=get" not in client("CLIENT", "LIST"), 60, "the client is disconnected")


def restore(lab):
    def create(name):
        database = lab.create(name, "--memory", BUDGET)
        with database.connect() as client:
            client.says("OK", "SET", "name", name)
        return database

    def expect_data(*databases):
        for database in databases:
            until(lambda d=database: answers(d.address(0), "GET", "name") == d.name.encode(), 60,
                  f"{database.name} serves its data")

    lab.up("--nodes", 1, "--wal-bytes", "1GiB")
    jobs = create("jobs")
    lab.ctl("backups", "export", lab.path("backup"), code=0)
    lab.ctl("hosted", "delete", "jobs", "--yes", code=0)
    small = create("small")
    for option in "--missing", "--force":
        lab.ctl("backups", "restore", lab.path("backup"), option, code=0)
        expect_data(jobs, small)
        listed = lab.ctl("hosted", "list", "-o", "json", code=0).json()["databases"]
        expect(sorted(d["name"] for d in listed) == ["jobs", "small"], listed)

    lab.ctl("hosted", "delete", "jobs", "--yes", code=0)
    lab.ctl("hosted", "set", "small", "--port", jobs.port, code=0)
    said = lab.error("CAIRN-0482", 5, "backups", "restore", lab.path("backup"), "--missing").err
    expect("hosted create jobs" in said, said)
    expect_data(lab.create("jobs", "--memory", BUDGET))


def overtaken(lab):
    """A deletion finishes before the creation has written the log."""
    lab.up("--nodes", 1)
    proxy = Proxy(lab.description()["gateway"][0])
    with proxy.stall(HEAD_UPDATES):
        lab.env["CAIRN_ENDPOINTS"] = proxy.endpoint
        create = lab.spawn("hosted", "create", "jobs", "--port", free_port(), "--memory", BUDGET,
                           "--force")
        del lab.env["CAIRN_ENDPOINTS"]
        until(lambda: proxy.dropped, 60, "the command claims the log")
        lab.ctl("hosted", "delete", "jobs", "--yes", code=0)
    expect(create.wait(120) == 5, "the creation fails")
    expect(lab.ctl("kv", "list", ".redis/log/", code=0).out == "", "and leaves no log")


def repeats(lab):
    """While nothing commits, consumers get only a limited number of jobs."""
    database, proxy = start(lab)
    with database.connect() as client:
        client("RPUSH", "queue", *range(5000))
        with proxy.stall():
            client.socket.settimeout(1)
            delivered = 0
            with contextlib.suppress(socket.timeout):
                while client("BLPOP", "queue", 0):
                    delivered += 1
    expect(0 < delivered <= 256 + 2, f"a takeover would deliver {delivered} jobs again")


def options(lab):
    """Notifications wait for their writes, and a policy evicts keys instead of refusing data."""
    database, proxy = start(lab)
    for option in ("--eviction", "lru"), ("--keyspace-events", "x"), ("--keyspace-events", "KQ"):
        lab.error("CAIRN-0480", 2, "hosted", "set", "jobs", *option)
    shown = lab.ctl("hosted", "set", "jobs", "--keyspace-events", "$E", "--eviction", "allkeys-lru",
                    "-o", "json", code=0).json()
    expect((shown["eviction"], shown["keyspace_events"]) == ("allkeys-lru", "E$"), f"{shown}")
    with database.connect() as client, database.connect() as subscriber:
        until(lambda: client("CONFIG", "GET", "maxmemory-policy")[1] == b"allkeys-lru", 30,
              "the policy")
        subscriber("SUBSCRIBE", "__keyevent@0__:set")
        with proxy.stall():
            client.send("SET", "key", 1)
            proxy.await_entry()
            until(lambda: proxy.dropped > 3, 30, "the host repeats the entry")
            expect(not is_answered(subscriber), "the notification waits for the write")
        expect(client.read() == "OK" and subscriber.read()[2] == b"key", "both arrive")
        reply = client("WAITAOF", 1, 0, 0)
        expect(reply == [1, 0] or "unknown command" in reply, f"WAITAOF: {reply}")
        client.socket.sendall(b"WAITAOF 0 1 0\r\n")  # the host cannot rewrite an inline command
        reply = client.read()
        expect(reply == [0, 1] or "unknown command" in reply, f"inline WAITAOF: {reply}")
        for number in range(300):
            client.says("OK", "SET", number, "x" * 100000)
        expect(0 < client("DBSIZE") < 170 and not database.problem(0), database.problem(0))


def test(build, args):
    for part in args or ("pause", "uncommitted", "script", "oversize", "shrink", "replies",
                         "restore", "overtaken", "repeats", "options"):
        with Lab(build) as lab:
            globals()[part](lab)
            note(f"{part}: passed")


labs.main(test)
