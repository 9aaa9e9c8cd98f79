#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""deletions.py BUILD_DIR: each bulk deletion is an event that names its author, and whose time
selects a state before the deletion."""
import json
import os
import pwd
import re
import signal
import socket
import sys
import urllib.request
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from recorded import Lab
from rig import Client, Error, expect, labs, until

LOGIN = os.getenv("SUDO_USER", pwd.getpwuid(os.getuid()).pw_name)
OPERATOR = f"{LOGIN}@{socket.gethostname()[:32]}"
SSH = '#!/bin/sh\nexec env -i PATH="{}:$PATH" CAIRN_LAB_DIR="{}" $4\n'
# As on a server, each host has the control socket of only one node.
SSH_TO_NODE = '#!/bin/sh\nexec env -i PATH="{0}:$PATH" CAIRN_SOCKET="{1}/$3.sock" $4\n'


class Events:
    def __init__(self, lab):
        self.lab, self.count = lab, 0

    def all(self):
        events = self.lab.ctl("events", "-o", "json", code=0).json()["events"]
        return [e for e in events if e["event"] == "bulk_deletion"]

    def expect(self, *parts):
        """Exactly one event must have been added. Returns its time."""
        event, *others = until(lambda: self.all()[self.count:], 30, f"an event with {parts}")
        expect(not others and all(part in event["text"] for part in parts), (event, others))
        self.count += 1
        return event["time"]


def address(client):
    return "{}:{}".format(*client.socket.getsockname())


def gateway(lab, far, events):
    with Client(lab.redis(1)) as client:
        author = f"Redis user default at {address(client)}: "
        client.says("OK", "SET", "precious", "value")
        lab.await_cut()
        client.says("OK", "FLUSHALL")
        lab.await_cut()
        lab.ctl("backups", "restore", far, "--missing", "--until",
                events.expect(author + "FLUSHALL"), code=0)
        client.says(b"value", "GET", "precious")
        client.says("OK", "SELECT", 3)
        for command in ["FLUSHDB"], ["EVAL", "return redis.call('flushdb')", 0]:
            client.says("OK", "SET", "key", "value")
            client.says("OK", *command)
            events.expect(author + "FLUSHDB of database 3")
        daemon = lab.pid("cairnd", 1)
        os.kill(daemon, signal.SIGSTOP)
        try:
            client.says("OK", "SET", "key", "value")
            client.says("OK", "FLUSHDB")
        finally:
            os.kill(daemon, signal.SIGCONT)
        events.expect(author + "FLUSHDB")


def hosted(lab, far, events, jobs):
    lab.ctl("redis", "--", "acl", "setuser", 'b"ob', "on", ">secret", "~*", "+@all", code=0)
    lab.ctl("redis", "--", "acl", "setuser", "guest", "on", ">secret", "~a", "+@all", code=0)
    with jobs.connect() as client, jobs.connect() as guest:
        until(lambda: guest("AUTH", "guest", "secret") == "OK", 30, "the users are installed")
        guest.says(Error("NOPERM"), "FLUSHALL")
        client.says("OK", "AUTH", 'b"ob', "secret")
        author = f"Redis user b\\x22ob at {address(client)}: "
        client.says("OK", "SET", "job", "value")
        lab.await_cut()
        client.says("OK", "FLUSHALL")
        time = events.expect(author + "FLUSHALL in 'jobs'")
        client.many([("MULTI",), ("FLUSHALL",), ("DISCARD",), ("SELECT", 2), ("SET", "a", "b")])
        client.says("OK", "EVAL", "return redis.call('flushdb')", 0)
        events.expect("a script or an unknown client: FLUSHDB of database 2 in 'jobs'")
        for command in ("MULTI",), ("SET", "a", "b"), ("FLUSHDB", "ASYNC"), ("EXEC",):
            client(*command)
        events.expect(author + "FLUSHDB of database 2")
    with jobs.connect() as client:
        client.many([("HELLO", 2, "AUTH", 'b"ob', "secret"), ("SET", "a", "b"), ("FLUSHDB",)])
        events.expect("Redis user b\\x22ob at ", "FLUSHDB of database 0")
    lab.await_cut()
    epoch = jobs.report(jobs.owner()).epoch
    lab.ctl("backups", "restore", far, "--hosted", "jobs", "--force", "--until", time, code=0)
    jobs.await_takeover(epoch)
    with jobs.connect() as client:
        client.says(b"value", "GET", "job")


def cairnctl(lab, events):
    def delete(prefix, *options, env=None):
        lab.ctl("kv", "put", prefix, "value", code=0)
        return lab.ctl("kv", "del", "--prefix", prefix, "--yes", *options, env=env, code=0).err

    delete("private\x1b\n\u00e9")
    events.expect(OPERATOR, ": kv del --prefix 'private\\x1b\\x0a\\xc3\\xa9'")
    delete("\x01" * 200)
    events.expect(OPERATOR, "\\x01...")

    Path(lab.path("ssh")).write_text(SSH.format(lab.bin, lab.dir))
    desk = {"CAIRN_SSH": f"sh {lab.path('ssh')}", "CAIRN_CONFIG_DIR": lab.path("desk"),
            "CAIRN_LAB_DIR": lab.path("none")}
    endpoints = lab.ctl("kv", "endpoints", "-o", "json", code=0).json()
    if endpoints["local_credential"]:
        desk["CAIRN_KEY"] = endpoints["local_credential"]
    said = delete("private1", "--endpoints", endpoints["endpoints"], env=desk)
    expect("will not list this deletion" in said, said)
    Path(lab.path("desk")).mkdir(exist_ok=True)
    Path(lab.path("desk/prod.json")).write_text(json.dumps({
        "schema": "cairn.context/1", "cluster": lab.description()["cluster"], "direct": True,
        "endpoints": endpoints["endpoints"], "nodes": [{"node": 0, "name": "node0", "host": "a"}]}))
    said = delete("private2", env={**desk, "CAIRN_CONTEXT": "prod"})
    expect("warning" not in said, said)
    events.expect(OPERATOR, "'private2'")

    lab.ctl("log", "append", "private3", "record", code=0)
    lab.ctl("log", "delete", "private3", "--yes", "--force", code=0)
    events.expect(OPERATOR, ": log delete 'private3'")
    lab.ctl("hosted", "delete", "jobs", "--yes", code=0)
    events.expect(OPERATOR, ": hosted delete 'jobs'")


def separate_servers(lab, events):
    """Only one node records a deletion, and a context used to query only its first host."""
    desk = {"CAIRN_SSH": f"sh {lab.path('ssh')}", "CAIRN_CONFIG_DIR": lab.path("desk"),
            "CAIRN_LAB_DIR": lab.path("none"), "CAIRN_CONTEXT": "servers"}
    Path(lab.path("ssh")).write_text(SSH_TO_NODE.format(lab.bin, lab.path("desk")))
    nodes = [{"node": n, "name": f"node{n}", "host": f"host{n}"} for n in range(3)]
    for n in range(3):
        Path(lab.path(f"desk/host{n}.sock")).symlink_to(lab.socket(n)[1])
    Path(lab.path("desk/servers.json")).write_text(json.dumps({
        "schema": "cairn.context/1", "cluster": lab.description()["cluster"], "nodes": nodes}))
    done = lab.ctl("events", "-o", "json", env=desk, code=0)
    listed = [e for e in done.json()["events"] if e["event"] == "bulk_deletion"]
    expect(listed == events.all() and "warning" not in done.err, (listed, done.err))

    said = lab.ctl("events", *lab.socket(0), code=0).err
    expect("events of node1 are missing; use a context" in said and "node0" not in said, said)
    Path(lab.path("desk/host1.sock")).unlink()
    said = lab.ctl("events", env=desk, code=0).err
    expect("events of node1 are missing\n" in said and "node2" not in said, said)


def redaction(lab):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://{lab.description()['metrics'][0]}/v1/overview") as response:
        page = response.read().decode()
    for text in page, lab.ctl("support", "-").out:
        lines = "\n".join(re.findall(r'(?s)bulk_deletion.{120}', text))
        expect("somebody: kv del" in lines and "private" not in lines and OPERATOR not in lines,
               lines)


def test(build, _):
    with Lab(build) as lab:
        far = Path(lab.path("far"))
        far.mkdir()
        lab.up()
        jobs, events = lab.create("jobs", "--memory", "16MiB"), Events(lab)
        lab.schedule(far, "--continuous", "1s")
        gateway(lab, far, events)
        hosted(lab, far, events, jobs)
        cairnctl(lab, events)
        separate_servers(lab, events)
        redaction(lab)


labs.main(test)
