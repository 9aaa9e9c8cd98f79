# SPDX-License-Identifier: Apache-2.0
"""The cases that ../bindings.py runs against an installed Python package and a lab."""
import asyncio
import concurrent.futures
import contextlib
import gc
import inspect
import json
import os
import random
import resource
import signal
import socket
import subprocess
import sys
import threading
import time
import unittest
import warnings
from unittest import mock

import cairn
from cairn import EventType, txn

WAIT = 60
LARGE = random.Random(1).randbytes(1 << 20)


async def done(result):
    """Lets one case drive both clients."""
    return await result if inspect.isawaitable(result) else result


async def drain(stream):
    return [x async for x in stream] if isinstance(stream, cairn.AsyncStream) else list(stream)


def cairnctl(*args):
    return subprocess.run(["cairnctl", *args], capture_output=True, text=True, check=True).stdout


@contextlib.contextmanager
def paused_cluster():
    rows = json.loads(cairnctl("lab", "status", "-o", "json"))["processes"]
    pids = [row["PID"] for row in rows if row["PROGRAM"] in ("cairnd", "cairn-dataplane")]
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)
        with cairn.Client(timeout=WAIT) as client:
            client.put("resumed", "")


def resources():
    """Returns the numbers of threads and descriptors."""
    return len(os.listdir("/proc/self/task")), len(os.listdir("/proc/self/fd"))


class Shared:
    """The cases for both clients."""

    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.c = self.connect(timeout=WAIT)
        self.k = self.id().partition(".")[2]

    def connect(self, *args, **options):
        client = self.client_type(*args, **options)

        async def close():
            await done(client.close())

        self.addAsyncCleanup(close)
        return client

    async def fails(self, error, text, function, *args, **options):
        with self.assertRaisesRegex(error, text):
            await done(function(*args, **options))


