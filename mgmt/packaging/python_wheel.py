#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Usage: python_wheel.py LIBRARY OUT_DIR

Make the wheel of the Python package and print its path. The wheel contains LIBRARY, a build of
libcairn.so for any architecture, so it installs without a compiler or another package."""
import base64
import hashlib
import os
import re
import sys
import time
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CLIENT = ROOT / "dataplane/client"
ELF_MACHINES = {62: "x86_64", 183: "aarch64"}
ZIP_EPOCH = 315532800  # 1980, the earliest time that a ZIP file can hold


def record_line(name: str, data: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
    return f"{name},sha256={digest},{len(data)}\n"


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    library = Path(sys.argv[1]).read_bytes()
    machine = ELF_MACHINES.get(int.from_bytes(library[18:20], "little"))
    if not library.startswith(b"\x7fELF") or not machine:
        sys.exit(f"{sys.argv[1]} is not a library for x86-64 or arm64")
    version, = re.findall(r'LIBCAIRN_VERSION\s+"(.*)"', (CLIENT / "include/cairn.h").read_text())
    name, tag = f"cairn_client-{version}", f"py3-none-linux_{machine}"
    package = CLIENT / "python/cairn"
    files = {f"cairn/{path.name}": path.read_bytes()
             for path in sorted([*package.glob("*.py"), package / "py.typed"])}
    files["cairn/libcairn.so.0"] = library
    files[f"{name}.dist-info/LICENSE"] = (ROOT / "LICENSE").read_bytes()
    files[f"{name}.dist-info/METADATA"] = (
        f"Metadata-Version: 2.1\nName: cairn-client\nVersion: {version}\n"
        "Summary: Client for Cairn, a replicated, durable key-value store\n"
        "License: Apache-2.0\nRequires-Python: >=3.9\n").encode()
    files[f"{name}.dist-info/WHEEL"] = (
        f"Wheel-Version: 1.0\nGenerator: cairn\nRoot-Is-Purelib: false\nTag: {tag}\n").encode()
    record = f"{name}.dist-info/RECORD"
    files[record] = ("".join(map(record_line, files, files.values())) + f"{record},,\n").encode()

    path = Path(sys.argv[2]) / f"{name}-{tag}.whl"
    stamp = time.gmtime(max(int(os.environ.get("SOURCE_DATE_EPOCH", time.time())), ZIP_EPOCH))
    with zipfile.ZipFile(path, "w") as wheel:
        for member, data in files.items():
            entry = zipfile.ZipInfo(member, stamp[:6])
            entry.external_attr = 0o100644 << 16
            wheel.writestr(entry, data, zipfile.ZIP_DEFLATED)
    print(path)


main()
