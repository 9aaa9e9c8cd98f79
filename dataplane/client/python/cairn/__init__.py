# SPDX-License-Identifier: Apache-2.0
"""A client for Cairn, a replicated, durable key-value store.

    with cairn.Client("10.77.0.1:7400") as client:
        client.put("greeting", "hello")
        print(client.get("greeting"))

Client blocks, and threads may share it. AsyncClient has the same methods for asyncio. Keys and
values are bytes, and a str is encoded as UTF-8. Times are in seconds.
"""
from . import txn
from ._async import AsyncClient, AsyncLease, AsyncLock, AsyncStream, AsyncWatch
from ._blocking import Client, Lease, Lock, Stream, Watch
from ._errors import (BadRequestError, BusyError, ClosedError, ConflictError, ConnectError,
                      DeniedError, Error, IncrementError, LeaseEndedError, NoSpaceError,
                      NotServingError, OldReleaseError, TooLargeError, UnknownOutcomeError)
from ._types import Entry, Event, EventType, Leader, LeaseInfo, TxnResult, Version

__all__ = [
    "AsyncClient", "AsyncLease", "AsyncLock", "AsyncStream", "AsyncWatch", "BadRequestError",
    "BusyError", "Client", "ClosedError", "ConflictError", "ConnectError", "DeniedError", "Entry",
    "Error", "Event", "EventType", "IncrementError", "Leader", "Lease", "LeaseEndedError",
    "LeaseInfo", "Lock", "NoSpaceError", "NotServingError", "OldReleaseError", "Stream",
    "TooLargeError", "TxnResult", "UnknownOutcomeError", "Version", "Watch", "txn",
]