class Operations(Shared):
    async def test_keys(self):
        c, k = self.c, self.k
        self.assertIsNone(await done(c.get(k)))
        self.assertIsNone(await done(c.get_entry(k)))
        first = await done(c.put(k, ""))
        self.assertEqual(await done(c.get(k)), b"")
        second = await done(c.put(k.encode(), memoryview(b"\0\xff")))
        self.assertEqual(await done(c.get_entry(k)), cairn.Entry(k.encode(), b"\0\xff", second))
        self.assertLess(first, second)
        self.assertEqual(cairn.Version.parse(str(second)), second)
        await self.fails(cairn.IncrementError, "not a 64-bit", c.incr, k)
        self.assertEqual([await done(c.delete(k)), await done(c.delete(k))], [True, False])
        self.assertEqual([await done(c.incr(k)), await done(c.incr(k, -3))], [1, -2])
        await self.fails(cairn.IncrementError, "overflow", c.incr, k, -2**63)

    async def test_ttls(self):
        c, k = self.c, self.k
        self.assertFalse(await done(c.expire(k, 1)))
        await done(c.put(k, "v", ttl=1000))
        self.assertAlmostEqual(await done(c.ttl(k)), 1000, delta=WAIT)
        self.assertTrue(await done(c.expire(k, 2000)))
        self.assertAlmostEqual((await done(c.get_entry(k))).ttl, 2000, delta=WAIT)
        self.assertTrue(await done(c.persist(k)))
        self.assertIsNone(await done(c.ttl(k)))
        self.assertTrue(await done(c.compare_and_set(k, "v", "w", ttl=3000)))
        self.assertAlmostEqual(await done(c.ttl(k)), 3000, delta=WAIT)

    async def test_conditions_with_any_size(self):
        c, k = self.c, self.k
        values = [LARGE[:size] for size in (0, 500, 501, 848, 849, 830, 1 << 20, 20000, 1)]
        version = await done(c.compare_and_set(k, None, values[0]))
        self.assertIsNone(await done(c.compare_and_set(k, None, "again")))
        for old, new in zip(values, values[1:]):
            self.assertIsNone(await done(c.compare_and_set(k, old[:-1] + b"?", new)))
            self.assertGreater(await done(c.compare_and_set(k, old, new)), version)
            self.assertEqual(await done(c.get(k)), new)
        self.assertIsNone(await done(c.compare_and_set(k, version, "stale")))
        self.assertFalse(await done(c.compare_and_delete(k, version)))
        version = (await done(c.get_entry(k))).version
        version = await done(c.compare_and_set(k, version, LARGE[:9000]))
        self.assertFalse(await done(c.compare_and_delete(k, LARGE[1:9001])))
        self.assertTrue(await done(c.compare_and_delete(k, LARGE[:9000])))
        self.assertIsNone(await done(c.compare_and_set(k, LARGE[:9000], "absent")))
        self.assertTrue(await done(c.compare_and_delete(k, await done(c.put(k, "v")))))

    async def test_transactions(self):
        c, a, b = self.c, self.k + "a", self.k + "b"
        version = await done(c.put(a, "40"))
        move = [txn.incr(a, -30), txn.incr(b, 30)]
        result = await done(c.txn([txn.if_number(a, ">=", 30), txn.if_absent(b),
                                   txn.if_version(a, "==", version)], move, [txn.get(a)]))
        self.assertEqual((result.succeeded, [r.value for r in result.results]),
                         (True, [b"10", b"30"]))
        result = await done(c.txn([txn.if_exists(a), txn.if_value(a, "!=", "10")], move, [
            txn.delete(b), txn.get(b), txn.put(b, LARGE[:5000], ttl=1000), txn.persist(b),
            txn.expire(a, 1000)]))
        self.assertEqual((result.succeeded, [r and r.key.decode() for r in result.results]),
                         (False, [b, None, b, b, a]))
        first, missing, second = await done(c.get_many([a, self.k, b]))
        self.assertEqual((first.value, missing, second.value, second.ttl),
                         (b"10", None, LARGE[:5000], None))
        self.assertAlmostEqual(first.ttl, 1000, delta=WAIT)
        self.assertEqual(await done(c.get_many([])), [])

    async def test_scans(self):
        wanted = {f"{self.k}/{i}".encode(): LARGE[i:2 * i] for i in [*range(40), 70000, 200000]}
        await done(self.c.txn(then=[txn.put(*item) for item in wanted.items()]))
        self.assertEqual({e.key: e.value for e in await drain(self.c.scan(self.k))}, wanted)
        self.assertEqual({e.key: e.value for e in await drain(self.c.scan(self.k, values=False))},
                         dict.fromkeys(wanted, b""))
        self.assertEqual(await done(self.c.count(self.k)), len(wanted))

    async def test_ranges(self):
        keys = [f"{self.k}/{i:02}".encode() for i in range(20)]
        await done(self.c.txn(then=[txn.put(key, key) for key in keys]))
        for options, wanted in (({}, keys), ({"after": keys[3], "limit": 2}, keys[4:6]),
                                ({"start": keys[3], "before": keys[6], "reverse": True},
                                 keys[5:2:-1])):
            self.assertEqual([e.value for e in await drain(self.c.range(self.k, **options))],
                             wanted)
        for text, options in ("the prefix", {"after": "!"}), ("limit=0", {"limit": 0}):
            with self.assertRaisesRegex(cairn.BadRequestError, text):
                await drain(self.c.range(self.k, **options))

    async def test_watches(self):
        c, k = self.c, self.k + "/key"
        version = await done(c.put(k, LARGE[:200000]))
        watch = c.watch(self.k, prefix=True)
        self.assertEqual(await done(watch.next(WAIT)),
                         cairn.Event(EventType.PUT, k.encode(), LARGE[:200000], version, None))
        self.assertEqual((await done(watch.next(WAIT))).type, EventType.SYNCED)
        await self.fails(TimeoutError, "0.01 seconds", watch.next, 0.01)
        await done(c.delete(k))
        await done(watch.sync())
        self.assertEqual([(await done(watch.next(WAIT))).type for _ in range(2)],
                         [EventType.DELETE, EventType.SYNCED])
        watch.close()
        self.assertEqual(await drain(watch), [])

    async def test_leases(self):
        c, k = self.c, self.k
        lease = await done(c.grant_lease(1000))
        version = await done(c.put(k, LARGE[:5000], lease=lease))
        self.assertIsNone(await done(c.compare_and_set(k, None, "v", lease=lease)))
        self.assertTrue(await done(c.compare_and_set(k, version, "v", lease=lease)))
        await done(c.txn(then=[txn.put(k + "2", "v", lease=lease), txn.put(k + "3", "v")]))
        await done(c.renew_lease(lease))
        info = await done(c.inspect_lease(lease))
        self.assertEqual((info.ttl, sorted(info.keys)), (1000, [k.encode(), k.encode() + b"2"]))
        self.assertIn(lease, await done(c.list_leases()))
        self.assertEqual([await done(c.revoke_lease(lease)) for _ in range(2)], [True, False])
        self.assertEqual([bool(e) for e in await done(c.get_many([k, k + "2", k + "3"]))],
                         [False, False, True])
        self.assertIsNone(await done(c.inspect_lease(lease)))
        await self.fails(cairn.LeaseEndedError, "ended", c.renew_lease, lease)
        await self.fails(cairn.LeaseEndedError, "ended", c.put, k, "v", lease=lease)

        kept = await done(c.lease(1000))
        await done(c.put(k, "v", lease=kept))
        self.assertFalse(await done(kept.wait_ended(0.01)) or await done(kept.wait_lapsed(0.01)))
        self.assertTrue(0 < kept.remaining <= 900)
        await done(kept.revoke())
        self.assertTrue(await done(kept.wait_lapsed(0)))
        self.assertTrue(await done(kept.wait_ended(WAIT)))
        self.assertIsNone(await done(c.get(k)))

    async def test_elections(self):
        c, k, other = self.c, self.k, self.connect(timeout=WAIT)
        first, second = c.elect(k, "one", ttl=1000), other.elect(k, "two", ttl=1000)
        leaders = c.observe(k)
        self.assertIsNone(await done(leaders.next(WAIT)))
        self.assertIsNone(await done(c.leader(k)))
        self.assertTrue(await done(first.acquire()) and first.held)
        leader = await done(leaders.next(WAIT))
        self.assertEqual((leader.value, leader.token), (b"one", first.token))
        self.assertEqual(await done(other.leader(k)), leader)
        self.assertEqual([await done(second.acquire(t)) for t in (0, 0.01)], [False, False])
        self.assertFalse(second.held or await done(first.wait_lost(0.01)))
        self.assertTrue(await done(first.release()))
        self.assertFalse(first.held)
        self.assertTrue(await done(second.acquire(WAIT)))
        self.assertGreater(second.token, first.token)
        await done(other.close())
        self.assertTrue(not second.held and await done(second.wait_lost(WAIT)))
        self.assertTrue(await done(first.acquire(WAIT)))

    async def test_fenced_write(self):
        c, k = self.c, self.k
        lock = c.lock(k + "/lock")
        await done(lock.acquire())
        for token, succeeds in (lock.token, True), (lock.token - 1, False):
            result = await done(c.txn([txn.if_number(k, "<=", token)], [txn.put(k, token)]))
            self.assertEqual(result.succeeded, succeeds)
        self.assertTrue(await done(c.compare_and_set(k, lock.token, -7)))
        self.assertEqual(await done(c.get(k)), b"-7")
        await done(lock.release())

    async def test_event_types_equal_their_names(self):
        self.assertTrue(EventType.PUT == "PUT" != EventType.DELETE != EventType.PUT)
        self.assertEqual({"PUT": 1}[EventType.PUT], 1)

    async def test_close_ends_a_watch_but_fails_a_scan(self):
        watch, scan = self.c.watch(self.k), self.c.scan(self.k)
        await done(watch.next(WAIT))
        await done(self.c.close())
        self.assertEqual(await drain(watch), [])
        await self.fails(cairn.ClosedError, "closed", drain, scan)

    async def test_bad_input(self):
        c, k = self.c, self.k
        await self.fails(cairn.BadRequestError, "empty key", c.get, "")
        await self.fails(cairn.TooLargeError, "513 bytes", c.get, "k" * 513)
        await self.fails(cairn.TooLargeError, "1048577 bytes", c.put, k, LARGE + b"!")
        await self.fails(cairn.TooLargeError, "1,024 keys", c.get_many, map(str, range(1025)))
        await self.fails(TypeError, "not int", c.put, 1, "v")
        await self.fails(TypeError, "not bool", c.put, k, True)
        await self.fails(TypeError, "list of keys", c.get_many, k)
        await self.fails(TypeError, "Comparison", c.txn, [txn.delete(k)])
        await self.fails(ValueError, "ttl=0", c.put, k, "v", ttl=0)
        await self.fails(ValueError, "both", c.put, k, "v", ttl=1, lease=1)
        await self.fails(ValueError, "several leases", c.txn,
                         then=[txn.put(k, "v", lease=lease) for lease in (1, 2)])
        await self.fails(ValueError, str(2**63), c.incr, k, 2**63)
        await self.fails(ValueError, "1 second", c.lock, k, ttl=0.5)
        await self.fails(cairn.ConnectError, "no-port", self.connect, "no-port")
        await self.fails(cairn.ConnectError, "missing.key", self.connect, credential="missing.key")
        with mock.patch.dict(os.environ, CAIRN_LAB_DIR=os.getcwd() + "/none/lab"):
            await self.fails(cairn.ConnectError, "CAIRN_ENDPOINTS", self.connect)
        await done(c.close())
        await self.fails(cairn.ClosedError, "closed", c.get, k)


