#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Generate problem_id.h, error_id.h and docs/reference/error-codes.md from errors.ini, and check
that the table lists every error ID that the product's sources use."""
import argparse
import configparser
import json
import os
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TABLE = "mgmt/common/errors.ini"
PROBLEM_HEADER = "mgmt/common/problem_id.h"
ERROR_HEADER = "mgmt/common/error_id.h"
PAGE = "docs/reference/error-codes.md"
NOTICE = f"Generated from {TABLE}. To update it, run mgmt/common/errors.py."
SOURCES = ("replication", "storage", "dataplane", "mgmt", "perf")
ID = r"CAIRN-\d{4}"
Table = dict[str, dict[str, str]]


def read_table(root: Path) -> Table:
    parser = configparser.ConfigParser(interpolation=None)
    parser.read_string((root / TABLE).read_text(encoding="utf-8"), TABLE)
    table = {code: {key: value.replace("\n", " ") for key, value in parser[code].items()}
             for code in sorted(parser.sections())}
    owners: dict[str, str] = {}
    for code, entry in table.items():
        has_keys = set(entry) - {"group", "fix"} == {"name", "meaning"}
        if not re.fullmatch(ID, code) or not has_keys or not all(entry.values()):
            sys.exit(f"{TABLE}: [{code}] needs the form CAIRN-NNNN, a name and a meaning")
        if owners.setdefault(entry["name"], code) != code:
            sys.exit(f"{TABLE}: [{code}] has the name of [{owners[entry['name']]}]; choose another")
    return table


def header(path: str, lines: list[str]) -> str:
    guard = "CAIRN_" + re.sub(r"\W", "_", path).upper()
    return "\n".join(["/* SPDX-License-Identifier: Apache-2.0 */", f"/* {NOTICE} */",
                      f"#ifndef {guard}", f"#define {guard}", "", *lines, "", "#endif", ""])


def problem_header(table: Table) -> str:
    names = [f"\tPROBLEM_{e['name']} = {int(code[-4:])}," for code, e in table.items()
             if "fix" in e]
    return header(PROBLEM_HEADER, ["enum problem_id {", "\tPROBLEM_NONE = 0,", *names, "};"])


def error_header(table: Table) -> str:
    names = [f'#define ERROR_{e["name"]} "{code}"' for code, e in table.items()]
    return header(ERROR_HEADER, ["/* clang-format off */", *names, "/* clang-format on */"])


def source(table: Table) -> str:
    fixes = {e["name"]: json.dumps(e["fix"]) for e in table.values() if "fix" in e}
    return "\n".join([
        '#include "mgmt/common/problem.h"',
        *(f'_Static_assert(sizeof({fix}) <= PROBLEM_CURE_BYTES, "the fix for {name} is too long");'
          for name, fix in fixes.items()),
        "const struct problem_row problem_table[] = {",
        *(f'\t{{ PROBLEM_{name}, "{name}", {fix} }},' for name, fix in fixes.items()),
        '\t{ PROBLEM_NONE, "NONE", "" },', "};", ""])


def page(table: Table, text: str) -> str:
    """Fill the block of each group. The text between the blocks is written by hand."""
    groups: dict[str, Table] = {}
    for code, entry in table.items():
        groups.setdefault(entry.get("group", f"{code[-4:-2]}xx"), {})[code] = entry
    for group, entries in groups.items():
        # Programs print only the names of problems, so the page omits the others.
        rows = [["ID", "Name", "Meaning and fix"], ["---"] * 3,
                *([code, e["name"] if "fix" in e else "", e["meaning"]]
                  for code, e in entries.items())]
        step = 1 if any("fix" in e for e in entries.values()) else 2
        lines = "".join(f"| {' | '.join(row[::step])} |\n" for row in rows)
        before, marker, after = text.partition(f"<!-- generated: {group} -->\n")
        if not marker:
            sys.exit(f"{TABLE}: {PAGE} has no group {group}; set `group` in [{min(entries)}]")
        text = f"{before}{marker}\n{lines}\n{after[after.index('<!-- end -->'):]}"
    return text


def used_ids(root: Path) -> dict[str, Path]:
    paths = [Path(directory, name) for top in SOURCES
             for directory, _, names in os.walk(root / top) for name in names]
    return {code: path.relative_to(root) for path in paths
            if path not in (root / TABLE, root / ERROR_HEADER) and not path.is_symlink()
            for code in re.findall(ID, path.read_text(encoding="latin-1"))}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="change no file")
    parser.add_argument("--source", action="store_true", help="only print the table in C")
    parser.add_argument("--root", type=Path, default=ROOT, help="of the source tree")
    args = parser.parse_args()
    table = read_table(args.root)
    if args.source:
        print(source(table), end="")
        return
    used = used_ids(args.root)
    errors = [f"{path}: add {code} to {TABLE}" for code, path in used.items() if code not in table]
    old = {name: (args.root / name).read_text(encoding="utf-8")
           for name in (PROBLEM_HEADER, ERROR_HEADER, PAGE)}
    new = {PROBLEM_HEADER: problem_header(table), ERROR_HEADER: error_header(table),
           PAGE: page(table, old[PAGE])}
    for name, text in new.items():
        if text != old[name] and args.check:
            errors.append(f"{name} is out of date; edit {TABLE} and run mgmt/common/errors.py")
        elif text != old[name]:
            (args.root / name).write_text(text, encoding="utf-8")
    sys.exit("\n".join(errors) or None)


if __name__ == "__main__":
    try:
        main()
    except configparser.Error as error:
        sys.exit(str(error))
