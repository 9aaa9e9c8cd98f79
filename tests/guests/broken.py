# SPDX-License-Identifier: Apache-2.0
"""broken.py: an update of the appliance that cannot start, made from one that can."""
import hashlib
import re

SUM_BYTES = 78  # the line at the end, with the digest of all before


def break_system(system: str, broken: str) -> str:
    """Newer by its number, with a command line that names no program to start. Returns its
    version."""
    with open(system, "rb") as f:
        data = bytearray(f.read()[:-SUM_BYTES])
    version = re.search(rb"\nVERSION_ID=([0-9A-Za-z.+~-]+)", data)
    command = re.search(rb"console=ttyS0[ -~]*(?= cairn\.revision=)", data)
    assert version and command, "a system of an appliance"
    newer = re.sub(rb"\d{4}(?=\d*$)", b"9999", version[1], count=1)
    data[slice(*version.span(1))] = newer
    nothing = b"console=ttyS0 panic=1 rdinit=/nothing root=none"
    data[slice(*command.span())] = nothing.ljust(len(command[0]))
    with open(broken, "wb") as f:
        f.write(data)
        f.write(f"cairn-sha256 {hashlib.sha256(data).hexdigest()}\n".encode())
    return newer.decode()
