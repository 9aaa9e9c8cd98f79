# SPDX-License-Identifier: Apache-2.0
"""The blocking client. Callers submit requests directly, and one thread delivers the responses."""
from __future__ import annotations

import collections
import contextlib
import os
import threading
from collections.abc import Callable, Iterable, Iterator
from typing import Generic, TypeVar

from . import _messages as m
from . import _native, txn
from ._bridge import BaseClient, Bridge, abandoned, lapse_pauses, when_collected
from ._denial import explain
from ._errors import (BUSY, CLOSED, CONFLICT, NOT_FOUND, NOT_SERVING, OK, ClosedError,
                      ConnectError, error_for)
from ._threads import waiter_for
from ._types import (AnyLease, Data, Duration, Entry, Event, Leader, LeaseInfo, TxnResult, Value,
                     Version)
from .txn import Comparison, Operation

T = TypeVar("T")
S = TypeVar("S")

_DELIVERY_SECONDS = 0.5  # for a response that libcairn has produced at the timeout
_UNDELIVERED = "no response was delivered in time; another thread or greenlet may not be yielding"


class _Call:
    """Any number of threads may wait for the response. A signal interrupts the wait."""

    __slots__ = "request", "response", "_latch"

    def __init__(self, request: bytes, latch: threading.Lock) -> None:
        self.request, self.response, self._latch = request, b"", latch
        self._latch.acquire()

    def complete(self, response: bytes) -> None:
        self.response = explain(response, self.request)
        self._latch.release()

    def wait(self, timeout: float | None = None) -> bytes:
        """Returns an empty string after the timeout."""
        limit = -1 if timeout is None else max(0, min(timeout, threading.TIMEOUT_MAX))
        if not self.response and self._latch.acquire(True, limit):
            self._latch.release()
        return self.response


class _ThreadBridge(Bridge):
    def __init__(self, options: _native.Options) -> None:
        super().__init__(options)
        self._calls: dict[int, _Call] = {}
        self._timeout = min(options.timeout_ns / 10**9, threading.TIMEOUT_MAX)
        self._new_latch = threading.Lock
        self._stop_tag = self.new_tag()
        self._thread = threading.Thread(target=self._deliver, args=[waiter_for(self.fd)],
                                        name="cairn", daemon=True)
        try:
            self._thread.start()
        except RuntimeError as error:
            self.detach()
            self.free()
            raise ConnectError(f"cannot create a client: {error}; check the limits on processes "
                               "(ulimit -u, TasksMax) and on memory (ulimit -v)") from None

    def is_outdated(self) -> bool:
        # After monkey patching, callers are greenlets, which a native thread cannot wake.
        return self.pid != os.getpid() or self._new_latch is not threading.Lock

    def _deliver(self, await_responses: Callable[[], object]) -> None:
        """As a green thread, this also runs in a forked child, where it only ends the calls."""
        stopping = False
        try:
            while not stopping:
                await_responses()
                if self.pid != os.getpid():
                    break
                for tag, response in self.collect():
                    stopping |= tag == self._stop_tag
                    call = self._calls.pop(tag, None)
                    if call:
                        call.complete(response)
        finally:
            # This thread takes no mutex: a signal handler may wait for it while submit() has one.
            self._handle.value = None
            for call in self._calls.copy().values():
                call.complete(abandoned(call.request))
            self.free()

    def start(self, request: bytes, tag: int = 0) -> _Call:
        tag = tag or self.new_tag()
        call = self._calls[tag] = _Call(request, self._new_latch())
        try:
            self.submit(m.TAG.pack(tag) + request)
        except (ClosedError, OSError):
            del self._calls[tag]
            raise
        return call

    def finish(self, call: _Call) -> bytes:
        """Waits for a response that is due within the timeout. The second wait is separate, so
        that the delivering thread gets its turn after a pause of the whole process."""
        return (call.wait(self._timeout) or call.wait(_DELIVERY_SECONDS) or
                abandoned(call.request, NOT_SERVING, _UNDELIVERED))

    def call(self, request: bytes, tag: int = 0) -> bytes:
        return self.finish(self.start(request, tag))

    def stop(self, wait: bool) -> None:
        with self._mutex, contextlib.suppress(ClosedError):
            self.submit(m.TAG.pack(self._stop_tag) + m.encode(m.CLOSE))
            self.detach()
        if wait:
            self._thread.join()


