#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""revoked.py BUILD_DIR: once a change of users has been acknowledged, no new command runs under
the old rights, even if the host cannot read the users, its clock has stopped or a script runs."""
import contextlib
import os
import re
import signal
import struct
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from proxy import Proxy
from rig import Error, Lab, eventually, expect, labs, note, process_state, until

USERS = re.compile(rb"\.redis/users")


def acl(database, *words):
    database.lab.ctl("redis", "--", "acl", *words, code=0)


def log_in(database):
    """A new user needs no time to take effect either."""
    acl(database, "setuser", "shop", "reset", "on", ">one", "~*", "+@all")
    client = database.connect()
    client.says("OK", "AUTH", "shop", "one")
    return client


def set_stopped_ns(lab, ns):
    fd = os.open(lab.path("stopped"), os.O_WRONLY | os.O_CREAT)
    os.write(fd, struct.pack("q", ns))
    os.close(fd)


@contextlib.contextmanager
def paused(database, _):
    """Pauses the host like a hypervisor, which stops the clocks too."""
    pid = database.signal(0, signal.SIGSTOP)
    try:
        until(lambda: process_state(pid) == "T", 30, "the host has stopped")
        before, = struct.unpack("q", Path(database.lab.path("stopped")).read_bytes())
        start_ns = time.monotonic_ns()
        yield
        set_stopped_ns(database.lab, before + time.monotonic_ns() - start_ns)
    finally:
        os.kill(pid, signal.SIGCONT)


@contextlib.contextmanager
def without_users(database, proxy):
    with proxy.stall(USERS, pid=database.report(0).pid):
        yield
        dropped = proxy.dropped
        until(lambda: proxy.dropped > dropped + 1, 30, "the host repeats its read")


def expect_revoked(database, proxy, fault):
    for change in ("deluser", "shop"), ("setuser", "shop", "-incr"):
        with log_in(database) as client:
            with fault(database, proxy):
                acl(database, *change)
                client.send("INCR", "forbidden")
            with contextlib.suppress(EOFError, ConnectionError):
                reply = client.read()
                expect(isinstance(reply, Error), f"{fault.__name__}, {change}: INCR ran: {reply}")

        def check():
            with database.connect() as other:
                other.says(None, "GET", "forbidden")

        eventually(check)


def endless_script(database):
    """The server refuses ACL commands during a script, which must not block all clients forever."""
    with log_in(database) as client, database.connect() as other:
        client.send("EVAL", "while true do end", 0)
        until(lambda: isinstance(other("PING"), Error), 60, "the server is busy")
        acl(database, "deluser", "shop")
        other.says("PONG", "PING")
        expect(client.has_ended(), "the deleted user is disconnected")


def test(build, _):
    with Lab(build) as lab:
        set_stopped_ns(lab, 0)
        lab.env.update(CAIRN_TRANSPORT="udp", STOPPED_FILE=lab.path("stopped"),
                       LD_PRELOAD=f"{lab.bin}/../tests/hosted/libstopped.so")
        lab.up("--nodes", 1, "--reads", "lease")
        proxy = Proxy(lab.description()["gateway"][0])
        lab.configure([0], endpoints=f'"{proxy.endpoint}"')
        database = lab.create("jobs", "--memory", "24MiB")
        expect_revoked(database, proxy, without_users)
        endless_script(database)
        note("the lease mode has passed")

        before = database.report(0).pid, lab.pid("cairn-redis", 0)
        lab.ctl("config", "set", "cluster.reads=confirmed", "--force", "--yes", code=0)
        until(lambda: (r := database.report(0)) and r.is_listening and r.pid != before[0] and
              lab.pid("cairn-redis", 0) not in (0, before[1]), 30,
              "the host and the gateway have adopted the read mode")
        lab.await_gateway(0)
        expect_revoked(database, proxy, without_users)
        expect_revoked(database, proxy, paused)
        # The host fetches a large value only if its version has changed.
        acl(database, "setuser", "large", *(f"~{n}{'x' * 100}" for n in range(500)))
        expect_revoked(database, proxy, paused)


labs.main(test)
