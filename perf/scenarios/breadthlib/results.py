# SPDX-License-Identifier: Apache-2.0
"""Samples, ratios and the table."""
import json
import statistics
from dataclasses import asdict, dataclass, field
from pathlib import Path

from benchlib.rounds import ratios, spread

CAIRN = "Cairn"


@dataclass
class Result:
    name: str
    secs: dict[str, list[float]] = field(default_factory=dict)  # per request, by system and round
    failure: str = ""

    @property
    def peer(self) -> str:
        """The peer with the lowest median."""
        return min((system for system in self.secs if system != CAIRN),
                   key=lambda system: statistics.median(self.secs[system]))

    @property
    def ratios(self) -> list[float]:
        return ratios(self.secs[CAIRN], self.secs[self.peer])

    def cells(self) -> list[str]:
        if self.failure:
            return [self.name, "FAILED: " + " ".join(self.failure.replace("|", "/").split()),
                    "", "", ""]
        return [self.name, spread(self.ratios), duration(self.secs[CAIRN]),
                duration(self.secs[self.peer]), self.peer]


def duration(samples: list[float]) -> str:
    secs = statistics.median(samples)
    factor, unit = (1, "s") if secs >= 1 else (1e3, "ms") if secs >= 1e-3 else (1e6, "µs")
    return f"{secs * factor:.2f} {unit}"


def table(results: list[Result]) -> str:
    """Return Markdown, with the failures first and then the worst ratio."""
    def badness(result: Result) -> float:
        return float("inf") if result.failure else statistics.median(result.ratios)

    head = ["Operation", "Time / peer", "Cairn", "Peer", "Faster peer"]
    lines = [head, ["---"] * len(head),
             *(result.cells() for result in sorted(results, key=badness, reverse=True))]
    return "\n".join(f"| {' | '.join(cells)} |" for cells in lines)


def load(path: Path) -> tuple[str, list[Result]]:
    """Return the description of the setup, and the rows."""
    found = json.loads(path.read_text(encoding="utf-8"))
    return found["setup"], [Result(**row) for row in found["rows"]]


def dump(setup: str, results: list[Result]) -> str:
    rows = (json.loads(json.dumps(asdict(result)), parse_float=lambda x: float(f"{float(x):.4g}"))
            for result in results)
    lines = ",\n".join(json.dumps(row) for row in rows)
    return f'{{"setup": {json.dumps(setup)}, "rows": [\n{lines}\n]}}\n'


def save(path: Path, setup: str, results: list[Result]) -> None:
    """The file keeps its other rows if they were measured with the same setup."""
    old_setup, old = load(path) if path.exists() else ("", [])
    rows = {result.name: result for result in (old if old_setup == setup else []) + results}
    path.write_text(dump(setup, list(rows.values())), encoding="utf-8")
