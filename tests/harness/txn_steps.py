# SPDX-License-Identifier: Apache-2.0
"""Performs the first steps of a transaction in a lab with one shard, and then abandons it."""
import socket
import struct
from ctypes import POINTER, Structure, c_int, c_int64, c_size_t, c_uint64, c_void_p

from harness import libcairn
from harness.lab import Failed, crc32c, expect

OPEN, EDIT = 16, 25
RELEASE_FLOOR = 9  # of replication/core/release.h
LOCK_WRITE, COMMIT = 6 << 4, 6 | 8 << 4  # guard | change << 4
RECORD_PREFIX = b"\xff\x00txn\x9c\x41\xe7\x0b\xd2\x58\xa6\x13\xf4\x8e"
LONGEST_TIMEOUT = 7
TXN_GET, TXN_PUT, TXN_INCR, KIND_TXN = 1, 2, 4, 10


class TxnOp(Structure):
    _fields_ = [("kind", c_int), ("key", libcairn.Key), ("value", libcairn.Key), ("delta", c_int64),
                ("ttl_ns", c_uint64)]


class TxnRequest(Structure):
    _fields_ = [("compares", c_void_p), ("compare_count", c_size_t),
                ("then_ops", POINTER(TxnOp)), ("then_count", c_size_t),
                ("else_ops", c_void_p), ("else_count", c_size_t), ("timeout_ns", c_uint64)]


class Coordinator:
    """Opens the record of transaction `number`, which must be unique, and locks the keys."""

    def __init__(self, lab, number, keys, level=0):
        host, port = lab.description()["gateway"][0].rsplit(":", 1)
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.connect((host, int(port)))
        self.socket.settimeout(0.5)
        self.cluster = self.session = self.incarnation = self.request = 0
        self.id = number << 3 | level
        self.record = RECORD_PREFIX + struct.pack("<QB", self.id, 0)
        opened = self.call(OPEN, self.id, b"", struct.pack("<Q4xB19x", 1, RELEASE_FLOOR))
        self.cluster, = struct.unpack_from("<Q", opened, 8)
        self.session, self.incarnation = struct.unpack_from("<QI", opened, 64)
        for key in self.record, *map(str.encode, keys):
            self.edit(LOCK_WRITE, key)

    def call(self, kind, request, key, value):
        frame = bytearray(struct.pack("<HBB4xQQIBB2x", 0x4e43, 4, 2, self.cluster, self.session,
                                      self.incarnation, 0xff, 0))
        frame += struct.pack("<BxHH18xQ", kind, len(key), len(value), request) + key + value
        struct.pack_into("<I", frame, 4, crc32c(frame))
        for _ in range(60):
            self.socket.send(frame)
            try:
                reply = self.socket.recv(2048)
            except TimeoutError:
                continue
            if struct.unpack_from("<Q", reply, 56)[0] == request:
                expect(reply[38] == 0, f"step {request} of a transaction: status {reply[38]}")
                return reply
        raise Failed(f"step {request} of a transaction got no response")

    def edit(self, code, key, value=b""):
        self.request += 1
        self.call(EDIT, self.request, key, struct.pack("<BB6xQ16x", code, 1, self.id) + value)

    def commit(self, writes):
        self.edit(COMMIT, self.record, struct.pack("<BxH", 1, len(writes)) + b"".join(
            struct.pack("<BBHI8x", 1, 1, len(key), len(value)) + (key + value).encode()
            for key, value in writes.items()))
