# SPDX-License-Identifier: Apache-2.0
"""What the blocking and the asyncio client share: a bridge of libcairn, and its lifetime."""
from __future__ import annotations

import atexit
import contextlib
import ctypes
import itertools
import json
import os
import subprocess
import threading
import time
import weakref
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Generic, TypeVar

from . import _messages as m
from . import _native
from ._errors import CLOSED, UNKNOWN, ClosedError, ConnectError, error_for
from ._types import Duration

_BUFFER_BYTES = 1 << 17
_open_bridges: set[Bridge] = set()


def _default_endpoints() -> tuple[str, str]:
    """Returns the endpoints and the local credential that cairnctl would use."""
    if os.environ.get("CAIRN_ENDPOINTS"):
        return os.environ["CAIRN_ENDPOINTS"], ""
    try:
        done = subprocess.run(["cairnctl", "kv", "endpoints", "-o", "json"], text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, check=False)
    except OSError as error:
        raise ConnectError(f"no endpoints: pass them or set CAIRN_ENDPOINTS ({error})") from None
    if done.returncode != 0:
        raise ConnectError("no endpoints: pass them or set CAIRN_ENDPOINTS; cairnctl reports:\n" +
                           done.stderr.strip())
    found = json.loads(done.stdout)
    return found["endpoints"], found["local_credential"] or ""


def abandoned(request: bytes, status: int = CLOSED, reason: str = "") -> bytes:
    """Returns the response to a request that is in flight, but whose own will not arrive."""
    return m.failure(UNKNOWN if m.kind_of(request) in m.UPDATES else status, reason)


def when_collected(owner: object, function: Callable[..., None], *arguments: object) -> Any:
    """Returns a weakref.finalize that does not run at exit, where all bridges are closed anyway."""
    finalizer: Any = weakref.finalize(owner, function, *arguments)
    finalizer.atexit = False
    return finalizer


def lapse_pauses(remaining: Callable[[], float], timeout: float | None) -> Iterator[float]:
    """Yields times to wait until remaining() is 0 or the timeout has passed. They are short,
    because a wait does not count the time for which the machine is suspended."""
    end = float("inf") if timeout is None else time.monotonic() + timeout
    while (pause := min(remaining(), end - time.monotonic(), 0.25)) > 0:
        yield pause


