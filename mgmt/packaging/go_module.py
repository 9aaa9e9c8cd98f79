#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Usage: go_module.py MODULE_PATH OUT_DIR

Write the Go module under its published path. It contains the source of libcairn, so it builds with
only a C compiler. All files are in one directory, because Go neither compiles nor vendors C files
in others."""
import re
import shutil
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CLIENT = ROOT / "dataplane/client"
INCLUDE = re.compile(r'^#include "(.+)"', re.M)
FLAGS = """\
#cgo CFLAGS: -std=gnu17 -D_GNU_SOURCE -fno-strict-aliasing -fvisibility=hidden
#cgo amd64 CFLAGS: -msse4.2
#cgo arm64 CFLAGS: -march=armv8-a+crc
#cgo LDFLAGS: -ldl -lpthread"""
# The sources that libcairn shares with the nodes, by directory.
SHARED_SOURCES = {
    "dataplane/auth": "channel crypto crypto_ipsec handshake keyring keyring_text secret_file",
    "dataplane/port": "bundle gso",
    "replication/core": "crc_long edit number slot types value_meta txn/lock txn/program",
    "replication/core/transfer": "congestion piece_stage pieces",
    "replication/core/wire": "range scan wire",
}


def flat_name(path: Path) -> str:
    """Public headers keep their names, which the Go files include."""
    if path.parent == CLIENT / "include":
        return path.name
    return "-".join(path.relative_to(ROOT).parts)


def included(source: Path, name: str) -> Path:
    return source.parent / name if (source.parent / name).exists() else ROOT / name


def c_files() -> set[Path]:
    """Return libcairn's sources and the headers that they include."""
    pending = [ROOT / directory / f"{name}.c"
               for directory, names in SHARED_SOURCES.items() for name in names.split()]
    for part in "core", "handle", "bridge":
        pending += (CLIENT / part).rglob("*.c")
    found: set[Path] = set()
    while pending:
        path = pending.pop()
        if path not in found:
            found.add(path)
            pending += [included(path, name) for name in INCLUDE.findall(path.read_text())]
    return found


def flatten(path: Path) -> str:
    return INCLUDE.sub(lambda m: f'#include "{flat_name(included(path, m[1]))}"', path.read_text())


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    module, out = sys.argv[1], Path(sys.argv[2])
    if not re.fullmatch(r"[a-z0-9-]+(\.[a-z0-9-]+)+(/[\w.-]+)+", module):
        sys.exit(f"'{module}' is not a module path. Give one such as example.org/cairn/go.")
    shutil.copytree(CLIENT / "go", out)
    shutil.copy(ROOT / "LICENSE", out)
    for path in [out / "go.mod", *out.rglob("*.go")]:
        text = path.read_text().replace("module cairn\n", f"module {module}\n")
        text = text.replace('\t"cairn"\n', f'\tcairn "{module}"\n')
        path.write_text(text.replace("#cgo pkg-config: cairn", FLAGS))
    for path in c_files():
        (out / flat_name(path)).write_text(flatten(path))


main()
