# SPDX-License-Identifier: Apache-2.0
"""The program behind the script "nocloud", which describes its arguments."""
import json
import os
import subprocess
import sys
from pathlib import Path

from . import read
from .management import Port
from .values import Malformed, Report


def find_ports() -> list[Port]:
    links = json.loads(subprocess.check_output(["ip", "-j", "link"]))
    addresses = {link["ifname"]: link.get("permaddr", link.get("address")) for link in links}
    return [Port(name, addresses.get(name, ""),
                 Path("/sys/class/net", name, "device/driver").resolve().name)
            for name in os.environ["CAIRN_PORTS"].split()]


def printable(line: str) -> str:
    return "".join(letter if letter.isprintable() else "?" for letter in line)


def main() -> int:
    directory, report = Path(sys.argv[1]), Report()
    if sys.argv[2:] == ["instance-id"]:
        print(printable(read.instance_id(read.meta_data(directory, report))))
        return 0
    try:
        files = read.translate(directory, find_ports(), report)
    except Malformed as error:
        print(printable(str(error)), f"  fix: {error.fix}", sep="\n")
        return 1
    for name, lines in files.items():
        Path(name).write_text("".join(printable(line) + "\n" for line in lines))
    for line in report.lines():
        print(printable(line))
    return 0


sys.exit(main())
