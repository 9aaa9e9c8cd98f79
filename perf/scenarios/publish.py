#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Regenerate the charts and figures of the README and the manual.

They come from the result files in docs/reference/results. In a page, the script replaces the text
between the comments `<!-- generated: NAME -->` and `<!-- end -->`."""
import argparse
import re
import statistics
from collections.abc import Callable, Sequence
from pathlib import Path

import latency
import read_modes
from benchlib import charts, command, paired
from benchlib.paired import Measured, Series, Table, number
from benchlib.rounds import ratios, spread
from benchlib.servers import ROOT
from benchlib.workspace import Failed
from breadthlib import published, results

RESULTS = "docs/reference/results"
PAGES = ("README.md", "docs/reference/benchmarks.md", "docs/development/performance.md",
         "docs/reference/slower-operations.md")
COMMANDS = {"comparison": "compare --rows all", "per-core": "bench per-core",
            "transactions": "transactions", "read-modes": "read-modes",
            **{f"latency/{part}": f"latency {part}" for part in latency.PARTS}}
BLOCK = re.compile(r"(<!-- generated: ([\w-]+) -->\n).*?(<!-- end -->)", re.S)
UNITS = {"rate": "per second", "p50_us": "p50 in µs", "server_us": "CPU µs per request"}
FIGURES = {"rate": "Requests per second", "resident_per_key": "Resident bytes per key and node",
           "server_us": "Server CPU per request (µs)", "rewrites": "AOF rewrites per sample",
           "time_us": "CPU time (µs)", "stolen_ms": "Host stalls (ms per second)"}
BARS = {"bare memif": ("Bare echo over memif (the floor)", charts.PALE),
        "memif": ("Cairn, DPDK over memif", charts.OWN),
        "UDP, polling": ("Cairn, kernel UDP, polling", charts.OWN_KERNEL),
        "Redis, UNIX, polling": ("Redis, UNIX socket, polling", charts.PEER),
        "Redis, TCP, polling": ("Redis, kernel TCP, polling", charts.PEER),
        "UDP": ("Cairn, kernel UDP, sleeping", charts.OWN_KERNEL),
        "udp": ("Cairn, kernel UDP", charts.OWN_KERNEL),
        "Redis": ("Stock Redis, kernel TCP", charts.PEER)}
# How both ends wait, the side that is the baseline, and the sides that wait in this way.
LONE_PATHS = (("Poll", "Redis, TCP, polling",
               {"bare memif": "Bare echo, memif", "memif": "Cairn, memif",
                "UDP, polling": "Cairn, UDP", "Redis, UNIX, polling": "Redis, UNIX socket",
                "Redis, TCP, polling": "Redis, TCP"}),
              ("Sleep", "Redis",
               {"UDP": "Cairn, UDP", "Redis, UNIX": "Redis, UNIX socket", "Redis": "Redis, TCP"}))
NO_NIC = "memif is shared memory, not a physical NIC."


def caption(table: Table) -> str:
    return (f"Medians of {table.rounds} rounds of about {table.secs:g} s on {table.machine}. "
            f"{', '.join(table.versions)}. {paired.warning(table.others())}").strip()


def grid(heading: Sequence[str], lines: Sequence[Sequence[str]]) -> str:
    return "".join(f"| {' | '.join([*cells] + [''] * (len(heading) - len(cells)))} |\n"
                   for cells in (heading, ["---"] * len(heading), *lines))


def markdown(heading: Sequence[str], rows: list[Measured],
             cells: Callable[[Measured], list[str]]) -> str:
    return grid(heading, [[row.title, f"Not measured: {row.fault}"] if row.fault else cells(row)
                          for row in rows])


def figure(row: Measured, series: Series) -> str:
    return f"{series.median(row.figure):,.{2 if row.figure == 'server_us' else 0}f}"


def comparison(rows: list[Measured]) -> str:
    """The sides of a closed loop run at different rates, so their latencies are not compared."""
    def cells(row: Measured) -> list[str]:
        ours, peer = row.subjects()[0], row.best_peer()
        return [row.title, row.disks.removesuffix(" disks"), figure(row, ours), figure(row, peer),
                peer.name.replace(" x ", " × "), spread(row.ratios(ours))]

    return markdown(("Load", "Disks", "Cairn", "Peer", "Best peer", "Ratio (range)"), rows, cells)


def side_by_side(rows: list[Measured], peer: str, with_units: bool = False) -> str:
    """Give each of Cairn's configurations a column for its figure and one for its ratio."""
    def cells(row: Measured) -> list[str]:
        interface = row.best_peer().name.partition(", ")[2]
        return [row.title + (f" ({UNITS[row.figure]})" if with_units else ""),
                figure(row, row.best_peer()) + (f" ({interface})" if interface else ""),
                *(cell for s in row.subjects() for cell in (figure(row, s), spread(row.ratios(s))))]

    names = dict.fromkeys(series.name for row in rows for series in row.subjects())
    return markdown(["Load", peer, *(cell for name in names for cell in (name, "Ratio (range)"))],
                    rows, cells)


