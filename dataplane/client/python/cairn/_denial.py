# SPDX-License-Identifier: Apache-2.0
"""Names the permissions that a denied request needs, because the nodes report only the denial."""
from __future__ import annotations

from . import _messages as m
from ._errors import CHECK_CREDENTIAL, DENIED

_SHOWN_MAX = 8
_PERMISSIONS = {
    **dict.fromkeys([m.GET, m.TTL, m.IF_VERSION, m.IF_VALUE, m.IF_NUMBER, m.COUNT, m.SCAN, m.RANGE,
                     m.WATCH, m.LEADER, m.OBSERVE], "read"),
    **dict.fromkeys([m.PUT, m.DELETE, m.EXPIRE], "write"),
    **dict.fromkeys([m.INCR, m.LOCK], "read and write"),
}


def _need(part: m.Message, compares_value: bool = False) -> str:
    flags = part.status  # a request has its flags where a response has its status
    is_prefix = (part.kind in (m.COUNT, m.SCAN, m.RANGE) or
                 (part.kind == m.WATCH and flags & m.PREFIX))
    permission = "read and write" if compares_value else _PERMISSIONS[part.kind]
    return f"{permission} permission for the {'prefix' if is_prefix else 'key'} {part.key!r}"


def _needs(request: bytes) -> list[str]:
    data = m.TAG.pack(0) + request
    whole, parts = m.decode_at(data, 0), list(m.parts_of(data))
    if whole.kind == m.TXN:
        return list(dict.fromkeys(_need(part) for part in parts if part.kind in _PERMISSIONS))
    if whole.kind in (m.GRANT, m.SESSION):
        return ["write permission for some prefix"]
    if whole.kind in _PERMISSIONS:
        return [_need(whole, any(part.kind == m.IF_VALUE for part in parts))]
    return []


def explain(response: bytes, request: bytes) -> bytes:
    """Adds a reason to a denial that has none, and returns any other response unchanged."""
    if not response or m.status_of(response) != DENIED or m.decode_at(response, 0).value:
        return response
    needs = _needs(request)
    if not needs:
        return response
    rest = f" and {len(needs) - _SHOWN_MAX} more" if len(needs) > _SHOWN_MAX else ""
    return m.failure(DENIED, f"permission denied: the call needs {', '.join(needs[:_SHOWN_MAX])}"
                             f"{rest}; {CHECK_CREDENTIAL}")
