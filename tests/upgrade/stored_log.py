#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""stored_log.py BUILD_DIR [--write]: a stored log whose cluster version is 0.4.0 opens with its
keys and its version. --write replaces the stored log with one of this build."""
import lzma
import os
import struct
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "smoke"))
from lab import ENGINE, Lab, expect, main  # noqa: E402

FIXTURE = Path(__file__).parent / "fixtures" / f"raised-{ENGINE}.wal.xz"
FEATURE_RAISED = 0x200


class OneNode(Lab):
    def recorded(self, args):
        """The stored log has its own history."""
        return list(map(str, args))


def features(log):
    return max(struct.unpack_from("<I", log, copy + 84)[0] for copy in (0, 4096))


def cluster_id(log):
    return f"{struct.unpack_from('<Q', log, 24)[0]:016x}"


def test(build, args):
    with OneNode(build) as lab:
        lab.up("--nodes", 1, "--wal-bytes", "8MiB")
        log = next(Path(lab.dir).glob("node0/**/stream-0.wal"))
        lab.ctl("kv", "put", "key", "stored" if args else "new", code=0)
        lab.ctl("lab", "kill", "all", code=0)
        own = log.read_bytes()
        if args:
            FIXTURE.write_bytes(lzma.compress(own))
        stored = lzma.decompress(FIXTURE.read_bytes())
        expect(features(own) & features(stored) & FEATURE_RAISED, "the feature bit is not set")
        for path in Path(lab.dir, "lab.json"), Path(lab.dir, "node0", "node.toml"):
            path.write_text(path.read_text().replace(cluster_id(own), cluster_id(stored)))
        log.write_bytes(stored)
        lab.ctl("lab", "start", code=0)
        expect(lab.ctl("kv", "get", "key", code=0).out == "stored\n", "the stored value")
        version = lab.ctl("cluster", "info", "-o", "json", code=0).json()["cluster"]["version"]
        expect(version == "0.4.0", f"the cluster version is {version}")


main(test)
