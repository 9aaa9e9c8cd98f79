#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""multiplexed.py BUILD_DIR: concurrent reads share a connection to the server, and get the replies
that their own connections would."""
import contextlib
import socket
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.resp import encode
from rig import Error, Lab, eventually, expect, labs, note

CLIENTS = 8
LARGE = b"x" * 300000


def crowd(new, *setup):
    clients = [new() for _ in range(CLIENTS)]
    for client in clients:
        client.many([*setup, ("PING",)])
    return clients


def sessions(lab, database, new):
    """Each kind of client gets its own reply to the same command."""
    lab.ctl("redis", "--", "acl", "setuser", "shop", "on", ">one", "~shop:*", "+@all", code=0)
    eventually(lambda: new().says("OK", "AUTH", "shop", "one"))
    new().many([("SET", "key", "zero"), ("SELECT", 1), ("SET", "key", "one")])
    kinds = [([], b"$4\r\nzero\r\n"),
             ([("SELECT", 1)], b"$3\r\none\r\n"),
             ([("SELECT", 2)], b"$-1\r\n"),
             ([("HELLO", 3), ("SELECT", 2)], b"_\r\n"),
             ([("SELECT", 1), ("RESET",)], b"$4\r\nzero\r\n"),
             ([("MULTI",), ("SELECT", 1), ("DISCARD",)], b"$4\r\nzero\r\n"),
             ([("MULTI",)], b"+QUEUED\r\n"),
             ([("AUTH", "shop", "wrong")], b"$4\r\nzero\r\n"),
             ([("AUTH", "shop", "one")], b"-NOPERM")]
    wanted = {client: reply for setup, reply in kinds for client in crowd(new, *setup)}
    database.send_together(dict.fromkeys(wanted, encode("GET", "key")))
    for client, reply in wanted.items():
        got = client.file.read(len(reply))
        expect(got == reply, f"{got} instead of {reply}")


def pipelines(_, database, new):
    """The server's list of clients shows that some pipelines bypass their own connections."""
    clients = crowd(new, ("SELECT", 3), ("CLIENT", "SETNAME", "reader"))
    clients[0].many([("SET", n, n) for n in range(CLIENTS)])
    database.send_together({c: encode("GET", n) * (n + 1) for n, c in enumerate(clients)})
    for n, client in enumerate(clients):
        expect([client.read() for _ in range(n + 1)] == [b"%d" % n] * (n + 1), f"client {n}")
    expect(any(b"name=reader" in line and b"cmd=ping" in line
               for line in new()("CLIENT", "LIST").splitlines()), "no read was multiplexed")


def disturbances(_, database, new):
    """An error, a large reply or invalid input affects only the client that caused it."""
    for number, (command, reply) in enumerate([
            (encode("LLEN", 0), Error("WRONGTYPE")), (encode("GET", "large"), LARGE),
            (b"*2\r\n$3\r\nGET\r\n:1\r\n", Error("ERR Protocol")),
            (b"*0\r\n" + encode("GET", 0), b"0")]):
        clients = crowd(new, ("SELECT", 4 + number))
        clients[0].many([("SET", "large", LARGE), *(("SET", n, n) for n in range(CLIENTS))])
        odd = clients[-3]
        database.send_together({client: command if client is odd else encode("GET", n)
                                for n, client in enumerate(clients)})
        clients[-1].socket.shutdown(socket.SHUT_WR)
        for n, client in enumerate(clients):
            got = client.read()
            expect(got[:len(reply)] == reply if client is odd else got == b"%d" % n,
                   f"after {command}, client {n} got {got!r:.100}")


def tracking(_, database, new):
    clients = crowd(new, ("HELLO", 3), ("CLIENT", "TRACKING", "ON"))
    database.send_together(dict.fromkeys(clients, encode("GET", "tracked")))
    expect([client.read() for client in clients] == [None] * CLIENTS, "the key is absent")
    new().says("OK", "SET", "tracked", 1)
    for client in clients:
        expect(client.read() == [b"invalidate", [b"tracked"]], "each client is notified")


def revocation(lab, database, new):
    clients = crowd(new)
    database.send_together(dict.fromkeys(clients, encode("GET", "key")))
    lab.ctl("redis", "--", "acl", "setuser", "default", ">secret", code=0)
    expect(all(client.has_ended() for client in clients), "the clients are disconnected")
    clients = crowd(new)
    database.send_together(dict.fromkeys(clients, encode("GET", "key")))
    expect(all(str(client.read()).startswith("NOAUTH") for client in clients), "reads need AUTH")


def test(build, _):
    with Lab(build) as lab:
        lab.up("--nodes", 1)
        database = lab.create("jobs", "--memory", "16MiB")
        for case in pipelines, disturbances, sessions, tracking, revocation:
            with contextlib.ExitStack() as clients:
                case(lab, database, lambda: clients.enter_context(database.connect()))
            note(f"{case.__name__}: passed")


labs.main(test)
