#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""bullmq_move.py BUILD_DIR: a running BullMQ application moves from the newest Redis to a hosted
Valkey, with the manual's commands and settings. Every acknowledged job must run."""
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import fetched
from moved import start
from queues import DOCS, Application, await_all, await_progress, example, libraries
from rig import Client, Lab, expect, free_port, labs, note


def commands(substitutes):
    text = (DOCS / "migrating-from-redis.md").read_text().partition("## To a hosted database")[2]
    text = re.sub("|".join(substitutes), lambda word: substitutes[word[0]], text.split("\n#")[0])
    return map(shlex.split, re.findall(r"^ {4,}cairnctl (.*)", text, re.M))


def stop_producing(application):
    application.is_producing = False
    await_all([application], lambda a: not a.thread.is_alive(), "the producer stops")


def test(build, _):
    modules = fetched.npm(build, "node-queues-1", ["bullmq@6.9.0", "ioredis@6.2.0"])
    env, library = dict(os.environ, NODE_PATH=f"{modules}/node_modules"), libraries("")["BullMQ"]
    with Lab(build) as lab:
        lab.up(servers=["valkey"] * 3)
        port = str(free_port())
        where = start(lab, lab.newest_redis(), "source", "--bind", "127.0.0.1", "--port", port)
        gateways = [lab.redis(node).split(":") for node in range(3)]
        substitutes = {"old.example.com": f"127.0.0.1:{port}", "512MiB": "24MiB",
                       "6390": str(free_port()), "6379": gateways[0][1],
                       **{f"node{n}": host for n, (host, _) in enumerate(gateways)}}
        create, add_user = commands(substitutes)
        settings = (f'const connection = {{ host: "127.0.0.1", port: {port} }}, '
                    "workerOptions = { connection };")
        with Application(lab, "before", library, env, settings) as old:
            await_progress([old])
            child = lab.spawn(*create, stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
            expect(any("press Enter" in line for line in child.stderr), "the command follows")
            copied = len(old.acknowledged)
            await_all([old], lambda a: len(a.acknowledged) > copied + 200, "the application runs")
            (old.directory / "wait").touch()  # the worker is killed in the middle of its jobs
            await_all([old], lambda a: len(a.missing()) > a.backlog, "there is a backlog")
            stop_producing(old)
        said = child.communicate("\n", 120)[1]
        expect(child.returncode == 0, said)
        lab.ctl(*add_user, "--password-file", "-", data="PASSWORD\n", code=0)
        with Application(lab, "after", library, env,
                         example("redis-job-queues.md", "BullMQ", substitutes),
                         first=1000000) as new, Client(where) as source:
            await_progress([new])
            stop_producing(new)
            await_all([new], lambda a: not a.missing() and old.missing() <= a.done(),
                      "every acknowledged job runs")
            note(f"BullMQ {new.version} from Redis {source.info()['redis_version']}: all "
                 f"{len(old.acknowledged)} jobs ran, {len(old.missing())} of them after the move")


labs.main(test)
