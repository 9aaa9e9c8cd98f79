# SPDX-License-Identifier: Apache-2.0
"""Encodes the requests of cairn_bridge.h and decodes its responses."""
from __future__ import annotations

import math
import struct
from collections.abc import Iterator
from datetime import timedelta
from typing import NamedTuple

from ._errors import (CONFLICT, NOT_FOUND, OK, TOO_LARGE, BadRequestError, TooLargeError, error_for)
from ._types import (AnyLease, Data, Duration, Entry, Event, EventType, Leader, LeaseInfo,
                     TxnResult, Value, Version)

(GET, PUT, DELETE, INCR, EXPIRE, TTL, TXN, COUNT, GRANT, RENEW, REVOKE, INSPECT, LEASES,
 LEADER) = range(1, 15)
IF_VERSION, IF_VALUE, IF_NUMBER, ELSE = range(16, 20)
NEXT, CLOSE, SYNC = range(32, 35)
SCAN, WATCH, OBSERVE, LOCK, SESSION, RANGE = range(48, 54)
PREFIX, KEYS_ONLY, TRY, REVERSE = 1, 2, 4, 8

UPDATES = {PUT, DELETE, INCR, EXPIRE, TXN, RENEW, REVOKE}
ABSENT = Version(0, 0, 0)
KEY_BYTES_MAX, VALUE_BYTES_MAX = 512, 1 << 20
TIME_MAX_NS = 8 * 10**18
LEASE_TTL_NS = range(10**9, 365 * 86400 * 10**9 + 1)

# A request is kept without its tag until it is submitted.
TAG = struct.Struct("=Q")
PREAMBLE = struct.Struct("=QIHH")  # tag, bytes, kind and code
_AFTER_TAG = struct.Struct("=IHHIIQIIqQQQQ")
_HEADER_BYTES = TAG.size + _AFTER_TAG.size


def to_bytes(data: Value, what: str, limit: int) -> bytes:
    if isinstance(data, str):
        data = data.encode()
    elif isinstance(data, (bytearray, memoryview)):
        data = bytes(data)
    elif not isinstance(data, bytes):
        raise TypeError(f"the {what} must be bytes or str, not {type(data).__name__}")
    if len(data) > limit:
        raise TooLargeError(f"the {what} has {len(data)} bytes, and the limit is {limit}")
    return data


def to_ns(duration: Duration, what: str) -> int:
    seconds = duration.total_seconds() if isinstance(duration, timedelta) else duration
    if not 0 < seconds <= TIME_MAX_NS / 10**9:
        raise BadRequestError(f"{what}={duration!r}: must be above 0 and at most 250 years")
    return math.ceil(seconds * 10**9)


def lease_ttl_ns(ttl: Duration) -> int:
    ttl_ns = to_ns(ttl, "ttl")
    if ttl_ns not in LEASE_TTL_NS:
        raise BadRequestError(f"ttl={ttl!r}: the TTL of a lease is from 1 second to 365 days")
    return ttl_ns


def lease_id(lease: AnyLease) -> int:
    number = lease if isinstance(lease, int) else lease.id
    if not 0 < number < 1 << 64:
        raise BadRequestError(f"{number} is not a lease ID; use the result of grant_lease()")
    return number


def encode(kind: int, key: Data = b"", value: Value = b"", *, code: int = 0,
           version: Version = ABSENT, number: int = 0, ttl_ns: int = 0, lease: int = 0,
           stream: int = 0, parts: list[bytes] | None = None) -> bytes:
    key = to_bytes(key, "key", KEY_BYTES_MAX)
    if isinstance(value, int) and not isinstance(value, bool):
        value = b"%d" % value
    value = to_bytes(value, "value", VALUE_BYTES_MAX)
    rest = bytes(TAG.size).join([b"", *parts]) if parts else b""
    size = _HEADER_BYTES + len(key) + len(value) + len(rest)
    try:
        return _AFTER_TAG.pack(size, kind, code, len(key), len(value), version.number, version.node,
                               version.incarnation, number, ttl_ns, lease, stream,
                               0) + key + value + rest
    except struct.error:
        if size >> 32:
            raise error_for(TOO_LARGE) from None
        raise BadRequestError(f"{number!r} is not a signed 64-bit integer" if number else
                              f"{version!r} is not a valid version") from None


def encode_put(key: Data, value: Value, ttl: Duration | None, lease: AnyLease | None,
               parts: list[bytes] | None = None) -> bytes:
    if ttl is not None and lease is not None:
        raise BadRequestError("a key cannot have both a TTL and a lease; pass only one of them")
    return encode(PUT, key, value, ttl_ns=0 if ttl is None else to_ns(ttl, "ttl"),
                  lease=0 if lease is None else lease_id(lease), parts=parts)


