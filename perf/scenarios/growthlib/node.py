# SPDX-License-Identifier: Apache-2.0
"""The measured node, and its Redis clients."""
import itertools
import time
from collections.abc import Iterable
from typing import Any

from benchlib.servers import Lab, await_reply
from benchlib.workspace import Failed, Workspace, cpu_secs
from breadthlib.stand import TIMEOUT_SECS, Client, checked

Command = tuple[object, ...]
PIPELINE = 1000
QUIET_SECS, QUIET_CORES = 0.05, 0.05


class Node(Lab):
    """A lab with one node. Its store has space for the largest job."""

    def __init__(self, work: Workspace, divisor: int) -> None:
        super().__init__(work, "--nodes", 1, "--links", "udp", "--shards", 4,
                         "--keys", max(1_500_000 // divisor, 20_000),
                         "--value-bytes", "512MiB", "--wal-bytes", "1GiB")
        await_reply(self.gateways[0], "ping", "PONG")

    def connect(self) -> Any:
        return Client(self.gateways[0], timeout=TIMEOUT_SECS)

    def cpu_secs(self) -> float:
        return cpu_secs(self.pids)

    def await_quiet(self) -> None:
        """Wait for the background work that earlier commands have caused."""
        for _ in range(int(TIMEOUT_SECS / QUIET_SECS)):
            before = self.cpu_secs()
            time.sleep(QUIET_SECS)
            if self.cpu_secs() - before < QUIET_SECS * QUIET_CORES:
                return
        raise Failed("the node does not become idle")

    def run(self, commands: Iterable[Command]) -> list[Any]:
        with self.connect() as client:
            return pipeline(client, commands)

    def fill(self, count: int) -> None:
        """Create this many keys in database 1."""
        batches = (range(first, min(first + 100, count)) for first in range(0, count, 100))
        writes = (("MSET", *(word for n in batch for word in (f"key:{n}", "v")))
                  for batch in batches)
        self.run(itertools.chain([("SELECT", 1)], writes))


def pipeline(client: Any, commands: Iterable[Command]) -> list[Any]:
    """Return the replies, none of which may be an error."""
    replies, rest = [], iter(commands)
    while batch := list(itertools.islice(rest, PIPELINE)):
        replies += checked(client.many(batch))
    return replies
