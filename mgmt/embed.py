#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""embed.py NAME OUTPUT FILE...: define the C string NAME as the concatenated files.

Scripts are sent with each use, so they lose their indentation and their comment lines.
"""
import sys
from pathlib import Path

COMMENTS = {".sh": b"#", ".lua": b"--"}


def lines_of(path: Path) -> list[bytes]:
    lines = path.read_bytes().splitlines(keepends=True)
    if path.suffix not in COMMENTS:
        return lines
    return [line for line in map(bytes.lstrip, lines) if not line.startswith(COMMENTS[path.suffix])]


def main(name: str, output: str, *files: str) -> None:
    rows = ["".join(f"'\\x{byte:x}'," for byte in line) + "\n"
            for file in files for line in lines_of(Path(file))]
    Path(output).write_text(f"const char {name}[] = {{\n{''.join(rows)}0 }};\n", encoding="ascii")


main(*sys.argv[1:])