class _Channel:
    """A stream of the bridge. An interrupted wait leaves its request open, and loses nothing."""

    def __init__(self, client: Client) -> None:
        self._client, self.bridge = client, client._bridge()
        self.tag = self.bridge.new_tag()
        self._call: _Call | None = None
        self._mutex = threading.RLock()
        self._closed = False
        self.abandon = when_collected(self, self.bridge.close_stream, self.tag)

    def open(self, request: bytes) -> None:
        m.decode(self.bridge.call(request, self.tag))

    def peek(self, timeout: float | None) -> bytes:
        """Returns the next response, or an empty string after the timeout."""
        if not self.bridge.usable:
            return m.failure(CLOSED)
        with self._mutex:
            try:
                call = self._call = self._call or self.bridge.start(
                    m.encode(m.NEXT, stream=self.tag))
            except ClosedError:
                return m.failure(CLOSED)
        return call.wait(timeout)

    def advance(self) -> None:
        self._call = None

    def acquire(self, request: bytes, timeout: float | None, queues: bool = False) -> bytes:
        """Opens a lock or session, and returns its first response. Closes it unless that is OK.
        After a concurrent close(), which may precede the opening, the response is NOT_FOUND."""
        try:
            self.open(request)
            response = b"" if self._closed else self.peek(timeout)
            if queues and not response and not self._closed:
                response = self._explain_wait()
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

    def _explain_wait(self) -> bytes:
        """Returns an empty string only if the lock is known to be taken."""
        response = self.bridge.call(m.encode(m.SYNC, stream=self.tag))
        if m.status_of(response) == OK:
            return self.peek(self._client._timeout) or m.failure(NOT_SERVING)
        return b"" if m.status_of(response) == BUSY else response

    def _withdraw(self) -> None:
        self.bridge.held.discard(self)
        self.bridge.close_stream(self.tag)
        self.abandon.detach()

    def close(self) -> bool:
        self._closed = True
        self.bridge.held.discard(self)
        try:
            call = self.bridge.start(m.encode(m.CLOSE, stream=self.tag))
        except ClosedError:
            return False
        self.abandon.detach()
        return m.status_of(self.bridge.finish(call)) == OK


class Stream(Generic[T]):
    """An iterator and a context manager. One thread iterates, and any thread may close it."""

    def __init__(self, client: Client, request: bytes, convert: Callable[[m.Message], T]) -> None:
        self._channel, self._request, self._convert = _Channel(client), request, convert
        self._items: collections.deque[T] = collections.deque()
        self._channel.open(request)

    def next(self, timeout: float | None = None) -> T:
        """Returns the next item. Raises TimeoutError after the timeout, and can then be called
        again. Raises StopIteration at the end, or once the stream is closed."""
        if not self._channel.abandon.alive:
            raise StopIteration
        if not self._items:
            response = explain(self._channel.peek(timeout), self._request)
            if not response:
                raise TimeoutError(f"no item arrived within {timeout} seconds")
            if m.status_of(response) == NOT_FOUND:
                self._channel.abandon()
                raise StopIteration
            self._items.extend([self._convert(part) for part in m.decode_parts(response)])
            self._channel.advance()
        return self._items.popleft()

    def close(self) -> None:
        self._channel.abandon()

    def __iter__(self) -> Iterator[T]:
        return self

    def __next__(self) -> T:
        try:
            return self.next()
        except ClosedError:
            if self._channel.bridge.ends_quietly(self._request):
                raise StopIteration from None
            raise

    def __enter__(self: S) -> S:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Watch(Stream[Event]):
    """The current state of a key or prefix, a SYNCED event, and then the latest state of each key
    that changes. Intermediate values may be skipped."""

    def sync(self) -> None:
        """Requests another SYNCED event, which covers all writes before this call."""
        self._channel.bridge.call(m.encode(m.SYNC, stream=self._channel.tag))


class Lease:
    """A lease that is renewed automatically. As a context manager, it is revoked on exit."""

    def __init__(self, client: Client, ttl: Duration) -> None:
        self._channel = _Channel(client)
        response = self._channel.acquire(m.encode(m.SESSION, ttl_ns=m.lease_ttl_ns(ttl)),
                                         client._timeout)
        self.id = m.decode(response or m.failure(NOT_SERVING)).lease

    def wait_ended(self, timeout: float | None = None) -> bool:
        """Waits until the cluster reports that the lease has ended, which it cannot do while it is
        unreachable. Returns False after the timeout."""
        return bool(self._channel.peek(timeout))

    @property
    def remaining(self) -> float:
        """How long the lease certainly lasts without another renewal, or 0."""
        channel = self._channel
        return channel.bridge.held_seconds(channel.tag) if channel in channel.bridge.held else 0

    def wait_lapsed(self, timeout: float | None = None) -> bool:
        """Waits until the lease may have ended, even if the cluster is unreachable. A later renewal
        may still succeed. Returns False after the timeout."""
        for pause in lapse_pauses(lambda: self.remaining, timeout):
            if self.wait_ended(pause):
                return True
        return self.remaining == 0

    def revoke(self) -> None:
        """Ends the lease and deletes its keys. If the cluster is unreachable, the lease expires."""
        self._channel.close()

    def __enter__(self) -> Lease:
        return self

    def __exit__(self, *_: object) -> None:
        self.revoke()


