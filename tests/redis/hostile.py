#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""hostile.py BUILD_DIR: clients that are wrong, silent, deaf or many. The gateway stays the same
process, its memory bounded, and one client that was there all the time is served."""
import random
import resource
import sys
import threading
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import lab as labs
from harness.lab import expect, note, until
from harness.resp import Client, Error, Lab, answers, dial, encode

MIB = 1 << 20
SILENT = 10000


def malformed(where):
    for query, said in [(b"*1\r\n$-5\r\n", "invalid bulk length"),
                        (b"*1\r\n$99999999999\r\n", "invalid bulk length"),
                        (b"*2\r\n$3\r\nget\r\n$17000000\r\n", "at most 16777216 bytes"),
                        (b"*99999999\r\n", "invalid multibulk length"),
                        (b"*1\r\n$2\r\nping\r\n", "bulk is longer"),
                        (b"get 'k\r\n", "unbalanced quotes"), (b"x" * 65536, "too big inline")]:
        with Client(where) as c:
            c.socket.sendall(b"ping\r\n" + query)
            expect(c.read() == "PONG" and said in c.read() and c.has_ended(), f"{query[:40]}")
    with Client(where) as c:
        c.socket.sendall(b"POST / HTTP/1.1\r\nHost: x\r\n\r\nset web 1\r\n")
        expect(c.has_ended() and answers(where, "exists", "web") == 0, "a web page has no say")
    rng = random.Random(1)
    for _ in range(200):
        with dial(where) as link:
            link.sendall(rng.choice([b"", b"*3\r\n$"]) + rng.randbytes(rng.randrange(300)))
    with Client(where) as c:
        for byte in encode("set", b"\r\n\0", b"\xff\r\n") + encode("get", b"\r\n\0"):
            c.socket.sendall(bytes([byte]))
        expect([c.read(), c.read()] == ["OK", b"\xff\r\n"], "a byte at a time")
        c.says(Error("ERR string exceeds"), "set", "k", bytes(8 * MIB))
        c.says("OK", "set", "big", bytes(MIB))
        c.says(Error("ERR the command was executed"), "mget", *["big"] * 100)
        c.says([], "keys", "*a" * 2000 + "b")


def silent(where, good):
    links = [dial(where) for _ in range(SILENT + 500)]
    expect(answers(where, "ping") == "PONG", "a newcomer is served")
    expect(SILENT - 10 <= int(good.info()["connected_clients"]) <= SILENT, "all places are taken")
    for link in links:
        link.close()
    until(lambda: good.info()["connected_clients"] == "1", 60, "they are gone")


def deaf(where, good):
    links = [dial(where) for _ in range(20)]
    for link in links:
        link.sendall(encode("get", "big") * 2000)
    before = int(good.info()["evicted_clients"])
    with Client(where) as subscriber:
        subscriber("subscribe", "c")
        subscriber.send("psubscribe", *("c" + "*" * n for n in range(1, 50)))
        while good("pubsub", "numsub", "c")[1]:
            good("publish", "c", bytes(MIB // 2))
    expect(int(good.info()["evicted_clients"]) > before, "those who have most are closed")
    for link in links:
        link.close()
    with Client(where) as reader:
        expect(reader.many([("get", "big")] * 60) == [bytes(MIB)] * 60, "who reads gets all")


def flood(where):
    with Client(where) as c:
        replies = c.many([("publish", "c", bytes(10000))] * 500)
        expect(replies == [0] * 500, "messages wait until the store has room for them")


def many(where):
    clients = [Client(where) for _ in range(3000)]
    for c in clients:
        c.send("incr", "many")
    expect(sorted(c.read() for c in clients) == list(range(1, 3001)), "each has its own number")
    for c in clients:
        c.close()


def passwords(where, good):
    good.says("OK", "acl", "setuser", "u", "on", ">right", "~*", "+@all")
    good.says("OK", "auth", "u", "right")
    good.says("OK", "acl", "setuser", "default", "off")
    with Client(where) as c:
        expect(all(r.startswith("WRONGPASS") for r in c.many([("auth", "u", "wrong")] * 10)), "no")
        expect(c.has_ended(), "after ten it is closed")
    with Client(where) as c:
        c.socket.sendall(b"*3\r\n$3\r\nset\r\n$1\r\nk\r\n$100000\r\n")
        expect("invalid bulk length" in c.read(), "strangers get little memory")


def test(build, _):
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(most, 2 * SILENT),) * 2)
    with Lab(build) as lab:
        lab.up_patient("--nodes", "1")
        where, pid, wrong, stops = lab.redis(0), lab.pid("cairn-redis", 0), [], threading.Event()
        with Client(where) as good:
            good.says("PONG", "ping")
            malformed(where)
            silent(where, good)
            with Client(where) as steady:
                def count():
                    for n in range(1, 1 << 30):
                        if (got := steady("incr", "steady")) != n:
                            wrong.append(got)
                        if stops.wait(0.01):
                            return wrong.append("stopped")

                thread = threading.Thread(target=count, daemon=True)
                thread.start()
                deaf(where, good)
                flood(where)
                many(where)
                stops.set()
                thread.join()
            passwords(where, good)
        expect(wrong == ["stopped"], f"the steady client: {wrong[:3]}")
        expect(lab.pid("cairn-redis", 0) == pid, "the gateway is the same process")
        with open(f"/proc/{pid}/status") as f:
            peak = int(f.read().split("VmHWM:")[1].split()[0]) // 1024
        note(f"the gateway took {peak} MiB at most")
        expect(peak < 512, "that is more than twice [redis] memory_bytes")


labs.main(test)
