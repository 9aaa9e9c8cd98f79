#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""clients.py BUILD_DIR: redis-py, ioredis, node-redis and Jedis write to the gateway and to a
hosted database through Sentinel, while each node is killed in turn.

A program in clients/ takes a prefix and the manual's example. It prints its library's version, and
then each number that it has stored as PREFIX:NUMBER in database 1.

Debian has no Redis client for Java, so Jedis runs only if CAIRN_JEDIS has its class path.
"""
import os
import pathlib
import re
import subprocess
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))
from harness import fetched
from queues import DEBIAN_PYTHON, DOCS, HERE
from rig import Client, Lab, expect, labs, note, until

JEDIS = os.environ.get("CAIRN_JEDIS")


class Writer:
    def __init__(self, lab, service, library, command, arguments):
        self.service, self.name = service, f"{library}@{service}"
        self.output, self.errors = (pathlib.Path(lab.path(self.name + end)) for end in ("", ".log"))
        with self.output.open("w") as output, self.errors.open("w") as errors:
            self.child = subprocess.Popen([*command, self.name, *arguments], stdout=output,
                                          stderr=errors)
        lab.children.append(self.child)

    def lines(self):
        expect(self.child.poll() is None, f"{self.name}: {self.errors.read_text()[-2000:]}")
        return self.output.read_bytes().split(b"\n")[:-1]

    def await_writes(self):
        wanted = len(self.lines()) + 5
        until(lambda: len(self.lines()) >= wanted, 120, f"{self.name} writes")

    def verify(self, clients):
        version, *numbers = self.lines()
        for service, client in clients.items():
            stored = client.many([("GET", f"{self.name}:{int(n)}") for n in numbers])
            expect(stored == numbers if service == self.service else not any(stored),
                   f"{service} has the wrong writes of {self.name}")
        note(f"{self.name} {version.decode()}: all {len(numbers)} acknowledged writes are there")


def start_writers(lab, service):
    gateways = lab.description()["redis"][:3]
    substitutes = {"mymaster": service, "6379": gateways[0].split(":")[1],
                   **{f"node{n}": address.split(":")[0] for n, address in enumerate(gateways)}}
    page = re.sub("|".join(substitutes), lambda word: substitutes[word[0]],
                  (DOCS / "redis-failover.md").read_text().split("## Sentinel mode")[1])
    python, ioredis, node_redis = re.findall(r"```(?:python|js)\n(.*?)```", page, re.S)
    node = "node", HERE / "clients/writer.js"
    programs = [("redis-py", [DEBIAN_PYTHON, HERE / "clients/writer.py"], [python]),
                ("ioredis", [*node, "ioredis"], [ioredis]),
                ("node-redis", [*node, "redis"], [node_redis])]
    if JEDIS:
        programs.append(("Jedis", ["java", "-cp", JEDIS, HERE / "clients/Writer.java"],
                         [service, *gateways]))
    for program in programs:
        writer = Writer(lab, service, *program)
        writer.await_writes()
        yield writer


def test(build, _):
    modules = fetched.npm(build, "node-failover-1", ["ioredis@6.2.0", "redis@6.4.0"])
    with Lab(build) as lab:
        os.environ.update(NODE_PATH=f"{modules}/node_modules", PYTHONPATH=fetched.redis_py(build))
        lab.up()
        lab.ctl("redis", "acl", "setuser", "shop", "on", ">PASSWORD", "~*", "&*", "+@all", code=0)
        lab.ctl("redis", "acl", "setuser", "default", "off", code=0)
        database = lab.create("jobs", "--memory", "24MiB")
        writers = [*start_writers(lab, "mymaster"), *start_writers(lab, "jobs")]
        for node in database.nodes:
            for writer in writers:
                writer.await_writes()
            lab.ctl("lab", "kill", node, code=0)
            for writer in writers:
                writer.await_writes()
            lab.ctl("lab", "start", node, code=0)
            lab.serving(120)
            database.settle()
        with Client(lab.redis(0)) as gateway, database.connect() as hosted:
            for client in gateway, hosted:
                client.says("OK", "AUTH", "shop", "PASSWORD")
            for writer in writers:
                writer.verify({"mymaster": gateway, "jobs": hosted})


labs.main(test)
