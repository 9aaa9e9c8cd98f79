# SPDX-License-Identifier: Apache-2.0
"""Tables of paired comparisons. In each row, Cairn and one or more peers take turns under the same
load. The peer with the best median is the baseline of every ratio in that row."""
import functools
import json
import statistics
from collections.abc import Callable, Mapping
from dataclasses import asdict, dataclass, field
from typing import Any

from benchlib import command
from benchlib.rounds import interleave, ratios, spread
from benchlib.servers import Server
from benchlib.workspace import DISTURBED, Failed, Sample

SCHEMA = "cairn.paired/1"
EARLIER = "earlier build"  # the side that shows whether a row has become slower


@dataclass(frozen=True)
class Side:
    """One system under one load. `take` receives the running server and measures one sample."""
    name: str
    server: str  # a key of the servers that measure() receives, or "" if it needs none
    take: Callable[[Any], Sample]
    is_peer: bool = False


@dataclass(frozen=True)
class Row:
    name: str  # selects the row on the command line
    title: str
    disks: str  # where every side has stored a write when it acknowledges it; "" for reads
    sides: list[Side]
    figure: str = "rate"  # the field of Sample that is compared; for the others, less is better
    isolates: bool = False  # a sample leaves work behind, so each one gets a new server
    details: tuple[str, ...] = ()  # figures to print, each with its own ratio and best peer


@dataclass
class Series:
    """The samples of one side, in the order of the rounds."""
    name: str
    is_peer: bool
    samples: list[Sample]

    def values(self, figure: str) -> list[float]:
        return [(vars(sample) | sample.figures)[figure] for sample in self.samples]

    def has(self, figure: str) -> bool:
        return all(figure in vars(sample) | sample.figures for sample in self.samples)

    def median(self, figure: str) -> float:
        return statistics.median(self.values(figure))


@dataclass
class Measured:
    """The result of a row. It has either series or a fault."""
    name: str
    title: str
    disks: str
    figure: str
    series: list[Series] = field(default_factory=list)
    fault: str = ""
    details: list[str] = field(default_factory=list)

    def subjects(self) -> list[Series]:
        return [series for series in self.series if not series.is_peer]

    def best_peer(self, figure: str = "") -> Series:
        figure = figure if figure in self.details else self.figure
        sign = 1 if figure == "rate" else -1
        return max((series for series in self.series if series.is_peer),
                   key=lambda series: sign * series.median(figure))

    def ratios(self, series: Series, figure: str = "") -> list[float]:
        figure = figure or self.figure
        return ratios(series.values(figure), self.best_peer(figure).values(figure))


@dataclass
class Table:
    rounds: int
    secs: float
    network: str
    machine: str = field(default_factory=command.machine)
    versions: list[str] = field(default_factory=list)
    rows: list[Measured] = field(default_factory=list)

    def others(self) -> float:
        """Redis's rewriting processes would count as unrelated, so its series is left out."""
        return max((s.median("others") for row in self.rows for s in row.series
                    if not any(x.figures.get("rewrites") for x in s.samples)), default=0.0)

    def caption(self) -> str:
        return (f"Medians of {self.rounds} rounds of {self.secs:g} s; {self.machine}; "
                f"{self.network}.")

    def dump(self) -> str:
        """Return JSON with one line per row. Sample times are rounded to nanoseconds."""
        found = json.loads(json.dumps(asdict(self)), parse_float=lambda text: round(float(text), 3))
        rows = ",\n".join(json.dumps(row) for row in found.pop("rows"))
        rows = rows.replace(', "figures": {}', "").replace(', "details": []', "")
        return f'{json.dumps({"schema": SCHEMA, **found})[:-1]}, "rows": [\n{rows}\n]}}\n'


def load(path: str) -> Table:
    """Read a file with the output of Table.dump()."""
    try:
        with open(path, encoding="utf-8") as f:
            found = json.load(f)
        if found.pop("schema") != SCHEMA:
            raise ValueError("it has another schema")
        for row in found["rows"]:
            row["series"] = [Series(s["name"], s["is_peer"], [Sample(**x) for x in s["samples"]])
                             for s in row["series"]]
        return Table(**found | {"rows": [Measured(**row) for row in found["rows"]]})
    except (ValueError, KeyError, TypeError) as e:
        raise Failed(f"{path} is not a result in the format {SCHEMA}: {e}") from e


