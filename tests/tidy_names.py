#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The rule of tidy.py that product code refers to an error ID by its name."""
import functools
import re
from pathlib import Path

DEFINITIONS = "mgmt/common/error_id.h"
BARE_ID = re.compile(r'(?<!\\)"(CAIRN-\d{4})"')


@functools.cache
def exempt_files(root):
    listing = Path(root, "tests/before-linters.txt")
    return {DEFINITIONS, *(listing.read_text().splitlines() if listing.exists() else ())}


def check(tidy, path, lines):
    """Tests keep the numbers, because these are what users and their scripts see."""
    if path.startswith("tests/") or path in exempt_files(tidy.root):
        return
    for number, line in enumerate(lines, 1):
        for code in BARE_ID.findall(line):
            tidy.error(path, number, f"bare error ID {code}; use its name from {DEFINITIONS}")
