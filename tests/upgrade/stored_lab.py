# SPDX-License-Identifier: Apache-2.0
"""stored_lab.py: stores the files of a lab as a fixture, and gives them to the nodes of another."""
import shutil
import struct
import subprocess
from pathlib import Path

from harness.lab import Lab

FIXTURES = Path(__file__).parent / "fixtures"
BLOCK = 4096


class StoredLab(Lab):
    def recorded(self, args):
        """The stored logs have their own history."""
        return list(map(str, args))

    def file(self, name):
        return Path(self.dir, name)

    def log(self):
        return self.file("node0/data/stream-0.wal")

    def superblocks(self):
        with self.log().open("rb") as log:
            return log.read(BLOCK), log.read(BLOCK)

    def cluster_id(self):
        return f"{struct.unpack_from('<Q', self.superblocks()[0], 24)[0]:016x}"

    def store(self, fixture, *patterns):
        """Kills the nodes, and archives their data directories and the matching files."""
        self.ctl("lab", "kill", "all", code=0)
        names = [path.relative_to(self.dir) for pattern in ("node*/data", *patterns)
                 for path in sorted(Path(self.dir).glob(pattern))]
        for file in Path(self.dir).glob("node*/data/stream-*"):
            subprocess.run(["fallocate", "--dig-holes", file], check=True)
        subprocess.run(["tar", "-cJf", fixture, "--sparse", "--numeric-owner", "-C", self.dir,
                        *names], check=True)

    def load(self, fixture):
        """Kills the nodes, and gives them the stored files and the stored cluster's ID."""
        self.ctl("lab", "kill", "all", code=0)
        own_id = self.cluster_id()
        for node, socket in enumerate(self.description()["control"]):
            shutil.rmtree(self.file(f"node{node}/data"))
            Path(socket).with_name("dataplane.extents").unlink(missing_ok=True)
        subprocess.run(["tar", "-xf", fixture, "--no-same-owner", "-C", self.dir], check=True)
        for path in self.file("lab.json"), *Path(self.dir).glob("node*/node.toml"):
            path.write_text(path.read_text().replace(own_id, self.cluster_id()))
