#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Check that no cost grows faster than its job, and that no client of a gateway stalls the others.

The first table has the CPU time of one node, including its gateway, for each job at two sizes. Ten
times the size may cost at most 13 times the CPU. The second has the p99 of small reads, alone and
beside a demanding client, which may at most double it. The exit status is 1 if a row misses its
target."""
import argparse
import re
import statistics

from benchlib import command, rounds
from benchlib.workspace import Failed, Workspace
from growthlib import jobs, neighbours
from growthlib.node import Node

GROWTH_MAX, SLOWDOWN_MAX = 13, 2


def print_row(name: str, cells: list[str], ratios: list[float], limit: float) -> bool:
    """Return whether the row has met its target."""
    is_met = statistics.median(ratios) <= limit
    print(f"| {name} | {' | '.join(cells)} | {rounds.spread(ratios, '.1f')} | "
          f"{'met' if is_met else 'missed'} |", flush=True)
    return is_met


def measure_job(node: Node, job: jobs.Job, args: argparse.Namespace) -> bool:
    large = max(job.size // args.divisor, 10)
    small_secs, large_secs = rounds.interleave(
        [lambda: job.cpu_secs(node, large // 10), lambda: job.cpu_secs(node, large)], args.rounds)
    medians = [f"{statistics.median(secs) * 1000:,.1f}" for secs in (small_secs, large_secs)]
    cells = [f"{large // 10:,}; {large:,}", "; ".join(medians)]
    return print_row(job.name, cells, rounds.ratios(large_secs, small_secs), GROWTH_MAX)


def measure_neighbour(node: Node, neighbour: neighbours.Neighbour,
                      args: argparse.Namespace) -> bool:
    neighbours.prepare(node, neighbour, args.divisor)
    alone, beside = rounds.interleave(
        [lambda: neighbours.p99_us(node, args.secs),
         lambda: neighbours.p99_us_beside(node, neighbour, args.secs)], args.rounds)
    cells = [f"{statistics.median(p99):,.0f}" for p99 in (alone, beside)]
    return print_row(neighbour.name, cells, rounds.ratios(beside, alone), SLOWDOWN_MAX)


def main() -> int:
    parser = command.parser(__doc__, 3, 1, 0.05, quickstart="growth")
    parser.add_argument("--rows", default="", metavar="REGEX",
                        help="measure only the rows whose names contain a match")
    parser.add_argument("--divisor", type=command.at_least(1), default=1, metavar="N",
                        help="divide all sizes by this number (default 1)")
    args = parser.parse_args()
    selected_jobs = [job for job in jobs.JOBS if re.search(args.rows, job.name)]
    selected_neighbours = [one for one in neighbours.NEIGHBOURS if re.search(args.rows, one.name)]
    if not selected_jobs and not selected_neighbours:
        raise Failed(f"no row matches '{args.rows}'")
    print(f"{args.rounds} rounds; {command.machine()}\n")
    with Workspace(args.build, args.dir) as work, Node(work, args.divisor) as node:
        print("| Job | n | CPU time in ms | Ratio | Target |\n|---|---|---|---|---|")
        met = [measure_job(node, job, args) for job in selected_jobs]
        print("\n| Other client | p99 alone, in µs | p99 beside it | Ratio | Target |\n"
              "|---|---|---|---|---|")
        met += [measure_neighbour(node, one, args) for one in selected_neighbours]
    return int(not all(met))


if __name__ == "__main__":
    command.execute(main)
