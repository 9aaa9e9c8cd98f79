#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""table.py: checks that the rig covers every pair of values, and that the manual's table of
emulated NICs matches the recorded results. `rig.py --record` updates both."""
import json
import pathlib
import re
import sys

from cases import CASES, DEVICES, missing_pairs

ROOT = pathlib.Path(__file__).resolve().parents[3]
RESULTS = ROOT / "docs/reference/results/drivers.json"
PAGE = ROOT / "docs/reference/network-cards.md"
TABLE = re.compile(r"(?s)(?<=drivers/table.py -->\n).*(?=<!-- end -->)")
NICS = {"igb": "Intel 82576 (`igb`)", "igbvf": "Its virtual function (`igbvf`)",
        "virtio-pci": "virtio", "vmxnet3": "vmxnet3", "e1000e": "Intel 82574 (`e1000e`)"}
COLUMNS = {"plain": "Plain link", "bond": "Bond", "vlan": "VLAN", "jumbo": "MTU 9000"}


def cell(results, cases):
    """The rig runs at most one case for each cell."""
    if not cases:
        return "-"
    result = results.get(cases[0].name, {"result": "not run"})
    word = result["result"].capitalize()
    return f"{word} (`{result['xdp']}`)" if "xdp" in result else word


def render(results):
    rows = [["Emulated NIC", "Device type", *COLUMNS.values(), "On arm64"],
            ["---"] * (3 + len(COLUMNS))]
    for name, device in DEVICES.items():
        cases = [case for case in CASES if case.device == name]
        groups = [[case for case in cases if (case.architecture, case.link) == ("amd64", link)]
                  for link in COLUMNS]
        groups.append([case for case in cases if case.architecture == "arm64"])
        rows.append([NICS[device.nic], f"`{device.kind}:`",
                     *(cell(results, group) for group in groups)])
    versions = {key: " and ".join(sorted({result[key] for result in results.values()}))
                for key in ("qemu", "linux")}
    cycles = [result["cycles"] for result in results.values() if "cycles" in result] or [0]
    return ("\n" + "".join(f"| {' | '.join(row)} |\n" for row in rows) +
            f"\nThese results are from QEMU {versions['qemu']} and Linux {versions['linux']}. "
            f"The ratio of received frames to the node's buffers was at least {min(cycles)}.\n"
            "**No physical NIC was tested.**\n\n")


def record(name, result):
    results = json.loads(RESULTS.read_text()) | {name: result}
    results = {case.name: results[case.name] for case in CASES if case.name in results}
    lines = (f" {json.dumps(key)}: {json.dumps(value)}" for key, value in results.items())
    RESULTS.write_text("{\n" + ",\n".join(lines) + "\n}\n")
    PAGE.write_text(TABLE.sub(render(results), PAGE.read_text()))


if __name__ == "__main__":
    if missing_pairs():
        sys.exit(f"no case in cases.py combines {missing_pairs()}")
    if TABLE.search(PAGE.read_text())[0] != render(json.loads(RESULTS.read_text())):
        sys.exit(f"the table in {PAGE} differs from {RESULTS}: run rig.py with --record")
