#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Benchmark Cairn, other systems and the I/O floor in interleaved runs in random order, then print
a table and draw a chart. Exits with status 1 if any row could not be measured."""
import argparse
import os
import random
import shutil
import signal
import subprocess
import sys
import time

import network
from picture import picture
from workspace import Failed, Workspace
from result import Result, load, text
from systems import DEVICES, SYSTEMS, Setting, System

START = time.monotonic()


def say(words: str) -> None:
    print(f"[{time.monotonic() - START:3.0f}s] {words}", file=sys.stderr, flush=True)


def on_signal(number: int, _: object) -> None:
    """Exit, ignoring further signals so that they cannot interrupt the cleanup."""
    for s in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(s, signal.SIG_IGN)
    sys.exit(128 + number)


def machine() -> str:
    with open("/proc/cpuinfo", encoding="utf-8") as f:
        names = [line.partition(":")[2].strip() for line in f if line.startswith("model name")]
    return f"{len(os.sched_getaffinity(0))} shared cores, {names[0] if names else 'CPU'}"


def run_system(system: System, result: Result, short: bool) -> None:
    """Measure all rows of one system, restarting its servers after a failed row."""
    started = False
    try:
        for row in system.rows(short):
            if row in result.faults or row not in result.samples:
                continue
            try:
                if not started:
                    system.start()
                    started = True
                found, sample = system.measure(row)
                if found.durability != system.answer:
                    raise Failed(f"durability is '{found.durability}', not '{system.answer}'")
                result.samples[row].append(sample)
                say(f"  {row.system}: {row.request}, {row.in_flight} in flight: "
                    f"{sample.rate:,.0f}/s")
            except Failed as e:
                say(f"  {row.system}: {row.request}, {row.in_flight} in flight: {e}")
                result.faults[row] = str(e)
                system.stop()
                started = False
    finally:
        system.stop()


def measure(args: argparse.Namespace, result: Result) -> None:
    net = network.create(args.mtu)
    result.machine += f"; {net.describe()}"
    if net.kind != "veth" and args.mtu != network.STANDARD_MTU:
        raise Failed(f"--mtu {args.mtu} needs veth links; run as root, with iproute2 installed")
    if net.kind != "veth":
        say("using loopback; veth links and the af_packet and af_xdp rows need root and iproute2")
    with Workspace(args.build) as work:
        setting = Setting(args.build, work, args.secs, net, args.devices)
        systems = [s(setting) for s in SYSTEMS if s.name in args.only]
        say("building the load generators, which takes a few minutes the first time")
        for system in systems:
            rows = [row for row in system.rows(args.short)
                    if row.request.startswith("ycsb") or not args.ycsb]
            if not rows:
                continue
            result.samples.update({row: [] for row in rows})
            result.notes += [system.note] if system.note not in result.notes else []
            try:
                system.prepare()
                if (version := system.version()) and version not in result.notes:
                    result.notes.append(version)
            except Failed as e:
                say(f"{system.name}: {e}")
                result.faults.update({row: str(e) for row in rows})
        for turn in range(args.turns):
            say(f"run {turn + 1} of {args.turns}")
            for system in random.sample(systems, len(systems)):
                run_system(system, result, args.short)


def choices(value: str, kind: str, known: list[str]) -> list[str]:
    wanted = value.split(",")
    for name in wanted:
        if name not in known:
            raise argparse.ArgumentTypeError(f"unknown {kind} '{name}'; use {', '.join(known)}")
    return wanted


def names(value: str) -> list[str]:
    return choices(value, "system", [s.name for s in SYSTEMS])


def devices(value: str) -> tuple[str, ...]:
    return tuple(choices(value, "device", list(DEVICES)))


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./quickstart compare", description=__doc__)
    parser.add_argument("build", metavar="BUILD_DIR", help="supplied by quickstart")
    parser.add_argument("--turns", type=int, default=5, help="runs per system (default 5)")
    parser.add_argument("--secs", type=float, help="seconds per measurement (default 2)")
    usual = [s.name for s in SYSTEMS if s.name != "valkey" or shutil.which("valkey-server")]
    parser.add_argument("--only", type=names, default=usual, metavar="NAMES",
                        help=",".join(s.name for s in SYSTEMS))
    parser.add_argument("--mtu", type=int, default=network.STANDARD_MTU,
                        help="of the veth links (default 1500)")
    parser.add_argument("--devices", type=devices, default=DEVICES, metavar="NAMES",
                        help=f"Cairn's network devices (default {','.join(DEVICES)})")
    subset = parser.add_mutually_exclusive_group()
    subset.add_argument("--ycsb", action="store_true", help="measure only YCSB A and B")
    subset.add_argument("--short", action="store_true",
                        help="measure only writes, and Cairn with one device; implies --secs 1")
    parser.add_argument("--picture", metavar="FILE", help="default: .build/compare.svg; the "
                        "raw results go to a .json file of the same name")
    parser.add_argument("--from", dest="stored", metavar="FILE.json",
                        help="display saved results instead of measuring")
    args = parser.parse_args()
    args.secs = args.secs if args.secs is not None else 1 if args.short else 2
    if args.turns < 1 or not 0.5 <= args.secs <= 600:
        parser.error("--turns must be at least 1, and --secs between 0.5 and 600")
    if not network.STANDARD_MTU <= args.mtu <= 9000:
        parser.error(f"--mtu {args.mtu}: use a value from 1500 to 9000")
    args.build = os.path.realpath(args.build)
    args.picture = args.picture or os.path.join(os.path.dirname(args.build), "compare.svg")
    return args


def main() -> int:
    args = options()
    for s in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(s, on_signal)
    if args.stored:
        with open(args.stored, encoding="utf-8") as f:
            result = load(f.read())
    else:
        result = Result(args.turns, args.secs, machine())
        try:
            measure(args, result)
        except SystemExit:
            result.interrupted = True
            print(text(result))
            raise
        except (Failed, OSError, subprocess.SubprocessError) as e:
            say(f"compare: FAILED: {e}")
            return 1
        with open(os.path.splitext(args.picture)[0] + ".json", "w", encoding="utf-8") as f:
            f.write(result.dump())
    with open(args.picture, "w", encoding="utf-8") as f:
        f.write(picture(result))
    print(text(result))
    missing = result.missing()
    print(f"compare: {len(result.samples) - len(missing)} rows measured, {len(missing)} not; "
          f"picture: {args.picture}")
    return 1 if missing else 0


if __name__ == "__main__":
    sys.exit(main())
