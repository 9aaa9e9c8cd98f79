# SPDX-License-Identifier: Apache-2.0
"""Paired measurement. The speed of a machine and its disk drifts, so the systems take short turns,
and the result is the median of the ratios within each round."""
import statistics
from collections.abc import Callable, Sequence
from typing import TypeVar

T = TypeVar("T")


def interleave(turns: Sequence[Callable[[], T]], rounds: int) -> list[list[T]]:
    """Return the samples of each turn. Every second round reverses the order of the one before it,
    and each such pair starts with another turn."""
    samples: list[list[T]] = [[] for _ in turns]
    for n in range(rounds):
        order = [(i + n // 2) % len(turns) for i in range(len(turns))]
        for i in reversed(order) if n % 2 else order:
            samples[i].append(turns[i]())
    return samples


def ratios(ours: Sequence[float], theirs: Sequence[float]) -> list[float]:
    return [a / b for a, b in zip(ours, theirs)]


def spread(values: Sequence[float], form: str = ".2f") -> str:
    """Format the median and the range."""
    return f"{statistics.median(values):{form}} ({min(values):{form}} to {max(values):{form}})"


def compare(title: str, ours: Callable[[], float], theirs: Callable[[], float], rounds: int,
            unit: str = "/s") -> None:
    """Measure one figure of two systems, and print both medians and the paired ratio."""
    a, b = interleave([ours, theirs], rounds)
    form = ",.0f" if unit == "/s" else ",.2f"
    print(f"{title}\n    {statistics.median(a):{form}}{unit} and {statistics.median(b):{form}}"
          f"{unit}, ratio {spread(ratios(a, b))}, {rounds} rounds", flush=True)
