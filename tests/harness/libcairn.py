# SPDX-License-Identifier: Apache-2.0
"""The C interface of libcairn, for scripts that need exact statuses, a particular node or the
library of another build. Other scripts use cairnctl or the released Python package."""
import ctypes
import os
from ctypes import POINTER, byref, c_int, c_int64, c_size_t, c_uint32, c_uint64, c_void_p
from typing import Any

from harness.lab import Failed

OK, UNKNOWN, EVICTED = 0, 8, 13  # enum cairn_status
GET, PUT = 1, 2  # enum cairn_kind
BEGIN_AT, SPREAD = 0x100, 0x200
SMALL = 848  # CAIRN_VALUE_BYTES_MAX


class Bytes(ctypes.Structure):
    _fields_ = [("data", c_void_p), ("bytes", c_size_t)]


class Key(ctypes.Structure):
    _fields_ = [("data", ctypes.c_char_p), ("bytes", c_size_t)]


class Version(ctypes.Structure):
    _fields_ = [("number", c_uint64), ("node", c_uint32), ("incarnation", c_uint32)]


class Op(ctypes.Structure):
    _fields_ = [("kind", c_int), ("server", c_uint32), ("key", Key), ("value", Bytes),
                ("compare", Bytes), ("expected", Version), ("delta", c_int64),
                ("timeout_ns", c_uint64), ("tag", c_uint64)]


class Edit(Op):
    """What the kind EDIT reads behind the fields of earlier releases."""
    _fields_ = [("guard", c_int), ("change", c_int), ("expiry", c_int), ("offset", c_uint32),
                ("time_ns", c_uint64)]


class Outcome(ctypes.Structure):
    _fields_ = [("tag", c_uint64), ("kind", c_int), ("status", c_int), ("durability", c_int),
                ("server", c_uint32), ("version", Version), ("number", c_int64),
                ("value_bytes", c_uint32), ("value", ctypes.c_uint8 * SMALL), ("node", c_uint32)]


class Options(ctypes.Structure):
    _fields_ = [("endpoints", ctypes.c_char_p), ("cluster", c_uint64), ("timeout_ns", c_uint64),
                ("retransmit_ns", c_uint64), ("failover_ns", c_uint64),
                ("operations_max", c_uint32), ("preferred_server", c_uint32), ("error", c_void_p)]


def library(build: str | os.PathLike[str]) -> ctypes.CDLL:
    lib = ctypes.CDLL(os.path.join(build, "dataplane", "client", "libcairn.so"))
    lib.cairn_connect.argtypes = [POINTER(Options), POINTER(c_void_p)]
    lib.cairn_close.argtypes = [c_void_p]
    lib.cairn_submit.argtypes = [c_void_p, POINTER(Op)]
    lib.cairn_submit_read.argtypes = [c_void_p, POINTER(Op), c_void_p, c_size_t]
    lib.cairn_wait.argtypes = [c_void_p, c_uint64]
    lib.cairn_poll.argtypes = [c_void_p, POINTER(Outcome), c_uint32]
    lib.cairn_call.argtypes = [c_void_p, POINTER(Op), POINTER(Outcome)]
    lib.cairn_put.argtypes = [c_void_p, Key, Key, POINTER(Outcome)]
    lib.cairn_incr.argtypes = [c_void_p, Key, c_int64, POINTER(Outcome)]
    lib.cairn_status_name.restype = ctypes.c_char_p
    return lib


def endpoints_of(lab: Any) -> str:
    return ",".join("gw:" + path for path in lab.description()["gateway"])


def connect(lib: ctypes.CDLL, endpoints: str, **options: int) -> c_void_p:
    """Returns a handle. The options are fields of struct cairn_options."""
    handle = c_void_p()
    status = lib.cairn_connect(byref(Options(endpoints.encode(), **options)), byref(handle))
    if status != OK:
        raise Failed(f"cairn_connect({endpoints}): {lib.cairn_status_name(status).decode()}")
    return handle
