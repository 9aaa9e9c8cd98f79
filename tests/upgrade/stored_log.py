#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""stored_log.py BUILD_DIR [--write]: the stored logs of three nodes whose cluster version is 0.4.0
open with their keys and their version. The logs include the records of the peers' marks, and a long
inline value. --write replaces the stored logs with those of this build."""
import lzma
import struct
from pathlib import Path

from harness.lab import ENGINE, Lab, expect, main

FIXTURE = Path(__file__).parent / "fixtures" / f"raised-{ENGINE}.wal.xz"
FEATURES = 0x200 | 0x800  # FEATURE_RAISED and FEATURE_LONG
LONG = "0123456789" * 120
NODES = 3


class StoredLab(Lab):
    def recorded(self, args):
        """The stored log has its own history."""
        return list(map(str, args))


def features(log):
    return max(struct.unpack_from("<I", log, copy + 84)[0] for copy in (0, 4096))


def cluster_id(log):
    return f"{struct.unpack_from('<Q', log, 24)[0]:016x}"


def test(build, args):
    with StoredLab(build) as lab:
        lab.up("--nodes", NODES, "--wal-bytes", "8MiB")
        nodes = [Path(lab.dir, f"node{n}") for n in range(NODES)]
        logs = [node / "data" / "stream-0.wal" for node in nodes]
        for _ in range(50 if args else 1):  # long enough for the nodes to log the marks
            lab.ctl("kv", "put", "key", "stored" if args else "new", code=0)
        lab.ctl("kv", "put", "long", LONG if args else LONG[::-1], code=0)
        lab.ctl("lab", "kill", "all", code=0)
        own = b"".join(log.read_bytes() for log in logs)
        if args:
            FIXTURE.write_bytes(lzma.compress(own))
        stored = lzma.decompress(FIXTURE.read_bytes())
        expect(features(own) & features(stored) & FEATURES == FEATURES, "a feature bit is not set")
        for path in Path(lab.dir, "lab.json"), *(node / "node.toml" for node in nodes):
            path.write_text(path.read_text().replace(cluster_id(own), cluster_id(stored)))
        size = len(stored) // NODES
        for n, log in enumerate(logs):
            log.write_bytes(stored[n * size:(n + 1) * size])
            Path(lab.description()["control"][n]).with_name("dataplane.extents").unlink()
        lab.ctl("lab", "start", code=0)
        lab.serving()
        for n in range(NODES):
            expect(lab.ctl("kv", "get", "key", "--node", n, code=0).out == "stored\n", "the value")
            expect(lab.ctl("kv", "get", "long", "--node", n, code=0).out == LONG + "\n", "the long")
        version = lab.ctl("cluster", "info", "-o", "json", code=0).json()["cluster"]["version"]
        expect(version == "0.4.0", f"the cluster version is {version}")


main(test)