class Blocking(Operations, unittest.IsolatedAsyncioTestCase):
    client_type = cairn.Client

    def test_threads_share_a_client(self):
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            sums = pool.map(lambda _: self.c.incr(self.k), range(200))
        self.assertEqual(sorted(sums), list(range(1, 201)))

    def test_threads_exclude_each_other(self):
        def add(_):
            with self.c.lock(self.k, ttl=1000):
                self.c.put(self.k, str(int(self.c.get(self.k) or 0) + 1))

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(add, range(12)))
        self.assertEqual(self.c.get(self.k), b"12")

    def test_release_during_acquire(self):
        def release_then(method):
            def wrapper(*args):
                lock.release()
                return method(*args)
            return wrapper

        channel = cairn._blocking._Channel
        for name in "open", "advance":  # before the request, and after the grant
            lock = self.c.lock(self.k, ttl=1000)
            with mock.patch.object(channel, name, release_then(getattr(channel, name))):
                self.assertFalse(lock.acquire(WAIT))
            self.assertTrue(lock.acquire(WAIT) and lock.release())

    def test_signals_interrupt_waits(self):
        silent = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.addCleanup(silent.close)
        silent.bind(("127.0.0.1", 0))
        stuck = self.connect(f"gw:127.0.0.1:{silent.getsockname()[1]}", timeout=3600)
        self.addCleanup(signal.signal, signal.SIGALRM,
                        signal.signal(signal.SIGALRM, signal.default_int_handler))
        waiter = self.c.lock(self.k, ttl=1000)
        with self.c.lock(self.k, ttl=1000) as lock:
            for wait in (lambda: stuck.get("k"), lambda: list(stuck.scan()), waiter.acquire,
                         lambda: list(self.c.watch(self.k)), lock.wait_lost):
                with self.assertRaises(KeyboardInterrupt):
                    signal.setitimer(signal.ITIMER_REAL, 0.03)
                    wait()
        self.assertTrue(waiter.acquire(WAIT), "the interrupted request has left the queue")

    def test_close_in_a_signal_handler(self):
        with self.c._bridge()._mutex:  # as if the signal had arrived while submitting a request
            self.c.close()
        self.assertRaises(cairn.ClosedError, self.c.get, self.k)

    def test_fork(self):
        with self.c.lock(self.k, ttl=1000) as lock, self.c.watch(self.k) as watch:
            with warnings.catch_warnings():
                warnings.simplefilter("ignore")  # Python 3.12 warns if a process has threads
                child = os.fork()
            if child == 0:
                try:
                    self.assertFalse(lock.held or lock.release())
                    self.assertRaises(cairn.ClosedError, watch.next)
                    self.c.put(self.k, "child")
                    self.c.close()
                finally:
                    os._exit(0)
            os.waitpid(child, 0)
            self.assertEqual(self.c.get(self.k), b"child")
            self.assertTrue(lock.held and self.c.leader(self.k).token == lock.token)

    def test_exit_releases_locks(self):
        program = f"import cairn; assert cairn.Client().lock({self.k!r}, ttl=1000).acquire()"
        subprocess.run([sys.executable, "-c", program], check=True)
        self.assertTrue(self.c.lock(self.k).acquire(WAIT))

    def test_exit_ends_watches_quietly(self):
        program = f"""
import atexit, threading
thread = threading.Thread(target=lambda: list(watch), daemon=True)
atexit.register(thread.join)  # runs after the package has closed the client
import cairn
watch = cairn.Client().watch({self.k!r})
thread.start()"""
        ended = subprocess.run([sys.executable, "-c", program], capture_output=True, check=True)
        self.assertEqual(ended.stderr, b"")

    def test_errors_name_local_limits(self):
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        client = self.connect(endpoints := cairnctl("kv", "endpoints").strip())
        resource.setrlimit(resource.RLIMIT_NOFILE, (3, limits[1]))
        try:
            for call in client.lease, client.lock(self.k).acquire, client.count:
                self.assertRaisesRegex(cairn.BusyError, "limit of 3 open files", call)
            self.assertRaisesRegex(cairn.ConnectError, "limit of 3 open", cairn.Client, endpoints)
        finally:
            resource.setrlimit(resource.RLIMIT_NOFILE, limits)
        watches = [self.c.watch(self.k) for _ in range(256)]
        self.assertRaisesRegex(cairn.BusyError, f"{len(watches)} watches", self.c.watch, self.k)

    def test_timeout_without_delivery(self):
        client, resume = self.connect(timeout=0.01), threading.Event()
        self.addCleanup(resume.set)
        with mock.patch.object(cairn._bridge.Bridge, "collect", lambda _: resume.wait() and []):
            self.assertRaisesRegex(cairn.UnknownOutcomeError, "delivered", client.put, self.k, "")

    def test_garbage_collection(self):
        before = set(threading.enumerate())
        client = cairn.Client(cairnctl("kv", "endpoints").strip().split(","))
        thread, = set(threading.enumerate()) - before
        for _ in range(300):  # more than the limit of open watches
            client.watch(self.k)
        del client
        gc.collect()
        thread.join(WAIT)
        self.assertFalse(thread.is_alive())


