# SPDX-License-Identifier: Apache-2.0
"""Runs the survey's systems in random order, then prints a table and draws a chart."""
import argparse
import os
import random
import shutil
from pathlib import Path

from benchlib.command import machine, names, progress
from benchlib.network import Network
from benchlib.workspace import Failed, Workspace
from survey.picture import picture
from survey.result import Result, load, text
from survey.systems import DEVICES, SYSTEMS, Setting, System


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
                progress(f"  {row.system}: {row.request}, {row.in_flight} in flight: "
                         f"{sample.rate:,.0f}/s")
            except Failed as e:
                progress(f"  {row.system}: {row.request}, {row.in_flight} in flight: {e}")
                result.faults[row] = str(e)
                system.stop()
                started = False
    finally:
        system.stop()


def measure(args: argparse.Namespace, net: Network, result: Result) -> None:
    with Workspace(args.build, args.dir) as work:
        setting = Setting(work, result.secs, net, tuple(args.devices or DEVICES))
        usual = [s.name for s in SYSTEMS if s.name != "valkey" or shutil.which("valkey-server")]
        systems = [s(setting) for s in SYSTEMS if s.name in (args.only or usual)]
        progress("building the load generators, which takes a few minutes the first time")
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
                progress(f"{system.name}: {e}")
                result.faults.update({row: str(e) for row in rows})
        for turn in range(result.turns):
            progress(f"run {turn + 1} of {result.turns}")
            for system in random.sample(systems, len(systems)):
                run_system(system, result, args.short)


def add_options(group: "argparse._ArgumentGroup") -> list[argparse.Action]:
    systems, subset = [s.name for s in SYSTEMS], group.add_mutually_exclusive_group()
    return [
        group.add_argument("--survey", action="store_true", help="measure all systems"),
        group.add_argument("--only", type=names("system", systems), metavar="NAMES",
                           help=", ".join(systems)),
        group.add_argument("--devices", type=names("device", list(DEVICES)), metavar="NAMES",
                           help=f"Cairn's network devices (default {','.join(DEVICES)})"),
        subset.add_argument("--ycsb", action="store_true", help="measure only YCSB A and B"),
        subset.add_argument("--short", action="store_true", help="measure only writes, and Cairn "
                            "with one device; implies --secs 1"),
        group.add_argument("--picture", metavar="FILE", help="default: .build/compare.svg; the "
                           "raw results go to a .json file of the same name"),
        group.add_argument("--from", dest="stored", metavar="FILE.json",
                           help="display saved results instead of measuring")]


def report(args: argparse.Namespace, net: Network) -> int:
    """Return the exit status. An interrupted run prints its samples and saves nothing."""
    chart = Path(args.picture or os.path.join(os.path.dirname(args.build), "compare.svg"))
    if args.stored:
        result = load(Path(args.stored).read_text(encoding="utf-8"))
    else:
        result = Result(args.rounds or 5, args.secs or (1 if args.short else 2),
                        f"{machine()}; {net.describe()}")
        try:
            measure(args, net, result)
        except SystemExit:
            result.interrupted = True
            print(text(result))
            raise
        chart.with_suffix(".json").write_text(result.dump(), encoding="utf-8")
    chart.write_text(picture(result), encoding="utf-8")
    print(text(result))
    missing = result.missing()
    print(f"compare: {len(result.samples) - len(missing)} rows measured, {len(missing)} not; "
          f"picture: {chart}")
    return 1 if missing else 0
