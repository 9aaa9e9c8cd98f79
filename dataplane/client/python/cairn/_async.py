# SPDX-License-Identifier: Apache-2.0
"""The asyncio client. Each iteration of the event loop submits its requests in one batch."""
from __future__ import annotations

import asyncio
import collections
import threading
from collections.abc import AsyncIterator, Callable, Generator, Iterable
from typing import Any, Generic, TypeVar

from . import _messages as m
from . import _native, txn
from ._bridge import BaseClient, Bridge, abandoned, lapse_pauses, when_collected
from ._denial import explain
from ._errors import BUSY, CLOSED, CONFLICT, NOT_FOUND, NOT_SERVING, OK, ClosedError, error_for
from ._types import (AnyLease, Data, Duration, Entry, Event, Leader, LeaseInfo, TxnResult, Value,
                     Version)
from .txn import Comparison, Operation

T = TypeVar("T")
S = TypeVar("S")


class _LoopBridge(Bridge):
    def __init__(self, options: _native.Options) -> None:
        super().__init__(options)
        self._loop: asyncio.AbstractEventLoop | None = None
        self._calls: dict[int, tuple[asyncio.Future[bytes], bytes]] = {}
        self._batch: list[int] = []

    def _adopt(self, loop: asyncio.AbstractEventLoop) -> None:
        if not self.usable:
            raise error_for(CLOSED)
        if self._loop and not self._loop.is_closed():
            raise RuntimeError("this AsyncClient belongs to another event loop; create another")
        self._calls.clear()
        self._batch.clear()
        loop.add_reader(self.fd, self._deliver)
        self._loop = loop

    def _deliver(self) -> None:
        for tag, response in self.collect():
            self._complete(tag, response)

    def _complete(self, tag: int, response: bytes) -> None:
        call = self._calls.pop(tag, None)
        if call and not call[0].done():
            call[0].set_result(explain(response, call[1]))

    def start(self, request: bytes, tag: int = 0) -> asyncio.Future[bytes]:
        """A request with a given tag is submitted immediately, and so precedes close_stream()."""
        loop = asyncio.get_running_loop()
        if loop is not self._loop:
            self._adopt(loop)
        if tag:
            self.submit(m.TAG.pack(tag) + request)
        else:
            tag = self.new_tag()
            if not self._batch:
                loop.call_soon(self._flush)
            self._batch.append(tag)
        future = loop.create_future()
        self._calls[tag] = future, request
        return future

    def _flush(self) -> None:
        batch, self._batch, calls = self._batch, [], self._calls
        try:
            self.submit(b"".join([m.TAG.pack(tag) + calls[tag][1] for tag in batch]))
        except (ClosedError, OSError, MemoryError) as error:
            for tag in batch:
                self._complete(tag, m.failure(CLOSED if isinstance(error, ClosedError) else BUSY))

    def disconnect(self) -> None:
        """Ends all calls. If the loop is running, this must be called on its thread."""
        self.detach()
        loop, self._loop = self._loop, None
        if loop and not loop.is_closed():
            loop.remove_reader(self.fd)
            self._flush()
            for tag, (_, request) in list(self._calls.items()):
                self._complete(tag, abandoned(request))

    def stop(self, wait: bool) -> None:
        def finish() -> None:
            self.disconnect()
            if wait:
                self.free()
            else:
                threading.Thread(target=self.free, name="cairn").start()

        if self._loop and self._loop.is_running():
            self._loop.call_soon_threadsafe(finish)
        elif self.usable:
            finish()