def measure(table: Table, rows: list[Row], servers: Mapping[str, Callable[[], Server]]) -> None:
    """Append the rows to the table. A server runs from its first row until a row does not use it,
    so that no unrelated server is active. After a failed row, the next one gets new servers."""
    running: dict[str, Server] = {}

    def keep_only(names: set[str]) -> None:
        for name in running.keys() - names:
            running.pop(name).stop()

    def start(name: str) -> None:
        if name and name not in running:
            running[name] = servers[name]()
            table.versions = sorted({*table.versions, running[name].version})

    def take(row: Row, side: Side) -> Sample:
        if row.isolates:
            keep_only(set())
            start(side.server)
        return side.take(running.get(side.server))

    try:
        for row in rows:
            result = Measured(row.name, row.title, row.disks, row.figure, details=list(row.details))
            keep_only({side.server for side in row.sides})
            command.progress(row.title)
            try:
                for side in [] if row.isolates else row.sides:
                    start(side.server)
                samples = interleave([functools.partial(take, row, side) for side in row.sides],
                                     table.rounds)
                result.series = [Series(side.name, side.is_peer, found)
                                 for side, found in zip(row.sides, samples)]
            except Failed as e:
                result.fault = str(e)
                keep_only(set())
            table.rows.append(result)
    finally:
        keep_only(set())


def number(value: float) -> str:
    return f"{value:,.{0 if value >= 100 else 1 if value >= 10 else 2}f}"


def details_text(row: Measured) -> list[str]:
    """Return a line for each figure, with the ratio of the first side to the best peer."""
    lines = [f"{'':18}" + "".join(f"  {series.name:>10}" for series in row.series)]
    for figure in row.details:
        cells = [(number(s.median(figure)) if s.has(figure) else "").rjust(max(10, len(s.name)))
                 for s in row.series]
        if all(s.has(figure) and all(s.values(figure)) for s in row.series):
            cells.append("ratio " + spread(row.ratios(row.series[0], figure), ".3f"))
        lines.append(f"  {figure:18}{'  '.join(cells)}".rstrip())
    return lines


def row_text(row: Measured, width: int = 22) -> list[str]:
    lines = [f"{row.name}: {row.title}" + (f"; {row.disks}" if row.disks else "")]
    if row.fault:
        return [*lines, f"  not measured: {row.fault}"]
    if row.details:
        return lines + details_text(row)
    for series in row.series:
        servers = "" if None in series.values("server_us") else f"{series.median('server_us'):.2f}"
        p50, p99 = (f"{us:,.0f}" if us else "" for us in map(series.median, ("p50_us", "p99_us")))
        line = (f"  {series.name:{width}}{series.median('rate'):11,.0f}{p50:>10}{p99:>10}"
                f"{series.median('cpu_us'):9.2f}{servers:>9}")
        if series is row.best_peer():
            line += "  baseline" + ("" if row.figure == "rate" else f" of {row.figure}")
        elif not series.is_peer:
            line += f"  {spread(row.ratios(series))}"
        if series.name == EARLIER and not series.is_peer:
            ours, earlier = (s.values(row.figure) for s in (row.series[0], series))
            line += f"; this build has {spread(ratios(ours, earlier))} of it"
        lines.append(line.rstrip())
    return lines


def warning(others: float) -> str:
    return "" if others <= DISTURBED else (
        f"Other processes used up to {others:.1f} cores. Repeat the benchmark on an idle machine.")


def text(table: Table) -> str:
    width = max([22, *(len(series.name) for row in table.rows for series in row.series)])
    lines = [f"  {'':{width}}{'per second':>11}{'p50 us':>10}{'p99 us':>10}{'CPU us':>9}"
             f"{'servers':>9}  ratio (range)"]
    lines = [] if all(row.details for row in table.rows) else lines
    lines += [line for row in table.rows for line in row_text(row, width)]
    lines += ["", table.caption(), *([", ".join(table.versions) + "."] if table.versions else []),
              "CPU: CPU time per request over all processes; servers: the same without the client.",
              warning(table.others())]
    return "\n".join(lines).rstrip() + "\n"


def report(table: Table, rows: list[Row], servers: Mapping[str, Callable[[], Server]],
           path: str) -> int:
    """Measure, print and save a table, and return the exit status. An interrupted run prints its
    completed rows and saves nothing."""
    try:
        measure(table, rows, servers)
    finally:
        print(text(table), end="", flush=True)
    with open(path, "w", encoding="utf-8") as f:
        f.write(table.dump())
    print(f"The samples are in {path}.", flush=True)
    return int(any(row.fault for row in table.rows))
