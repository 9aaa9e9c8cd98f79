# SPDX-License-Identifier: Apache-2.0
"""The options, signal handling and error reporting of every measurement script."""
import argparse
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from typing import NoReturn

from benchlib.workspace import Failed

SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
START = time.monotonic()


def at_least(minimum: float, kind: type[float] | type[int] = int) -> Callable[[str], float]:
    """Return an argparse type for a number with a lower bound."""
    def number(text: str) -> float:
        if not minimum <= kind(text) < float("inf"):
            raise argparse.ArgumentTypeError(f"{text} is out of range; use at least {minimum:g}")
        return kind(text)
    return number


def names(kind: str, known: list[str]) -> Callable[[str], list[str]]:
    """Return an argparse type for a comma-separated list of known names."""
    def parse(text: str) -> list[str]:
        for name in text.split(","):
            if name not in known:
                raise argparse.ArgumentTypeError(f"unknown {kind} '{name}'; use {', '.join(known)}")
        return text.split(",")
    return parse


def real_path(text: str) -> str:
    return os.path.realpath(text)


def parser(description: str | None, rounds: int | None, secs: float | None,
           secs_min: float = 0.01, quickstart: str = "") -> argparse.ArgumentParser:
    """A default of None leaves the choice to the script, whose description must state it. With
    secs=0, the script has no such option."""
    result = argparse.ArgumentParser(prog=f"./quickstart {quickstart}" if quickstart else None,
                                     description=description,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    result.add_argument("build", metavar="BUILD_DIR", type=real_path,
                        help="supplied by quickstart" if quickstart else "such as .build/release")
    result.add_argument("--rounds", "--turns", "--pairs", type=at_least(1), default=rounds,
                        metavar="N", help="samples of each system" + default_text(rounds))
    if secs != 0:
        result.add_argument("--secs", type=at_least(secs_min, float), default=secs, metavar="S",
                            help="length of a sample" + default_text(secs))
    result.add_argument("--dir", default="", help="where logs go (default $TMPDIR or /var/tmp)")
    return result


def default_text(value: float | None) -> str:
    return "" if value is None else f" (default {value:g})"


def progress(text: str) -> None:
    print(f"[{time.monotonic() - START:3.0f}s] {text}", file=sys.stderr, flush=True)


def machine() -> str:
    with open("/proc/cpuinfo", encoding="utf-8") as f:
        models = [line.partition(":")[2].strip() for line in f if line.startswith("model name")]
    return f"{len(os.sched_getaffinity(0))} shared cores, {models[0] if models else 'CPU'}"


def on_signal(number: int, _: object) -> None:
    """Exit, ignoring further signals so that they cannot interrupt the cleanup."""
    for s in SIGNALS:
        signal.signal(s, signal.SIG_IGN)
    sys.exit(128 + number)


def execute(main: Callable[[], int | None]) -> NoReturn:
    """Run a script. Variables that would direct its clients to another cluster are removed."""
    for s in SIGNALS:
        signal.signal(s, on_signal)
    for name in "CAIRN_ENDPOINTS", "CAIRN_KEY", "CAIRN_HOST":
        os.environ.pop(name, None)
    try:
        sys.exit(main())
    except (Failed, OSError, subprocess.SubprocessError) as e:
        sys.exit(f"{os.path.basename(sys.argv[0])}: FAILED: {e}")
