# SPDX-License-Identifier: Apache-2.0
"""bindings_load.py threads|tasks ENDPOINTS REDIS_PORT CONCURRENCY SECONDS get|put VALUE_BYTES KEYS
REPLICAS: see perf/scenarios/bindings.py. Each put to Redis waits for REPLICAS replicas."""
import asyncio
import concurrent.futures
import importlib
import sys
import threading
import time
from typing import Any

import cairn

MODE, ENDPOINTS = sys.argv[1:3]
PORT, CONCURRENCY, SECONDS = int(sys.argv[3]), int(sys.argv[4]), float(sys.argv[5])
WRITES, (VALUE_BYTES, KEYS, REPLICAS) = sys.argv[6] == "put", map(int, sys.argv[7:])
ITEMS = [(b"key:%d" % i, (b"%d" % i).zfill(VALUE_BYTES)[-VALUE_BYTES:]) for i in range(KEYS)]
redis = importlib.import_module("redis")


def put(client: Any, key: bytes, value: bytes) -> Any:
    """Both libraries raise an exception if the write fails. An asynchronous one must be awaited."""
    if isinstance(client, (cairn.Client, cairn.AsyncClient)):
        return client.put(key, value)
    return client.pipeline(transaction=False).set(key, value).wait(REPLICAS, 0).execute()


def threads_turn(client: Any) -> float:
    begin: list[float] = []
    barrier = threading.Barrier(CONCURRENCY, lambda: begin.append(time.monotonic()))

    def work(worker: int) -> int:
        barrier.wait()
        count, end = 0, begin[0] + SECONDS
        while count == 0 or time.monotonic() < end:
            key, value = ITEMS[(worker * 17 + count) % len(ITEMS)]
            if WRITES:
                put(client, key, value)
            else:
                assert client.get(key) == value
            count += 1
        return count

    with concurrent.futures.ThreadPoolExecutor(CONCURRENCY) as pool:
        return sum(pool.map(work, range(CONCURRENCY))) / (time.monotonic() - begin[0])


async def tasks_turn(client: Any) -> float:
    begin = time.monotonic()

    async def work(worker: int) -> int:
        count, end = 0, begin + SECONDS
        while count == 0 or time.monotonic() < end:
            key, value = ITEMS[(worker * 17 + count) % len(ITEMS)]
            if WRITES:
                await put(client, key, value)
            else:
                assert await client.get(key) == value
            count += 1
        return count

    counts: list[int] = await asyncio.gather(*map(work, range(CONCURRENCY)))
    return sum(counts) / (time.monotonic() - begin)


async def main() -> None:
    clients: dict[str, Any] = {"cairn": cairn.Client(ENDPOINTS),
                               "redis": redis.Redis("127.0.0.1", PORT)}
    for key, value in ITEMS:
        for client in clients.values():
            put(client, key, value)
    assert "hiredis" in redis.connection.DefaultParser.__name__.lower()
    if MODE == "tasks":
        clients = {"cairn": cairn.AsyncClient(ENDPOINTS),
                   "redis": importlib.import_module("redis.asyncio").Redis(host="127.0.0.1",
                                                                           port=PORT)}
    print(f"redis-py {redis.__version__} with hiredis", flush=True)
    for side in sys.stdin:
        client = clients[side.strip()]
        print(await tasks_turn(client) if MODE == "tasks" else threads_turn(client), flush=True)
    if MODE == "tasks":
        await clients["redis"].connection_pool.disconnect()


asyncio.run(main())