class Asyncio(Operations, unittest.IsolatedAsyncioTestCase):
    client_type = cairn.AsyncClient

    async def test_more_requests_than_slots(self):
        sums = await asyncio.gather(*[self.c.incr(self.k) for _ in range(1500)])
        self.assertEqual(sorted(sums), list(range(1, 1501)))

    async def test_threads_and_descriptors_are_fixed(self):
        c, k = self.c, self.k
        await c.lock(k, ttl=1000).acquire()
        before = resources()
        attempts = [asyncio.ensure_future(c.lock(k, ttl=1000 + i).acquire()) for i in range(10)]
        await asyncio.gather(*[c.lease(1000) for _ in range(40)],
                             *[c.lock(f"{k}/{i}", ttl=1000).acquire() for i in range(10)],
                             *[c.observe(k).next() for _ in range(10)])
        for attempt in attempts:
            attempt.cancel()
        await asyncio.gather(*attempts, c.leader(k), return_exceptions=True)
        self.assertLessEqual(resources()[0], before[0])
        self.assertLessEqual(resources()[1], before[1] + 12)  # handles attach to shared memory

    async def test_more_scans_than_scanners(self):
        await self.c.put(self.k, "v")
        found = await asyncio.gather(*[drain(self.c.scan(self.k)) for _ in range(12)],
                                     *[self.c.count(self.k) for _ in range(12)])
        self.assertEqual([{e.value for e in f} for f in found[:12]] + found[12:],
                         [{b"v"}] * 12 + [1] * 12)

    async def test_large_comparisons_are_atomic(self):
        async def append():
            while True:
                old = await self.c.get(self.k)
                if await self.c.compare_and_set(self.k, old, old + b"+"):
                    return

        await self.c.put(self.k, LARGE[:2000])
        await asyncio.gather(*[append() for _ in range(6)])
        self.assertEqual(await self.c.get(self.k), LARGE[:2000] + b"+" * 6)

    async def test_release_during_acquire(self):
        async def peek_then_release(channel, timeout):
            response = await peek(channel, timeout)
            await lock.release()
            return response

        lock, peek = self.c.lock(self.k, ttl=1000), cairn._async._Channel.peek
        with mock.patch.object(cairn._async._Channel, "peek", peek_then_release):
            self.assertFalse(await lock.acquire(WAIT))
        self.assertTrue(await lock.acquire(WAIT))

    async def test_cancellation(self):
        async def cancel(coroutine, delay):
            task = asyncio.ensure_future(coroutine)
            await asyncio.sleep(delay)
            task.cancel()
            return (await asyncio.gather(task, return_exceptions=True))[0]

        async def hold():
            async with self.c.lock(self.k, ttl=1000):
                await asyncio.Event().wait()

        async with self.c.watch(self.k) as watch:
            await watch.next(WAIT)
            for i in range(10):
                await cancel(self.c.get(self.k), 0)
                await cancel(hold(), i / 2000)
                put = asyncio.ensure_future(self.c.put(self.k, str(i)))
                event = await cancel(watch.next(), i / 2000)
                if isinstance(event, asyncio.CancelledError):
                    event = await watch.next(WAIT)
                self.assertEqual(event.version, await put)
        self.assertTrue(await self.c.lock(self.k).acquire(WAIT))


