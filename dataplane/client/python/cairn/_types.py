# SPDX-License-Identifier: Apache-2.0
"""The values that calls accept and return."""
from __future__ import annotations

import enum
import functools
import re
from dataclasses import dataclass
from datetime import timedelta
from typing import Protocol, Union

from . import _native
from ._errors import BadRequestError


class HasLeaseId(Protocol):
    @property
    def id(self) -> int: ...


Data = Union[bytes, bytearray, memoryview, str]
Value = Union[Data, int]  # an int is stored in decimal, as by incr()
Duration = Union[float, timedelta]
AnyLease = Union[int, HasLeaseId]


@functools.total_ordering
@dataclass(frozen=True)
class Version:
    """Identifies one update of a key. The versions of one key increase and never repeat."""

    number: int
    node: int
    incarnation: int

    def __str__(self) -> str:
        return f"{self.number}.{self.node}.{self.incarnation}"

    def __lt__(self, other: Version) -> bool:
        if not isinstance(other, Version):
            return NotImplemented
        first, second = (_native.Version(v.number, v.node, v.incarnation) for v in (self, other))
        return bool(_native.version_compare(first, second) < 0)

    @staticmethod
    def parse(text: str) -> Version:
        """The inverse of str()."""
        found = re.fullmatch(r"([0-9]+)\.([0-9]+)\.([0-9]+)", text)
        if not found or any(int(n) >> bits for n, bits in zip(found.groups(), (64, 8, 24))):
            raise BadRequestError(f"{text!r} is not a version; expected a text such as '18.2.3'")
        return Version(*map(int, found.groups()))


@dataclass(frozen=True)
class Entry:
    """The state of a key. `ttl` is the time that remained when it was read. Scans omit it."""

    key: bytes
    value: bytes
    version: Version
    ttl: float | None = None


class EventType(enum.Enum):
    """Each type also equals its name, such as "PUT"."""

    PUT = 2
    DELETE = 3
    SYNCED = 64  # the events so far cover all writes before the watch, or before Watch.sync()
    STALLED = 65  # no node has served the watch for the client's timeout, so events may be late

    def __eq__(self, other: object) -> bool:
        return self.name == other if isinstance(other, str) else self is other

    def __hash__(self) -> int:
        return hash(self.name)


@dataclass(frozen=True)
class Event:
    """A PUT has all fields, and a DELETE has the key."""

    type: EventType
    key: bytes
    value: bytes
    version: Version
    ttl: float | None


@dataclass(frozen=True)
class TxnResult:
    """`results` has an item for each operation of the executed branch, or None if its key was
    missing. The value of an increment is the sum, in decimal. Other updates have an empty value."""

    succeeded: bool
    results: list[Entry | None]


@dataclass(frozen=True)
class LeaseInfo:
    id: int
    ttl: float
    remaining: float
    keys: list[bytes]


@dataclass(frozen=True)
class Leader:
    """The holder of a lock, or the leader of an election."""

    value: bytes
    token: int
    lease: int
