# SPDX-License-Identifier: Apache-2.0
"""The Python and Go packages beside redis-py and redigo, with the load programs of bindings.py."""
import argparse
import contextlib
import functools
from collections.abc import Callable, Iterator
from pathlib import Path

import bindings
from benchlib.workspace import Workspace
from breadthlib import stand
from breadthlib.cases import BYTES, Case, Row

MODES = {"Python threads": "threads", "Python tasks": "tasks", "Go": "redigo"}
OPERATIONS = {"get": "GET {k} -> ${size}", "put": "SET {k} {v} -> +OK"}

CASES = [Case(f"{title}, {operation}", request, BYTES, "SET {k} {v}", writes=operation == "put",
              keys=100, call=f"{mode} {operation}")
         for title, mode in MODES.items() for operation, request in OPERATIONS.items()]


class Stand(stand.Stand):
    @functools.cached_property
    def go_program(self) -> Path:
        library = Path(self.work.build, "dataplane/client")
        return bindings.build_go_load(Path(self.work.dir), library)

    @contextlib.contextmanager
    def turns(self, sides: list[stand.Side], row: Row) -> Iterator[list[Callable[[], float]]]:
        """A load program connects to Cairn and one peer, so each peer needs its own."""
        mode, operation = row.case.call.split()
        env = self.lab.env | bindings.environment(self.work.build)
        program: list[object] = [self.go_program] if mode == "redigo" else bindings.python_load()
        with contextlib.ExitStack() as stack:
            loads = [stack.enter_context(bindings.Load(row.name, [
                "env", *(f"{name}={value}" for name, value in env.items()), *program, mode,
                self.lab.endpoints(), side.address.split(":")[1], row.clients, self.args.secs,
                operation, row.size, row.keys, side.replicas])) for side in sides[1:]]
            yield [functools.partial(request_secs, loads[0], "cairn"),
                   *(functools.partial(request_secs, load, "redis") for load in loads)]


def request_secs(load: bindings.Load, side: str) -> float:
    return 1 / load.turn(side)


def clients(work: Workspace,
            args: argparse.Namespace) -> contextlib.AbstractContextManager[stand.Stand]:
    return stand.gateway(work, args, kind=Stand)
