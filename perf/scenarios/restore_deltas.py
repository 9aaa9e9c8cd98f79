#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compare restores of the same changes from many deltas and from few.

The script writes two destinations in the format of a continuous backup, and restores each into a
one-node lab in turn. The time includes listing, copying, decrypting and storing.
"""
import os
import struct
import subprocess
import time
from pathlib import Path

from benchlib import command
from benchlib.rounds import ratios, spread
from benchlib.servers import Lab
from benchlib.workspace import Failed, Workspace, run

CLUSTER, HISTORY, SEGMENT_DELTAS, CHUNK_RECORDS = 1, 0xab, 900, 400
START_MS = 1767225600000


def crc_entry(value: int) -> int:
    for _ in range(8):
        value = value >> 1 ^ 0x82f63b78 * (value & 1)
    return value


CRC_TABLE = [crc_entry(byte) for byte in range(256)]


def crc32c(data: bytes) -> int:
    crc = 0xffffffff
    for byte in data:
        crc = CRC_TABLE[(crc ^ byte) & 255] ^ crc >> 8
    return crc ^ 0xffffffff


def encode(cut: int, changes: range, keys: int) -> bytes:
    """Returns the full backup at cut 1, or the delta up to a later one (backup/file/format.h)."""
    pairs = [(b"key%07d" % (n % keys), b"%032d" % n) for n in changes]
    records = [struct.pack("<BxHIQIIQ", 1, len(key), len(value), cut, 1, crc32c(value), 0) +
               key + value for key, value in pairs]
    chunks = [(1, b"".join(records[at:at + CHUNK_RECORDS]))
              for at in range(0, len(records), CHUNK_RECORDS)]
    ms = START_MS + 1000 * cut
    if cut == 1:
        label = b".redis/restore/label"
        chunks.append((1, struct.pack("<BxHIQQQ", 3, len(label), 0, 0, cut, HISTORY | 1 << 63) +
                       label))
    chunks.append((2, struct.pack("<8Q", len(pairs), 0, cut == 1, 10 * len(pairs), 32 * len(pairs),
                                  cut, ms, 0)))
    fields = struct.pack("<6Q32x", CLUSTER, 2 * cut + 1, cut - 1, ms, cut * (cut > 1), cut == 1)
    crc = crc32c(fields)
    data = (b"CAIRNBAK" if cut == 1 else b"CAIRNDLT") + struct.pack("<II", 1, crc) + fields
    for kind, payload in chunks:
        header = b"CHNK" + struct.pack("<III", kind, len(payload), crc)
        crc = crc32c(header + payload)
        data += header + struct.pack("<I4x", crc) + payload
    return data


def write_destination(far: Path, recipient: str, deltas: int, changes: int, keys: int) -> None:
    each = changes // deltas
    for cut in range(1, deltas + 2):
        span = range(keys + (cut - 2) * each, keys + (cut - 1) * each) if cut > 1 else range(keys)
        sealed = subprocess.run(["age", "-r", recipient], input=encode(cut, span, keys),
                                capture_output=True, check=True).stdout
        date = time.strftime("%Y-%m-%dT%H%M%S.000Z", time.gmtime(START_MS // 1000 + cut))
        if cut == 1:
            name = f"cairn-{date}-{CLUSTER:016x}-{HISTORY:x}-1-0-snapshot-{keys}keys"
        else:
            first = 1 + (cut - 2) // SEGMENT_DELTAS * SEGMENT_DELTAS
            name = f"deltas-{CLUSTER:016x}-{HISTORY:x}-{first}/{date}-{HISTORY:x}-{cut - 1}-{cut}"
        path = far / f"{name}-{len(sealed)}bytes.age"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(sealed)


def main() -> None:
    parser = command.parser(__doc__, 3, 1)
    parser.add_argument("--deltas", type=command.at_least(1), nargs=2, default=[5000, 50])
    parser.add_argument("--changes", type=command.at_least(1), default=100000)
    parser.add_argument("--keys", type=command.at_least(1), default=100000)
    args = parser.parse_args()
    with Workspace(args.build, args.dir) as work:
        os.environ["CAIRN_BACKUP_KEY"] = key = work.path("key")
        run("age-keygen", "-o", key)
        seconds: dict[int, list[float]] = {deltas: [] for deltas in args.deltas}
        for deltas in seconds:
            write_destination(Path(work.path(f"far{deltas}")), run("age-keygen", "-y", key).strip(),
                              deltas, args.changes, args.keys)
        for deltas in args.deltas * args.rounds:
            with Lab(work, "--nodes", "1", "--keys", 2 * args.keys) as lab:
                start = time.monotonic()
                lab.ctl("backups", "restore", work.path(f"far{deltas}"))
                seconds[deltas].append(time.monotonic() - start)
                last = args.keys + args.changes // deltas * deltas - 1
                if int(lab.ctl("kv", "get", f"key{last % args.keys:07}")) != last:
                    raise Failed("the restore lacks the last change")
            print(f"{deltas:6} deltas: {seconds[deltas][-1]:.2f} s", flush=True)
    print("many / few:", spread(ratios(*seconds.values()), ".2f"))


if __name__ == "__main__":
    command.execute(main)