def sentence(table: Table, name: str, text: Callable[[Measured, Series], str]) -> str:
    """Describe a row, or return nothing if it was not measured."""
    return "".join(text(row, row.subjects()[0]) + "\n" for row in table.rows
                   if row.name == name and not row.fault)


def figure_title(name: str) -> str:
    return FIGURES.get(name) or (
        name.removesuffix("_us").replace("_", " ").replace("999", "99.9").capitalize() + " (µs)")


def pairs(table: Table, figures: Sequence[str]) -> str:
    """Give each figure a cell with the first side, the best peer and their ratio."""
    def cells(row: Measured) -> list[str]:
        return [row.title, *(cell(row, row.series[0], f) for f in figures)]

    def cell(row: Measured, ours: Series, name: str) -> str:
        if not ours.has(name):
            return ""
        peer = row.best_peer(name)
        both = f"{number(ours.median(name))} / {number(peer.median(name))}"
        if name == "stolen_ms":  # a control, which is often zero
            return both
        return f"{both} ({statistics.median(row.ratios(ours, name)):.2f})"

    return f"{markdown(['Load', *map(figure_title, figures)], table.rows, cells)}\n" \
           f"{caption(table)}\n"


def columns(table: Table, figures: Sequence[str]) -> str:
    """Show a table's only row, with a column for each side."""
    row = table.rows[0]
    lines = [[figure_title(f), *(number(s.median(f)) if s.has(f) else "" for s in row.series)]
             for f in figures]
    return f"{grid([row.fault, *(s.name for s in row.series)], lines)}\n{caption(table)}\n"


def bars(row: Measured, baselines: dict[str, str]) -> list[charts.Bar]:
    """`baselines` names the side with which the row's table compares each other side."""
    sides = {series.name: series.values(row.figure) for series in row.series}
    return [charts.Bar(label, statistics.median(sides[name]), fill,
                       statistics.median(ratios(sides[name], sides[baselines[name]])))
            for name, (label, fill) in BARS.items() if name in sides]


def median_latencies(row: Measured) -> dict[str, list[float]]:
    return {series.name: series.values("p50_us") for series in row.series}


def read_headline(row: Measured, ours: Series) -> str:
    times = median_latencies(row)
    unix = statistics.median(ratios(times["Redis, UNIX, polling"], times[ours.name]))
    return (f"- **A kernel-bypass read takes {number(ours.median('p50_us'))} µs** over shared "
            f"memory. A Redis that polls a UNIX socket takes {unix:.1f} times as long.")


def lone_table(table: Table) -> str:
    """Show each path, and its ratio to Redis over TCP when that waits in the same way."""
    row = table.rows[0]
    if row.fault:
        return f"Not measured: {row.fault}\n"
    times, sides = median_latencies(row), {series.name: series for series in row.series}
    lines = [[path, waiting, *(number(sides[name].median(f)) for f in row.details),
              "" if name == peer else spread(ratios(times[name], times[peer]))]
             for waiting, peer, paths in LONE_PATHS for name, path in paths.items()]
    heading = ("Path", "Both ends", "p50 (µs)", "p99 (µs)", "p50 / Redis over TCP (range)")
    return f"{grid(heading, lines)}\n{caption(table)}\n"


