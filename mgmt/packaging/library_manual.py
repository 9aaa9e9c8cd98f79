#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""library_manual.py HEADER VERSION OUT_DIR: makes the man pages of section 3 from cairn.h, so that
they cannot differ: libcairn(3), with the types, and a page for each function. Functions that the
header explains together have the same text. With --list instead of the last two it names them."""
import os
import re
import sys
import textwrap

sys.dont_write_bytecode = True  # a build leaves nothing among the sources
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
            found[name] = (heading(name, "3", version, "a call of the client library of Cairn") +
                           ".SH LIBRARY\nlibcairn: pkg\\-config \\-\\-cflags \\-\\-libs libcairn\n"
                           ".SH SYNOPSIS\n" + verbatim("#include <cairn.h>\n\n" + group[2]) +
                           ".SH DESCRIPTION\n" + verbatim(prose(group[1])) +
                           ".SH SEE ALSO\nlibcairn(3)\n")
    missing = set(FUNCTION.findall(header)) - set(found)
    if missing:
        sys.exit(f"library_manual.py: write a comment right above {', '.join(sorted(missing))}")
    about = header[header.index("cairn.h:"):header.index("*/\n#ifndef")]
    found["libcairn"] = (heading("libcairn", "3", version, "the client library of Cairn") +
                         ".SH DESCRIPTION\n" + verbatim(prose(" * " + about)) +
                         ".SH TYPES\n" + verbatim(re.sub(r"\n{3,}", "\n\n", rest).expandtabs()) +
                         ".SH SEE ALSO\n" + ", ".join(f"{name}(3)" for name in found) + "\n")
    return found


def whole(path: str) -> str:
    """The header, with what its part about scans declares."""
    with open(path, encoding="utf-8") as f:
        header = f.read()
    with open(os.path.join(os.path.dirname(path), "cairn_scan.h"), encoding="utf-8") as f:
        part = f.read()
    end = header.rindex("#ifdef __cplusplus")
    return (header[:end] + part[part.index("/*\n * Scans"):part.rindex("#ifdef __cplusplus")] +
            header[end:])


def main() -> None:
    made = pages(whole(sys.argv[1]), sys.argv[2])
    for name, text in made.items():
        if sys.argv[2] == "--list":
            print(f"{name}.3")
            continue
        with open(os.path.join(sys.argv[3], f"{name}.3"), "w", encoding="utf-8") as f:
            f.write(text)


main()
