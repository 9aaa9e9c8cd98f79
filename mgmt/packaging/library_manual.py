#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Usage: library_manual.py VERSION OUT_DIR HEADER..., or library_manual.py --list HEADER...

Generate the section 3 man pages from the installed headers. Each function gets a page, and
functions that share a comment share their text. The rest of a header, such as its types, goes into
an overview: libcairn(3) for cairn.h and the headers that it includes, and otherwise a page with the
header's name. --list only prints the file names."""
import re
import sys
import textwrap
from dataclasses import dataclass
from pathlib import Path

sys.dont_write_bytecode = True  # keep the source tree clean
from manual import heading, verbatim  # noqa: E402

# A comment, and the declarations of functions up to the next empty line.
GROUP = re.compile(r"^/\*((?:[^*]|\*(?!/))*)\*/\n((?:[^\n]+\n)+)", re.M)
FUNCTION = re.compile(r"^(?!static)\w[^\n(]*\b(cairn_\w+)\([^;]*\);", re.M)
INCLUDE = re.compile(r'^#include "(cairn_\w+\.h)"', re.M)


@dataclass
class Header:
    name: str
    about: str
    declarations: str

    @property
    def overview(self) -> str:
        return "libcairn" if self.name == "cairn.h" else self.name

    @property
    def library(self) -> str:
        package = "cairn\\-dpdk" if self.name == "cairn_dpdk.h" else "libcairn"
        return f".SH LIBRARY\npkg\\-config \\-\\-cflags \\-\\-libs {package}\n"


def prose(comment: str) -> str:
    return textwrap.dedent(re.sub(r"^ \*", "", comment, flags=re.M)).strip("\n ")


def read_header(path: Path) -> Header:
    text = path.read_text(encoding="utf-8")
    about = text[text.index("*/\n/*") + 5:text.index("*/\n#ifndef")]
    declarations = text.split('extern "C" {\n#endif\n\n')[1]
    return Header(path.name, prose(about),
                  declarations[:declarations.rindex("#ifdef __cplusplus")])


def read_headers(paths: list[Path]) -> list[Header]:
    """Applications get the headers that cairn.h includes through it, so those become part of it."""
    headers = {path.name: read_header(path) for path in paths}
    for name in INCLUDE.findall(paths[0].with_name("cairn.h").read_text(encoding="utf-8")):
        headers["cairn.h"].declarations += headers.pop(name).declarations
    return list(headers.values())


def pages(header: Header, version: str, overviews: list[str]) -> dict[str, str]:
    found, rest = {}, header.declarations
    for group in GROUP.finditer(header.declarations):
        names = FUNCTION.findall(group[2])
        if names:
            rest = rest.replace(group[0], "")
        for name in names:
            found[name] = (heading(name, "3", version, "Cairn client library function") +
                           header.library +
                           ".SH SYNOPSIS\n" + verbatim(f"#include <{header.name}>\n\n{group[2]}") +
                           ".SH DESCRIPTION\n" + verbatim(prose(group[1])) +
                           f".SH SEE ALSO\n{header.overview}(3)\n")
    missing = set(FUNCTION.findall(header.declarations)) - set(found)
    if missing:
        sys.exit(f"library_manual.py: write a comment right above {', '.join(sorted(missing))}")
    related = [*found, *(name for name in overviews if name != header.overview)]
    found[header.overview] = (
        heading(header.overview, "3", version, "Cairn client library") + header.library +
        ".SH DESCRIPTION\n" + verbatim(header.about) +
        ".SH TYPES\n" + verbatim(re.sub(r"\n{3,}", "\n\n", rest).expandtabs()) +
        ".SH SEE ALSO\n" + ", ".join(f"{name}(3)" for name in related) + "\n")
    return found


def main() -> None:
    only_lists = sys.argv[1] == "--list"
    headers = read_headers([Path(path) for path in sys.argv[2 if only_lists else 3:]])
    for header in headers:
        for name, text in pages(header, sys.argv[1], [h.overview for h in headers]).items():
            if only_lists:
                print(f"{name}.3")
            else:
                Path(sys.argv[2], f"{name}.3").write_text(text, encoding="utf-8")


main()
