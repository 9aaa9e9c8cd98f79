#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Count what one authenticated GET costs in libcairn and in a polling worker, over memif and UDP.

Each side runs under Valgrind's callgrind twice, with few and with many requests. The difference
separates the cost of a request from that of an empty iteration of the polling loop. Valgrind
slows the loop, so periodic work has a larger share of an iteration than it normally does. The
counts exclude the kernel. Use an idle machine, or the second run has too few requests."""
import argparse
import collections
import re
import shlex
import shutil
import time
from pathlib import Path
from typing import NamedTuple

from benchlib import command, paced
from benchlib.workspace import Failed, Workspace, run

KEYS, SECS = 1000, 2
ITERATIONS_MAX = 20  # per request, in the run with many
TIMERS = "election_us=1000000,detect_us=2000000,lease_us=2000000,recover_ms=3000,slow_factor=0"
CALLGRIND = ["valgrind", "--tool=callgrind", "--vgdb=no", "--fair-sched=yes",
             "--compress-strings=no", "--compress-pos=no"]
# The functions whose calls make up each column after the first.
CALLS = {"system calls": ("recvmmsg", "sendmmsg", "epoll_wait"), "clock reads": ("clock_gettime",)}


class Count(NamedTuple):
    requests: int
    iterations: int
    costs: list[int]  # instructions, followed by the sums of CALLS


def read_count(path: Path, request: str, iteration: str, entries: tuple[str, ...]) -> Count:
    """`request` and `iteration` are called once for each. `entries` include all instructions."""
    calls, inclusive = collections.Counter[str](), collections.Counter[str]()
    edges = re.findall(r"^cfn=(\w+)(?:@.*)?\ncalls=(\d+) .*\n\S+ (\d+)$", path.read_text(), re.M)
    for function, count, instructions in edges:
        calls[function] += int(count)
        inclusive[function] += int(instructions)
    calls["clock_gettime"] -= calls["outcome_clock_ns"]  # the load generator's own
    return Count(calls[request], calls[iteration],
                 [sum(inclusive[entry] for entry in entries),
                  *(sum(calls[name] for name in names) for names in CALLS.values())])


def report(title: str, few: Count, many: Count) -> None:
    """Solve cost = requests x (cost of a request) + iterations x (cost of an empty one)."""
    determinant = many.requests * few.iterations - few.requests * many.iterations
    if many.requests * ITERATIONS_MAX < many.iterations or determinant <= 0:
        raise Failed(f"{title}: too few iterations had a request; repeat this on an idle machine")
    pairs = list(zip(few.costs, many.costs))
    request = [(b * few.iterations - a * many.iterations) / determinant for a, b in pairs]
    empty = [(a * many.requests - b * few.requests) / determinant for a, b in pairs]
    for name, costs in ("request", request), ("empty iteration", empty):
        print(f"{title + ', ' + name:36}{costs[0]:14,.0f}"
              + "".join(f"{abs(cost):14.1f}" for cost in costs[1:]), flush=True)


def count_client(node: paced.Single, load: str) -> Count:
    dump = Path(node.work.path("client.dump"))
    at = next(i for i, word in enumerate(node.generator) if word.endswith("/paced_load"))
    run(*node.generator[:at], *CALLGRIND, f"--callgrind-out-file={dump}", *node.generator[at:],
        *load.split(), f"secs={SECS}")
    return read_count(dump, "cairn_submit", "cairn_poll", ("cairn_submit", "cairn_poll"))


def count_worker(node: paced.Single, load: str) -> Count:
    """Callgrind dumps its counters whenever the node has run a fixed number of blocks."""
    start = time.time()
    run(*node.generator, *load.split(), f"secs={SECS}")
    dumps = [path for path in Path(node.work.dir).glob("worker.dump.*")
             if start < path.stat().st_mtime < time.time() - 0.3]
    if len(dumps) < 2:
        raise Failed("the dataplane was too slow; repeat this on an idle machine")
    last = max(dumps, key=lambda path: path.stat().st_mtime)
    return read_count(last, "netdev_send", "worker_poll", ("worker_poll",))


def measure(work: Workspace, device: str) -> None:
    programs = Path(work.fresh("build"))
    (programs / "perf").symlink_to(Path(work.build, "perf"))
    (programs / "mgmt").mkdir()
    for path in filter(Path.is_file, Path(work.build, "mgmt").glob("cairn*")):
        shutil.copy(path, programs / "mgmt")
    loads = "poll=1 rate=20", "poll=1"
    with paced.Single(work, device, KEYS, build=str(programs), timers=TIMERS) as node:
        report(f"{device}, libcairn", *(count_client(node, load) for load in loads))
        node.ctl("lab", "kill", "all")
        counting = [*CALLGRIND, "--dump-every-bb=3000000",
                    f"--callgrind-out-file={work.path('worker.dump')}",
                    f"{work.build}/mgmt/cairn-dataplane"]
        wrapper = programs / "mgmt/cairn-dataplane"
        wrapper.unlink()
        wrapper.write_text(f'#!/bin/sh\nexec {shlex.join(counting)} "$@"\n')
        wrapper.chmod(0o755)
        node.ctl("lab", "start", "all", "--wait", "240s")
        report(f"{device}, worker", *(count_worker(node, load) for load in loads))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", metavar="BUILD_DIR", type=command.real_path)
    args = parser.parse_args()
    print(f"{'':36}" + "".join(f"{name:>14}" for name in ("instructions", *CALLS)))
    for device in "memif", "udp":
        with Workspace(args.build) as work:
            measure(work, device)


if __name__ == "__main__":
    command.execute(main)
