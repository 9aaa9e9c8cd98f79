#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""sentinel.py BUILD_DIR: real gateways report addresses that TLS and NAT clients can use, send the
events that Jedis and Lettuce wait for, and know a loaded script after a restart."""
import os
import signal
import ssl
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import lab as labs
from harness.lab import expect, until
from harness.resp import Client, Lab


class NamedTls:
    """Verifies the certificate for a name, and sends that name unless it is an address."""

    def __init__(self, path, name):
        self.context, self.name = ssl.create_default_context(cafile=path), name

    def wrap_socket(self, link):
        return self.context.wrap_socket(link, server_hostname=self.name)


def certificate(lab, file, names):
    path = lab.path(file)
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:prime256v1", "-nodes", "-subj", "/CN=cairn", "-addext",
                    f"subjectAltName={names}", "-keyout", path, "-out", path],
                   check=True, capture_output=True)
    return path


def master_at(where, tls=None):
    with Client(where, tls=tls) as c:
        return b":".join(c("sentinel", "get-master-addr-by-name", "shop")).decode()


def addresses(lab):
    plain = lab.redis(2)
    host, port = plain.split(":")
    port = int(port) + 1
    secure = f"{host}:{port}"
    path = certificate(lab, "names.pem", "DNS:*.cairn.test")
    tls = NamedTls(path, "node2.cairn.test")
    lab.configure([2], tls_listen=f'"{secure}"', tls_cert=f'"{path}"')
    expect(master_at(secure, tls) == f"node2.cairn.test:{port}", "TLS clients get the server name")
    expect(master_at(plain) == plain, "other clients get the address")
    path = certificate(lab, "both.pem", f"DNS:*.cairn.test,IP:{host}")
    tls = NamedTls(path, "all.cairn.test")
    lab.configure([2], tls_cert=f'"{path}"')
    expect(master_at(secure, tls) == secure, "the address is kept if the certificate covers it")
    lab.configure([2], announce='"nat.cairn.test:30000"', service_names='"shop cache"')
    expect(master_at(plain) == "nat.cairn.test:30000", "announce replaces the address and port")
    expect(master_at(secure, tls) == f"nat.cairn.test:{port}", "TLS keeps its own port")
    with Client(plain) as c:
        expect([m[1] for m in c("sentinel", "masters")] == [b"shop", b"cache"], "names are listed")
    lab.configure([2], announce=None, tls_announce='"tls.cairn.test:30001"')
    expect(master_at(secure, tls) == "tls.cairn.test:30001", "tls_announce applies to TLS")
    expect(master_at(plain) == plain, "and only to TLS")


def await_switch(listener, where):
    address = where.replace(":", " ")
    wanted = [b"+switch-master", f"shop {address} {address}".encode()]
    until(lambda: listener.read()[-2:] == wanted, 60, f"{where} names itself in an event")


def events(lab):
    """The exchanges of JedisSentinelPool and of Lettuce's MasterReplica, without credentials."""
    with Client(lab.operator(0)) as operator:
        operator.says("OK", "acl", "setuser", "default", "resetpass", ">secret")
    for failure in "pause", "kill":
        with Client(lab.redis(1)) as jedis, Client(lab.redis(2)) as lettuce:
            jedis("SENTINEL", "get-master-addr-by-name", "shop")
            jedis.says([b"subscribe", b"+switch-master", 1], "SUBSCRIBE", "+switch-master")
            expect(b"proto" in lettuce("HELLO", 3), "HELLO needs no user")
            lettuce.says([b"psubscribe", b"*", 1], "PSUBSCRIBE", "*")
            master_at(lab.redis(0))
            pid = lab.pid("cairn-redis", 0)
            if failure == "pause":
                os.kill(pid, signal.SIGSTOP)
            else:
                lab.ctl("lab", "kill", 0, code=0)
            try:
                await_switch(jedis, lab.redis(1))
                await_switch(lettuce, lab.redis(2))
            finally:
                if failure == "pause":
                    os.kill(pid, signal.SIGCONT)


def test(build, _):
    with Lab(build) as lab:
        lab.up_patient("--wal-bytes", "32MiB")
        with Client(lab.redis(2)) as c:
            sha = c("script", "load", "return 7")
        addresses(lab)
        with Client(lab.redis(2)) as restarted, Client(lab.redis(1)) as other:
            restarted.says(7, "evalsha", sha, 0)
            other.says(7, "evalsha", sha, 0)
            restarted.says("OK", "script", "flush")
            other.says([0], "script", "exists", sha)
        events(lab)


labs.main(test)
