#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""logs.py BUILD_DIR: SLOWLOG and ACL LOG over all threads and nodes."""
import pathlib
import sys
import time

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))
from harness import lab as labs
from harness import resp
from harness.lab import expect, note, until
from harness.resp import Client, Error

PASSWORD = "a-password-of-sufficient-length"
VALUE = "a-private-value"
REDACTED = b"(redacted)"
PATIENCE = 60
NEVER = -1


class Lab(resp.Lab):
    def recorded(self, args):
        """The gateways write the logs' keys without recording a history."""
        return list(map(str, args))


def connect(lab, user, node=0):
    client = Client(lab.redis(node))
    client.says("OK", "auth", user, PASSWORD)
    return client


def record(lab, node, commands):
    """Runs the commands as the user shop, while the node takes every command to be slow."""
    with Client(lab.operator(node)) as operator, connect(lab, "shop", node) as c:
        c.says("OK", "client", "setname", "web")
        operator.says("OK", "config", "set", "slowlog-log-slower-than", 0)
        c.many(commands)
        operator.says("OK", "config", "set", "slowlog-log-slower-than", NEVER)


def slow(client):
    return [e for e in client("slowlog", "get", -1) if e[5] == b"web"]


def refusals(client, *count):
    return [{name.decode(): value for name, value in zip(e[::2], e[1::2])}
            for e in client("acl", "log", *count)]


def is_stored(lab):
    return lab.ctl("kv", "get", ".redis/journal/slow", "-o", "json").code == 0


def slow_commands(lab, c):
    record(lab, 1, [("mset", "a", VALUE, "b" * 200, VALUE), ("auth", "shop", PASSWORD)])
    record(lab, 2, [("get", "a")] * 5 + [("del", *range(40))])
    expect(not is_stored(lab), "nothing is stored before a client reads the log")
    entries = until(lambda: len(found := slow(c)) == 8 and found, PATIENCE, "all nodes' commands")
    expect(is_stored(lab), "the reader has created the key")
    words = [e[3] for e in entries]
    long_key = b"b" * 128 + b"... (72 more bytes)"
    expect([b"mset", b"a", REDACTED, long_key, REDACTED] in words, f"keys, but no value: {words}")
    expect([b"auth", REDACTED, REDACTED] in words, "and no password")
    expect(words.count([b"get", b"a"]) == 5, "direct reads are recorded")
    expect(any(len(w) == 32 and w[31] == b"... (10 more arguments)" for w in words), "a long one")
    ids = [e[0] for e in c("slowlog", "get", -1)]
    expect(ids == list(range(len(ids)))[::-1], f"the newest is first: {ids}")
    expect(all(abs(e[1] - time.time()) < 600 and e[4].startswith(b"127.") for e in entries),
           f"each has a time and an address: {entries}")
    expect(len(c("slowlog", "get", 2)) == 2, "a count limits the reply")
    c.says(Error("ERR count"), "slowlog", "get", -2)
    with connect(lab, "monitor", 1) as monitor, connect(lab, "confined") as confined:
        expect([b"get", REDACTED] in [e[3] for e in slow(monitor)], "other users' keys are hidden")
        confined.says(Error("NOPERM"), "slowlog", "get")
        confined.says(Error("NOPERM"), "acl", "log")


def scrapes(lab, c):
    def is_read_only():
        before = c.info()["store_writes"]
        c.many([("slowlog", "len"), ("slowlog", "get", 1)] * 10)
        return c.info()["store_writes"] == before

    until(is_read_only, PATIENCE, "reading the log writes nothing")
    replies = c.many([("multi",), ("slowlog", "len"), ("exec",)])
    expect(replies[2][0] >= 8, f"it works in a transaction: {replies}")


def limits(lab, c):
    c.says("OK", "slowlog", "reset")
    with Client(lab.operator(2)) as other:
        expect(slow(other) == [], "a reset applies to all nodes")
    c.says("OK", "config", "set", "slowlog-max-len", 5)
    record(lab, 0, [("incr", f"n{i}") for i in range(50)])
    c.says(5, "slowlog", "len")
    expect(slow(c)[0][3] == [b"incr", b"n49"], "the newest entries remain")
    c.says("OK", "config", "set", "slowlog-max-len", 128)


def refused(lab, c):
    for node in 0, 0, 1, 2:
        with connect(lab, "narrow", node) as client:
            client.many([("set", "other", VALUE), ("auth", PASSWORD, VALUE)])
    with connect(lab, "narrow", 1) as client:
        client.many([("auth", "shop", VALUE), ("publish", "news", VALUE), ("multi",), ("incr", "n"),
                     ("discard",), ("eval", "redis.call('get', 'secret')", 0)])

    def summary():
        return {(e["reason"], e["context"], e["object"], e["username"]): e["count"]
                for e in refusals(c)}

    wanted = {(b"key", b"toplevel", b"other", b"narrow"): 4,
              (b"auth", b"toplevel", b"AUTH", REDACTED): 4,
              (b"auth", b"toplevel", b"AUTH", b"shop"): 1,
              (b"channel", b"toplevel", b"news", b"narrow"): 1,
              (b"command", b"multi", b"incr", b"narrow"): 1,
              (b"key", b"lua", b"secret", b"narrow"): 1}
    until(lambda: summary() == wanted, PATIENCE, "like refusals of all nodes are grouped")
    entry, = refusals(c, 1)
    expect(float(entry["age-seconds"]) < 600 and b"addr=127." in entry["client-info"], f"{entry}")
    with connect(lab, "monitor") as monitor:
        expect({e["object"] for e in refusals(monitor)} == {REDACTED, b"AUTH", b"incr"},
               "other users' keys and channels are hidden")
    c.says(Error("ERR"), "acl", "log", "many")
    c.says("OK", "acl", "log", "reset")
    c.says([], "acl", "log")
    lab.ctl("kv", "put", ".redis/journal/acl", "damaged" * 40, code=0)
    c.says([], "acl", "log")


def without_cluster(lab):
    lab.configure([0], timeout_ms=1000)
    with Client(lab.operator(0)) as c:
        until(lambda: slow(c), PATIENCE, "the entries survive a restart of the gateway")
        for node in 1, 2:
            lab.ctl("lab", "kill", node, code=0)
        c.says(Error(""), "set", "during-outage", VALUE)
        words = [e[3] for e in c("slowlog", "get", -1)]
        expect([b"set", b"during-outage", REDACTED] in words and [b"incr", b"n49"] in words,
               f"a gateway answers with what it has: {words}")


def test(build, args):
    with Lab(build) as lab:
        lab.up_patient("--wal-bytes", "16MiB", threads=2)
        for node in range(3):
            with Client(lab.operator(node)) as c:
                c.says([b"slowlog-log-slower-than", b"10000"], "config", "get", "slowlog-log*")
                c.says("OK", "config", "set", "slowlog-log-slower-than", NEVER)
        with Client(lab.operator(0)) as c:
            for user, *rules in (("shop", "~*", "+@all"), ("confined", "~*", "+@all", "db=3"),
                                 ("monitor", "+slowlog", "+acl|log"),
                                 ("narrow", "~n*", "+@all", "-incr")):
                c.says("OK", "acl", "setuser", user, "on", ">" + PASSWORD, *rules)
            for part in slow_commands, scrapes, limits:
                part(lab, c)
                note(f"{part.__name__}: passed")
            c.says("OK", "acl", "log", "reset")
            refused(lab, c)
        without_cluster(lab)


labs.main(test)
