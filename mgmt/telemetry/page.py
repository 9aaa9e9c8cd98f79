#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""page.py PAGE OUTPUT: generate the C array that page.h declares from page.html."""
import sys


def main(page: str, output: str) -> None:
    with open(page, "rb") as f:
        lines = [",".join(map(str, line)) + ",\n" for line in f]
    with open(output, "w", encoding="ascii") as out:
        out.write('#include "mgmt/telemetry/page.h"\n\nconst unsigned char page_html[] = {\n')
        out.writelines(lines)
        out.write("};\nconst size_t page_bytes = sizeof(page_html);\n")


main(*sys.argv[1:])