class Faults(Shared):
    async def test_outage(self):
        c, k, hasty = self.c, self.k, self.connect(timeout=1)
        lock, watch = c.lock(k, ttl=2), hasty.watch(k + "/watched")
        await done(watch.next(WAIT))
        await done(lock.acquire())
        lease = await done(c.lease(2))
        await done(hasty.put(k, "before"))
        with paused_cluster():
            # After a second of idleness, libcairn sends no update until a node has responded.
            await self.fails((cairn.UnknownOutcomeError, cairn.NotServingError), "unknown|in time",
                             hasty.put, k, "during")
            self.assertTrue(await done(lease.wait_lapsed(WAIT)))
            self.assertFalse(lease.remaining or await done(lease.wait_ended(0)))
            await self.fails(cairn.NotServingError, "in time", hasty.get, k)
            await self.fails(cairn.NotServingError, "in time", hasty.lock(k).acquire, 0)
            await self.fails(cairn.NotServingError, "in time", hasty.lease)
            self.assertEqual((await done(watch.next(WAIT))).type, EventType.STALLED)
            self.assertTrue(await done(lock.wait_lost(WAIT)))
            self.assertFalse(lock.held)
        token = lock.token
        await done(lock.release())
        self.assertTrue(await done(lock.acquire(WAIT)) and lock.token > token)

    async def test_an_outage_is_not_a_taken_lock(self):
        holder, waiter = self.c.lock(self.k, ttl=1000), self.connect().lock(self.k, ttl=1000)
        await done(holder.acquire())
        self.assertFalse(await done(waiter.acquire(0.001)))
        with contextlib.ExitStack() as outage:  # it starts when the request is in the queue
            pause = threading.Timer(1, outage.enter_context, [paused_cluster()])
            pause.start()
            await self.fails(cairn.NotServingError, "in time", waiter.acquire, 6)
            pause.join()
            await self.fails(cairn.NotServingError, "in time", self.c.lock("free").acquire, 0.1)

    async def test_renewal_needs_no_python(self):
        lock, lease = self.c.lock(self.k, ttl=2), await done(self.c.lease(2))
        await done(lock.acquire())
        await done(self.c.put(self.k, "v", lease=lease))
        time.sleep(5)  # blocks the event loop for more than two TTLs
        self.assertTrue(lock.held)
        self.assertEqual(await done(self.c.get(self.k)), b"v")
        await done(self.c.revoke_lease(lease))
        self.assertTrue(await done(lease.wait_ended(WAIT)))

    async def test_lock_after_its_lease_was_revoked(self):
        lock = self.c.lock(self.k, ttl=2)
        await done(lock.acquire())
        lease = (await done(self.c.leader(self.k))).lease
        await done(self.c.revoke_lease(lease))
        self.assertTrue(await done(lock.wait_lost(WAIT)))
        await done(lock.release())
        self.assertTrue(await done(lock.acquire(WAIT)))
        self.assertNotEqual((await done(self.c.leader(self.k))).lease, lease)

    async def test_credentials(self):
        await done(self.c.put("public/key", "v"))
        readers = [self.connect(credential=os.environ["TEST_CREDENTIAL"])]
        with mock.patch.dict(os.environ, CAIRN_KEY=os.environ["TEST_CREDENTIAL"]):
            readers.append(self.connect())
        for reader in readers:
            self.assertEqual([e.value for e in await drain(reader.scan("public/"))][:1], [b"v"])
            self.assertIsNone(await done(reader.leader("public/name")))
            for text, *call in (
                    ("needs write permission for the key b'public/key'.*CAIRN_KEY",
                     reader.put, "public/key", "w"),
                    ("read and write .* b'a'", reader.compare_and_set, "a", "old", "new"),
                    ("read .* b'a', write .* b'b'", reader.txn, [txn.if_exists("a")],
                     [txn.delete("b")]),
                    ("read and write .* b'public/name'", reader.lock("public/name").acquire),
                    ("read permission for the prefix b'p'", drain, reader.scan("p")),
                    ("read permission for the key b'private'", reader.watch("private").next)):
                await self.fails(cairn.DeniedError, text, *call)


