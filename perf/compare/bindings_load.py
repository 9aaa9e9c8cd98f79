# SPDX-License-Identifier: Apache-2.0
"""bindings_load.py threads|tasks ENDPOINTS REDIS_PORT CONCURRENCY SECONDS: see ../bindings.py."""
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
ITEMS = [(b"key:%d" % i, b"%064d" % i) for i in range(1000)]
redis = importlib.import_module("redis")


def threads_turn(client: Any) -> float:
    begin: list[float] = []
    barrier = threading.Barrier(CONCURRENCY, lambda: begin.append(time.monotonic()))

    def read(worker: int) -> int:
        barrier.wait()
        count, end = 0, begin[0] + SECONDS
        while time.monotonic() < end:
            key, value = ITEMS[(worker * 17 + count) % len(ITEMS)]
            assert client.get(key) == value
            count += 1
        return count

    with concurrent.futures.ThreadPoolExecutor(CONCURRENCY) as pool:
        return sum(pool.map(read, range(CONCURRENCY))) / (time.monotonic() - begin[0])


async def tasks_turn(client: Any) -> float:
    begin = time.monotonic()

    async def read(worker: int) -> int:
        count, end = 0, begin + SECONDS
        while time.monotonic() < end:
            key, value = ITEMS[(worker * 17 + count) % len(ITEMS)]
            assert await client.get(key) == value
            count += 1
        return count

    counts: list[int] = await asyncio.gather(*map(read, range(CONCURRENCY)))
    return sum(counts) / (time.monotonic() - begin)


async def main() -> None:
    clients: dict[str, Any] = {"cairn": cairn.Client(ENDPOINTS),
                               "redis": redis.Redis("127.0.0.1", PORT)}
    clients["cairn"].txn(then=[cairn.txn.put(*item) for item in ITEMS])
    clients["redis"].mset(dict(ITEMS))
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
