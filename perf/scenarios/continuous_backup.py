#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure the cost of a continuous backup in a three-node lab that writes to a local directory.

Each turn measures the peak write rate, and the p99 at half of the first turn's peak. The
backup is off or on. Its interval is the length of a sample, so each sample has one cut.
With --rates, the script instead reports how far the backup falls behind at each write rate.
"""
import argparse
import os
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from benchlib import command
from benchlib.paced import LOG_WRITTEN
from benchlib.rounds import ratios, spread
from benchlib.servers import DISKS, Lab
from benchlib.workspace import Failed, Outcome, Workspace, outcome, run

SETTLE_SECS = 3  # a virtual machine may stall about 2 s after the previous sample has ended


def nodes(lab: Lab) -> list[dict[str, Any]]:
    return list(lab.json("status")["nodes"])


def schedule(lab: Lab, interval: str) -> None:
    lab.ctl("backups", "schedule", lab.work.path("far"), "--rate", 0, "--continuous", interval,
            "--recipient", run("age-keygen", "-y", lab.work.path("key")).strip())
    for _ in range(120):
        time.sleep(1)
        if all(not b["running"] and not b.get("busy") and
               b.get("recorder", {}).get("role") != "joining"
               for b in (node["backups"] for node in nodes(lab))):
            return
    raise Failed("the backup does not start")


def sample(lab: Lab, args: argparse.Namespace, load: str, secs: float) -> Outcome:
    bench = lab.bench("run", f"{load} --keys {args.keys} --preload no --mix put:100 --secs {secs}")
    loss_s, pause_us = 0, 0
    with ThreadPoolExecutor(1) as pool:
        printed = pool.submit(run, *bench)
        while not printed.done():
            time.sleep(1)
            for node in nodes(lab):
                loss_s = max(loss_s, node.get("backup_loss_s", 0))
                pause_us = max(pause_us,
                               node.get("backups", {}).get("recorder", {}).get("pause_us", 0))
    found = outcome(printed.result())
    print(f"{found.rate:9.0f} writes/s, p99 {found.p99_us:7.0f} us" +
          (f", up to {loss_s} s behind, pause {pause_us} us" if loss_s else ""), flush=True)
    return found


def compare(lab: Lab, args: argparse.Namespace) -> None:
    peaks: dict[bool, list[float]] = {False: [], True: []}
    tails: dict[bool, list[float]] = {False: [], True: []}
    # The peak is higher until the log has wrapped, which would favour the first turn.
    while (found := lab.metrics())[LOG_WRITTEN] < 1.1 * found["cairn_log_size_bytes"]:
        sample(lab, args, "--closed --inflight 256", args.secs)
    for turn in range(2 * args.rounds):
        is_on = turn % 4 in (1, 2)
        if turn % 2:
            schedule(lab, f"{args.secs:.0f}s" if is_on else "off")
        peaks[is_on].append(sample(lab, args, "--closed --inflight 256", args.secs).rate)
        rate = peaks[False][0] / 2
        time.sleep(SETTLE_SECS)
        tails[is_on].append(sample(lab, args, f"--rate {rate:.0f}", args.secs).p99_us)
    print("write rate on / off:", spread(ratios(peaks[True], peaks[False]), ".2f"))
    print("p99 at half load on / off:", spread(ratios(tails[True], tails[False]), ".2f"))


def main() -> None:
    parser = command.parser(__doc__, 2, 10, secs_min=1)
    parser.add_argument("--engine", choices=DISKS, default="hermes")
    parser.add_argument("--keys", type=command.at_least(1), default=100000)
    parser.add_argument("--rates", type=command.at_least(0), nargs="+", metavar="N",
                        help="writes per second; 0 is the lab's peak")
    args = parser.parse_args()
    with Workspace(args.build, args.dir) as work, \
            Lab(work, "--engine", args.engine, "--keys", max(2 * args.keys, 400000),
                "--wal-bytes", "512MiB") as lab:
        os.mkdir(work.path("far"))
        run("age-keygen", "-o", work.path("key"))
        run(*lab.bench("run", f"--closed --inflight 256 --keys {args.keys} --preload only"))
        if not args.rates:
            compare(lab, args)
            return
        schedule(lab, f"{args.secs:.0f}s")
        for rate in args.rates:
            sample(lab, args, f"--rate {rate}" if rate else "--closed --inflight 1024",
                   3 * args.secs)


if __name__ == "__main__":
    command.execute(main)