def write_headline(row: Measured, ours: Series) -> str:
    return (f"- **Three nodes sustain {figure(row, ours)} durable writes per second**, against "
            f"{figure(row, row.best_peer())} with three Redis servers.")


def against_redis(row: Measured) -> list[float]:
    """Return the ratios of confirmed reads to the better of Redis and Valkey, if they ran."""
    peers = [series for series in row.series if series.name in read_modes.PEERS]
    if not peers:
        return []
    return ratios(row.series[0].values("rate"),
                  max(peers, key=lambda series: series.median("rate")).values("rate"))


def read_modes_table(table: Table) -> str:
    def cells(row: Measured) -> list[str]:
        ours, to_redis = row.series[0], against_redis(row)
        return [row.title, figure(row, ours), figure(row, row.best_peer()),
                spread(row.ratios(ours)), spread(to_redis) if to_redis else ""]

    heading = ("Load", "Confirmed", "Lease", "Confirmed / lease (range)",
               "Confirmed / Redis or Valkey (range)")
    lone = sentence(table, "etcd-1", lambda row, ours: (
        f"A lone confirmed read through libcairn takes {spread(row.ratios(ours))} times as long as "
        "a linearizable read at etcd's leader."))
    rates = [row for row in table.rows if row.figure == "rate"]
    return f"{markdown(heading, rates, cells)}\n{caption(table)}\n\n{lone}"


def extent(found: Sequence[list[float]]) -> str:
    medians = [statistics.median(values) for values in found if values]
    return f"{min(medians):.1f} to {max(medians):.1f}" if medians else ""


def gateway_headline(rows: list[Measured], modes: Table) -> str:
    leased = extent([row.ratios(row.subjects()[0]) for row in rows if not row.fault])
    confirmed = extent([against_redis(row) for row in modes.rows])
    if not leased:
        return ""
    return (f"- **A Redis client gets {leased} times the throughput** of Redis or Valkey"
            + (f", or {confirmed} times with confirmed reads.\n" if confirmed else ".\n"))


def lone_confirmed(row: Measured, ours: Series) -> str:
    return (f"With three nodes over UDP, a lone read takes {ours.median('p50_us'):.0f} µs when it "
            f"is confirmed, and {row.best_peer().median('p50_us'):.0f} µs under a lease.")


def render(tables: dict[str, Table]) -> tuple[dict[str, str], dict[str, str]]:
    """Return the text blocks and the charts, by name."""
    compared, core, etcd, modes = (tables[name] for name in list(COMMANDS)[:4])
    parts = {part: tables[f"latency/{part}"] for part in latency.PARTS}
    rates = [row for row in compared.rows if row.figure == "rate"]
    hermes = [row for row in rates if not row.name.startswith("raft")]
    gateway = [row for row in hermes if row.name.startswith("gateway")]
    blocks = {
        "comparison": f"{comparison([row for row in hermes if row not in gateway])}\n"
                      f"{caption(compared)}\n",
        "gateway": comparison(gateway),
        "raft": comparison([row for row in rates if row not in hermes]),
        "ttl": sentence(compared, "gateway-ttl", lambda row, ours: (
            f"A pipelined GET at the gateway costs {figure(row, ours)} µs of server CPU time if "
            f"the key has a TTL, and {figure(row, row.best_peer())} µs\notherwise. The ratio is "
            f"{spread(row.ratios(ours))}.")),
        "per-core": f"{side_by_side(core.rows, 'Redis')}\n{caption(core)}\n",
        "transactions": f"{side_by_side(etcd.rows, 'etcd', True)}\n{caption(etcd)}\n",
        "headlines": sentence(parts["lone"], "lone", read_headline)
        + sentence(parts["sustained"], "sustained", write_headline)
        + gateway_headline(gateway, modes),
        "read-modes": read_modes_table(modes),
        "lone-confirmed": sentence(modes, "libcairn-1", lone_confirmed),
        "lone": lone_table(parts["lone"]),
        "background": columns(parts["background"], ("time_us",)),
        "sustained": columns(parts["sustained"], ("rate", "resident_per_key", "rewrites")),
        "compaction": pairs(parts["compaction"], latency.percentiles("read", "p50", "p90", "p99")),
        "curve": pairs(parts["curve"], (*latency.percentiles("write", "p50", "p99"),
                                        *latency.percentiles("read", "p50", "p99"), "server_us",
                                        "stolen_ms")),
        "targets": grid(("Measurement", "Ratio (range)", "Target", "Result"),
                        latency.targets(list(parts.values())))}
    pictures = {
        "lone": charts.bar_chart("Median latency of one read (less is better)",
                                 bars(parts["lone"].rows[0],
                                      {name: peer for _, peer, paths in LONE_PATHS
                                       for name in paths}),
                                 " µs", "relative to Redis over TCP, waiting alike",
                                 [NO_NIC, caption(parts["lone"])]),
        "curve": charts.latency_chart(
            "Latency of durable writes at equal offered load (less is better)",
            [row for row in parts["curve"].rows if row.name.startswith("put") and not row.fault],
            {"write_p50_us": "Median (ms)", "write_p99_us": "99th percentile (ms)"},
            [caption(parts["curve"])]),
        "per-core": charts.bar_chart("Reads per second from one core, one request per packet",
                                     bars(core.rows[0], dict.fromkeys(BARS, "Redis")), "",
                                     "relative to Redis", [NO_NIC, caption(core)])}
    return blocks, pictures


