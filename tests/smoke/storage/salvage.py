#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""salvage.py BUILD_DIR: every log of a cluster with two workers is corrupt, and `cairnutil recover`
merges them. The recovered node, now the only member, is then damaged again and salvaged alone."""
import ctypes
import glob
import os
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, until

ROWS = {f"key{i}": f"value-{i:03}" for i in range(60)}
ROWS["timed"] = "expires"
ROWS["large"] = "".join(f"fragment-{i:04}" for i in range(4000))


def data(lab, node):
    return os.path.join(lab.dir, f"node{node}", "data")


def logs(directory, pattern="stream-*.wal"):
    return {path.name: path.read_bytes() for path in Path(directory).glob(pattern)}


def corrupt(lab, node, text, erase=False):
    """Changes the first byte of the text in the node's logs, or zeroes its sector."""
    name, content = next(log for log in logs(data(lab, node)).items() if text.encode() in log[1])
    at = content.index(text.encode())
    with open(os.path.join(data(lab, node), name), "r+b") as f:
        f.seek(at // 512 * 512 if erase else at)
        f.write(bytes(512) if erase else b"X")


def quarantined(lab, node):
    return glob.glob(os.path.join(data(lab, node), "*.damaged*"))


def start_without_quorum(lab, node):
    def starts():
        return Path(lab.dir, f"node{node}", "cairnd.log").read_text().count(" recovery_ms=")

    before = starts()
    lab.ctl("lab", "start", node, "-w", "100ms")
    until(lambda: starts() > before, 30, f"node {node} has opened its logs")


def recover(lab, *args, code=0, **env):
    done = subprocess.run([os.path.join(lab.bin, "cairnutil"), "recover", "--unsafe", "--config",
                           os.path.join(lab.dir, "node0", "node.toml"), *args], text=True,
                          capture_output=True, stdin=subprocess.DEVNULL, timeout=60, check=False,
                          env=dict(os.environ, **env))
    expect(done.returncode == code, f"expected exit code {code}: {done}")
    return done.stdout + done.stderr


def start_recovered(lab, output, rows):
    old, new = lab.description()["cluster"], re.search(r"new cluster id: (\w+)", output)[1]
    for path in Path(lab.dir, "node0", "node.toml"), Path(lab.dir, "lab.json"):
        path.write_text(path.read_text().replace(old, new))
    lab.ctl("lab", "start", 0, code=0)
    until(lambda: dict(line.split("\t")[:2] for line in
                       lab.ctl("kv", "export", "--node", 0).out.splitlines()) == rows,
          30, "the node serves the salvaged keys")


def crash(lab, nodes=3):
    """Later writes prove that the earlier ones were durable, so damage is not a torn tail."""
    for i in range(40, 60):
        lab.ctl("kv", "put", f"key{i}", ROWS[f"key{i}"], "--node", i % nodes, code=0)
    lab.ctl("lab", "kill", "all", code=0)


def one_damaged(lab):
    """The damaged log outlives restarts until the node has caught up."""
    crash(lab)
    corrupt(lab, 1, "value-001")
    for _ in range(2):
        start_without_quorum(lab, 1)
        lab.ctl("lab", "kill", 1, code=0)
        expect(len(quarantined(lab, 1)) == 1, "the damaged log is kept")
    lab.ctl("lab", "start", code=0)
    lab.serving(60)
    until(lambda: not quarantined(lab, 1), 30, "it is deleted after the catch-up")


def all_damaged(lab):
    crash(lab)
    for node in range(3):
        corrupt(lab, node, f"value-01{node}")
        corrupt(lab, node, f"fragment-{node + 1}000", erase=True)
    expect("--salvage" in recover(lab, "--yes", code=1), "salvaging needs consent")
    for node in range(3):
        start_without_quorum(lab, node)
    lab.ctl("lab", "kill", "all", code=0)

    before = logs(data(lab, 0), "stream-*")
    merge = "--merge", data(lab, 1), "--merge", data(lab, 2)
    expect("--salvage" in recover(lab, "--yes", code=5), "an empty log is not recovered instead")
    expect("keys omitted: 1 " in recover(lab, "--salvage", code=2), "one node lacks a fragment")
    recover(lab, "--yes", "--merge", lab.path("nothing"), code=3)
    recover(lab, "--yes", "--merge", os.path.join(lab.dir, "lab.json"), code=1)
    shim = os.path.join(lab.bin, "..", "tests", "smoke", "liblast_write.so")
    for writes in "2", "7", "16":
        recover(lab, "--yes", *merge, code=-9, LD_PRELOAD=shim, LAST_WRITE=writes)
        recover(lab, "--yes", *merge, code=1, LD_PRELOAD=shim, LAST_WRITE=writes, DISK_FULL="1")
    expect(logs(data(lab, 0), "stream-*") == before, "failed attempts change nothing")

    output = recover(lab, "--yes", *merge)
    report = re.search("salvage report: (.*)", output)[1]
    expect(report in recover(lab, "--yes", *merge), "a repetition only prints the result")
    start_recovered(lab, output, ROWS)
    ttl = lab.ctl("kv", "ttl", "timed", "-o", "json", code=0).json()["ttl_ms"]
    expect(3_000_000 < ttl <= 3_600_000, f"the TTL survives: {ttl}")
    expect({**logs(os.path.dirname(report)), **logs(data(lab, 0), "*.damaged*")} == before,
           "every original log is kept")


def corrupt_membership(lab):
    """Breaks the checksum of every entry and snapshot of node 0's view service."""
    path = Path(data(lab, 0), "stream-0.wal")
    content = bytearray(path.read_bytes())
    # Bytes 20 to 23 of a record header hold the shard, the flags and the kind.
    records = [m.start() - 20 for m in re.finditer(rb"\xff\xff\x00[\x04\x06]", content)
               if m.start() % 8 == 4]
    expect(records, "the log holds membership records")
    for at in records:
        content[at] ^= 1
    path.write_bytes(content)


def exchange(first, second):
    """Swaps two absolute paths atomically, even if only one of them is a directory."""
    rename_exchange = 2
    expect(ctypes.CDLL(None).renameat2(0, bytes(first), 0, bytes(second), rename_exchange) == 0,
           f"{first} and {second} are exchanged")


def marker_is_retried(lab):
    """A failed update of the marker is repeated although the membership does not change."""
    marker, log = Path(data(lab, 0), "sole-data-node"), Path(lab.dir, "node0", "cairnd.log")
    marker.mkdir()  # unlink() fails on a directory
    lab.ctl("cluster", "copies", 3, code=0)
    lab.ctl("cluster", "copies", 2, code=0)
    until(lambda: "marker_not_updated" in log.read_text(), 30, "the node reports the failure")
    # If the path were absent for a moment, a retry could succeed and no other would follow.
    replacement = Path(lab.dir, "marker")
    replacement.touch()
    exchange(marker, replacement)
    until(lambda: not marker.exists(), 30, "the node deletes the outdated marker")


def sole_member(lab):
    """The configuration still lists the two former members, and the log no longer corrects it."""
    until(Path(data(lab, 0), "sole-data-node").exists, 30, "the node records that it is alone")
    crash(lab, 1)
    corrupt(lab, 0, "fragment-2000")
    corrupt_membership(lab)
    kept = quarantined(lab, 0)
    lab.error("CAIRN-0518", 1, "lab", "start", 0, "-w", "20s")
    expect("CAIRN-0204" in Path(lab.dir, "node0", "cairnd.log").read_text(), "it names the damage")
    lab.ctl("lab", "kill", "all", code=0)
    expect(quarantined(lab, 0) == kept, "the only log stays in place")
    output = recover(lab, "--yes", "--salvage", "--outdated")  # no record shows it was a member
    report = Path(re.search("salvage report: (.*)", output)[1]).read_text()
    expect("value-lost\tlarge\n" in report, f"the report names the lost key: {report}")
    start_recovered(lab, output, {key: value for key, value in ROWS.items() if key != "large"})


def test(build, _):
    with Lab(build) as lab:
        lab.recorded = lambda args: list(map(str, args))  # the test loses a key on purpose
        lab.up("--workers", 2, "--shards", 4, "--wal-bytes", "16MiB", "--keys", 10000)
        lab.ctl("kv", "import", "-", data="".join(f"{k}\t{v}\n" for k, v in ROWS.items()), code=0)
        lab.ctl("kv", "put", "timed", ROWS["timed"], "--ttl", "1h", code=0)
        marker_is_retried(lab)
        one_damaged(lab)
        all_damaged(lab)
        sole_member(lab)


main(test)
