#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""ipv6.py BUILD_DIR: the gateway, the HTTP listener and crash notices over IPv6. Needs root."""
import contextlib
import http.client
import os
import pathlib
import re
import signal
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))
from harness import lab as labs
from harness.lab import expect, until
from harness.namespaces import isolate
from harness.resp import Client, Lab, answers


def move_to_ipv6(lab):
    paths = [pathlib.Path(lab.dir, f"node{node}", "node.toml") for node in range(3)]
    moves = {lab.description()["metrics"][0]: "[::]:9000", lab.redis(0): "[::1]:6000",
             lab.redis(1): "[::]:6001"}
    for node, path in enumerate(paths):
        moves[re.search(r'\[control]\nlisten = "(.*)"', path.read_text())[1]] = f"[::1]:800{node}"
    lab.ctl("lab", "kill", "all", code=0)
    for path in paths:
        path.write_text(re.sub('"(.*)"', lambda m: f'"{moves.get(m[1], m[1])}"', path.read_text()))
    lab.ctl("lab", "start", "all", code=0)


def is_healthy(address):
    with contextlib.closing(http.client.HTTPConnection(address, timeout=20)) as connection:
        connection.request("GET", "/v1/health")
        return connection.getresponse().status == 200


def test(build, _):
    expect(os.path.exists("/proc/net/if_inet6"), "the kernel has no IPv6")
    isolate()
    with Lab(build) as lab:
        lab.up("--wal-bytes", "16MiB")
        move_to_ipv6(lab)
        until(lambda: answers("[::1]:6000", "set", "k", "v") == "OK", 60, "::1 needs no password")
        until(lambda: is_healthy("[::1]:9000") and is_healthy("127.0.0.1:9000"), 60, "dual stack")
        until(lambda: "CAIRN-0143" in lab.ctl("health").err, 60, ":: needs a password")
        lab.ctl("redis", "--", "acl", "setuser", "shop", "on", ">secret", "+@all", code=0)
        until(lambda: answers("[::1]:6001", "auth", "shop", "secret") == "OK", 60, "it listens")
        for address in "[::1]:6001", "127.0.0.1:6001":
            with Client(address) as c:
                c.says("OK", "auth", "shop", "secret")
                expect(f"laddr={address} ".encode() in c("client", "info"), "CLIENT INFO")
        lab.serving()
        os.kill(lab.pid("cairn-dataplane", 2), signal.SIGKILL)
        until(lambda: "obituary" in lab.ctl("events", "-o", "json", *lab.socket(0)).out, 60,
              "the crash notice arrives")


labs.main(test)
