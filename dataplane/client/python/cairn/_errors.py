# SPDX-License-Identifier: Apache-2.0
"""The exceptions, and the statuses of libcairn that raise them."""
from __future__ import annotations

OK, NOT_FOUND, CONFLICT, BUSY, NOT_SERVING, TOO_LARGE, DENIED, UNKNOWN = 0, 1, 2, 3, 5, 6, 7, 8
CLOSED = 0xffff  # the client was closed; not a status of libcairn


class Error(Exception):
    """The base class. A call has changed nothing unless it raises UnknownOutcomeError."""


class UnknownOutcomeError(Error):
    """The update may have taken effect, may never do so, or may do so later."""


class ConnectError(Error):
    """The endpoints or the credential file are unusable, or a local limit is reached."""


class ClosedError(Error):
    """The client is closed, or the object belongs to the parent of a forked process."""


class NotServingError(Error):
    """No node could serve the request before the timeout."""


class BusyError(Error):
    """The cluster or client is overloaded, the key stayed locked, or a local limit is reached."""


class NoSpaceError(Error):
    """The store or the log of a node is nearly full."""


class DeniedError(Error):
    """The credential is missing or invalid, or lacks a permission."""


class TooLargeError(Error):
    """The request exceeds a size limit or the path MTU."""


class BadRequestError(Error, ValueError):
    """An argument is invalid."""


class IncrementError(Error):
    """The value is not a 64-bit decimal integer, or the sum would overflow."""


class LeaseEndedError(Error):
    """The lease has expired, was revoked or never existed."""


class OldReleaseError(Error):
    """A node's release does not support the request."""


class ConflictError(Error):
    """The cluster was recovered or created again during a scan or watch."""


CHECK_CREDENTIAL = "check the credential file (CAIRN_KEY) and its prefixes"
_UNKNOWN = "the outcome is unknown: the update may have taken effect, or may do so later"
_STATUSES: dict[int, tuple[type[Error], str]] = {
    NOT_FOUND: (LeaseEndedError, "the lease has ended or never existed; grant a new one"),
    CONFLICT: (ConflictError, "the cluster was recovered or created again; start over"),
    BUSY: (BusyError, "the cluster or client is overloaded, or a key stayed locked; retry later"),
    4: (NoSpaceError, "a node's store or log is nearly full; run `cairnctl health`"),
    NOT_SERVING: (NotServingError, "no node could serve the request in time; check the endpoints "
                                   "and `cairnctl status`"),
    TOO_LARGE: (TooLargeError, "a size limit or the path MTU is exceeded; the limits are 512 bytes "
                               "per key, 1 MiB per value, and 1,024 keys per transaction or lease"),
    DENIED: (DeniedError, f"permission denied; {CHECK_CREDENTIAL}"),
    UNKNOWN: (UnknownOutcomeError, _UNKNOWN),
    10: (IncrementError, "the value is not a 64-bit decimal integer"),
    11: (IncrementError, "the sum would overflow a signed 64-bit integer"),
    12: (BadRequestError, "the request has an empty key, an invalid version or several leases"),
    13: (UnknownOutcomeError, _UNKNOWN),
    15: (OldReleaseError, "the nodes and libcairn are more than one release apart; "
                          "upgrade the older side"),
    CLOSED: (ClosedError, "the client is closed, or this object was created before fork()"),
}


def error_for(status: int, reason: str = "") -> Error:
    """`reason` replaces the status's usual message."""
    kind, text = _STATUSES.get(status, (Error, f"libcairn returned the status {status}"))
    return kind(reason or text)