def find_results(root: Path, source: Path, name: str, how: str) -> Path:
    fresh, stored = source / f"{name}.json", root / RESULTS / f"{name}.json"
    if not fresh.exists() and not stored.exists():
        raise Failed(f"{fresh} is missing; run ./quickstart {how}")
    return fresh if fresh.exists() else stored


def generate(root: Path, source: Path) -> dict[Path, str]:
    """Return the contents of every generated file. `source` may replace any of the results."""
    files, tables = {}, {}
    for name, how in COMMANDS.items():
        path = find_results(root, source, name, how)
        tables[name] = table = paired.load(str(path))
        files[root / RESULTS / f"{name}.json"] = table.dump()
        for problem in filter(None, [paired.warning(table.others()), *(
                f"{row.name}: {row.fault}" for row in table.rows if row.fault)]):
            command.progress(f"warning: {path}: {problem}")
    blocks, pictures = render(tables)
    setup, rows = results.load(find_results(root, source, "breadth",
                                            "breadth --save .build/breadth.json"))
    files[root / RESULTS / "breadth.json"] = results.dump(setup, rows)
    blocks |= {"losses": published.summary(rows), "slower": published.tables(setup, rows)}
    files |= {root / RESULTS / f"{name}.svg": text for name, text in pictures.items()}

    def replace(found: re.Match[str]) -> str:
        if found[2] not in blocks:
            raise Failed(f"there is no generated text '{found[2]}'; use {', '.join(blocks)}")
        return f"{found[1]}\n{blocks[found[2]]}\n{found[3]}"

    return files | {root / page: BLOCK.sub(replace, (root / page).read_text(encoding="utf-8"))
                    for page in PAGES}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("source", metavar="DIR", type=Path, nargs="?", default=ROOT / RESULTS,
                        help="first store the result files of this directory, such as .build")
    parser.add_argument("--check", action="store_true",
                        help="change nothing, and exit with status 1 if a file is out of date")
    args = parser.parse_args()
    if not args.source.is_dir():
        parser.error(f"{args.source} is not a directory; name the one with the results")
    changed = {path: text for path, text in generate(ROOT, args.source).items()
               if not path.exists() or path.read_text(encoding="utf-8") != text}
    for path, text in changed.items():
        if not args.check:
            path.parent.mkdir(exist_ok=True)
            path.write_text(text, encoding="utf-8")
        print(path.relative_to(ROOT),
              "is out of date; run perf/scenarios/publish.py" if args.check else "was updated")
    return int(args.check and bool(changed))


if __name__ == "__main__":
    command.execute(main)