if "TEST_FAULTS" in os.environ:
    class BlockingFaults(Faults, unittest.IsolatedAsyncioTestCase):
        client_type = cairn.Client

    class AsyncioFaults(Faults, unittest.IsolatedAsyncioTestCase):
        client_type = cairn.AsyncClient

        async def test_close_with_requests_in_flight(self):
            with paused_cluster():
                calls = asyncio.gather(self.c.put(self.k, "v"), self.c.get(self.k),
                                       self.c.count(), return_exceptions=True)
                await asyncio.sleep(0.1)
                await self.c.close()
                self.assertEqual(list(map(type, await calls)),
                                 [cairn.UnknownOutcomeError, cairn.ClosedError, cairn.ClosedError])

        async def test_abandoned_calls_in_an_outage(self):
            c = self.connect(timeout=1)
            locks = [c.lock(f"{self.k}/{i}", ttl=1000) for i in range(30)]
            for lock in locks:
                await lock.acquire()
            with paused_cluster():
                before, start = resources()[0], time.monotonic()
                calls = asyncio.gather(*[f() for lock in locks for f in (
                    lock.release, c.count, c.lease, lambda: c.leader(self.k))],
                    return_exceptions=True)
                await asyncio.sleep(0.3)
                self.assertLessEqual(resources()[0], before + 4)
                self.assertEqual(set(map(type, await calls)), {bool, cairn.NotServingError})
                self.assertLess(time.monotonic() - start, 6)  # not one timeout after another
            self.assertTrue(await self.c.lock(self.k + "/0").acquire(WAIT))

        async def test_more_locks_than_a_lease_has_keys(self):
            for i in range(1030):
                self.assertTrue(await self.c.lock(str(i), ttl=1000).acquire(WAIT))

        async def test_many_large_values(self):
            values = {f"{self.k}/{i}": LARGE[i:i + 50000] for i in range(300)}
            await asyncio.gather(*map(self.c.put, values, values.values()))
            self.assertTrue(await asyncio.gather(*map(self.c.get, values)) == [*values.values()])
            await asyncio.gather(*map(self.c.delete, values))

unittest.main()
