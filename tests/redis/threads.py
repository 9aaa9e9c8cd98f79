#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""threads.py BUILD_DIR [PART...]: a gateway with several threads behaves as one server."""
import contextlib
import pathlib
import re
from concurrent.futures import ThreadPoolExecutor

from resp import Client, Lab, answers, encode, labs
from lab import expect, until
from remote import play_parts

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
        play_parts(lab, args, (administration, messages, contention, sandbox, reload))


labs.main(test)
