# SPDX-License-Identifier: Apache-2.0
"""Results of the survey: rows, their medians over all runs, and the text tables."""
import json
import statistics
from dataclasses import asdict, astuple, dataclass, field
from typing import Any

from benchlib.paired import warning
from benchlib.workspace import Sample


@dataclass(frozen=True)
class Row:
    """A system and a workload."""
    system: str  # includes the transport if there are several
    request: str  # put, get, "ycsb a" or "ycsb b"; the prefix "hot " uses a single key
    in_flight: int
    value_bytes: int
    durable: str  # where a put is stored when it is acknowledged
    core: bool = False  # measures throughput per core


@dataclass
class Result:
    turns: int
    secs: float
    machine: str
    samples: dict[Row, list[Sample]] = field(default_factory=dict)
    faults: dict[Row, str] = field(default_factory=dict)  # rows without figures, and why
    notes: list[str] = field(default_factory=list)
    interrupted: bool = False

    def median(self, row: Row) -> Sample | None:
        """Return None unless every run succeeded. After an interruption, one run suffices."""
        needed = 1 if self.interrupted else self.turns
        if row in self.faults or len(self.samples.get(row, [])) < needed:
            return None
        values: list[Any] = [None if None in column else statistics.median(column)
                             for column in zip(*(astuple(s)[:-1] for s in self.samples[row]))]
        return Sample(*values)

    def ratio(self, a: Row, b: Row, figure: str) -> float:
        """Return the median of the ratios within each run, which cancels a machine's drift."""
        return float(statistics.median(getattr(x, figure) / getattr(y, figure)
                                       for x, y in zip(self.samples[a], self.samples[b])))

    def rows(self) -> list[Row]:
        """Group comparable rows: puts before gets, then by concurrency. Within a group the systems
        keep their order."""
        return sorted((row for row in self.samples if not row.core),
                      key=lambda r: ("put" not in r.request, r.request, r.in_flight))

    def missing(self) -> list[Row]:
        return [row for row in self.samples if not self.median(row)]

    def others(self) -> float:
        return max((m.others for row in self.samples if (m := self.median(row))), default=0.0)

    def dump(self) -> str:
        rows = [{"row": asdict(row), "samples": [asdict(s) for s in self.samples[row]],
                 "fault": self.faults.get(row)} for row in self.samples]
        return json.dumps({"schema": "cairn.compare/1", "turns": self.turns, "secs": self.secs,
                           "machine": self.machine, "notes": self.notes, "rows": rows},
                          indent=1) + "\n"


def load(text: str) -> Result:
    """Parse the output of dump()."""
    found = json.loads(text)
    result = Result(found["turns"], found["secs"], found["machine"], notes=found["notes"])
    for entry in found["rows"]:
        row = Row(**entry["row"])
        result.samples[row] = [Sample(**s) for s in entry["samples"]]
        if entry["fault"]:
            result.faults[row] = entry["fault"]
    return result


def caption(result: Result) -> str:
    turns = "one run" if result.turns == 1 else f"medians of {result.turns} runs"
    if result.interrupted:
        turns = "interrupted: medians of the completed runs"
    return f"{turns} of {result.secs:g} s; {result.machine}"


def table(result: Result) -> str:
    lines = [f"{'request':7} {'in flight':>9} {'bytes':>5}  {'system':17} {'durable on':12} "
             f"{'per second':>10} {'p50 us':>8} {'p99 us':>8} {'CPU us':>7} {'servers':>7}"]
    before = None
    for row in result.rows():
        if before and (row.request, row.in_flight) != before:
            lines.append("")
        before = (row.request, row.in_flight)
        head = (f"{row.request:7} {row.in_flight:9} {row.value_bytes:5}  {row.system:17} "
                f"{row.durable:12} ")
        m = result.median(row)
        if not m:
            lines.append(f"{head}not measured: {result.faults.get(row, 'a run is missing')}")
            continue
        servers = "" if m.server_us is None else f"{m.server_us:,.1f}"
        lines.append(f"{head}{m.rate:10,.0f} {m.p50_us:8,.0f} {m.p99_us:8,.0f} {m.cpu_us:7,.1f} "
                     f"{servers:>7}".rstrip())
    return "\n".join(lines) + "\n"


def ratios(result: Result, ycsb: bool = False) -> str:
    """Compare the first system with each other one on shared workloads: latency for one request in
    flight, and throughput and p99 for several. The YCSB table compares only clients that use
    kernel sockets."""
    measured = [row for row in result.rows() if result.median(row)
                and row.request.startswith("ycsb") == ycsb and not (ycsb and "memif" in row.system)]
    if not measured:
        return ""
    first = next(row.system for row in result.samples if row in measured)
    kinds = [(row.request, row.in_flight) for row in measured if row.system == first]
    lines = [f"{first}, divided by".ljust(30) + "".join(
        f"{f'{request}, {count} in flight':>22}" for request, count in kinds),
        " " * 30 + "".join(f"{'p50' if n == 1 else 'rate':>15}{'p99':>7}" for _, n in kinds)]
    own = {(row.request, row.in_flight): row for row in measured if row.system == first}
    for system in dict.fromkeys(row.system for row in result.samples):
        other = {(row.request, row.in_flight): row for row in measured if row.system == system}
        if system == first or not other.keys() & own.keys():
            continue
        line = f"  {system:28}"
        for kind in kinds:
            if kind not in other:
                line += " " * 22
                continue
            a, b = own[kind], other[kind]
            line += f"{result.ratio(a, b, 'p50_us' if kind[1] == 1 else 'rate'):15.2f}"
            line += f"{result.ratio(a, b, 'p99_us'):7.2f}"
        lines.append(line.rstrip())
    return "\n".join(lines) + "\n"


def cores(result: Result) -> str:
    """Tabulate requests per CPU second, and one system's ratio to each system. That system is the
    first with a put row, because the gateway has only a get row."""
    lines: list[str] = []
    core_rows = [row for row in result.samples if row.core]
    if not core_rows:
        return ""
    first = min(core_rows, key=lambda row: row.request != "put").system
    for request in ("put", "get"):
        rows = [row for row in core_rows if row.request == request]
        rates = {row: 1e6 / m.server_us for row in rows
                 if (m := result.median(row)) and m.server_us}
        base = next((rate for row, rate in rates.items() if row.system == first), None)
        for row in rows:
            head = f"{row.request:7} {row.in_flight:9} {row.value_bytes:5}  {row.system:13} "
            if row not in rates:
                lines.append(f"{head}not measured: {result.faults.get(row, 'a run is missing')}")
                continue
            ratio = f"{base / rates[row]:8.2f}" if base else ""
            lines.append(f"{head}{rates[row]:14,.0f} {1e9 / rates[row]:8,.0f}{ratio}")
    return "\n".join([f"{'request':7} in flight bytes  {'one core':13} {'per CPU second':>14} "
                      f"{'CPU ns':>8}  {first} / this system", *lines]) + "\n"


def text(result: Result) -> str:
    """Return the complete report."""
    parts = [table(result) if result.rows() else "", ratios(result), ratios(result, ycsb=True)]
    parts += [cores(result), "\n".join([
        caption(result) + ".",
        "CPU: CPU time per request over all processes; servers: the same without the client.",
        *result.notes]) + "\n"]
    if warning(result.others()):
        parts.append(warning(result.others()) + "\n")
    return "\n".join(part for part in parts if part)
