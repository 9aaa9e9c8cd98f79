#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""stored_log.py BUILD_DIR [--write]: the stored logs of three nodes with each cluster version open
with their keys, and reach the current version. The logs include the records of the peers' marks,
a long inline value and, from 0.8.0, dated TTL clocks.
--write stores the logs of this build for the current version."""
import lzma
import struct
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.lab import ENGINE, Lab, expect, main, until

CURRENT = "0.8.0"
# FEATURE_LONG, and one bit for each raise.
FEATURES = {"0.4.0": 0xa00, "0.5.0": 0x1a00, "0.6.0": 0x3a00, "0.7.0": 0x7a00, "0.8.0": 0xfa00}
LONG = "0123456789" * 120
NODES = 3
CENTURY = "876000h"


class StoredLab(Lab):
    def recorded(self, args):
        """The stored log has its own history."""
        return list(map(str, args))


def features(log):
    return max(struct.unpack_from("<I", log, copy + 84)[0] for copy in (0, 4096))


def cluster_id(log):
    return f"{struct.unpack_from('<Q', log, 24)[0]:016x}"


def check(build, version, write):
    fixture = Path(__file__).parent / "fixtures" / f"{version}-{ENGINE}.wal.xz"
    with StoredLab(build) as lab:
        lab.up("--nodes", NODES, "--wal-bytes", "8MiB")
        nodes = [Path(lab.dir, f"node{n}") for n in range(NODES)]
        logs = [node / "data" / "stream-0.wal" for node in nodes]
        for _ in range(50 if write else 1):  # long enough for the nodes to log the marks
            lab.ctl("kv", "put", "key", "stored" if write else "new", code=0)
        lab.ctl("kv", "put", "timed", "stored" if write else "new", "--ttl", CENTURY, code=0)
        until(lambda: lab.ctl("kv", "put", "long", LONG if write else LONG[::-1], code=0) and
              features(logs[0].read_bytes()) & 0x800, 20, "the nodes store the value inline")
        lab.ctl("lab", "kill", "all", code=0)
        own = b"".join(log.read_bytes() for log in logs)
        if write:
            fixture.write_bytes(lzma.compress(own))
        stored = lzma.decompress(fixture.read_bytes())
        for log, bits in (own, FEATURES[CURRENT]), (stored, FEATURES[version]):
            expect(features(log) & FEATURES[CURRENT] == bits, f"features {features(log):#x}")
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
        if FEATURES[version] >= FEATURES["0.8.0"]:
            expect(lab.ctl("kv", "get", "timed", code=0).out == "stored\n", "the key with a TTL")
        until(lambda: lab.ctl("cluster", "info", "-o", "json").json()["cluster"]["version"]
              == CURRENT, 20, f"the cluster version is {CURRENT}")


def test(build, args):
    for version in FEATURES:
        check(build, version, bool(args) and version == CURRENT)


main(test)
