#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""disconnects.py BUILD_DIR: over TCP and TLS, a disconnect or a reload loses no received command
and affects no other client."""
import ssl
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import lab as labs
from harness.lab import expect, until
from harness.resp import Client, Lab, answers, encode


def send_and_leave(lab, where, tls, key):
    with Client(where, tls=tls) as c:
        c.says("PONG", "ping")
        c.socket.sendall((encode("incr", key) + encode("echo", bytes(200))) * 100)
    until(lambda: answers(lab.redis(0), "get", key) == b"100", 30, f"{key}: every command runs")


def bystander(lab, where, tls):
    """A failed TLS shutdown leaves an entry in the error queue of OpenSSL 3.2 and later."""
    patterns = ["c" + "*" * n for n in range(1, 61)]
    with Client(where, tls=tls) as subscriber, Client(lab.redis(0)) as publisher:
        subscriber.many([("psubscribe", pattern) for pattern in patterns])
        with Client(where, tls=tls) as leaver:
            leaver.says("PONG", "ping")
            leaver.send("set", "k", "v")
        until(lambda: publisher.info()["connected_clients"] == "2", 30, "the client has left")
        publisher.says(len(patterns), "publish", "c", bytes(200000))
        expect(all(subscriber.read()[3] == bytes(200000) for _ in patterns), "all messages arrive")


def reload_during_exec(lab):
    with Client(lab.redis(0)) as c:
        c.many([("multi",), *(("set", i, 1) for i in range(1000))])
        c.socket.sendall(encode("exec") + encode("incr", "last"))
        lab.configure([0], commands_max=500)
        expect([c.read(), c.read()] == [["OK"] * 1000, 1], "the pipeline is answered")
        expect(c.has_ended(), "the connection is closed afterwards")


def test(build, _):
    with Lab(build) as lab:
        lab.up_patient("--nodes", "1", "--wal-bytes", "32MiB")
        secure, path = lab.redis(0).replace(":7379", ":7380"), lab.path("tls.pem")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=t",
                        "-keyout", path, "-out", path], check=True, capture_output=True)
        tls = ssl.create_default_context(cafile=path)
        tls.check_hostname = False
        lab.configure([0], tls_listen=f'"{secure}"', tls_cert=f'"{path}"')
        send_and_leave(lab, lab.redis(0), None, "tcp")
        send_and_leave(lab, secure, tls, "tls")
        bystander(lab, secure, tls)
        reload_during_exec(lab)


labs.main(test)
