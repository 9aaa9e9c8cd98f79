#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The qcow2 and the OVA hold the same 20 GiB disk, are consistent, and are reproducible."""
import hashlib
import json
import subprocess
import tarfile
import tempfile
import unittest
from pathlib import Path
from xml.etree import ElementTree

SCRIPTS = Path(__file__).resolve().parents[2] / "mgmt/image"
OVF = "{http://schemas.dmtf.org/ovf/envelope/1}"


class Virtual(unittest.TestCase):
    def test_formats(self):
        work = Path(self.enterContext(tempfile.TemporaryDirectory()))

        def run(*command):
            return subprocess.check_output(command, cwd=work, text=True, stderr=subprocess.STDOUT)

        def convert():
            run(SCRIPTS / "virtual.sh", "amd64", "a.img")
            return run("sha256sum", "a.qcow2", "a.ova")

        (work / "files").mkdir()
        (work / "files/system").write_text("contents")
        run(SCRIPTS / "disk.sh", "files", "a.img")
        self.assertEqual(convert(), convert())
        with tarfile.open(work / "a.ova") as archive:
            files = {entry.name: archive.extractfile(entry).read() for entry in archive}
        self.assertEqual(list(files), ["cairn.ovf", "cairn.mf", "cairn.vmdk"])
        self.assertEqual(files.pop("cairn.mf").decode(), "".join(
            f"SHA256({name})= {hashlib.sha256(data).hexdigest()}\n"
            for name, data in files.items()))
        envelope = ElementTree.fromstring(files["cairn.ovf"])
        self.assertEqual(int(envelope.find(".//{*}File").get(OVF + "size")),
                         len(files["cairn.vmdk"]))
        self.assertEqual(int(envelope.find(".//{*}Disk").get(OVF + "capacity")), 20 << 30)
        self.assertEqual(  # as an extension, it must be optional and follow the items
            list(envelope.find(".//{*}VirtualHardwareSection")[-1].attrib.values()),
            ["false", "disk.EnableUUID", "TRUE"])
        (work / "a.vmdk").write_bytes(files["cairn.vmdk"])
        info = json.loads(run("qemu-img", "info", "--output=json", "a.vmdk"))
        self.assertEqual(info["virtual-size"], 20 << 30)
        self.assertEqual(info["format-specific"]["data"]["create-type"], "streamOptimized")
        run("qemu-img", "compare", "a.qcow2", "a.vmdk")
        run("qemu-img", "convert", "a.vmdk", "raw")
        self.assertRegex(run("sfdisk", "--verify", "raw"), r"\Araw:\nNo errors")
        self.assertEqual(run("mtype", "-i", "raw@@1M", "::system"), "contents")


if __name__ == "__main__":
    unittest.main()
