#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Usage: library_manual.py HEADER VERSION OUT_DIR, or library_manual.py HEADER --list

Generate the section 3 man pages from cairn.h: libcairn(3) with the types, and one page per
function. Functions that share a comment share their text. --list only prints the file names."""
import os
import re
import sys
import textwrap

sys.dont_write_bytecode = True  # keep the source tree clean
from manual import heading, verbatim  # noqa: E402

# A comment, and the declarations of functions up to the next empty line.
GROUP = re.compile(r"^/\*((?:[^*]|\*(?!/))*)\*/\n((?:[^\n]+\n)+)", re.M)
FUNCTION = re.compile(r"^(?!static)\w[^\n(]*\b(cairn_\w+)\([^;]*\);", re.M)


def prose(comment: str) -> str:
    return textwrap.dedent(re.sub(r"^ \*", "", comment, flags=re.M)).strip("\n ")


def pages(header: str, version: str) -> dict[str, str]:
    found = {}
    rest = header[header.index("#define CAIRN_KEY_BYTES_MAX"):header.rindex("#ifdef __cplusplus")]
    for group in GROUP.finditer(header):
        names = FUNCTION.findall(group[2])
        if names:
            rest = rest.replace(group[0], "")
        for name in names:
            found[name] = (heading(name, "3", version, "Cairn client library function") +
                           ".SH LIBRARY\nlibcairn: pkg\\-config \\-\\-cflags \\-\\-libs libcairn\n"
                           ".SH SYNOPSIS\n" + verbatim("#include <cairn.h>\n\n" + group[2]) +
                           ".SH DESCRIPTION\n" + verbatim(prose(group[1])) +
                           ".SH SEE ALSO\nlibcairn(3)\n")
    missing = set(FUNCTION.findall(header)) - set(found)
    if missing:
        sys.exit(f"library_manual.py: write a comment right above {', '.join(sorted(missing))}")
    about = header[header.index("cairn.h:"):header.index("*/\n#ifndef")]
    found["libcairn"] = (heading("libcairn", "3", version, "Cairn client library") +
                         ".SH DESCRIPTION\n" + verbatim(prose(" * " + about)) +
                         ".SH TYPES\n" + verbatim(re.sub(r"\n{3,}", "\n\n", rest).expandtabs()) +
                         ".SH SEE ALSO\n" + ", ".join(f"{name}(3)" for name in found) + "\n")
    return found


def merged_header(path: str) -> str:
    """Return cairn.h with the declarations of the headers that it includes merged in."""
    with open(path, encoding="utf-8") as f:
        header = f.read()
    for name in re.findall(r'^#include "(cairn_\w+\.h)"', header, re.M):
        with open(os.path.join(os.path.dirname(path), name), encoding="utf-8") as f:
            part = f.read().split('extern "C" {\n#endif\n\n')[1]
        end = header.rindex("#ifdef __cplusplus")
        header = header[:end] + part[:part.rindex("#ifdef __cplusplus")] + header[end:]
    return header


def main() -> None:
    made = pages(merged_header(sys.argv[1]), sys.argv[2])
    for name, text in made.items():
        if sys.argv[2] == "--list":
            print(f"{name}.3")
            continue
        with open(os.path.join(sys.argv[3], f"{name}.3"), "w", encoding="utf-8") as f:
            f.write(text)


main()
