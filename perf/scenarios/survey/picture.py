# SPDX-License-Identifier: Apache-2.0
"""Draws the results of the survey as SVG, with one panel per workload: a line from p50 to p99
for one request in flight, and a throughput bar for several."""
import math
from xml.sax.saxutils import escape

from benchlib.paired import warning
from benchlib.workspace import Sample
from survey.result import Result, Row, caption

WIDTH, LEFT, RIGHT = 900, 220, 215  # the names are on the left, the figures on the right
PLOT = WIDTH - LEFT - RIGHT
LINE, HEAD = 24, 46
OWN, OTHER, LOOSE = "#1f6feb", "#6e7781", "#c4cad1"  # Cairn; other systems; not durable
INK, PALE = "#1f2328", "#59636e"
OURS = ("hermes", "raft,")


def words(x: float, y: float, value: str, fill: str = INK, more: str = "") -> str:
    return f'<text x="{x:g}" y="{y:g}" fill="{fill}"{more}>{escape(value)}</text>'


def colour(row: Row) -> str:
    if "disks" not in row.durable:
        return LOOSE
    return OWN if row.system.startswith(OURS) else OTHER


def latency_marks(measured: dict[Row, Sample], at: dict[Row, float]) -> list[str]:
    """Use a logarithmic scale, because p99 can be 100 times p50."""
    low = math.log10(min(m.p50_us for m in measured.values())) - 0.1
    high = math.log10(max(m.p99_us for m in measured.values())) + 0.02
    out = []
    for row, m in measured.items():
        x, end = (LEFT + PLOT * (math.log10(us) - low) / (high - low)
                  for us in (m.p50_us, m.p99_us))
        y, fill = at[row] - 4, colour(row)
        out += [f'<line x1="{x:.1f}" y1="{y:g}" x2="{end:.1f}" y2="{y:g}" stroke="{fill}" '
                'stroke-width="3"/>', f'<circle cx="{x:.1f}" cy="{y:g}" r="6" fill="{fill}"/>',
                words(WIDTH - RIGHT + 12, at[row], f"{m.p50_us:,.0f} / {m.p99_us:,.0f} us")]
    return out


def rate_marks(measured: dict[Row, Sample], at: dict[Row, float]) -> list[str]:
    most = max(m.rate for m in measured.values())
    out = []
    for row, m in measured.items():
        out += [f'<rect x="{LEFT}" y="{at[row] - 12:g}" width="{PLOT * m.rate / most:.1f}" '
                f'height="15" fill="{colour(row)}"/>',
                words(WIDTH - RIGHT + 12, at[row], f"{m.rate:,.0f}/s, p99 {m.p99_us:,.0f} us")]
    return out


def panel(result: Result, rows: list[Row], top: float) -> list[str]:
    first = rows[0]
    what = ("latency, p50 (dot) to p99, logarithmic; shorter is better" if first.in_flight == 1
            else "requests per second; longer is better")
    out = [words(12, top + 22, f"{first.request}, {first.in_flight} in flight: {what}",
                 more=' font-weight="bold"')]
    at = {row: top + HEAD + LINE * i for i, row in enumerate(rows)}
    for row, y in at.items():
        out.append(words(12, y, row.system))
        out.append(words(LEFT - 8, y, row.durable, PALE, ' text-anchor="end" font-size="11"'))
        if not result.median(row):
            out.append(words(LEFT, y, "not measured", PALE))
    measured = {row: m for row in rows if (m := result.median(row))}
    if measured:
        out += (latency_marks if first.in_flight == 1 else rate_marks)(measured, at)
    return out


def picture(result: Result) -> str:
    panels: dict[tuple[str, int], list[Row]] = {}
    for row in result.rows():
        panels.setdefault((row.request, row.in_flight), []).append(row)
    body, top = [], 0.0
    for rows in panels.values():
        body += panel(result, rows, top)
        top += HEAD + LINE * len(rows)
    sizes = sorted({row.value_bytes for row in result.samples})
    for line in (f"Blue: Cairn; pale: not durable. Values of {' and '.join(map(str, sizes))} "
                 f"bytes; {caption(result)}.", warning(result.others())):
        top += 18
        body.append(words(12, top, line, PALE, ' font-size="11"'))
    height = top + 12
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height:g}" '
        f'viewBox="0 0 {WIDTH} {height:g}" font-family="sans-serif" font-size="13" role="img">',
        "<title>Cairn compared with other systems</title>",
        f'<rect width="{WIDTH}" height="{height:g}" fill="#ffffff"/>', *body, "</svg>", ""])
