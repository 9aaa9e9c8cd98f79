#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Time every operation at its smallest and largest size and on one hot key, beside Redis and Valkey
with equal durability. Print the worst ratio first.

A ratio is Cairn's time divided by that of the faster peer, so less is better. It is the median of
the ratios within each round, in which the systems take turns. A row fails if a reply is an error or
is not the expected one, and the exit status is then 1.

Each row's name starts with its group: target (the sizes for which the project has set targets),
gateway, libcairn, hosted, package (Python and Go) or bulk. These examples select rows:

  --rows 'gateway: H.*large'          the hash commands at their largest size
  --rows '^target|^bulk.*large \\('    the rows that have targets, and the rest of that data set
"""
import argparse
import re
import resource
import shutil
import subprocess
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from dataclasses import replace
from pathlib import Path
from typing import Any

from benchlib import command
from benchlib.servers import DISKS
from benchlib.workspace import Failed, Workspace
from breadthlib import bulk, gateway_cases, hosted, languages, library_cases, results, stand
from breadthlib.cases import Row, rows
from breadthlib.results import Result

PEERS = ["redis", "valkey"]
Part = tuple[Callable[[Workspace, argparse.Namespace, list[Any]], Iterator[Result]], list[Any]]


def regular_expression(text: str) -> re.Pattern[str]:
    try:
        return re.compile(text)
    except re.error as e:
        raise argparse.ArgumentTypeError(f"'{text}' is not a regular expression: {e}") from e


def parse_arguments() -> argparse.Namespace:
    parser = command.parser(__doc__, 3, 0.25, quickstart="breadth")
    parser.add_argument("--rows", type=regular_expression, default="", metavar="REGEX",
                        help="measure only the rows whose names contain a match")
    parser.add_argument("--list", action="store_true", help="print the selected rows, and exit")
    parser.add_argument("--engine", choices=DISKS, default="hermes", help="default hermes")
    parser.add_argument("--reads", choices=("lease", "confirmed"), default="lease",
                        help="Cairn's read mode (default lease)")
    parser.add_argument("--seed", type=command.at_least(0), default=0, metavar="N",
                        help="draw the sizes at random (default 0, which uses the limits)")
    parser.add_argument("--keys", type=command.at_least(1), default=1_000_000, metavar="N",
                        help="the largest data set of the bulk rows (default 1000000)")
    parser.add_argument("--peers", type=command.names("peer", PEERS), metavar="NAME,...",
                        default=[name for name in PEERS if shutil.which(f"{name}-server")],
                        help="default: those of redis and valkey that are installed")
    parser.add_argument("--save", type=Path, metavar="FILE",
                        help="add the rows to this file, such as .build/breadth.json")
    return parser.parse_args()


def measure_on(start: AbstractContextManager[stand.Stand], selected: list[Row]) -> Iterator[Result]:
    with start as systems:
        for row in selected:
            if result := systems.measure(row):
                yield result
            else:
                command.progress(f"{row.name}: skipped, because no peer has the command")


def measure_gateway(work: Workspace, args: argparse.Namespace,
                    selected: list[Row]) -> Iterator[Result]:
    return measure_on(stand.gateway(work, args, any(row.case.tls for row in selected)), selected)


def measure_hosted(work: Workspace, args: argparse.Namespace,
                   selected: list[Row]) -> Iterator[Result]:
    return measure_on(hosted.database(work, args), selected)


def measure_languages(work: Workspace, args: argparse.Namespace,
                      selected: list[Row]) -> Iterator[Result]:
    return measure_on(languages.clients(work, args), selected)


def select(args: argparse.Namespace) -> list[Part]:
    """Return the selected rows, grouped by the function that starts their systems."""
    targets = [replace(case, hot=None) for case in gateway_cases.TARGETS + library_cases.TARGETS]
    parts: list[Part] = [
        (measure_gateway, [*rows("target", targets, args.seed),
                           *rows("gateway", gateway_cases.CASES, args.seed),
                           *rows("libcairn", library_cases.CASES, args.seed)]),
        (measure_hosted, list(rows("hosted", hosted.CASES, args.seed))),
        (measure_languages, list(rows("package", languages.CASES, args.seed))),
        (bulk.measure, bulk.rows(args.keys, args.seed))]
    return [(measure, [row for row in candidates if args.rows.search(row.name)])
            for measure, candidates in parts]


def main() -> int:
    args = parse_arguments()
    parts = select(args)
    names = [row.name for _, selected in parts for row in selected]
    if not names:
        raise Failed(f"no row matches '{args.rows.pattern}'; --list prints the names")
    if args.list:
        print(*names, sep="\n")
        return 0
    if not args.peers:
        raise Failed("neither redis-server nor valkey-server is installed")
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))  # for the subscribers
    setup = (f"Engine {args.engine}, {args.reads} reads, writes to {DISKS[args.engine]}; seed "
             f"{args.seed}; {command.machine()}")
    print(f"{setup}; {args.rounds} rounds\n", flush=True)
    found: list[Result] = []
    try:
        with Workspace(args.build, args.dir) as work:
            for measure, selected in parts:
                for result in measure(work, args, selected) if selected else ():
                    found.append(result)
                    command.progress(f"{len(found)}/{len(names)} " + ": ".join(result.cells()[:2]))
    finally:  # an interrupted run still reports its rows
        print(results.table(found))
        if args.save:
            version = subprocess.check_output([f"{args.build}/mgmt/cairnd", "--version"], text=True)
            build = f"{Path(args.build).name} build of Cairn {version.split()[1]}"
            results.save(args.save, f"{setup}; {build}", found)
    return int(any(result.failure for result in found))


if __name__ == "__main__":
    command.execute(main)
