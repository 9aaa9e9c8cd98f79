# SPDX-License-Identifier: Apache-2.0
"""Draws paired results as SVG bar charts. Every axis is linear and starts at zero."""
import math
import statistics
import textwrap
from xml.sax.saxutils import escape

from benchlib.paired import Measured

WIDTH, MARGIN, LINE = 860, 16, 25
INK, PALE, GRID = "#1f2328", "#59636e", "#d8dee4"
OWN, OWN_KERNEL, PEER = "#1f6feb", "#8cb8f7", "#8c959f"
BOLD, RIGHT, CENTRE = ' font-weight="bold"', ' text-anchor="end"', ' text-anchor="middle"'
SMALL = ' font-size="12"'
DEVICES = {"memif": ("Cairn, DPDK over memif", OWN), "udp": ("Cairn, kernel UDP", OWN_KERNEL)}


def times(ratio: float) -> str:
    return f"{ratio:.2f}×" if ratio < 10 else f"{ratio:.1f}×"


def words(x: float, y: float, value: str, more: str = "", fill: str = INK) -> str:
    return f'<text x="{x:.1f}" y="{y:g}" fill="{fill}"{more}>{escape(value)}</text>'


def line(x1: float, y1: float, x2: float, y2: float, stroke: str) -> str:
    return f'<line x1="{x1:.1f}" y1="{y1:g}" x2="{x2:.1f}" y2="{y2:g}" stroke="{stroke}"/>'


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


def ratio_chart(title: str, rows: list[Measured], notes: list[str]) -> str:
    """Draw one bar per row: the median ratio to the best peer, and the range over the rounds."""
    left, plot, top = 270, 290, 84
    columns = {"Ratio": 620, "Cairn/s": 700, "Peer/s": 780, "p99": WIDTH - MARGIN}
    found = {row.name: row.ratios(row.subjects()[0]) for row in rows if not row.fault}
    most = math.ceil(max([1.5, *(max(ratios) for ratios in found.values())]))
    scale, end = plot / most, top + LINE * len(rows) - 14
    body = [words(x, top - 26, name, RIGHT + SMALL, PALE) for name, x in columns.items()]
    for tick in range(0, most + 1, math.ceil(most / 6)):
        body += [line(left + tick * scale, top - 20, left + tick * scale, end, GRID),
                 words(left + tick * scale, top - 26, f"{tick}×", CENTRE + SMALL, PALE)]
    for i, row in enumerate(rows):
        y = top + LINE * i
        body.append(words(MARGIN, y, row.title))
        if row.fault:
            body.append(words(left + 6, y, "not measured", fill=PALE))
            continue
        ours, ratios = row.subjects()[0], found[row.name]
        figures = (times(statistics.median(ratios)), f"{ours.median('rate'):,.0f}",
                   f"{row.best_peer().median('rate'):,.0f}",
                   times(statistics.median(row.ratios(ours, "p99_us"))))
        body += [bar(left, y, statistics.median(ratios) * scale, OWN),
                 line(left + min(ratios) * scale, y - 4.5, left + max(ratios) * scale, y - 4.5,
                      INK),
                 *(words(x, y, figure, RIGHT + (BOLD if name == "Ratio" else ""))
                   for (name, x), figure in zip(columns.items(), figures))]
    body += [line(left + scale, top - 20, left + scale, end, INK),
             words(left + scale, end + 14, "equal to the peer", CENTRE + SMALL, PALE)]
    return svg(title, body, end + 24, notes)


def rate_chart(title: str, rows: list[Measured], notes: list[str]) -> str:
    """Draw a group of bars per row, with one bar per side, all on the same scale."""
    left, plot, y = 200, 450, 32.0
    most = max((series.median("rate") for row in rows for series in row.series), default=1)
    body = []
    for row in rows:
        y += LINE + 6
        body.append(words(MARGIN, y, row.title + (": not measured" if row.fault else ""), BOLD))
        for series in row.series:
            y += LINE
            name, fill = DEVICES.get(series.name, (f"{series.name}, kernel TCP", PEER))
            width, figure = plot * series.median("rate") / most, f"{series.median('rate'):,.0f}"
            if not series.is_peer:
                figure += f" ({times(statistics.median(row.ratios(series)))} Redis)"
            body += [words(MARGIN, y, name), bar(left, y, width, fill),
                     words(left + width + 8, y, figure)]
    return svg(title, body, y + 14, notes)
