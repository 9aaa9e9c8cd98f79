# SPDX-License-Identifier: Apache-2.0
"""The README's and the manual's accounts of the operations in which Cairn is slower."""
import statistics

from breadthlib.results import CAIRN, Result, duration

SLOWER = 1.5
README_ROWS = 5
GROUPS = {"target": "Operations with targets", "gateway": "Gateway", "libcairn": "libcairn",
          "hosted": "Hosted databases", "package": "Python and Go", "bulk": "Bulk operations"}


def ratio(result: Result) -> float:
    return statistics.median(result.ratios)


def slower(results: list[Result], limit: float = SLOWER) -> list[Result]:
    return sorted((r for r in results if not r.failure and ratio(r) > limit), key=ratio,
                  reverse=True)


def operation(result: Result) -> str:
    return result.name.partition(": ")[2]


def summary(results: list[Result]) -> str:
    worst = "".join(f"- {operation(r)}: {ratio(r):,.0f} times as long\n"
                    for r in slower(results)[:README_ROWS])
    faster = sum(not r.failure and ratio(r) < 1 for r in results)
    return (f"Of {len(results)} operations and sizes, Cairn is faster than Redis and Valkey in "
            f"{faster}. It takes more than {SLOWER} times as long in\n[{len(slower(results))} "
            f"of them](docs/reference/slower-operations.md). These are the worst:\n\n{worst}")


def tables(setup: str, results: list[Result]) -> str:
    """Operations with targets are listed whatever their ratio."""
    text = f"{setup}.\n"
    for group, title in GROUPS.items():
        rows = [r for r in results if r.name.startswith(group + ": ")]
        text += f"\n## {title}\n\n| Operation | Time / peer | Cairn | Peer | Rounds |\n"
        text += "|---" * 5 + "|\n"
        text += "".join(f"| {operation(r)} | Not measured | | | |\n" for r in rows if r.failure)
        text += "".join(f"| {operation(r)} | {ratio(r):.2f} | {duration(r.secs[CAIRN])} | "
                        f"{duration(r.secs[r.peer])} | {len(r.ratios)} |\n"
                        for r in slower(rows, 0 if group == "target" else SLOWER))
    return text
