#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Bills of materials, the decisions about weekly rebuilds, and the workflow's signing step."""
import hashlib
import json
import os
import re
import subprocess
import tempfile
import textwrap
import time
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CAIRN = """Package: cairn-tools\nSource: cairn\nVersion: 1.0.0+{stamp}\nArchitecture: amd64
Built-On: debian-12\nStatic-Built-Using: dpdk (= {dpdk})\n"""
AGE = """Package: age\nSource: age (1.2-1)\nVersion: 1.2-1+b5\nArchitecture: amd64
Built-Using: golang-1.24 (= 1.24.4-1),\n golang-go.crypto (= 1:0.25-1)\nDescription: é\n more\n"""
OLD, NEW = "rebuild-1.10.0-20260101000000", "rebuild-1.10.0-20260108000000"


def run(script, *arguments, **options):
    return subprocess.check_output([ROOT / "mgmt/packaging" / script, *arguments], text=True,
                                   stderr=subprocess.DEVNULL, **options)


def decide(*arguments, published=(), drafts=()):
    releases = [{"tagName": tag, "isDraft": tag in drafts, "isPrerelease": False}
                for tag in (*published, *drafts)]
    return dict(line.split("=") for line in
                run("rebuild.py", *arguments, input=json.dumps(releases)).split())


class Rebuild(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def make_bill(self, stamp, dpdk="22.11-1"):
        (self.work / "cairn").write_text(CAIRN.format(stamp=stamp, dpdk=dpdk))
        (self.work / "age").write_text(AGE)
        bill = self.work / stamp / f"cairn-1.0.0+{stamp}.cdx.json"
        bill.parent.mkdir()
        bill.write_text(run("sbom.py", "x", "debian-13", "cairn", "age", cwd=self.work))
        return bill

    def test_a_bill_names_sources_and_linked_code(self):
        bill = self.make_bill("1")
        purls = [item["purl"] for item in json.loads(bill.read_text())["components"][1:]]
        self.assertEqual([purl.removeprefix("pkg:deb/") for purl in purls], [
            "cairn/cairn-tools@1.0.0%2B1?arch=amd64&distro=debian-12&upstream=cairn%401.0.0%2B1",
            "debian/age@1.2-1%2Bb5?arch=amd64&distro=debian-13&upstream=age%401.2-1",
            "debian/dpdk@22.11-1?arch=source&distro=debian-12&upstream=dpdk%4022.11-1",
            "debian/golang-1.24@1.24.4-1?arch=source&distro=debian-13"
            "&upstream=golang-1.24%401.24.4-1",
            "debian/golang-go.crypto@1%3A0.25-1?arch=source&distro=debian-13"
            "&upstream=golang-go.crypto%401%3A0.25-1"])
        self.assertEqual(run("sbom.py", "x", "debian-13", self.work / "age", bill),
                         bill.read_text())

    def test_only_a_debian_package_counts_as_a_change(self):
        old, same = self.make_bill("20260101000000"), self.make_bill("20260108000000")
        fixed = self.make_bill("20260115000000", dpdk="22.11-2")
        self.assertEqual(run("rebuild.py", "changes", old.parent, same.parent), "")
        self.assertEqual(run("rebuild.py", "changes", old.parent, fixed.parent),
                         "- dpdk: `22.11-1` to `22.11-2`\n")
        with self.assertRaises(subprocess.CalledProcessError):
            run("rebuild.py", "changes", self.work, self.work)

    def test_the_last_published_release_is_rebuilt(self):
        self.assertEqual(decide("plan", drafts=["v1.0.0"]), {})
        plan = decide("plan", published=["v1.9.0", "v1.10.0", OLD], drafts=["v2.0.0", NEW])
        self.assertEqual((plan["release"], plan["previous"]), ("v1.10.0", NEW))
        self.assertEqual(plan["tag"], time.strftime("rebuild-1.10.0-%Y%m%d%H%M%S",
                                                    time.gmtime(int(plan["epoch"]))))
        self.assertEqual(decide("plan", published=["v1.10.0", OLD, "v2.0.0"])["previous"], "v2.0.0")

    def test_a_superseded_rebuild_is_not_distributed(self):
        for tag in OLD, "v1.10.0":
            self.assertEqual(decide("source", tag, published=["v1.10.0", OLD], drafts=[NEW]),
                             {"release": "v1.10.0"})
        for later in NEW, "v2.0.0":
            with self.assertRaises(subprocess.CalledProcessError):
                decide("source", OLD, published=["v1.10.0", OLD, later])

    def test_updates_are_signed_with_the_published_key(self):
        step = re.search(r"Sign the appliance updates\n(?:.*\n)+? +run: \|\n((?: {10}.*\n)+)",
                         (ROOT / ".github/workflows/release.yml").read_text())[1]
        (self.work / "mgmt").symlink_to(ROOT / "mgmt")
        update = self.work / "release/cairn.efi"
        update.parent.mkdir()
        update.write_text(f"MZcairn-sha256 {hashlib.sha256(b'MZ').hexdigest()}\n")
        for name in "ab":
            subprocess.run(f"signify-openbsd -G -n -p {name}.pub -s {name}.sec".split(),
                           cwd=self.work, check=True)
        for public, code in ("b.pub", 1), ("a.sec", 1), (os.devnull, 1), ("a.pub", 0):
            env = dict(os.environ, RUNNER_TEMP=str(self.work),
                       UPDATE_KEY=(self.work / "a.sec").read_text().strip(),
                       UPDATE_PUBLIC_KEY=(self.work / public).read_text())
            done = subprocess.run(["bash", "-ec", textwrap.dedent(step)], cwd=self.work, env=env,
                                  capture_output=True, check=False)
            self.assertEqual(min(done.returncode, 1), code, done)
        self.assertIn("cairn-signature", update.read_text())
        self.assertEqual(update.with_name("signers").read_text(), env["UPDATE_PUBLIC_KEY"])


if __name__ == "__main__":
    unittest.main()
