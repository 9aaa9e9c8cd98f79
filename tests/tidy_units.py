#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The rule of tidy.py that product code converts times with the factors of one header."""
import re

import tidy_names

DEFINITIONS = "replication/core/time_units.h"
# The public headers and the examples are compiled outside the tree, without that header.
EXEMPT = (DEFINITIONS, "tests/", "dataplane/client/include/", "dataplane/client/examples/")

UNIT = r"(?:[NUM]?S(?:EC)?|(?:NANO|MICRO|MILLI)?SECONDS?|MINUTE|HOUR|DAY)"
POWER = r"(?<![\w.])(?:1(?:000){1,3}(?:\.0*)?|1[eE][369])[uUlLfF]*(?![\w.])"
BILLION = r"(?<![\w.])(?:1000000000|1[eE]9)"
DEFINE = r"^\s*#\s*define\s+"

PRIVATE_UNIT = re.compile(
    rf"{DEFINE}(?:(?:\w+_)?{UNIT}_PER_(?:{UNIT}|MIN)|{UNIT}(?:_[NUM]?S)?)\s"
    # A name in milliseconds for the number of nanoseconds in one, such as HOST_MS.
    rf"|{DEFINE}\w+_MS\s+(?:1000000[uUlL]*|NSEC_PER_MSEC)\s*$")
BARE_DURATION = re.compile(rf"{DEFINE}\w+_NS(?:_\w+)?\s+\(?{POWER}")
FACTOR = re.compile(rf"[*/%]=?\s*({POWER})|({POWER})\s*[*/]")
# A factor of 1,000 can also scale a size or a share, so it counts only on a line with a time.
TIME = re.compile(rf"(?i:(?:\b|_)(?:[num]s|[num]?secs?|seconds)|\w_s)\b|{BILLION}")


def check(tidy, path, code):
    """`code` is the file without its comments and strings."""
    if path.startswith(EXEMPT) or path in tidy_names.exempt_files(tidy.root):
        return
    for number, line in enumerate(code.split("\n"), 1):
        if PRIVATE_UNIT.search(line):
            tidy.error(path, number, f"private time unit; use a factor from {DEFINITIONS}")
        elif BARE_DURATION.search(line) or (FACTOR.search(line) and TIME.search(line)):
            tidy.error(path, number, f"bare time conversion; use a factor from {DEFINITIONS}")
