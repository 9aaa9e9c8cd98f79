#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""moved.py BUILD_DIR [SOURCE_SERVER]: a queue with running producers and consumers moves in from
another server and back out, and loses no acknowledged job."""
import contextlib
import os
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from rig import SERVER, Client, Database, Lab, expect, free_port, labs, note, resp, until

PADDING = "x" * 2000
LIBRARY = "#!lua name=shop\nredis.register_function('answer', function() return 42 end)"


class Queue:
    """Remembers the jobs that were acknowledged, and have not been consumed."""

    def __init__(self):
        self.pushed, self.popped = 0, []

    def produce(self, client):
        client.many([("RPUSH", "queue", f"{self.pushed + i}") for i in range(10)]
                    + [("SET", "filler", PADDING)] * 10)
        self.pushed += 10

    def consume(self, client):
        self.popped += client("LPOP", "queue", 5) or []
        time.sleep(0.002)

    @contextlib.contextmanager
    def running(self, where):
        def repeat(step):
            with Client(where) as client:
                while not stop.is_set():
                    step(client)

        stop = threading.Event()
        threads = [threading.Thread(target=repeat, args=(step,))
                   for step in (self.produce, self.consume)]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            stop.set()
            for thread in threads:
                thread.join()

    def await_jobs(self, count):
        wanted = self.pushed + count
        until(lambda: self.pushed >= wanted, 120, "the producer makes progress")

    def expect_in(self, client):
        jobs = self.popped + client("LRANGE", "queue", 0, -1)
        expect(jobs == [b"%d" % job for job in range(self.pushed)],
               f"{len(jobs)} of {self.pushed} jobs are there")
        client.says(42, "FCALL", "answer", 0)
        client.says(b"renewed", "GET", "lease")


def start(lab, program, name, *options):
    where = lab.path(name + ".sock")
    lab.children.append(subprocess.Popen(
        [program, "--port", "0", "--unixsocket", where, "--dir", lab.tmp, "--dbfilename", name,
         "--save", "", "--repl-diskless-sync-delay", "0", *options], stdout=subprocess.DEVNULL))
    until(lambda: resp.answers(where, "DBSIZE") in range(100), 30, f"{name} is loaded")
    return where


def refuse_replica(lab, source, create):
    port = free_port()
    start(lab, lab.program("redis"), "primary", "--bind", "127.0.0.1", "--port", str(port))
    source.says("OK", "REPLICAOF", "127.0.0.1", port)
    until(lambda: source.info()["master_link_status"] == "up", 60, "the source is a replica")
    said = lab.error("CAIRN-0485", 1, *create, data="\n").err
    expect("needs a primary" in said, said)
    source.says("OK", "REPLICAOF", "NO", "ONE")


def move_in(lab, program, queue):
    where, database = start(lab, program, "source"), Database(lab, "jobs", free_port())
    create = ("hosted", "create", "jobs", "--port", database.port, "--memory", "16MiB", "--force",
              "--from", "unix://" + where, "--follow")
    expect("before the cutover" in lab.error("CAIRN-0485", 1, *create, data="").err, "no input")
    with Client(where) as source:
        refuse_replica(lab, source, create)
        source.many([("FUNCTION", "LOAD", LIBRARY), ("SET", "lease", "renewed")])
        with queue.running(where):
            queue.await_jobs(100)
            keyboard, terminal = os.openpty()
            os.write(keyboard, b"\n\n")  # typed before the prompt, and therefore ignored
            child = lab.spawn(*create, stdin=terminal, stderr=subprocess.PIPE, text=True)
            for wanted in "press Enter", "copying the data", "loading":  # the log fills up
                expect(any(wanted in line for line in child.stderr), f"it prints '{wanted}'")
            queue.await_jobs(500)
    began = time.monotonic()
    os.write(keyboard, b"\n")
    said = child.communicate(timeout=120)[1]
    os.close(keyboard)
    os.close(terminal)
    expect(child.returncode == 0, said)
    with database.connect() as client:
        note(f"the writers paused for {time.monotonic() - began:.1f} s")
        queue.expect_in(client)
    return database


def move_out(lab, program, queue, database):
    for _ in range(2):  # the log has several segments
        with queue.running(database.address(database.settle())):
            queue.await_jobs(200)
        lab.ctl("hosted", "handover", "jobs", code=0)
    with database.connect() as client:  # by the time of the replay, the first TTL has passed
        client.many([("MULTI",), ("SET", "lease", "renewed", "PX", 50), ("PERSIST", "lease"),
                     ("EXEC",)])
    lab.ctl("cluster", "verify", code=0)  # the log also has the scripts of a comparison
    lab.ctl("backups", "export", lab.path("backup"), code=0)
    lab.ctl("hosted", "export", "jobs", lab.path("live"), code=0)
    lab.error("CAIRN-0431", 5, "hosted", "export", "jobs", lab.path("live"))
    lab.ctl("lab", "down", code=0)
    export = "hosted", "export", "--backup", lab.path("backup")
    lab.error("CAIRN-0481", 3, *export, "other", lab.path("saved"))
    lab.ctl(*export, "jobs", lab.path("saved"), env={"CAIRN_REDIS_SERVER": lab.program(SERVER)},
            code=0)
    for name in "live", "saved":
        with Client(start(lab, program, name)) as client:
            queue.expect_in(client)


def test(build, args):
    with Lab(build) as lab:
        lab.up()
        # Redis 7.0 cannot load an export of Valkey.
        default = lab.newest_redis(fallback="valkey") if SERVER == "valkey" else "redis"
        program, queue = lab.program(args[0] if args else default), Queue()
        move_out(lab, program, queue, move_in(lab, program, queue))


if __name__ == "__main__":
    labs.main(test)