class _Channel:
    """A stream of the bridge. A cancelled wait leaves its request open, and loses nothing."""

    def __init__(self, client: AsyncClient) -> None:
        self._client, self.bridge = client, client._bridge()
        self.tag = self.bridge.new_tag()
        self._call: asyncio.Future[bytes] | None = None
        self._closed = False
        self.abandon = when_collected(self, self.bridge.close_stream, self.tag)

    async def peek(self, timeout: float | None) -> bytes:
        """Returns the next response, or an empty string after the timeout."""
        if not self.bridge.usable:
            return m.failure(CLOSED)
        call = self._call = self._call or self.bridge.start(m.encode(m.NEXT, stream=self.tag))
        if not call.done():
            await asyncio.wait([call], timeout=timeout)
        return call.result() if call.done() else b""

    def advance(self) -> None:
        self._call = None

    async def acquire(self, request: bytes, timeout: float | None, queues: bool = False) -> bytes:
        """Opens a lock or session, and returns its first response. Closes it unless that is OK.
        After a concurrent close(), which may precede the opening, the response is NOT_FOUND."""
        try:
            m.decode(await self.bridge.start(request, self.tag))
            response = b"" if self._closed else await self.peek(timeout)
            if queues and not response and not self._closed:
                response = await self._explain_wait()
            self.advance()
            if response and m.status_of(response) == OK:
                self.bridge.held.add(self)
            else:
                self._withdraw()
            if not self._closed:
                return explain(response, request)
            self._withdraw()
            return m.failure(NOT_FOUND)
        except BaseException:
            self._withdraw()
            raise

    async def _explain_wait(self) -> bytes:
        """Returns an empty string only if the lock is known to be taken."""
        response = await self.bridge.start(m.encode(m.SYNC, stream=self.tag))
        if m.status_of(response) == OK:
            return await self.peek(self._client._timeout) or m.failure(NOT_SERVING)
        return b"" if m.status_of(response) == BUSY else response

    def _withdraw(self) -> None:
        self.bridge.held.discard(self)
        self.bridge.close_stream(self.tag)
        self.abandon.detach()

    async def close(self) -> bool:
        self._closed = True
        self.bridge.held.discard(self)
        try:
            call = self.bridge.start(m.encode(m.CLOSE, stream=self.tag), self.bridge.new_tag())
        except ClosedError:
            return False
        self.abandon.detach()
        return m.status_of(await call) == OK


class AsyncStream(Generic[T]):
    """Like Stream, for `async for` and `async with`. Cancelling a wait loses no item."""

    def __init__(self, client: AsyncClient, request: bytes,
                 convert: Callable[[m.Message], T]) -> None:
        self._channel, self._request, self._convert = _Channel(client), request, convert
        self._items: collections.deque[T] = collections.deque()
        self._opened = self._channel.bridge.start(request, self._channel.tag)
        self._consumed = b""

    async def next(self, timeout: float | None = None) -> T:
        """See Stream.next(). Raises StopAsyncIteration at the end."""
        if not self._channel.abandon.alive:
            raise StopAsyncIteration
        while not self._items:
            m.decode(await asyncio.shield(self._opened))
            response = explain(await self._channel.peek(timeout), self._request)
            if not response:
                raise TimeoutError(f"no item arrived within {timeout} seconds")
            if m.status_of(response) == NOT_FOUND:
                self._channel.abandon()
                raise StopAsyncIteration
            if response is not self._consumed:  # several tasks may have waited for it
                self._items.extend([self._convert(part) for part in m.decode_parts(response)])
                self._consumed = response
                self._channel.advance()
        return self._items.popleft()

    def close(self) -> None:
        self._channel.abandon()

    def __aiter__(self) -> AsyncIterator[T]:
        return self

    async def __anext__(self) -> T:
        try:
            return await self.next()
        except ClosedError:
            if self._channel.bridge.ends_quietly(self._request):
                raise StopAsyncIteration from None
            raise

    async def __aenter__(self: S) -> S:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()


class AsyncWatch(AsyncStream[Event]):
    """See Watch."""

    async def sync(self) -> None:
        """See Watch.sync()."""
        await self._channel.bridge.start(m.encode(m.SYNC, stream=self._channel.tag))


