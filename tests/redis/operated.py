#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""operated.py BUILD_DIR: the gateway as its operator meets it: started and kept by cairnd, on an
address that others reach, with TLS, and on a node that polls its port."""
import os
import signal
import socket
import ssl
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import lab as labs
from harness.lab import expect, until
from harness.ports import free_port
from harness.resp import Client, Error, Lab, answers


def warns(lab, code):
    return code in lab.ctl("health").err


def supervised(lab):
    pid = lab.pid("cairn-redis", 0)
    with open(f"/proc/{pid}/status") as f:
        expect("CapEff:\t0000000000000000" in f.read(), "it has no capabilities")
    with Client(lab.redis(0)) as c:
        lab.ctl("lab", "kill", 0, "--only", "daemon", code=0)
        c.says("OK", "set", "k", "1")
        lab.ctl("lab", "start", 0, code=0)
        lab.ctl("node", "stop", *lab.socket(0), code=0)
        c.says(2, "incr", "k")  # at another node
        lab.ctl("node", "start", *lab.socket(0), code=0)
        os.kill(lab.pid("cairnd", 0), signal.SIGHUP)
        lab.serving()
        c.says(b"2", "get", "k")
    expect(lab.pid("cairn-redis", 0) == pid, "nothing of that has ended it")
    lab.configure([0], commands_max=500)
    os.kill(lab.pid("cairn-redis", 0), signal.SIGKILL)
    until(lambda: answers(lab.redis(0), "get", "k") == b"2", 60, "it is started again")
    until(lambda: warns(lab, "CAIRN-0141"), 30, "health tells of its death")


def databases(lab):
    """The commands of cairnctl that take a Redis key select its database."""
    def keys(db):
        return sorted(lab.ctl("redis", "--db", db, "keys", "*", code=0).out.split())

    for db, key in (3, "a:1"), (3, "b:1"), (4, "a:1"):
        lab.ctl("redis", "--db", db, "set", key, db, code=0)
    expect(keys(3) == ["a:1", "b:1"] and "a:1" not in keys(0), "the keys are in their database")
    lab.ctl("redis", "--db", 16, "ping", code=2)

    restore = "backups", "restore", lab.path("backup"), "--missing"
    lab.ctl("backups", "export", restore[2], code=0)
    for db in 3, 4:
        lab.ctl("redis", "--db", db, "flushdb", code=0)
    lab.ctl(*restore, "--db", 3, "--prefix", "a:", code=0)
    expect(keys(3) == ["a:1"], "only the prefix is restored")
    lab.ctl(*restore, "--db", 3, code=0)
    expect(keys(3) == ["a:1", "b:1"] and not keys(4), "only the database is restored")
    lab.error("CAIRN-0653", 3, *restore, "--db", 5)
    lab.error("CAIRN-0653", 2, *restore, "--db", 3, "--hosted", "jobs")
    lab.ctl(*restore, "--db", 0, code=2)

    lab.ctl("trace", "--db", 3, code=2)
    with Client(lab.redis(0)) as c, ThreadPoolExecutor() as pool:
        traced = pool.submit(lab.ctl, "trace", "--db", 3, "--key", "n", "--for", "1s",
                             "--count", 100, "-o", "json", code=0)
        while not traced.done():
            c.many([("select", 3), ("set", "n", 1), ("select", 4), ("set", "n", 1)])
    seen = {(r["database"], r["key"]) for r in traced.result().json()["requests"]}
    expect(seen == {("3", "n")}, seen)


def public(lab):
    port = free_port()
    where = f"127.0.0.1:{port}"
    lab.configure([1], listen=f'"0.0.0.0:{port}"')
    until(lambda: warns(lab, "CAIRN-0143"), 30, "it says why it does not listen")
    expect(answers(where, "ping") is None, "nobody listens")
    lab.ctl("redis", "--", "acl", "setuser", "shop", "on", ">secret", "~*", "+@all", "-@admin",
            code=0)
    until(lambda: answers(where, "ping"), 30, "with a user it listens")
    with Client(where) as c:
        c.says(Error("NOAUTH"), "get", "k")
        expect(c("hello", 3, "auth", "shop", "secret")[5] == 3, "HELLO logs in")
        c.says(b"2", "get", "k")
        expect(lab.ctl("redis", "acl", "deluser", "shop", "-o", "json").json()["reply"] == 1,
               "gone")
        c.send("get", "k")
        expect(c.has_ended(), "its connections end")
    lab.configure([1], open="true")
    until(lambda: answers(where, "get", "k") == b"2", 30, "open to all")
    with socket.create_server(("127.0.0.1", 0)) as taken:
        where = f"127.0.0.1:{taken.getsockname()[1]}"
        lab.configure([1], listen=f'"{where}"')
        until(lambda: warns(lab, "CAIRN-0142"), 30, "a port is taken")
    until(lambda: answers(where, "ping") == "PONG", 30, "and is free again")


def certificate(lab, name):
    """A file with both; and a context that trusts it alone."""
    path = lab.path(name + ".pem")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:prime256v1", "-nodes", "-subj", f"/CN={name}", "-keyout",
                    path, "-out", path], check=True, capture_output=True)
    context = ssl.create_default_context(cafile=path)
    context.check_hostname = False
    return path, context


def greets(where, context):
    try:
        with Client(where, tls=context) as c:
            return c("ping") == "PONG"
    except (OSError, EOFError):
        return False


def tls(lab):
    where = lab.redis(2).replace(":7379", ":7380")
    (path, first), (renewed, second) = certificate(lab, "first"), certificate(lab, "second")
    lab.configure([2], tls_listen=f'"{where}"', tls_cert=f'"{path}"')
    with Client(where, tls=first) as c:
        large = os.urandom(1 << 20)
        expect(c.many([("set", "l", large), *[("get", "l")] * 20]) == ["OK", *[large] * 20], "TLS")
        expect(answers(where, "ping") is None, "nothing without it")
        with open(path, "w") as f:
            f.write("half a file")
        until(lambda: warns(lab, "CAIRN-0144"), 30, "a bad certificate is told")
        expect(greets(where, first), "the old one stays")
        os.rename(renewed, path)
        until(lambda: greets(where, second), 30, "the new one is used")
        c.says("PONG", "ping")
    lab.configure([2], tls_ca=f'"{path}"')
    expect(not greets(where, second), "clients need a certificate")
    second.load_cert_chain(path)
    expect(greets(where, second), "and get in with one")


def polled_port(lab):
    """No way of the kernel's leads to the nodes, until the test makes one."""
    lab.up_patient("--links", "veth", "--wal-bytes", "32MiB")
    with Client(lab.redis(0)) as c:
        c.says(1, "incr", "n")
        lab.ctl("node", "drain", 0, "--yes", code=0)
        c.says(2, "incr", "n")
        lab.ctl("node", "undrain", 0, code=0)
        subprocess.run(["ip", "-n", lab.description()["netns"][0], "address", "add",
                        "10.77.0.101/24", "dev", "eth0"], check=True)
        lab.ctl("node", "stop", *lab.socket(0), code=0)
        c.says(3, "incr", "n")
        lab.ctl("node", "start", *lab.socket(0), code=0)
        lab.serving()
        c.says(4, "incr", "n")


def test(build, _):
    with Lab(build) as lab:
        lab.up_patient("--wal-bytes", "32MiB")
        supervised(lab)
        databases(lab)
        public(lab)
        tls(lab)
    with Lab(build) as lab:
        polled_port(lab)


labs.main(test)
