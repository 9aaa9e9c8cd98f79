#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""stored_backups.py BUILD_DIR [--write VERSION]: the destination of each release still yields every
state, without a cluster. --write stores the destination of the build that has this version."""
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "hosted"))
sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
FIXTURES = Path(__file__).parent / "fixtures"
# Release 0.7.0 stored this under the name of a full backup. A reader must ignore it.
BARRIER = "This is not a backup. The later backups here need cairnctl 0.6.0 or later.\n"


def write(build, version):
    from recorded import Lab, put

    with Lab(build) as lab:
        root = Path(lab.path("fixture"))
        (root / "far").mkdir(parents=True)
        lab.up("--nodes", 1, "--no-auth")
        lab.env["CAIRN_BACKUP_KEY"] = str(root / "test-key.txt")
        lab.ctl("backups", "schedule", root / "far", "--continuous", "1s", code=0)
        cuts = {value: put(lab, value) for value in ("first", "second")}
        lab.ctl("backups", "take", code=0)
        cuts["last"] = put(lab, "last")
        lab.ctl("backups", "stop", code=0)
        (root / "cuts.json").write_text(json.dumps(cuts))
        subprocess.run(["tar", "-cJf", FIXTURES / f"{version}-destination.tar.xz",
                        "--numeric-owner", "-C", root, "."], check=True)


def check(build, fixture):
    with tempfile.TemporaryDirectory() as root:
        subprocess.run(["tar", "-xf", fixture, "-C", root], check=True)
        cuts = json.loads(Path(root, "cuts.json").read_text())
        first = min(Path(root, "far").glob("*.age"))
        cluster = first.name.split("Z-")[1][:16]
        date = time.strftime("%Y-%m-%dT%H%M%SZ", time.gmtime(cuts["last"] / 1000 + 1))
        Path(root, "far", f"cairn-{date}-{cluster}-1keys-75bytes.age").write_text(BARRIER)
        cases = [(value, [f"{root}/far", "--until", str(ms)]) for value, ms in cuts.items()]
        cases += [("last", [f"{root}/far"]), ("last", [first, "--until", "now"])]
        for value, words in cases:
            done = subprocess.run([f"{build}/mgmt/cairnutil", "get", "marker", *words], text=True,
                                  env={**os.environ, "CAIRN_BACKUP_KEY": f"{root}/test-key.txt"},
                                  capture_output=True, check=False)
            if (done.returncode, done.stdout) != (0, value):
                sys.exit(f"{fixture.name}: expected {value}: {done}")


if "--write" in sys.argv:
    write(sys.argv[1], sys.argv[-1])
else:
    for release in "0.5.0", "0.6.0":
        check(sys.argv[1], FIXTURES / f"{release}-destination.tar.xz")
