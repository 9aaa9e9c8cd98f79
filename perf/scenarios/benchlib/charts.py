# SPDX-License-Identifier: Apache-2.0
"""Draws paired results as SVG bar charts. Every axis is linear and starts at zero."""
import statistics
import textwrap
from typing import NamedTuple
from xml.sax.saxutils import escape

from benchlib.paired import Measured, Table, number, warning

WIDTH, MARGIN, LINE = 860, 16, 25
INK, PALE = "#1f2328", "#59636e"
OWN, OWN_KERNEL, PEER = "#1f6feb", "#8cb8f7", "#8c959f"
BOLD, RIGHT = ' font-weight="bold"', ' text-anchor="end"'
SMALL = ' font-size="12"'


def times(ratio: float) -> str:
    return f"{ratio:.2f}×"


def words(x: float, y: float, value: str, more: str = "", fill: str = INK) -> str:
    return f'<text x="{x:.1f}" y="{y:g}" fill="{fill}"{more}>{escape(value)}</text>'


def bar(x: float, y: float, width: float, fill: str) -> str:
    """y is the baseline of the text beside the bar."""
    return f'<rect x="{x:g}" y="{y - 13:g}" width="{width:.1f}" height="17" fill="{fill}"/>'


def svg(title: str, body: list[str], bottom: float, notes: list[str]) -> str:
    notes = [part for note in notes for part in textwrap.wrap(note, 125)]
    height = bottom + 17 * len(notes) + MARGIN
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height:g}" '
        f'viewBox="0 0 {WIDTH} {height:g}" font-family="sans-serif" font-size="13" role="img">',
        f"<title>{escape(title)}</title>",
        f'<rect width="{WIDTH}" height="{height:g}" fill="#ffffff"/>',
        words(MARGIN, 28, title, BOLD + ' font-size="15"'), *body,
        *(words(MARGIN, bottom + 17 * (i + 1), note, SMALL, PALE) for i, note in enumerate(notes)),
        "</svg>", ""])


class Bar(NamedTuple):
    label: str
    value: float
    fill: str
    ratio: float


def bar_chart(title: str, bars: list[Bar], unit: str, legend: str, notes: list[str]) -> str:
    """Label each bar with its value, and with its ratio, which `legend` explains."""
    left, plot, y, body = 270, 430, 58.0, []
    for label, value, fill, ratio in bars:
        y += LINE
        width = plot * value / max(b.value for b in bars)
        body += [words(MARGIN, y, label), bar(left, y, width, fill),
                 words(left + width + 8, y, number(value) + unit),
                 words(WIDTH - MARGIN, y, times(ratio), RIGHT + BOLD)]
    body.append(words(WIDTH - MARGIN, 58, legend, RIGHT + SMALL, PALE))
    return svg(title, body, y + 14, notes)


def table_chart(table: Table) -> str:
    """Draw a panel for each row of the survey, with a bar for each system."""
    left, plot, y, body = 270, 380, 40.0, []
    units = {"rate": "requests per second", "p50_us": "p50 in µs (less is better)",
             "server_us": "µs of server CPU time (less is better)"}
    for row in table.rows:
        y += LINE + 10
        body.append(words(MARGIN, y, f"{row.name}, {row.title}: not measured", fill=PALE)
                    if row.fault else words(MARGIN, y, f"{row.title}: {units[row.figure]}", BOLD))
        for s in row.series:
            y += LINE
            value, p99 = s.median(row.figure), s.median("p99_us")
            width = plot * value / max(other.median(row.figure) for other in row.series)
            fill = OWN if s.name.startswith(("hermes", "raft", "gateway")) else PEER
            label = number(value) + (f", p99 {number(p99)} µs" if p99 else "")
            body += [words(MARGIN, y, s.name), bar(left, y, width, fill),
                     words(left + width + 8, y, label)]
    return svg("Cairn compared with other systems", body, y + 14,
               [table.caption(), warning(table.others())])


def latency_chart(title: str, rows: list[Measured], figures: dict[str, str],
                  notes: list[str]) -> str:
    """Draw a panel for each of two figures, with a bar for Cairn and one for Redis in each row."""
    plot, top, step = 165, 86, 48
    body = [words(MARGIN, top + step * i + 10, row.title) for i, row in enumerate(rows)]
    for left, (figure, heading) in zip((200, 540), figures.items()):
        pairs = [[s.median(figure) / 1000 for s in (row.series[0], row.best_peer(figure))]
                 for row in rows]
        body.append(words(left, 60, heading, BOLD))
        for i, pair in enumerate(pairs):
            for down, name, fill, ms in zip((0, 19), ("Cairn", "Redis"), (OWN, PEER), pair):
                y, width = top + step * i + down, plot * ms / max(max(p) for p in pairs)
                paired = statistics.median(rows[i].ratios(rows[i].series[0], figure))
                ratio = "" if down else f" ({times(paired)})"
                body += [bar(left, y, width, fill),
                         words(left + width + 6, y, f"{name} {number(ms)}{ratio}")]
    return svg(title, body, top + step * len(rows) - 14, notes)
