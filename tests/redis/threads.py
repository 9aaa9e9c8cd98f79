#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""threads.py BUILD_DIR [PART...]: a gateway with several threads behaves as one server."""
import contextlib
import pathlib
import re
import sys
from concurrent.futures import ThreadPoolExecutor


sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))
from harness import lab as labs
from harness.lab import expect, until
from harness.resp import Client, Lab, answers, encode
from harness.smoke.operations.remote import play_parts

THREADS, CLIENTS = 4, 8


@contextlib.contextmanager
def connected(lab):
    """Yield as many clients as the gateway allows, two on each thread."""
    until(lambda: b"connected_clients:1\r" in answers(lab.operator(0), "info"), 60, "no clients")
    with contextlib.ExitStack() as stack:
        clients = []
        for _ in range(CLIENTS):
            clients.append(stack.enter_context(Client(lab.redis(0))))
            clients[-1].says("PONG", "ping")
        yield clients


def administration(lab):
    with connected(lab) as clients:
        ids = [c("client", "id") for c in clients]
        clients[1].many([("config", "set", "save", "9 9"), ("config", "resetstat")])
        for c in clients:
            listed = [int(n) for n in re.findall(rb"(?m)^id=(\d+)", c("client", "list"))]
            expect(sorted(listed) == sorted(set(ids)), f"CLIENT LIST: {listed}, not {ids}")
            c.says([b"save", b"9 9"], "config", "get", "save")
            c.says(None, "get", "absent")
        with Client(lab.redis(0)) as extra:
            expect("max number of clients" in extra.read(), "the limit covers all threads")
        info = clients[2].info()
        expect(info["keyspace_misses"] == info["connected_clients"] == str(CLIENTS), f"{info}")
        until(lambda: lab.metric('cairn_redis_lookups_total{result="miss"}') == CLIENTS and
              lab.metric("cairn_redis_connections") == CLIENTS, 60, "the metrics agree")
        clients.pop().says(CLIENTS - 1, "client", "kill", "type", "normal")
        expect(all(c.has_ended() for c in clients), "CLIENT KILL reaches every thread")


def messages(lab):
    with connected(lab) as (publisher, *subscribers):
        for c in subscribers:
            c.says([b"subscribe", b"c", 1], "subscribe", "c")
        expect(publisher.info()["pubsub_channels"] == "1", "the channel counts once")
        for n in range(5):
            publisher.says(len(subscribers), "publish", "c", n)
        for c in subscribers:
            expect([int(c.read()[2]) for _ in range(5)] == list(range(5)), "messages in order")


def contention(lab):
    """Administrative commands pause threads that are in the middle of their own."""
    def work(c):
        return [c.many([("append", "log", "x"), ("info",), ("client", "list")])[0]
                for _ in range(50)]

    with connected(lab) as clients, ThreadPoolExecutor(CLIENTS) as pool:
        lengths = [n for part in pool.map(work, clients) for n in part]
        expect(sorted(lengths) == list(range(1, 50 * CLIENTS + 1)), "each APPEND runs once")


def transactions(lab):
    def work(c):
        return [c.many([("multi",), ("incr", "a"), ("incr", "b"), ("exec",)])[3] for _ in range(40)]

    with connected(lab) as clients, ThreadPoolExecutor(CLIENTS) as pool:
        pairs = sorted(pair for part in pool.map(work, clients) for pair in part)
        expect(pairs == [[n + 1, n + 1] for n in range(40 * CLIENTS)], f"atomic EXECs: {pairs}")


def scripts(lab):
    """Threads share the script cache while they flush it, publish and exceed the time limit."""
    count = """local n = cjson.decode(cjson.encode({redis.call('incr', KEYS[1])}))[1]
        redis.call('set', KEYS[2], n) redis.call('publish', 'counts', n) return n"""
    # ThreadSanitizer delivers the timer's signal only in a libc call, so the loop allocates.
    endless = "redis.call('incr', KEYS[1]) while true do local t = {} end"

    def work(c):
        counts = []
        for n in range(20):
            reply = c("evalsha", c("script", "load", count), 2, "count", "copy")
            counts.append(c("eval", count, 2, "count", "copy") if "NOSCRIPT" in str(reply)
                          else reply)
            c.many([("script", "flush") if n % 3 == 0 else ("info",), ("pubsub", "channels")])
            if n == 10:
                reply = c("eval", endless, 1, "count")
                expect("of CPU time" in reply, f"the time limit stops the script: {reply}")
        return counts

    with connected(lab) as clients, ThreadPoolExecutor(CLIENTS) as pool:
        for c in clients[THREADS:]:
            c.says([b"subscribe", b"counts", 1], "subscribe", "counts")
        counts = sorted(n for part in pool.map(work, clients[:THREADS]) for n in part)
        expect(counts == list(range(1, 20 * THREADS + 1)), f"each script runs once: {counts}")
        for c in clients[THREADS:]:
            expect(sorted(int(c.read()[2]) for _ in counts) == counts, "each message arrives")


def sandbox(lab):
    tasks = list(pathlib.Path(f"/proc/{lab.pid('cairn-redis', 0)}/task").glob("*/status"))
    expect(len(tasks) >= THREADS, f"{len(tasks)} threads")
    for status in map(pathlib.Path.read_text, tasks):
        expect("NoNewPrivs:\t1" in status and f"CapEff:\t{0:016}" in status, status)


def reload(lab):
    with connected(lab) as clients:
        for n, c in enumerate(clients):
            c.many([("multi",), *(("set", f"{n}/{i}", 1) for i in range(200))])
        for c in clients:
            c.socket.sendall(encode("exec"))
        lab.configure([0], threads=2)
        for c in clients:
            expect(c.read() == ["OK"] * 200 and c.has_ended(), "EXEC finishes before the restart")
    expect(b"threads:2\r" in answers(lab.redis(0), "info"), "the new setting applies")


def test(build, args):
    with Lab(build) as lab:
        lab.up_patient("--nodes", 1, "--wal-bytes", "32MiB", threads=THREADS,
                       connections_max=CLIENTS)
        play_parts(lab, args, (administration, messages, contention, transactions, scripts,
                               sandbox, reload))


labs.main(test)