class Bridge:
    """A forked child inherits this object, but not its threads, and must leave it alone."""

    def __init__(self, options: _native.Options) -> None:
        error = ctypes.create_string_buffer(_native.ERROR_BYTES)
        options = _native.Options(options.endpoints, options.credential, options.local_credential,
                                  options.timeout_ns, ctypes.addressof(error))
        self._handle = ctypes.c_void_p()  # for submitters; NULL after detach()
        if _native.bridge_open(options, ctypes.byref(self._handle)) != 0:
            raise ConnectError(error.value.decode(errors="replace"))
        self._address = self._handle.value  # for the collector, which also frees the bridge
        self._mutex = threading.RLock()  # reentrant for signal handlers and finalizers
        self._free_once = threading.Lock()
        self._buffer = ctypes.create_string_buffer(_BUFFER_BYTES)
        self.fd: int = _native.bridge_fd(self._address)
        self.pid = os.getpid()
        self.new_tag: Callable[[], int] = itertools.count(1).__next__
        self.held: set[object] = set()  # garbage collection must not end a lock or a lease
        _open_bridges.add(self)

    @property
    def usable(self) -> bool:
        return self.pid == os.getpid() and bool(self._handle)

    def is_outdated(self) -> bool:
        """Returns whether new calls need another bridge."""
        return self.pid != os.getpid()

    def ends_quietly(self, request: bytes) -> bool:
        """Returns whether closing the client just ends a loop over this stream. A scan must fail
        instead, because its result would look complete."""
        return m.kind_of(request) in (m.WATCH, m.OBSERVE) and self.pid == os.getpid()

    def submit(self, requests: bytes) -> None:
        if self.pid != os.getpid():
            raise error_for(CLOSED)
        with self._mutex:
            status = _native.bridge_submit(self._handle, requests, len(requests))
        if status != 0:
            raise OSError(-status, os.strerror(-status)) if self._handle else error_for(CLOSED)

    def close_stream(self, stream: int) -> None:
        """Does not wait. Any thread may call it, at any time."""
        with contextlib.suppress(ClosedError):
            self.submit(m.TAG.pack(0) + m.encode(m.CLOSE, stream=stream))

    def held_seconds(self, stream: int) -> float:
        if self.pid != os.getpid():
            return 0
        with self._mutex:
            return float(_native.bridge_held_ns(self._handle, stream) / 10**9)

    def collect(self) -> Iterator[tuple[int, bytes]]:
        """Yields the tag and the bytes of each response in one batch."""
        buffer = self._buffer
        size = _native.bridge_collect(self._address, buffer, len(buffer))
        if size > len(buffer):
            buffer = ctypes.create_string_buffer(size)
            _native.bridge_collect(self._address, buffer, size)
        data, at = ctypes.string_at(buffer, size), 0
        while at < size:
            tag, length, _, _ = m.PREAMBLE.unpack_from(data, at)
            yield tag, data[at:at + length]
            at += length

    def detach(self) -> None:
        """Rejects further requests, and makes all locks count as lost."""
        with self._mutex:
            self._handle.value = None

    def free(self) -> None:
        """Releases the locks and leases. It follows detach(), and may block."""
        if self._free_once.acquire(blocking=False):
            _native.bridge_close(self._address)
            self.held.clear()
            _open_bridges.discard(self)

    def stop(self, wait: bool) -> None:
        """Closes the bridge from any thread."""
        raise NotImplementedError


def _stop_all(bridges: Iterable[Bridge], wait: bool) -> None:
    for bridge in list(bridges):
        if bridge.pid == os.getpid():
            bridge.stop(wait)


atexit.register(_stop_all, _open_bridges, True)

B = TypeVar("B", bound=Bridge)


class BaseClient(Generic[B]):
    _bridge_type: type[B]

    def __init__(self, endpoints: str | Iterable[str] | None = None, *,
                 credential: str | os.PathLike[str] | None = None, timeout: Duration = 5) -> None:
        """Creates a client without contacting the cluster.

        `endpoints` are addresses such as "10.77.0.1:7400", and default to those of cairnctl.
        `credential` is the path of a credential file, and defaults to CAIRN_KEY. `timeout` limits
        each request.
        """
        timeout_ns, local = m.to_ns(timeout, "timeout"), ""
        if endpoints is None:
            endpoints, local = _default_endpoints()
        elif not isinstance(endpoints, str):
            endpoints = ",".join(endpoints)
        path = credential or os.environ.get("CAIRN_KEY")
        self._options = _native.Options(endpoints.encode(),
                                        os.fsencode(os.path.abspath(path) if path else ""),
                                        os.fsencode(local), timeout_ns)
        self._timeout = timeout_ns / 10**9
        self._closed = False
        self._reopening: dict[int, threading.RLock] = {}
        self._bridges = [self._bridge_type(self._options)]
        when_collected(self, _stop_all, self._bridges, False)

    def _bridge(self) -> B:
        if self._closed:
            raise error_for(CLOSED)
        if self._bridges[-1].is_outdated():
            # A fork can copy a mutex that is locked, so each process has its own.
            with self._reopening.setdefault(os.getpid(), threading.RLock()):
                if self._bridges[-1].is_outdated():
                    self._bridges.append(self._bridge_type(self._options))
        return self._bridges[-1]

    def _mark_closed(self) -> list[B]:
        """Returns the bridges that this process must close."""
        self._closed = True
        return [bridge for bridge in self._bridges if bridge.pid == os.getpid()]

    def __reduce__(self) -> Any:
        raise TypeError("a Cairn client cannot be pickled or copied; create one in each process")