class AsyncLease:
    """Like Lease. It is granted by `await` or `async with`."""

    def __init__(self, client: AsyncClient, ttl: Duration) -> None:
        self._request = m.encode(m.SESSION, ttl_ns=m.lease_ttl_ns(ttl))
        self._channel, self._timeout = _Channel(client), client._timeout
        self._requested = False
        self.id = 0

    async def wait_ended(self, timeout: float | None = None) -> bool:
        """See Lease.wait_ended()."""
        return not self.id or bool(await self._channel.peek(timeout))

    @property
    def remaining(self) -> float:
        """See Lease.remaining."""
        channel = self._channel
        return channel.bridge.held_seconds(channel.tag) if channel in channel.bridge.held else 0

    async def wait_lapsed(self, timeout: float | None = None) -> bool:
        """See Lease.wait_lapsed()."""
        for pause in lapse_pauses(lambda: self.remaining, timeout):
            if await self.wait_ended(pause):
                return True
        return self.remaining == 0

    async def revoke(self) -> None:
        """See Lease.revoke(). The revocation continues if the call is cancelled."""
        await self._channel.close()

    def __await__(self) -> Generator[Any, None, AsyncLease]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> AsyncLease:
        if not self._requested:
            self._requested = True
            response = await self._channel.acquire(self._request, self._timeout)
            self.id = m.decode(response or m.failure(NOT_SERVING)).lease
        if not self.id:
            raise RuntimeError("this lease was requested before; call lease() again")
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.revoke()


class AsyncLock:
    """Like Lock. Each task that competes for the lock needs its own AsyncLock object."""

    def __init__(self, client: AsyncClient, name: Data, value: Data, ttl: Duration) -> None:
        self._client = client
        self._requests = [m.encode_lock(name, value, ttl, code) for code in (0, m.TRY)]
        self._channel: _Channel | None = None
        self.token = 0  # the fencing token of the latest acquisition

    async def acquire(self, timeout: float | None = None) -> bool:
        """See Lock.acquire(). Cancelling it withdraws the request, even if it was just granted."""
        if self._channel:
            raise RuntimeError("this AsyncLock is in use; release it first, or create another")
        once = timeout is not None and timeout <= 0
        channel = self._channel = _Channel(self._client)
        try:
            response = await channel.acquire(self._requests[once],
                                             self._client._timeout if once else timeout, not once)
            if not response and once:
                raise error_for(NOT_SERVING)
            if response and m.status_of(response) not in (CONFLICT, NOT_FOUND):
                self.token = m.decode(response).number
                return True
        except BaseException:
            if self._channel is channel:
                self._channel = None
            raise
        if self._channel is channel:
            self._channel = None
        return False

    async def release(self) -> bool:
        """See Lock.release(). The release continues if the call is cancelled."""
        channel, self._channel = self._channel, None
        return await channel.close() if channel else True

    @property
    def remaining(self) -> float:
        """See Lock.remaining."""
        channel = self._channel
        return channel.bridge.held_seconds(channel.tag) if channel else 0

    @property
    def held(self) -> bool:
        """See Lock.held. It is correct even while the event loop is blocked."""
        return self.remaining > 0

    async def wait_lost(self, timeout: float | None = None) -> bool:
        """See Lock.wait_lost()."""
        channel = self._channel
        return (not channel or channel not in channel.bridge.held or
                bool(await channel.peek(timeout)))

    async def __aenter__(self) -> AsyncLock:
        if not await self.acquire():
            raise ClosedError("release() was called while waiting for the lock")
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.release()