class Lock:
    """A lock, or a candidacy in an election. As a context manager, it is acquired and released.
    Each thread that competes for the lock needs its own Lock object."""

    def __init__(self, client: Client, name: Data, value: Data, ttl: Duration) -> None:
        self._client = client
        self._requests = [m.encode_lock(name, value, ttl, code) for code in (0, m.TRY)]
        self._channel: _Channel | None = None
        self.token = 0  # the fencing token of the latest acquisition

    def acquire(self, timeout: float | None = None) -> bool:
        """Waits for the lock, in the order of the requests. Returns False if it is still taken
        after the timeout, which may be 0. Raises NotServingError if the cluster is unreachable
        then, which takes a second to establish. Without a timeout, it waits through outages."""
        if self._channel:
            raise RuntimeError("this Lock object is in use; release it first, or create another")
        once = timeout is not None and timeout <= 0
        channel = self._channel = _Channel(self._client)
        try:
            response = channel.acquire(self._requests[once],
                                       self._client._timeout if once else timeout, not once)
            if not response and once:
                raise error_for(NOT_SERVING)
            if response and m.status_of(response) not in (CONFLICT, NOT_FOUND):
                self.token = m.decode(response).number
                return True
        except BaseException:
            channel.abandon()
            if self._channel is channel:
                self._channel = None
            raise
        if self._channel is channel:
            self._channel = None
        return False

    def release(self) -> bool:
        """Releases the lock, also if it is lost, or makes a waiting acquire() return False. Returns
        whether the cluster has confirmed that. If not, the client keeps trying."""
        channel, self._channel = self._channel, None
        return channel.close() if channel else True

    @property
    def remaining(self) -> float:
        """How long the lock stays held without another renewal, or 0."""
        channel = self._channel
        return channel.bridge.held_seconds(channel.tag) if channel else 0

    @property
    def held(self) -> bool:
        """This becomes False before another client can acquire the lock."""
        return self.remaining > 0

    def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until the lock is lost or released. Returns False after the timeout."""
        channel = self._channel
        return not channel or channel not in channel.bridge.held or bool(channel.peek(timeout))

    def __enter__(self) -> Lock:
        if not self.acquire():
            raise ClosedError("release() was called while waiting for the lock")
        return self

    def __exit__(self, *_: object) -> None:
        self.release()


class Client(BaseClient[_ThreadBridge]):
    """A blocking client. Threads or greenlets may share it, and a forked child may use it."""

    _bridge_type = _ThreadBridge

    def _call(self, request: bytes) -> bytes:
        return self._bridge().call(request)

    def _scan_all(self, request: bytes) -> bytes:
        """The timeout limits each of the requests that libcairn sends for this one."""
        return self._bridge().start(request).wait()

    def close(self) -> None:
        """Releases the client's locks and automatic leases. Updates that other threads have in
        flight raise UnknownOutcomeError."""
        for bridge in self._mark_closed():
            bridge.stop(wait=True)

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def get(self, key: Data) -> bytes | None:
        """Returns the value, or None if the key does not exist."""
        return m.decode_value(self._call(m.encode(m.GET, key)))

    def get_entry(self, key: Data) -> Entry | None:
        """Like get(), with the version and the TTL."""
        key = m.to_bytes(key, "key", m.KEY_BYTES_MAX)
        return m.decode_entry(self._call(m.encode(m.GET, key)), key)

    def get_many(self, keys: Iterable[Data]) -> list[Entry | None]:
        """Reads up to 1,024 keys at one instant."""
        request = txn._encode_reads(keys)
        return m.decode_txn(self._call(request)).results if request else []

    def put(self, key: Data, value: Value, *, ttl: Duration | None = None,
            lease: AnyLease | None = None) -> Version:
        """Writes the value, and replaces any TTL or lease of the key."""
        return m.decode(self._call(m.encode_put(key, value, ttl, lease))).version

    def compare_and_set(self, key: Data, expected: Version | Value | None, value: Value, *,
                        ttl: Duration | None = None,
                        lease: AnyLease | None = None) -> Version | None:
        """Like put(), if the key has the expected version or value or, for None, does not exist.
        Otherwise it returns None."""
        request = m.encode_put(key, value, ttl, lease, m.encode_condition(expected))
        return m.decode_swapped(self._call(request))

    def delete(self, key: Data) -> bool:
        """Returns whether the key existed."""
        return m.decode_changed(self._call(m.encode(m.DELETE, key)))

    def compare_and_delete(self, key: Data, expected: Version | Value) -> bool:
        """Deletes the key and returns True if it has the expected version or value."""
        request = m.encode(m.DELETE, key, parts=m.encode_condition(expected))
        return m.decode_changed(self._call(request))

    def incr(self, key: Data, delta: int = 1) -> int:
        """Adds to a decimal value and returns the sum. A missing key counts as 0."""
        return m.decode(self._call(m.encode(m.INCR, key, number=delta))).number

    def expire(self, key: Data, ttl: Duration) -> bool:
        """Sets the TTL. Returns whether the key exists."""
        return m.decode_changed(self._call(m.encode(m.EXPIRE, key, ttl_ns=m.to_ns(ttl, "ttl"))))

    def persist(self, key: Data) -> bool:
        """Removes the TTL. Returns whether the key exists."""
        return m.decode_changed(self._call(m.encode(m.EXPIRE, key)))

    def ttl(self, key: Data) -> float | None:
        """Returns the remaining TTL, or None if the key has none or does not exist."""
        return m.decode_ttl(self._call(m.encode(m.TTL, key)))

    def txn(self, conditions: Iterable[Comparison] = (), then: Iterable[Operation] = (),
            otherwise: Iterable[Operation] = ()) -> TxnResult:
        """Atomically executes `then` if all conditions hold, and else `otherwise`."""
        return m.decode_txn(self._call(txn._encode(conditions, then, otherwise)))

    def scan(self, prefix: Data = b"", *, values: bool = True) -> Stream[Entry]:
        """Iterates over the keys with a prefix. They are unordered and may repeat."""
        return Stream(self, m.encode(m.SCAN, prefix, code=0 if values else m.KEYS_ONLY), m.as_entry)

    def range(self, prefix: Data = b"", *, start: Data | None = None, after: Data | None = None,
              before: Data | None = None, limit: int | None = None, reverse: bool = False,
              values: bool = True) -> Stream[Entry]:
        """Iterates over the keys with a prefix in byte order. The bounds are whole keys, of which
        only `start` is inclusive. A range is not a snapshot."""
        request = m.encode_range(prefix, (start, after, before), limit, reverse, values)
        return Stream(self, request, m.as_entry)

    def count(self, prefix: Data = b"") -> int:
        """Counts the keys with a prefix."""
        return m.decode(self._scan_all(m.encode(m.COUNT, prefix))).number

    def watch(self, key: Data, *, prefix: bool = False, values: bool = True) -> Watch:
        """Watches a key or, with prefix=True, all keys that start with it."""
        return Watch(self, m.encode_watch(key, prefix, values), m.as_event)

    def lease(self, ttl: Duration = 10) -> Lease:
        """Grants a lease, and renews it until it is revoked or the client is closed."""
        return Lease(self, ttl)

    def grant_lease(self, ttl: Duration) -> int:
        """Grants a lease that the application renews, and returns its ID."""
        return m.decode(self._call(m.encode(m.GRANT, ttl_ns=m.lease_ttl_ns(ttl)))).lease

    def renew_lease(self, lease: AnyLease) -> None:
        """Restarts the lease's TTL, or raises LeaseEndedError."""
        m.decode(self._call(m.encode(m.RENEW, lease=m.lease_id(lease))))

    def revoke_lease(self, lease: AnyLease) -> bool:
        """Ends the lease and deletes its keys. Returns False if it had already ended."""
        return m.decode_changed(self._call(m.encode(m.REVOKE, lease=m.lease_id(lease))))

    def inspect_lease(self, lease: AnyLease) -> LeaseInfo | None:
        """Returns None if the lease has ended."""
        lease = m.lease_id(lease)
        return m.decode_lease_info(self._call(m.encode(m.INSPECT, lease=lease)), lease)

    def list_leases(self) -> list[int]:
        """Returns the IDs of the leases that the credential may inspect."""
        return [part.lease for part in m.decode_parts(self._scan_all(m.encode(m.LEASES)))]

    def lock(self, name: Data, *, ttl: Duration = 10) -> Lock:
        """Returns a lock, without acquiring it. If its holder fails, it is free after `ttl`."""
        return Lock(self, name, b"", ttl)

    def elect(self, name: Data, value: Data, *, ttl: Duration = 10) -> Lock:
        """Like lock(). Observers see `value` while this candidate is the leader."""
        return Lock(self, name, value, ttl)

    def leader(self, name: Data) -> Leader | None:
        """Returns the leader of an election or the holder of a lock, if there is one."""
        return m.as_leader(m.decode_found(self._call(m.encode(m.LEADER, name))))

    def observe(self, name: Data) -> Stream[Leader | None]:
        """Yields the result of leader(), now and after each change. Leaders may be skipped."""
        return Stream(self, m.encode(m.OBSERVE, name), m.as_leader)
