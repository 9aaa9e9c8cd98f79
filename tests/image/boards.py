#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""boards.py ARM64_IMAGE [BOARD...]: builds each board's image and inspects it. The boot firmware
must be where the chip looks for it, and the devices that a node needs must have drivers."""
import json
import re
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

from device_tree import DeviceTree

ROOT = Path(__file__).resolve().parents[2]
BOARDS = ROOT / "mgmt/image/boards"
GENERIC_TREES = ["rockchip/rk3588-nanopc-t6.dtb", "rockchip/rk3588s-orangepi-5.dtb",
                 "rockchip/rk3588-rock-5b.dtb", "freescale/fsl-lx2160a-honeycomb.dtb"]
# Drivers that no device tree names: they bind by PCI ID, bus type or platform code.
MODULES = """cpufreq-dt raspberrypi-cpufreq qoriq-cpufreq cppc_cpufreq fsl-dpaa2-eth r8169 nvme
    sfc ionic qede enic cxgb4 hinic nicvf""".split()
ROLES = {"storage": r"mmc|esdhc|sata", "Ethernet": r"ethernet|fsl-mc|pcie"}
ALSO = r"cpu|.*fan.*|efuse"
NO_DRIVER = r"arm,cortex|fsl,qoriq-mc-dpmac|usb424,(2514|9514)|pciclass"  # CPUs, ports and hubs


def run(*command, **options):
    return subprocess.run(list(map(str, command)), check=True, stdout=subprocess.PIPE,
                          **options).stdout


class Image:
    def __init__(self, path):
        self.path = path
        self.table = json.loads(run("sfdisk", "--json", path))["partitiontable"]
        self.start = self.table["partitions"][0]["start"] * 512
        with open(path, "rb") as f:
            self.head = f.read(16 << 20)

    def file(self, name):
        return run("mtype", "-i", f"{self.path}@@{self.start}", f"::/{name}")


class System:
    """The kernel and the modules of a system file."""

    def __init__(self, efi, directory):
        header, = struct.unpack_from("<I", efi, 60)
        count, optional = struct.unpack_from("<H12xH", efi, header + 6)
        sections = {}
        for i in range(count):
            name, size, at = struct.unpack_from("<8sI8xI", efi, header + 24 + optional + 40 * i)
            sections[name.rstrip(b"\0")] = efi[at:at + size]
        assert b"console=" not in sections[b".cmdline"], "overrides the firmware's console"
        run("cpio", "-i", "--quiet", "system", input=sections[b".initrd"], cwd=directory)
        self.index = run("unsquashfs", "-cat", directory / "system", *(
            f"usr/lib/modules/*/modules.{name}" for name in ("alias", "dep", "builtin"))).decode()
        # Built-in drivers have no aliases. Their match tables pad each name with zeros.
        self.compatibles = set(re.findall(r"of:N\*T\*C(\S+)", self.index)) | {
            name.decode() for name in re.findall(rb"\0([\w,.+-]{4,})\0{32}", sections[b".linux"])}

    def drives(self, compatible):
        if usb := re.fullmatch(r"usb([0-9a-f]+),([0-9a-f]+)", compatible):
            return f"usb:v{int(usb[1], 16):04X}p{int(usb[2], 16):04X}" in self.index
        if compatible in ("arm,pl011", "arm,pl330"):  # these bind by their AMBA IDs
            return f"{compatible[4:]}.ko" in self.index
        return compatible in self.compatibles or f"i2c:{compatible.split(',')[-1]} " in self.index


def check_drivers(system, tree):
    def named(pattern):
        return [node for node in tree.nodes if re.search(rf"/({pattern})(@[^/]*)?$", node)
                and tree.is_enabled(node) and tree.strings(node, "compatible")]

    needed = [tree.console(), *named(ALSO)]
    for role, pattern in ROLES.items():
        assert named(pattern), f"no {role} node"
        needed += named(pattern)
    for node in needed:  # grows to include indirect suppliers
        needed += {n for n in tree.suppliers(node) if n and tree.is_enabled(n)} - set(needed)
    missing = {node: names for node in needed if (names := tree.strings(node, "compatible"))
               and not re.match(NO_DRIVER, names[0]) and not any(map(system.drives, names))}
    assert not missing, f"no driver for {missing}"
    return len(needed)


def check_u_boot(image, offset, tree_name):
    """The second stage is a FIT image that includes the trusted firmware."""
    fit = DeviceTree(image.head[offset:])
    assert any(fit.strings(node, "os") == ["arm-trusted-firmware"] for node in fit.nodes)
    assert f"fdtfile={tree_name}\0".encode() in image.head, "U-Boot is for another board"


def check_firmware(name, image, tree_name):
    """Return the device tree that the firmware loads."""
    if tree_name.startswith("broadcom"):
        assert image.table["label"] == "dos" and image.table["partitions"][0]["type"] == "c"
        config = dict(line.split("=") for line in image.file("config.txt").decode().split())
        assert config["arm_64bit"] == config["enable_uart"] == config["upstream_kernel"] == "1"
        assert b"U-Boot 20" in image.file(config["kernel"])
        suffix = "4" if "2711" in tree_name else ""
        assert image.file(f"start{suffix}.elf")[:4] == b"\x7fELF"
        assert image.file(f"fixup{suffix}.dat") and (suffix or image.file("bootcode.bin"))
        return image.file(Path(tree_name).name)
    if tree_name.startswith("rockchip"):
        assert image.head[64 * 512:][:4] == b"\x3b\x8c\xdc\xfc", "no ID block in sector 64"
        check_u_boot(image, (512 if name == "puma" else 16384) * 512, tree_name)
    else:
        assert image.head[8192 + 4:][:8] == b"eGON.BT0", "no SPL at 8 KiB"
        assert image.table["label"] == "dos", "the SPL overwrites a GPT"
        check_u_boot(image, 40 << 10, tree_name)
    return image.file(f"dtb/{tree_name}")


def main(directory):
    generic = Image(sys.argv[1])
    assert generic.start >= 64 << 20, "no space for a boot loader"
    efi = generic.file("EFI/Linux/*.efi")
    system = System(efi, directory)
    assert not (lost := [m for m in MODULES if f"/{m}.ko" not in system.index]), lost
    for name in GENERIC_TREES:
        count = check_drivers(system, DeviceTree(generic.file(f"dtb/{name}")))
        print(f"passed: {name}, {count} nodes", flush=True)
    for name in sys.argv[2:] or sorted(path.name for path in BOARDS.iterdir()):
        assert f"`{name}`" in (ROOT / "docs/guides/hardware.md").read_text(), name
        run(ROOT / "mgmt/image/variant.sh", generic.path, directory / "board.img", 512, name)
        image = Image(directory / "board.img")
        assert image.file("EFI/BOOT/BOOTAA64.EFI")[:2] == b"MZ"
        assert image.file("EFI/Linux/*.efi") == efi
        tree_name = re.search(r"^tree (.*)", (BOARDS / name).read_text(), re.M)[1]
        count = check_drivers(system, DeviceTree(check_firmware(name, image, tree_name)))
        print(f"passed: {name}, {count} nodes", flush=True)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="cairn-boards-", dir="/var/tmp") as temporary:
        main(Path(temporary))
