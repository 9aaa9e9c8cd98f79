# SPDX-License-Identifier: Apache-2.0
"""The p99 of small reads, alone and beside a demanding client of the same gateway thread."""
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from benchlib.servers import settings
from benchlib.workspace import Failed, outcome, run
from breadthlib import notation
from breadthlib.cases import MIB, Case, Row
from growthlib.node import Node

READERS = 16
START_SECS = 0.3


@dataclass(frozen=True)
class Neighbour:
    name: str
    request: str  # in the notation of breadthlib/notation.py
    fill: Callable[[Node, int], object]  # gets the divisor of sizes


NEIGHBOURS = [
    Neighbour("GET of 1 MiB", f"GET large -> ${MIB}",
              lambda node, _: node.run([("SET", "large", "x" * MIB)])),
    Neighbour("KEYS of a million keys", "SELECT 1 -> +OK ; KEYS *9999 -> *",
              lambda node, divisor: node.fill(1_000_000 // divisor)),
]


def load(node: Node, request: str, connections: int, secs: float) -> list[str]:
    path = Path(node.work.path(f"input{connections}"))
    path.write_bytes(notation.template(Row("", Case("", request), 1), 0))
    return node.client("paced_load", "template", node.gateways[0],
                       *settings(input=path, connections=connections, warmup=secs / 4, secs=secs))


def prepare(node: Node, neighbour: Neighbour, divisor: int) -> None:
    node.run([("FLUSHALL",), ("SET", "small", "v")])
    neighbour.fill(node, divisor)
    node.await_quiet()


def p99_us(node: Node, secs: float) -> float:
    return outcome(run(*load(node, "GET small -> $1", READERS, secs))).p99_us


def p99_us_beside(node: Node, neighbour: Neighbour, secs: float) -> float:
    with subprocess.Popen(load(node, neighbour.request, 1, 1000 * secs),
                          stdout=subprocess.DEVNULL) as other:
        try:
            time.sleep(START_SECS)
            p99 = p99_us(node, secs)
            if other.poll() is not None:
                raise Failed(f"the client of '{neighbour.name}' has ended")
        finally:
            other.kill()
    return p99