def encode_condition(expected: Version | Value | None) -> list[bytes]:
    if expected is None or isinstance(expected, Version):
        return [encode(IF_VERSION, version=expected or ABSENT)]
    return [encode(IF_VALUE, value=expected)]


def encode_lock(name: Data, value: Data, ttl: Duration, code: int) -> bytes:
    return encode(LOCK, to_bytes(name, "name", 448), to_bytes(value, "value", 512), code=code,
                  ttl_ns=lease_ttl_ns(ttl))


def encode_watch(key: Data, prefix: bool, values: bool) -> bytes:
    return encode(WATCH, key, code=(PREFIX if prefix else 0) | (0 if values else KEYS_ONLY))


def encode_range(prefix: Data, bounds: tuple[Data | None, ...], limit: int | None, reverse: bool,
                 values: bool) -> bytes:
    if limit is not None and limit < 1:
        raise BadRequestError(f"limit={limit!r}: must be at least 1, or None for all keys")
    keys = [to_bytes(b"" if bound is None else bound, "bound", KEY_BYTES_MAX) for bound in bounds]
    return encode(RANGE, prefix, code=(REVERSE if reverse else 0) | (0 if values else KEYS_ONLY),
                  number=limit or 0, parts=[encode(0, key) for key in keys])


def kind_of(request: bytes) -> int:
    return int(_AFTER_TAG.unpack_from(request)[1])


def failure(status: int, reason: str = "") -> bytes:
    """Returns a response that has this status."""
    return bytes(TAG.size) + encode(0, value=reason, code=status)


class Message(NamedTuple):
    kind: int
    status: int
    key: bytes
    value: bytes
    version: Version
    number: int
    ttl: float | None
    lease: int
    parts_at: int
    end: int


def decode_at(data: bytes, at: int) -> Message:
    (size, kind, status, key_bytes, value_bytes, count, node, incarnation, number, ttl_ns, lease,
     _, _) = _AFTER_TAG.unpack_from(data, at + TAG.size)
    key_at = at + _HEADER_BYTES
    value_at = key_at + key_bytes
    parts_at = value_at + value_bytes
    return Message(kind, status, data[key_at:value_at], data[value_at:parts_at],
                   Version(count, node, incarnation), number, ttl_ns / 10**9 if ttl_ns else None,
                   lease, parts_at, at + size)


def status_of(response: bytes) -> int:
    return int(PREAMBLE.unpack_from(response)[3])


def decode(response: bytes) -> Message:
    """Raises the response's error, if it has one."""
    message = decode_at(response, 0)
    if message.status != OK:
        raise error_for(message.status, message.value.decode(errors="replace"))
    return message


def parts_of(data: bytes) -> Iterator[Message]:
    at = decode_at(data, 0).parts_at
    while at < len(data):
        part = decode_at(data, at)
        at = part.end
        yield part


def decode_parts(response: bytes) -> Iterator[Message]:
    decode(response)
    return parts_of(response)


def decode_value(response: bytes) -> bytes | None:
    status = status_of(response)
    if status == OK:
        return response[_HEADER_BYTES:]
    return None if status == NOT_FOUND else decode(response).value


def decode_found(response: bytes) -> Message | None:
    return None if status_of(response) == NOT_FOUND else decode(response)


def decode_entry(response: bytes, key: bytes) -> Entry | None:
    found = decode_found(response)
    return Entry(key, found.value, found.version, found.ttl) if found else None


def decode_ttl(response: bytes) -> float | None:
    found = decode_found(response)
    return found.ttl if found else None


def decode_swapped(response: bytes) -> Version | None:
    return None if status_of(response) == CONFLICT else decode(response).version


def decode_changed(response: bytes) -> bool:
    return status_of(response) != CONFLICT and decode_found(response) is not None


def decode_txn(response: bytes) -> TxnResult:
    return TxnResult(bool(decode(response).number), [
        Entry(p.key, b"%d" % p.number if p.kind == INCR else p.value, p.version, p.ttl)
        if p.status == OK else None for p in decode_parts(response)])


def decode_lease_info(response: bytes, lease: int) -> LeaseInfo | None:
    found = decode_found(response)
    if not found:
        return None
    return LeaseInfo(lease, found.ttl or 0, found.number / 10**9,
                     [part.key for part in decode_parts(response)])


def as_entry(item: Message) -> Entry:
    return Entry(item.key, item.value, item.version)


def as_event(item: Message) -> Event:
    return Event(EventType(item.kind), item.key, item.value, item.version, item.ttl)


def as_leader(item: Message | None) -> Leader | None:
    return Leader(item.value, item.number, item.lease) if item and item.number else None
