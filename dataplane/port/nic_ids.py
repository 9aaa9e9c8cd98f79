#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""nic_ids.py OUTPUT DRIVER... -- COMPILER...: prints the PCI ids that DPDK drivers say they know,
as the table of nic_ids.h. The drivers are the static libraries that the compiler would link."""
import json
import re
import subprocess
import sys

# Drivers name uio_pci_generic for all their cards. It needs a PCI interrupt (INTx), which these do
# not have, or do not tell of, as DPDK's pages on them say. By driver: the lowest device number; all
# of ixgbe's from there on are of the X550 family.
NO_INTX = {"ena": 0, "i40e": 0, "ixgbe": 0x1563}

output, *rest = sys.argv[1:]
drivers, compiler = rest[:rest.index("--")], rest[rest.index("--") + 1:]
rows: dict[tuple[int, int], str] = {}  # by vendor and device
for name in drivers:
    path = subprocess.check_output([*compiler, f"-print-file-name=librte_{name}.a"], text=True)
    with open(path.strip(), "rb") as archive:
        said = re.findall(rb"PMD_INFO_STRING= (\{.*?\})\0", archive.read())
    for driver in map(json.loads, said):
        if driver["name"].endswith("_dcf"):  # a second driver of VFs, for who asks for it
            continue
        short = re.sub("^net_|_eth$", "", driver["name"])
        modules = driver.get("kmod", "")
        kernel = re.search(r"\w+_core|mana(?=_ib)", modules)
        for vendor, device, *_ in driver["pci_ids"]:
            uio = "uio_pci_generic" in modules and device < NO_INTX.get(short, 1 << 16)
            rows.setdefault((vendor, device), '"%s", %s, %s' % (
                short, f'"{kernel[0]}"' if kernel else "NULL", str(uio).lower()))
if not rows:
    sys.exit("nic_ids.py: the drivers name no PCI id")
with open(output, "w", encoding="ascii") as out:
    out.write('#include <stddef.h>\n#include "dataplane/port/nic_ids.h"\n\n'
              "const struct nic_id nic_ids[] = {\n")
    for (vendor, device), what in sorted(rows.items()):
        out.write(f"\t{{ 0x{vendor:04x}, 0x{device:04x}, {what} }},\n")
    out.write("\t{ 0 },\n};\n\n"
              "const struct nic_id *nic_ids_find(uint16_t vendor, uint16_t device)\n{\n"
              "\tconst struct nic_id *id = nic_ids;\n\n"
              "\twhile (id->driver && (id->vendor != vendor || id->device != device))\n"
              "\t\tid++;\n\treturn id;\n}\n")
