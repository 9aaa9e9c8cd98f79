#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""repaired.py BUILD_DIR: a disaster recovery from a damaged disk leaves a gap in an application's
log and in that of a hosted database, whose writer was running. `log repair` makes both usable."""
import os
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from rig import Lab, expect, labs, until


def crash_and_recover(lab, *lost):
    """Corrupts every record that contains one of the `lost` texts."""
    node = Path(lab.dir, "node0")
    for number in range(20):  # later writes prove that the damage is not a torn tail
        lab.ctl("kv", "put", f"key{number}", "x", code=0)
    lab.ctl("lab", "kill", "all", code=0)
    with open(node / "data" / "stream-0.wal", "r+b") as f:
        content = f.read(64 << 20)
        for text in lost:
            expect(text in content, f"the write-ahead log contains {text}")
            for found in re.finditer(text, content):
                f.seek(found.start())
                f.write(b"X")
    said = subprocess.run([os.path.join(lab.bin, "cairnutil"), "recover", "--unsafe", "--yes",
                           "--salvage", "--config", node / "node.toml"], capture_output=True,
                          text=True, check=False)
    cluster = re.search("new cluster id: ([0-9a-f]+)", said.stdout + said.stderr)
    expect(cluster, f"{said}")
    before = lab.description()["cluster"]
    for path in node / "node.toml", Path(lab.dir, "lab.json"):
        path.write_text(path.read_text().replace(before, cluster[1]))
    lab.ctl("lab", "start", 0, code=0)


def test(build, _):
    with Lab(build) as lab:
        lab.up("--nodes", 1)
        jobs = lab.create("jobs", "--memory", "16MiB")
        written = [text + "." * 20000 for text in ("first", "second", "lost-record", "third")]
        lab.ctl("log", "append", "orders", *written, code=0)
        for record in "first", "second", "lost-link", "third":  # each command is another writer
            lab.ctl("log", "append", "unlinked", record, code=0)
        with jobs.connect() as client:
            for length, job in enumerate(("first", "lost-job", "third"), 1):
                client.says(length, "RPUSH", "list", job)
        crash_and_recover(lab, b"lost-record", b"lost-link", b"lost-job")

        expect("log repair" in lab.ctl("log", "tail", "orders").err, "a reader names the fix")
        until(lambda: "log repair" in jobs.problem(0), 60, "the host names the fix")
        for name in "orders", "unlinked", "hosted.jobs":
            said = lab.ctl("log", "repair", name, "--yes", code=0).err
            expect("now ends at" in said, said)
        lab.ctl("log", "append", "orders", "fourth", code=0)
        lines = lab.ctl("log", "tail", "orders", code=0).out.splitlines()
        *kept, last = (line.split("\t")[1] for line in lines)
        # A lost entry takes the other records of its group with it.
        expect(last == "fourth" and len(kept) <= 2 and kept == written[:len(kept)], len(kept))
        with jobs.connect() as client:
            client.says(2, "RPUSH", "list", "fourth")
            client.says([b"first", b"fourth"], "LRANGE", "list", 0, -1)
        keys = lab.ctl("kv", "list", ".redis/log/unlinked/e/", code=0).out.split()
        expect(len(keys) == 2, f"the discarded entries are deleted: {keys}")
        lab.ctl("log", "append", "unlinked", "fourth", code=0)
        said = lab.ctl("log", "tail", "unlinked", code=0).out
        expect(said == "0\tfirst\n5\tsecond\n11\tfourth\n", said)
        lab.ctl("backups", "export", lab.path("backup"), code=0)


labs.main(test)
