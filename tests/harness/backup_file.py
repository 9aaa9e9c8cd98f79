# SPDX-License-Identifier: Apache-2.0
"""backup_file.py: makes backups whose records are in an order that is hard to provoke."""
import struct

from harness.lab import crc32c

LABEL_KEY = b".redis/restore/label"


def backup_chunks(records, expiry=None):
    """Encodes a full backup (mgmt/backup/file/format.h) as its header, a chunk for each record
    and the trailer. An empty value starts a correction. `expiry` maps keys to Unix ms."""
    fields = struct.pack("<QQ64x", 1, 1)
    crc = crc32c(fields)
    chunks = [b"CAIRNBAK" + struct.pack("<II", 1, crc) + fields]
    bodies = [struct.pack("<BxHIQIIQ", 1 if value else 3, len(key), len(value), bool(value),
                          bool(value), crc32c(value), (expiry or {}).get(key, 0)) + key + value
              for key, value in records]
    keys, values = zip(*(record for record in records if record[1]))
    deleted = len(records) - len(keys)
    trailer = struct.pack("<8Q", len(keys), 0, deleted, len(b"".join(keys)), len(b"".join(values)),
                          1, 0, deleted)
    for kind, payload in *((1, body) for body in bodies), (2, trailer):
        header = b"CHNK" + struct.pack("<III", kind, len(payload), crc)
        crc = crc32c(header + payload)
        chunks.append(header + struct.pack("<I4x", crc) + payload)
    return chunks


def backup_records(data):
    """Returns the keys and values of a full backup without corrections."""
    records, at = [], data.index(b"CHNK", 96)
    while struct.unpack_from("<I", data, at + 4)[0] == 1:
        at, end = at + 24, at + 24 + struct.unpack_from("<I", data, at + 8)[0]
        while at < end:
            key_bytes, value_bytes = struct.unpack_from("<HI", data, at + 2)
            value_at = at + 32 + key_bytes
            if data[at + 32:value_at] != LABEL_KEY:
                records.append((data[at + 32:value_at], data[value_at:value_at + value_bytes]))
            at = value_at + value_bytes
    return records
