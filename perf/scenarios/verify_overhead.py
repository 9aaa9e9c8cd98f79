#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure the cost of background replica verification in a three-node lab.

The lab restarts with verification off and on, in alternating order. It holds so many keys that
passes run throughout each measurement. The results are the median ratio of the throughputs within
each pair of turns, and the CPU time that verification adds to the busiest dataplane while the lab
has no clients. The latter includes wake-ups, which a busy worker does not need.
"""
import argparse
import re
import statistics
import time

from benchlib import command
from benchlib.rounds import interleave, ratios, spread
from benchlib.servers import DISKS, Lab
from benchlib.workspace import Failed, Workspace, cpu_secs, run

IDLE_S = 1.5


def compared(lab: Lab) -> float:
    """Return the number of keys that all nodes have compared since they started."""
    return sum(float(count) for socket in lab.description["control"]
               for count in re.findall(r"(?m)^cairn_verify_keys_total (\S+)",
                                       lab.ctl("metrics", "--socket", socket)))


def idle_cpu(lab: Lab) -> list[float]:
    """Return the share of a core that each dataplane uses."""
    before = {pid: cpu_secs([pid]) for pid in lab.dataplanes().values()}
    time.sleep(IDLE_S)
    return [(cpu_secs([pid]) - secs) / IDLE_S for pid, secs in before.items()]


def turn(lab: Lab, args: argparse.Namespace, on: bool) -> tuple[float, list[float]]:
    lab.reconfigure(lambda _, text: re.sub(r"\[storage\]\n(verify_interval_s = \d+\n)?",
                                           f"[storage]\nverify_interval_s = {int(on)}\n", text))
    time.sleep(1.2)
    cpu, before = idle_cpu(lab), compared(lab)
    rate = lab.work.rate(lab.bench("run", f"--closed --keys {args.keys} --preload no --mix "
                                   f"{args.mix} --secs {args.secs} --warmup 0.5 --inflight 256"))
    keys = compared(lab) - before
    if (keys > 0) != on:
        raise Failed(f"verification is {'on' if on else 'off'} but compared {keys:.0f} keys")
    print(f"{'on ' if on else 'off'} {rate:9.0f} operations/s, {keys:6.0f} keys compared",
          flush=True)
    return rate, cpu


def main() -> None:
    parser = command.parser(__doc__, 7, 3)
    parser.add_argument("--engine", choices=DISKS, default="hermes")
    parser.add_argument("--mix", default="get:95,put:5")
    parser.add_argument("--keys", type=command.at_least(1), default=100000)
    args = parser.parse_args()
    with Workspace(args.build, args.dir) as work, \
            Lab(work, "--engine", args.engine, "--shards", 3, "--wal-bytes", "128MiB") as lab:
        run(*lab.bench("run", f"--closed --keys {args.keys} --preload only"))
        on, off = interleave([lambda: turn(lab, args, True), lambda: turn(lab, args, False)],
                             args.rounds)
    added = [max(a - b for a, b in zip(first[1], second[1])) for first, second in zip(on, off)]
    print("throughput on / off:", spread(ratios([t[0] for t in on], [t[0] for t in off]), ".3f"))
    print(f"CPU time added to an idle dataplane: {statistics.median(added):.2%} of a core")


if __name__ == "__main__":
    command.execute(main)
