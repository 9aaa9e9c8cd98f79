#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""faults.py BUILD_DIR [ROUNDS]: kills, pauses and partitions of the owner lose no acknowledged push
and no element of a backlog, and leave equal servers. A planned handover loses no reply."""
import contextlib
import os
import signal
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from isolation import Lab
from rig import Client, Workers, expect, is_running, labs, note, until

BACKLOG = 50000


def killed_host(database, node):
    server = database.report(node).server_pid
    database.signal(node, signal.SIGKILL)
    until(lambda: not is_running(server), 30, "the server dies with its host")


def killed_server(database, node):
    host = database.report(node).pid
    database.signal(node, signal.SIGKILL, server=True)
    until(lambda: not is_running(host), 30, "the host exits")


def paused_host(database, node):
    """A read that the former owner receives while it is paused must not return an old value."""
    with Client(database.address(node)) as stale:
        stale("SET", "owner", node)
        host = database.signal(node, signal.SIGSTOP)
        try:
            with Client(database.address(database.owner(other_than=node))) as client:
                client.says("OK", "SET", "owner", "another")
            stale.send("GET", "owner")
        finally:
            with contextlib.suppress(ProcessLookupError):  # cairnd kills a host that hangs
                os.kill(host, signal.SIGCONT)
        with contextlib.suppress(EOFError, ConnectionError):
            expect(False, f"a fenced owner returned {stale.read()}")
    until(lambda: not is_running(host), 30, "the fenced host exits")


def paused_server(database, node):
    host = database.report(node).pid
    server = database.signal(node, signal.SIGSTOP, server=True)
    until(lambda: not is_running(server) and not is_running(host), 60,
          "the host kills the hung server and exits")


def partition(database, node):
    with database.lab.isolating(node):
        database.owner(other_than=node)
        until(lambda: not (r := database.report(node)) or not r.is_listening, 30,
              "the isolated owner stops listening")
    database.lab.serving(60)


def killed_node(database, node):
    database.lab.ctl("lab", "kill", node, code=0)
    database.owner(other_than=node)
    database.lab.ctl("lab", "start", node, code=0)
    database.lab.serving(60)


def killed_cluster(database, _):
    database.lab.ctl("lab", "kill", "all", code=0)
    database.lab.ctl("lab", "start", "all", code=0)
    database.lab.serving(60)


def unplanned(database, rounds):
    pushed, popped = {b"b%d" % n for n in range(BACKLOG)}, []

    def push(client, worker, number):
        job = b"%d-%d" % (worker, number)
        replies = client.many([("MULTI",), ("LPUSH", "queue", job), ("INCR", "up"),
                               ("DECR", "down"), ("SET", "filler", "x" * 5000, "PX", 3600000),
                               ("EXEC",)])
        expect(replies[-1][1] == -replies[-1][2], f"transactions are atomic: {replies}")
        pushed.add(job)

    def pop(client, *_):
        reply = client("BRPOP", "queue", 1)
        popped.extend(reply[1:] if reply else [])
        time.sleep(0.01)  # so that the backlog lasts

    with database.connect() as client:
        client.says(BACKLOG, "LPUSH", "queue", *pushed)
    # A client that gives up loses the element that is on its way, as with any server.
    with Workers(database, 4, push) as pushers, Workers(database, 4, pop, timeout=120) as poppers:
        for fault in [killed_host, killed_server, paused_host, paused_server, partition,
                      killed_node, killed_cluster] * rounds:
            pushers.await_steps()
            poppers.await_steps(10)
            node = database.settle()
            fault(database, node)
            note(f"{fault.__name__}: node {node}, then node {database.settle()}")
        pushers.await_steps()
    with database.connect() as client:
        left = client("LRANGE", "queue", 0, -1)
    lost = pushed - set(popped) - set(left)
    note(f"{len(pushed)} pushed, {len(popped)} popped, "
         f"{len(popped) + len(left) - len({*popped, *left})} delivered twice")
    expect(left and not lost, f"{len(lost)} elements were lost, such as {list(lost)[:5]}")
    database.expect_equal_servers()


def planned(database):
    """Every increment that takes effect is acknowledged, even while another client never reads."""
    sums = []

    def increment(client, *_):
        client.socket.sendall(b"*2\r\n$4\r\nINCR\r\n$7\r\nplanned\r\n" * 10)
        for _ in range(10):
            sums.append(client.read())

    with Workers(database, 6, increment, timeout=60) as workers:
        for how in "command", signal.SIGTERM, "command":
            workers.await_steps()
            node = database.settle()
            successor, epoch = (node + 2) % 3, database.report(node).epoch
            with Client(database.address(node)) as blocked, Client(database.address(node)) as slow:
                blocked.send("BLPOP", "nothing", 0)
                slow.socket.sendall(b"LRANGE queue 0 -1\r\n" * 10)
                if how == "command":
                    database.lab.ctl("hosted", "handover", database.name, successor, code=0)
                    expect(database.owner(other_than=node) == successor, "the chosen node owns it")
                else:
                    database.signal(node, how)
                    database.await_takeover(epoch)
                expect(blocked.has_ended(), "a blocked client is disconnected")
        workers.await_steps()
    with database.connect() as client:
        total = int(client("GET", "planned"))
    expect(sorted(sums) == list(range(1, total + 1)), f"{len(sums)} replies for {total} increments")
    database.expect_equal_servers()


def test(build, args):
    with Lab(build) as lab:
        lab.up()
        database = lab.create("jobs", "--memory", "24MiB")
        with database.connect() as client:
            client("SET", "waited", 1)
            wanted = 2 if labs.ENGINE == "hermes" else 1
            until(lambda: client("WAIT", 2, 0) == wanted, 30, "WAIT counts the other nodes")
        unplanned(database, int(args[0]) if args else 2)
        planned(database)


if __name__ == "__main__":
    labs.main(test)
