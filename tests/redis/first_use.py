#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""first_use.py BUILD_DIR: the line that `lab up` prints, redis-cli, redis-py, all three nodes."""
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
import program
from harness import lab as labs
from harness.lab import expect
from harness.resp import PATIENT_MS, Client, Error, Lab


def with_cli(lab, line):
    def cli(*words, data=None):
        return subprocess.run([*line.split(), *words], input=data, capture_output=True, text=True,
                              timeout=120, check=True).stdout

    expect(cli("ping") == "PONG\n", "the line works at once")
    lab.configure(range(3), timeout_ms=PATIENT_MS)
    expect(cli("set", "timed-greeting", "hello") == "OK\n", "redis-cli writes")
    expect(lab.ctl("kv", "get", "timed-greeting", code=0).out.strip() == "hello", "kv reads it")
    expect("errors: 0, replies: 2000" in
           cli("--pipe", data="".join(f"set cli:{i} {i}\r\n" for i in range(2000))), "--pipe")
    expect(len(set(cli("--scan", "--pattern", "cli:1*").split())) == 1111, "--scan")
    expect(cli("-3", "-n", "5", "dbsize") == "0\n" and cli("dbsize") == "2001\n", "databases")


def across_nodes(lab):
    with Client(lab.redis(0)) as a, Client(lab.redis(1)) as b, Client(lab.redis(2)) as c:
        c.says([b"subscribe", b"news", 1], "subscribe", "news")
        long_key, large = b"\0\r\n" * 400, bytes(range(256)) * 4096
        a.says("OK", "set", long_key, large[:-2000], "ex", 600)
        b.says(large[:-2000], "get", long_key)
        b.says([long_key], "keys", b"\0*")
        expect(a("wait", 2, 0) in (1, 2), "an OK rests on more than one disk")
        b.says(1, "publish", "news", large[:5000])
        expect(c.read() == [b"message", b"news", large[:5000]], "a message from another node")
        lab.ctl("redis", "acl", "setuser", "shop", "on", ">secret", "~shop:*", "+@all", code=0)
        b.says("OK", "auth", "shop", "secret")
        b.says(Error("NOPERM"), "get", "cli:1")
        lab.error("CAIRN-0441", 1, "redis", "lpush", "list", "x")


def test(build, _):
    with Lab(build) as lab:
        said = lab.up("--shards", "2", "--wal-bytes", "64MiB").err
        with_cli(lab, re.search(r"redis-cli -h \S+ -p \d+", said)[0])
        across_nodes(lab)
        program.with_death(lab, 1, program.DEBIAN_PYTHON, "with_redis_py.py")


labs.main(test)
