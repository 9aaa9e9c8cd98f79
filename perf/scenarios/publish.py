#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Regenerate the charts and figures of the README and the Benchmarks page.

They come from the result files in docs/reference/results. In a page, the script replaces the text
between the comments `<!-- generated: NAME -->` and `<!-- end -->`."""
import argparse
import re
import statistics
from collections.abc import Callable, Sequence
from pathlib import Path

from benchlib import charts, command, paired
from benchlib.paired import Measured, Series, Table
from benchlib.rounds import spread
from benchlib.servers import ROOT
from benchlib.workspace import Failed

RESULTS = "docs/reference/results"
PAGES = ("README.md", "docs/reference/benchmarks.md")
COMMANDS = {"comparison": "compare --rows all", "per-core": "bench per-core",
            "transactions": "transactions"}
BLOCK = re.compile(r"(<!-- generated: ([\w-]+) -->\n).*?(<!-- end -->)", re.S)
UNITS = {"rate": "per second", "p50_us": "p50 in µs", "server_us": "CPU µs per request"}


def caption(table: Table) -> str:
    return (f"Medians of {table.rounds} rounds of about {table.secs:g} s on {table.machine}. "
            f"{', '.join(table.versions)}. {paired.warning(table.others())}").strip()


def markdown(heading: Sequence[str], rows: list[Measured],
             cells: Callable[[Measured], list[str]]) -> str:
    lines = [list(heading), ["---"] * len(heading)]
    for row in rows:
        found = [row.title, f"Not measured: {row.fault}"] if row.fault else cells(row)
        lines.append(found + [""] * (len(heading) - len(found)))
    return "".join(f"| {' | '.join(found)} |\n" for found in lines)


def figure(row: Measured, series: Series) -> str:
    return f"{series.median(row.figure):,.{2 if row.figure == 'server_us' else 0}f}"


def comparison(rows: list[Measured]) -> str:
    def cells(row: Measured) -> list[str]:
        ours, peer = row.subjects()[0], row.best_peer()
        return [row.title, row.disks.removesuffix(" disks"), figure(row, ours), figure(row, peer),
                peer.name.replace(" x ", " × "), spread(row.ratios(ours)),
                *(f"{ours.median(p):,.0f} / {peer.median(p):,.0f}" for p in ("p50_us", "p99_us")),
                f"{statistics.median(row.ratios(ours, 'p99_us')):.2f}"]

    return markdown(("Load", "Disks", "Cairn", "Peer", "Best peer", "Ratio (range)",
                     "p50 (µs), Cairn / peer", "p99 (µs), Cairn / peer", "p99 ratio"), rows, cells)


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


def versus_etcd(table: Table) -> str:
    return "".join(sentence(table, name, lambda row, ours: text.format(
        f"{ours.median('rate'):,.0f}", f"{statistics.median(row.ratios(ours)):.1f}"))
        for name, text in (
            ("txn", "Cairn commits {} two-key transactions per second, {} times as many as etcd."),
            ("lock-16", "A lock with 16 contenders changes hands {} times per second, {} times as "
             "often as with etcd.")))


def render(tables: dict[str, Table]) -> tuple[dict[str, str], dict[str, str]]:
    """Return the text blocks and the charts, by name."""
    compared, core, etcd = (tables[name] for name in COMMANDS)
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
        "headlines": sentence(compared, "put-1", lambda row, ours: (
            f"A lone durable write takes {ours.median('p50_us'):,.0f} µs, against "
            f"{row.best_peer().median('p50_us'):,.0f} µs with "
            f"{row.best_peer().name.partition(',')[0]}.")) + versus_etcd(etcd)}
    pictures = {
        "comparison": charts.ratio_chart(
            "Throughput relative to the better of Redis and Valkey, at equal durability", hermes,
            ["Bars are medians of paired ratios, and lines their range. p99 is the ratio of tail "
             "latencies, where less is better.", caption(compared)]),
        "per-core": charts.rate_chart(
            "Reads per second from one core", [row for row in core.rows if not row.disks],
            ["memif is shared memory, not a physical NIC.", caption(core)])}
    return blocks, pictures


def generate(root: Path, source: Path) -> dict[Path, str]:
    """Return the contents of every generated file. `source` may replace any of the results."""
    files, tables = {}, {}
    for name, how in COMMANDS.items():
        stored = root / RESULTS / f"{name}.json"
        path = source / stored.name if (source / stored.name).exists() else stored
        if not path.exists():
            raise Failed(f"{source / stored.name} is missing; run ./quickstart {how}")
        tables[name] = table = paired.load(str(path))
        files[stored] = table.dump()
        for problem in filter(None, [paired.warning(table.others()), *(
                f"{row.name}: {row.fault}" for row in table.rows if row.fault)]):
            command.progress(f"warning: {path}: {problem}")
    blocks, pictures = render(tables)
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