class AsyncClient(BaseClient[_LoopBridge]):
    """Like Client, for the tasks of one event loop. See Client for the meaning of each method.

    Any call may be cancelled. The outcome of a cancelled update is unknown.
    """

    _bridge_type = _LoopBridge

    def _call(self, request: bytes) -> asyncio.Future[bytes]:
        return self._bridge().start(request)

    async def close(self) -> None:
        for bridge in self._mark_closed():
            bridge.disconnect()
            await asyncio.shield(asyncio.get_running_loop().run_in_executor(None, bridge.free))

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def get(self, key: Data) -> bytes | None:
        return m.decode_value(await self._call(m.encode(m.GET, key)))

    async def get_entry(self, key: Data) -> Entry | None:
        key = m.to_bytes(key, "key", m.KEY_BYTES_MAX)
        return m.decode_entry(await self._call(m.encode(m.GET, key)), key)

    async def get_many(self, keys: Iterable[Data]) -> list[Entry | None]:
        request = txn._encode_reads(keys)
        return m.decode_txn(await self._call(request)).results if request else []

    async def put(self, key: Data, value: Value, *, ttl: Duration | None = None,
                  lease: AnyLease | None = None) -> Version:
        return m.decode(await self._call(m.encode_put(key, value, ttl, lease))).version

    async def compare_and_set(self, key: Data, expected: Version | Value | None, value: Value, *,
                              ttl: Duration | None = None,
                              lease: AnyLease | None = None) -> Version | None:
        request = m.encode_put(key, value, ttl, lease, m.encode_condition(expected))
        return m.decode_swapped(await self._call(request))

    async def delete(self, key: Data) -> bool:
        return m.decode_changed(await self._call(m.encode(m.DELETE, key)))

    async def compare_and_delete(self, key: Data, expected: Version | Value) -> bool:
        request = m.encode(m.DELETE, key, parts=m.encode_condition(expected))
        return m.decode_changed(await self._call(request))

    async def incr(self, key: Data, delta: int = 1) -> int:
        return m.decode(await self._call(m.encode(m.INCR, key, number=delta))).number

    async def expire(self, key: Data, ttl: Duration) -> bool:
        request = m.encode(m.EXPIRE, key, ttl_ns=m.to_ns(ttl, "ttl"))
        return m.decode_changed(await self._call(request))

    async def persist(self, key: Data) -> bool:
        return m.decode_changed(await self._call(m.encode(m.EXPIRE, key)))

    async def ttl(self, key: Data) -> float | None:
        return m.decode_ttl(await self._call(m.encode(m.TTL, key)))

    async def txn(self, conditions: Iterable[Comparison] = (), then: Iterable[Operation] = (),
                  otherwise: Iterable[Operation] = ()) -> TxnResult:
        return m.decode_txn(await self._call(txn._encode(conditions, then, otherwise)))

    def scan(self, prefix: Data = b"", *, values: bool = True) -> AsyncStream[Entry]:
        request = m.encode(m.SCAN, prefix, code=0 if values else m.KEYS_ONLY)
        return AsyncStream(self, request, m.as_entry)

    def range(self, prefix: Data = b"", *, start: Data | None = None, after: Data | None = None,
              before: Data | None = None, limit: int | None = None, reverse: bool = False,
              values: bool = True) -> AsyncStream[Entry]:
        request = m.encode_range(prefix, (start, after, before), limit, reverse, values)
        return AsyncStream(self, request, m.as_entry)

    async def count(self, prefix: Data = b"") -> int:
        return m.decode(await self._call(m.encode(m.COUNT, prefix))).number

    def watch(self, key: Data, *, prefix: bool = False, values: bool = True) -> AsyncWatch:
        return AsyncWatch(self, m.encode_watch(key, prefix, values), m.as_event)

    def lease(self, ttl: Duration = 10) -> AsyncLease:
        return AsyncLease(self, ttl)

    async def grant_lease(self, ttl: Duration) -> int:
        return m.decode(await self._call(m.encode(m.GRANT, ttl_ns=m.lease_ttl_ns(ttl)))).lease

    async def renew_lease(self, lease: AnyLease) -> None:
        m.decode(await self._call(m.encode(m.RENEW, lease=m.lease_id(lease))))

    async def revoke_lease(self, lease: AnyLease) -> bool:
        return m.decode_changed(await self._call(m.encode(m.REVOKE, lease=m.lease_id(lease))))

    async def inspect_lease(self, lease: AnyLease) -> LeaseInfo | None:
        lease = m.lease_id(lease)
        return m.decode_lease_info(await self._call(m.encode(m.INSPECT, lease=lease)), lease)

    async def list_leases(self) -> list[int]:
        return [part.lease for part in m.decode_parts(await self._call(m.encode(m.LEASES)))]

    def lock(self, name: Data, *, ttl: Duration = 10) -> AsyncLock:
        return AsyncLock(self, name, b"", ttl)

    def elect(self, name: Data, value: Data, *, ttl: Duration = 10) -> AsyncLock:
        return AsyncLock(self, name, value, ttl)

    async def leader(self, name: Data) -> Leader | None:
        return m.as_leader(m.decode_found(await self._call(m.encode(m.LEADER, name))))

    def observe(self, name: Data) -> AsyncStream[Leader | None]:
        return AsyncStream(self, m.encode(m.OBSERVE, name), m.as_leader)
