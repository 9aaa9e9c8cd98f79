# SPDX-License-Identifier: Apache-2.0
"""The jobs whose CPU time is measured at two sizes."""
import contextlib
import subprocess
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import partial
from typing import Any

from benchlib.servers import settings
from benchlib.workspace import Failed
from breadthlib.stand import checked
from growthlib.node import Command, Node, pipeline

CONNECTIONS = 50  # an ACL change waits for the gateways' caches, so one client would take minutes
IDLE_SECS = 2
LISTINGS = 1000


@dataclass(frozen=True)
class Job:
    name: str
    size: int  # the larger one
    cpu_secs: Callable[[Node, int], float]


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise Failed(f"{what}: expected {wanted!r:.60}, but found {found!r:.60}")


def measure(node: Node, work: Callable[[], list[Any]], last_reply: object) -> float:
    node.await_quiet()
    before = node.cpu_secs()
    replies = work()
    secs = node.cpu_secs() - before
    expect("the last reply", replies[-1], last_reply)
    return secs


def on_client(node: Node, commands: Iterable[Command], last_reply: object) -> float:
    with node.connect() as client:
        return measure(node, lambda: pipeline(client, commands), last_reply)


def on_fields(words: Command, reply: object, node: Node, n: int, is_exec: bool = False) -> float:
    """Run a command once for each field of a hash."""
    fields = [f"{i:x}" for i in range(n)]
    node.run([("DEL", "hash"), ("HSET", "hash", *(word for f in fields for word in (f, 1)))])
    commands: list[Command] = [(words[0], "hash", field, *words[1:]) for field in fields]
    if is_exec:
        return on_client(node, [("MULTI",), *commands, ("EXEC",)], [reply] * n)
    return on_client(node, commands, reply)


def append(node: Node, n: int) -> float:
    node.run([("DEL", "string")])
    return on_client(node, [("APPEND", "string", "12345678")] * n, 8 * n)


def subscribe(node: Node, n: int) -> float:
    return on_client(node, (("SUBSCRIBE", f"user:{i}") for i in range(n)),
                     [b"subscribe", b"user:%d" % (n - 1), n])


def watch(stage: str, node: Node, n: int) -> float:
    """Measure one stage of perf/paced/service_watches.c."""
    node.run(("DEL", f"watched:{i}") for i in range(n))
    node.await_quiet()
    command = node.client("paced_load", "watches", node.endpoints(),
                          *settings(items=n, warmup=0, secs=IDLE_SECS if stage == "idle" else 0.01))
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as load:
        marks = {line.strip(): node.cpu_secs() for line in load.stdout or ()}
    stages = list(marks)
    expect("the stages of the watches", stages, ["open", "idle", "change", "end"])
    return marks[stages[stages.index(stage) + 1]] - marks[stage]


def create_users(node: Node, n: int) -> float:
    def work() -> list[Any]:
        for i, name in enumerate(names):
            clients[i % len(clients)].send("ACL", "SETUSER", name, "on", f">{name}", "+get")
        return [checked(clients[i % len(clients)].read()) for i in range(n)]

    names = [f"user{i}" for i in range(n)]
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(node.connect()) for _ in range(min(n, CONNECTIONS))]
        secs = measure(node, work, "OK")
    expect("the deleted users", node.run([("ACL", "DELUSER", *names)]), [n])
    return secs


def load_scripts(node: Node, n: int) -> float:
    last = node.run([("SCRIPT", "LOAD", f"return {n - 1}"), ("SCRIPT", "FLUSH")])[0]
    return on_client(node, (("SCRIPT", "LOAD", f"return {i}") for i in range(n)), last)


def beside_other_keys(command: Command, reply: object, node: Node, n: int) -> float:
    """Run a command on a database of one key, while another database has n."""
    node.run([("FLUSHALL",), ("SET", "only", 1)])
    node.fill(n)
    return on_client(node, [command] * LISTINGS, reply)


JOBS = [
    Job("n HMGETs on a hash of n fields", 8000, partial(on_fields, ("HMGET", "0"), [b"1", b"1"])),
    Job("n HDELs on that hash", 8000, partial(on_fields, ("HDEL",), 1)),
    Job("n HDELs in one EXEC", 8000, partial(on_fields, ("HDEL",), 1, is_exec=True)),
    Job("n HSETs on that hash", 8000, partial(on_fields, ("HSET", 2), 0)),
    Job("n HGETs on that hash", 8000, partial(on_fields, ("HGET",), b"1")),
    Job("n APPENDs", 8000, append),
    Job("n SUBSCRIBEs", 100_000, subscribe),
    Job("Opening n watches", 10_000, partial(watch, "open")),
    Job(f"n idle watches for {IDLE_SECS} s", 10_000, partial(watch, "idle")),
    Job("One event for each of n watches", 10_000, partial(watch, "change")),
    Job("n ACL SETUSERs", 2000, create_users),
    Job("n SCRIPT LOADs", 10_000, load_scripts),
    *(Job(f"{LISTINGS:,} {command[0]}s of one key beside n others", 1_000_000,
          partial(beside_other_keys, command, reply))
      for command, reply in ((("SCAN", 0), [b"0", [b"only"]]), (("RANDOMKEY",), b"only"),
                             (("DBSIZE",), 1))),
]
