#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""holding.py BUILD_DIR: every kind of output waits while the log's entries cannot be stored. Also
pops, WAIT, long scripts, slow clients and huge values."""
import contextlib
import re
import select
import socket
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.resp import encode
from proxy import Proxy
from rig import Client, Error, Lab, expect, labs, note, until

QUIET_S = 0.25


def send(client, *commands):
    client.socket.sendall(b"".join(encode(*c.split()) for c in commands))
    return client


def is_silent(client):
    return not select.select([client.socket], [], [], QUIET_S)[0]


def block(new, command):
    """Returns a client that is blocked in the command."""
    client, other = new(), new()
    before = int(other.info()["blocked_clients"])
    send(client, command)
    until(lambda: int(other.info()["blocked_clients"]) > before, 30, f"{command} blocks")
    return client


# Each case prepares, yields, writes during the stall, and yields the client and its replies.

def pipeline(new):
    client = new()
    yield
    yield send(client, "SET p 1", "INCR p", "GET p"), ["OK", 2, b"2"]


def transaction(new):
    client = new()
    client.many([("MULTI",), ("LPUSH", "t", "a"), ("SADD", "ts", "a")])
    yield
    yield send(client, "EXEC"), [[1, 1]]


def script(new):
    client = new()
    yield
    client.send("EVAL", "redis.call('SADD', 'e', 'x'); return redis.call('SPOP', 'e')", 0)
    yield client, [b"x"]


def woken_move(new):
    client = block(new, "BLMOVE from to LEFT LEFT 0")
    yield
    send(new(), "LPUSH from job")
    yield client, [b"job"]


def pop_after_a_write(new):
    client = new()
    yield
    yield send(client, "LPUSH own x", "BRPOP own 0"), [1, [b"own", b"x"]]


def woken_stream_read(new):
    new()("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
    client = block(new, "XREADGROUP GROUP g me BLOCK 0 STREAMS s >")
    yield
    send(new(), "XADD s 1-1 f v")
    yield client, [[[b"s", [[b"1-1", [b"f", b"v"]]]]]]


def subscriber(new):
    client = new()
    client("SUBSCRIBE", "news")
    yield
    send(new(), "MULTI", "SET result 1", "PUBLISH news done", "EXEC")
    yield client, [[b"message", b"news", b"done"]]


def invalidation(new):
    client = new()
    client.many([("HELLO", 3), ("CLIENT", "TRACKING", "ON"), ("GET", "tracked")])
    yield
    send(new(), "SET tracked 1")
    yield client, [[b"invalidate", [b"tracked"]]]


def read_after_a_silent_write(new):
    client = new()
    yield
    yield send(client, "CLIENT REPLY SKIP", "SET quiet 1", "GET quiet"), [b"1"]


def inline_write_and_quit(new):
    client = new()
    yield
    client.socket.sendall(b"SET q 1\r\nQUIT\r\n")
    yield client, ["OK", "OK"]


def half_closed(new):
    client = new()
    yield
    send(client, "INCR half").socket.shutdown(socket.SHUT_WR)
    yield client, [1]


def wait(new):
    client = new()
    yield
    yield send(client, "SET w 1", "WAIT 2 0"), ["OK", 0]  # this lab has no other node


def woken_pop(new):
    client = block(new, "BRPOP held 0")
    yield
    send(new(), "LPUSH held job")
    yield client, [[b"held", b"job"]]


def expect_held(case, new, proxy):
    steps = case(new)
    next(steps)
    with proxy.stall():
        client, replies = next(steps)
        proxy.await_entry()
        expect(is_silent(client), f"{case.__name__}: output left before it was durable")
    got = [client.read() for _ in replies]
    expect(got == replies, f"{case.__name__}: wanted {replies}, got {got}")


def expiry(new, proxy):
    """The deletion of an expired key is a write, which a read must not reveal early."""
    client = new()
    while True:
        expires = time.time() + 0.5
        client("SET", "timed", 1, "PXAT", int(expires * 1000))
        with proxy.stall():
            if time.time() < expires - 0.05:
                proxy.await_entry()
                expect(is_silent(send(client, "GET timed")), "an expiry was revealed early")
                break
    expect(client.read() is None, "the key has expired")


def concurrent_reads(new, proxy, database):
    clients = [new() for _ in range(8)]
    for client in clients:
        client.says(None, "GET", "shared")
    with proxy.stall():
        send(new(), "SET shared 1")
        proxy.await_entry()
        database.send_together(dict.fromkeys(clients, encode("GET", "shared")))
        expect(not select.select([client.socket for client in clients], [], [], QUIET_S)[0],
               "a multiplexed read revealed a write early")
    expect(all(client.read() == b"1" for client in clients), "the reads follow the write")


def early_pop(new, proxy):
    client = block(new, "BRPOP early 0")
    with proxy.stall():
        pusher = send(new(), "LPUSH early job")
        expect(client.read() == [b"early", b"job"], "the pop is delivered during the stall")
        expect(is_silent(pusher), "but the push is not acknowledged")
    expect(pusher.read() == 1, "until it is durable")
    block(new, "BRPOP abandoned 0").close()
    until(lambda: pusher.info()["blocked_clients"] == "0", 30, "a closed connection is unblocked")


def long_script(new, database):
    listener, runner = new(), new()
    listener("SUBSCRIBE", "progress")
    before = database.report(0)
    runner.send("EVAL", "while true do end", 0)
    until(lambda: "CAIRN-0185" in database.problem(0), 60, "the script is reported")
    other = new()
    other.says(Error("BUSY"), "GET", "p")
    other.says("OK", "SCRIPT", "KILL")
    expect("killed" in runner.read().lower(), "the script ends with an error")
    expect(database.report(0).pid == before.pid, "a long script causes no takeover")

    runner.send("EVAL", "redis.call('SET', 'unfinished', 1); "
                "redis.call('PUBLISH', 'progress', 'set'); while true do end", 0)
    until(lambda: isinstance(other("PING"), Error), 60, "the server is busy again")
    expect(is_silent(listener), "a message is held until its script's writes are durable")
    database.lab.ctl("hosted", "handover", database.name, "--force", code=0)
    until(lambda: (r := database.report(0)) and r.pid != before.pid, 60, "the host is replaced")
    with database.connect() as client:
        expect(client.many([("GET", "unfinished"), ("GET", "p")]) == [None, b"2"],
               "a handover discards an endless script's writes, and nothing else")


def peak_bytes(pid):
    with open(f"/proc/{pid}/status") as f:
        return int(f.read().split("VmHWM:")[1].split()[0]) << 10


def slow_clients_and_huge_values(database):
    value = bytes(range(256)) * 4096
    with database.connect() as client, database.connect() as slow:
        client("SET", "value", value)
        host = database.report(0).pid
        before = peak_bytes(host)
        slow.socket.sendall(encode("GET", "value") * 16)
        until(lambda: re.search(rb"omem=\d{8}", client("CLIENT", "LIST")), 30,
              "the replies wait in the server")
        expect(peak_bytes(host) - before < 8 << 20, "and not in the host")
        expect(all(slow.read() == value for _ in range(16)), "the slow client gets them all")

        with contextlib.suppress(ConnectionError):
            slow.socket.sendall(encode("GET", "value") * 500)
        until(lambda: client.info()["evicted_clients"] == "1", 30, "the server evicts the client")
        expect(slow.has_ended(), "and the host closes its connection")
        client.says("OK", "SET", "huge", value * 7)
        client.says(value * 7, "GET", "huge")


def test(build, _):
    with Lab(build) as lab, contextlib.ExitStack() as clients:
        lab.env["CAIRN_TRANSPORT"] = "udp"
        lab.up("--nodes", 1, "--wal-bytes", "1GiB")
        proxy = Proxy(lab.description()["gateway"][0])
        lab.configure([0], endpoints=f'"{proxy.endpoint}"')
        database = lab.create("jobs", "--memory", "30MiB")

        def new():
            return clients.enter_context(Client(database.address(0)))

        for case in (pipeline, transaction, script, woken_move, pop_after_a_write,
                     woken_stream_read, subscriber, invalidation, read_after_a_silent_write,
                     inline_write_and_quit, half_closed, wait):
            expect_held(case, new, proxy)
        expiry(new, proxy)
        concurrent_reads(new, proxy, database)
        early_pop(new, proxy)
        lab.ctl("hosted", "set", "jobs", "--pops", "held", "--memory", "32MiB", "--force", code=0)
        until(lambda: new().info()["maxmemory"] == str(32 << 20), 30, "the settings are applied")
        expect_held(woken_pop, new, proxy)
        note("all output was held")
        long_script(new, database)
        slow_clients_and_huge_values(database)


labs.main(test)
