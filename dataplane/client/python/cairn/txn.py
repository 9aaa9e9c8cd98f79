# SPDX-License-Identifier: Apache-2.0
"""The comparisons and operations of a transaction.

    client.txn([txn.if_number("checking", ">=", 30)],
               then=[txn.incr("checking", -30), txn.incr("savings", 30)],
               otherwise=[txn.get("checking")])
"""
from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal

from . import _messages as m
from ._errors import BadRequestError
from ._types import AnyLease, Data, Duration, Value, Version

Relation = Literal["==", "!=", "<", "<=", ">", ">="]
_RELATIONS = ["==", "!=", "<", "<=", ">", ">="]  # in the order of enum cairn_relation


@dataclass(frozen=True)
class Comparison:
    _part: bytes


@dataclass(frozen=True)
class Operation:
    _part: bytes


def _code(relation: Relation) -> int:
    if relation not in _RELATIONS:
        raise BadRequestError(f"{relation!r} is not a relation; use {', '.join(_RELATIONS)}")
    return _RELATIONS.index(relation)


def _encode(conditions: Iterable[Comparison], then: Iterable[Operation],
            otherwise: Iterable[Operation]) -> bytes:
    def parts(items: Iterable[Comparison | Operation], kind: type, name: str) -> list[bytes]:
        items = list(items)
        if not all(isinstance(item, kind) for item in items):
            raise TypeError(f"each item of `{name}` must be a cairn.txn.{kind.__name__}")
        return [item._part for item in items]

    return m.encode(m.TXN, parts=[*parts(conditions, Comparison, "conditions"),
                                  *parts(then, Operation, "then"), m.encode(m.ELSE),
                                  *parts(otherwise, Operation, "otherwise")])


def _encode_reads(keys: Iterable[Data]) -> bytes | None:
    if isinstance(keys, (str, bytes)):
        raise TypeError(f"expected a list of keys, not the single key {keys!r}")
    reads = [get(key) for key in keys]
    return _encode((), reads, ()) if reads else None


def if_version(key: Data, relation: Relation, version: Version) -> Comparison:
    """A missing key has the version 0.0.0."""
    return Comparison(m.encode(m.IF_VERSION, key, code=_code(relation), version=version))


def if_exists(key: Data) -> Comparison:
    return if_version(key, "!=", m.ABSENT)


def if_absent(key: Data) -> Comparison:
    return if_version(key, "==", m.ABSENT)


def if_value(key: Data, relation: Relation, value: Value) -> Comparison:
    """Compares bytes. It never holds for a missing key."""
    return Comparison(m.encode(m.IF_VALUE, key, value, code=_code(relation)))


def if_number(key: Data, relation: Relation, number: int) -> Comparison:
    """Compares decimal integers. A missing key counts as 0. It never holds for other values."""
    return Comparison(m.encode(m.IF_NUMBER, key, code=_code(relation), number=number))


def get(key: Data) -> Operation:
    return Operation(m.encode(m.GET, key))


def put(key: Data, value: Value, *, ttl: Duration | None = None,
        lease: AnyLease | None = None) -> Operation:
    """A transaction can attach keys to only one lease."""
    return Operation(m.encode_put(key, value, ttl, lease))


def delete(key: Data) -> Operation:
    return Operation(m.encode(m.DELETE, key))


def incr(key: Data, delta: int = 1) -> Operation:
    return Operation(m.encode(m.INCR, key, number=delta))


def expire(key: Data, ttl: Duration) -> Operation:
    return Operation(m.encode(m.EXPIRE, key, ttl_ns=m.to_ns(ttl, "ttl")))


def persist(key: Data) -> Operation:
    return Operation(m.encode(m.EXPIRE, key))
