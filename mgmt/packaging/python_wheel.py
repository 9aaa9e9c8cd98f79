#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Usage: python_wheel.py LIBRARY OUT_DIR [SYSROOT]

Make the wheel of the Python package and print its path. The wheel contains LIBRARY, a build of
libcairn.so for any architecture, and Debian's Nettle for that architecture from SYSROOT or from
this system. It therefore installs without a compiler or another package."""
import base64
import hashlib
import os
import re
import sys
import time
import zipfile
from pathlib import Path

import sbom

ROOT = Path(__file__).resolve().parents[2]
CLIENT = ROOT / "dataplane/client"
ELF_MACHINES = {62: "x86_64", 183: "aarch64"}
ZIP_EPOCH = 315532800  # 1980, the earliest time that a ZIP file can hold


def record_line(name: str, data: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
    return f"{name},sha256={digest},{len(data)}\n"


def glibc_minor(files: dict[str, bytes]) -> int:
    """Return the newest symbol version that the libraries need. On Debian 12 that is 2.34."""
    return max(int(minor) for name, data in files.items() if ".so." in name
               for minor in re.findall(rb"\0GLIBC_2\.(\d+)", data))


def nettle_files(root: Path, machine: str, info: str) -> dict[str, bytes]:
    """A separate shared library lets users replace it, as its licence requires."""
    library = root / f"usr/lib/{machine}-linux-gnu/libnettle.so.8"
    if not library.exists():
        sys.exit(f"{library} is missing. Install the package libnettle8.")
    return {f"cairn/{library.name}": library.read_bytes(),
            f"{info}/NOTICE": b"libnettle.so.8 is an unmodified copy of Debian's libnettle8. Its\n"
                              b"source is at https://www.lysator.liu.se/~nisse/nettle/, and its\n"
                              b"licence is the GNU Lesser General Public License, version 3.\n",
            **{f"{info}/{name}": (Path("/usr/share/common-licenses") / name).read_bytes()
               for name in ("LGPL-3", "GPL-3")}}


def list_contents(name: str, version: str, root: Path) -> bytes:
    purl = f"pkg:pypi/cairn-appliance-client@{version}"
    own = {"type": "library", "bom-ref": purl, "name": "cairn-appliance-client", "version": version,
           "purl": purl}
    return sbom.document(name, sbom.host_distribution(),
                         [own, *sbom.from_installed(root, ["libnettle8"])]).encode()


def main() -> None:
    if len(sys.argv) not in (3, 4):
        sys.exit(__doc__)
    library = Path(sys.argv[1]).read_bytes()
    machine = ELF_MACHINES.get(int.from_bytes(library[18:20], "little"))
    if not library.startswith(b"\x7fELF") or not machine:
        sys.exit(f"{sys.argv[1]} is not a library for x86-64 or arm64")
    version, = re.findall(r'LIBCAIRN_VERSION\s+"(.*)"', (CLIENT / "include/cairn.h").read_text())
    name = f"cairn_appliance_client-{version}"
    package = CLIENT / "python/cairn"
    files = {f"cairn/{path.name}": path.read_bytes()
             for path in sorted([*package.glob("*.py"), package / "py.typed"])}
    files["cairn/libcairn.so.0"] = library
    sysroot = Path(sys.argv[3] if sys.argv[3:] else "/")
    files |= nettle_files(sysroot, machine, f"{name}.dist-info")
    tag = f"py3-none-manylinux_2_{glibc_minor(files)}_{machine}"
    files[f"{name}.dist-info/LICENSE"] = (ROOT / "LICENSE").read_bytes()
    files[f"{name}.dist-info/METADATA"] = (
        f"Metadata-Version: 2.1\nName: cairn-appliance-client\nVersion: {version}\n"
        "Summary: Client for Cairn, a replicated, durable key-value store\n"
        "License: Apache-2.0\nRequires-Python: >=3.9\n").encode()
    files[f"{name}.dist-info/WHEEL"] = (
        f"Wheel-Version: 1.0\nGenerator: cairn\nRoot-Is-Purelib: false\nTag: {tag}\n").encode()
    contents = list_contents(f"{name}-{tag}.whl", version, sysroot)
    files[f"{name}.dist-info/sboms/sbom.cdx.json"] = contents
    record = f"{name}.dist-info/RECORD"
    files[record] = ("".join(map(record_line, files, files.values())) + f"{record},,\n").encode()

    path = Path(sys.argv[2]) / f"{name}-{tag}.whl"
    stamp = time.gmtime(max(int(os.environ.get("SOURCE_DATE_EPOCH", time.time())), ZIP_EPOCH))
    with zipfile.ZipFile(path, "w") as wheel:
        for member, data in files.items():
            entry = zipfile.ZipInfo(member, stamp[:6])
            entry.external_attr = 0o100644 << 16
            wheel.writestr(entry, data, zipfile.ZIP_DEFLATED)
    Path(f"{path}.cdx.json").write_bytes(contents)
    print(path)


main()
