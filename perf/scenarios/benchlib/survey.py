# SPDX-License-Identifier: Apache-2.0
"""The survey of `./quickstart compare`. Unlike in a paired row, only one system runs at a time, and
it takes all its loads in one turn. The first system under a load is the baseline of its ratios."""
import argparse
import contextlib
import functools
import json
import shutil
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path

from benchlib import charts, paired
from benchlib.command import machine, names, progress
from benchlib.network import Network
from benchlib.rounds import interleave
from benchlib.systems import DEVICES, NOTES, Load, System, Systems
from benchlib.workspace import Failed, Sample, Workspace

SCHEMA = "cairn.compare/1"


@dataclass
class Result:
    turns: int
    secs: float
    machine: str  # and the network, after a semicolon
    notes: list[str] = field(default_factory=list)
    samples: dict[Load, list[Sample]] = field(default_factory=dict)
    faults: dict[Load, str] = field(default_factory=dict)

    def note(self, text: str) -> None:
        if text and text not in self.notes:
            self.notes.append(text)

    def table(self) -> paired.Table:
        """Return a row for each kind of load, and one for each load that has no figures."""
        rows: dict[tuple[str, str], paired.Measured] = {}
        for load in sorted(self.samples, key=lambda x: (x.core, "put" not in x.request, x.request,
                                                        x.in_flight)):
            name = f"{load.request.replace(' ', '-')}-{load.in_flight}"
            title = f"{load.request}, {load.in_flight:,} in flight, {load.value_bytes:,} bytes"
            figure = "server_us" if load.core else "p50_us" if load.in_flight == 1 else "rate"
            if fault := self.faults.get(load, "" if self.samples[load] else "it has not run"):
                rows[name, load.system] = paired.Measured(name, load.system, "", figure, [], fault)
                continue
            row = rows.setdefault((name, ""), paired.Measured(name, title, "", figure))
            row.series.append(paired.Series(f"{load.system} ({load.durable})", not row.series,
                                            self.samples[load]))
        hardware, _, network = self.machine.partition("; ")
        return paired.Table(self.turns, self.secs, network, hardware, rows=list(rows.values()))

    def text(self) -> str:
        return paired.text(self.table()) + "\n".join(self.notes)

    def dump(self) -> str:
        rows = [{"row": asdict(load), "samples": [asdict(s) for s in samples],
                 "fault": self.faults.get(load)} for load, samples in self.samples.items()]
        return json.dumps({"schema": SCHEMA, "turns": self.turns, "secs": self.secs,
                           "machine": self.machine, "notes": self.notes, "rows": rows},
                          indent=1) + "\n"


def read(path: str) -> Result:
    """Read a file with the output of Result.dump()."""
    try:
        found = json.loads(Path(path).read_bytes())
        return Result(found["turns"], found["secs"], found["machine"], found["notes"],
                      {Load(**r["row"]): [Sample(**s) for s in r["samples"]]
                       for r in found["rows"]},
                      {Load(**r["row"]): r["fault"] for r in found["rows"] if r["fault"]})
    except (ValueError, KeyError, TypeError) as e:
        raise Failed(f"{path} is not a result in the format {SCHEMA}: {e}") from e


def take_turn(system: System, result: Result, work: Workspace) -> None:
    """Take one sample of each load that has not failed. A failure restarts the servers."""
    with contextlib.ExitStack() as running:
        server = None
        for load in [x for x in system.loads if x not in result.faults]:
            progress(f"{load.system}: {load.request}, {load.in_flight} in flight")
            try:
                if not server:
                    running.callback(work.stop)  # a failed start may leave processes
                    server = running.enter_context(system.start())
                    result.note(server.version)
                result.samples[load].append(system.take(server, load))
            except Failed as e:
                result.faults[load], server = str(e), None
                running.close()


def select(args: argparse.Namespace, systems: Systems) -> list[System]:
    chosen = args.only or [n for n in NOTES if n != "valkey" or shutil.which("valkey-server")]
    devices = [device for device in args.devices or DEVICES
               if systems.net.kind == "veth" or not device.startswith("af_")]
    prefix = "ycsb" if args.ycsb else "put" if args.short else ""
    return [replace(system, loads=loads)
            for system in systems.all(devices[:1] if args.short else devices)
            if system.name in chosen
            and (loads := [x for x in system.loads if x.request.startswith(prefix)])]


def measure(args: argparse.Namespace, net: Network, result: Result) -> None:
    with Workspace(args.build, args.dir) as work:
        systems = select(args, Systems(work, net, result.secs))
        for system in systems:
            result.samples.update({load: [] for load in system.loads})
            result.note(f"{system.name}: {NOTES[system.name]}")
        interleave([functools.partial(take_turn, s, result, work) for s in systems], result.turns)


def add_options(group: "argparse._ArgumentGroup") -> list[argparse.Action]:
    systems, subset = list(NOTES), group.add_mutually_exclusive_group()
    return [
        group.add_argument("--survey", action="store_true", help="measure all systems"),
        group.add_argument("--only", type=names("system", systems), metavar="NAMES",
                           help=", ".join(systems)),
        group.add_argument("--devices", type=names("device", DEVICES), metavar="NAMES",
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
    chart = Path(args.picture or Path(args.build).parent / "compare.svg")
    if args.stored:
        result = read(args.stored)
    else:
        result = Result(args.rounds or 5, args.secs or (1 if args.short else 2),
                        f"{machine()}; {net.describe()}")
        try:
            measure(args, net, result)
        except SystemExit:
            result.note("The run was interrupted, so the medians cover only completed rounds.")
            print(result.text())
            raise
        chart.with_suffix(".json").write_text(result.dump(), encoding="utf-8")
    chart.write_text(charts.table_chart(result.table()), encoding="utf-8")
    print(result.text())
    missing = [row for row in result.table().rows if row.fault]
    print(f"compare: {len(result.samples) - len(missing)} rows measured, {len(missing)} not; "
          f"picture: {chart}")
    return 1 if missing else 0
