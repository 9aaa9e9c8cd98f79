# SPDX-License-Identifier: Apache-2.0
"""Python applications. libraries.py describes the arguments."""
import importlib.metadata
import os
import sys
import time

import redis

URLS = [f"redis://{address}" for address in sys.argv[2:]]
IS_CLUSTER = "REDIS_CLUSTER" in os.environ
Client = redis.RedisCluster if IS_CLUSTER else redis.Redis


def redis_py_transactions(r):
    assert r.mset({"{t}a": 1, "{t}b": 2})
    assert r.pipeline(transaction=True).incr("{t}a").get("{t}b").execute() == [2, b"2"]

    def add(pipe):
        total = int(pipe.get("{t}a")) + int(pipe.get("{t}b"))
        pipe.multi()
        pipe.set("{t}sum", total)
        for key in "{t}a", "{t}b":
            pipe.delete(key)

    results = r.transaction(add, "{t}a", "{t}b")
    assert results[1:] == [1, 1] and r.get("{t}sum") == b"4"


def redis_py():
    for protocol, url in zip((2, 3), URLS):
        r = Client.from_url(url, protocol=protocol)
        if not IS_CLUSTER or redis.VERSION >= (6, 2):  # earlier cluster clients lack MULTI
            redis_py_transactions(r)
        with r.lock("lock", timeout=600) as lock:
            assert not Client.from_url(URLS[2]).lock("lock").acquire(blocking=False)
            assert lock.extend(600) and r.ttl("lock") > 601
            assert lock.reacquire() and r.ttl("lock") <= 601
        assert not r.exists("lock")


def django_caches(backend="django.core.cache.backends.redis.RedisCache"):
    from django.conf import settings
    from django.core.cache import caches

    settings.configure(CACHES={name: {"BACKEND": backend, "LOCATION": url}
                               for name, url in zip(("default", "other"), URLS)})
    cache, other = caches["default"], caches["other"]
    cache.set_many({f"k{i}": i for i in range(1000)})
    assert other.incr("k1", 4) == 5 and cache.decr("k1") == 4 and not other.add("k1", 0)
    assert len(other.get_many(f"k{i}" for i in range(1100))) == 1000
    return cache, other


def django_cluster_cache():
    """Django has no cluster backend, so applications replace the client of the ordinary one."""
    from django.core.cache.backends.redis import RedisCache

    cache, other = (RedisCache(url, {}) for url in URLS[:2])
    for backend, url in (cache, URLS[0]), (other, URLS[1]):
        backend._cache.get_client = lambda *_, client=Client.from_url(url), **__: client
    for i in range(100):
        cache.set(f"k{i}", i)
    assert other.incr("k1", 4) == 5 and cache.decr("k1") == 4 and not other.add("k1", 0)
    cache.delete_many(["k0", "k1", "k2"])
    assert sum(other.has_key(f"k{i}") for i in range(100)) == 97
    assert cache.clear() and not any(other.has_key(f"k{i}") for i in range(100))


def django_redis():
    cache, other = django_caches("django_redis.cache.RedisCache")
    assert cache.incr("new", ignore_key_check=True) == 1 and other.ttl("k1") > 0
    with cache.lock("lock", timeout=600):
        assert not other.lock("lock").acquire(blocking=False)
    assert cache.delete_pattern("k*") == 1000 and other.keys("*") == ["new"]


def rate_limit(strategy):
    import limits

    urls = [url.replace("redis:", "redis+cluster:") for url in URLS] if IS_CLUSTER else URLS
    limiters = [limits.strategies.STRATEGIES[strategy](limits.storage.storage_from_string(url))
                for url in urls]
    limit = limits.parse("4/day")
    assert [limiter.hit(limit, "user") for limiter in 2 * limiters] == [True] * 4 + [False] * 2
    stats = limiters[0].get_window_stats(limit, "user")
    assert stats.remaining == 0 and stats.reset_time > time.time()
    assert limiters[1].storage.reset() > 0 and limiters[2].hit(limit, "user")


def rq_queue():
    import rq

    queue = rq.Queue(connection=redis.Redis.from_url(URLS[0]))
    assert [queue.enqueue(len, "abc").id] == queue.job_ids


def celery_broker():
    import celery

    celery.Celery(broker=URLS[0]).send_task("add", (1, 2))
    assert redis.Redis.from_url(URLS[1]).llen("celery") == 1


def celery_results():
    import celery

    caller, worker = (celery.Celery(broker="memory://", backend=url) for url in URLS[:2])
    result = caller.send_task("add", (1, 2))
    assert not result.ready()
    worker.backend.mark_as_done(result.id, 3)
    assert result.get(timeout=60) == 3


CASES = {
    "redis-py": ("redis", redis_py),
    "Django cache": ("django", django_cluster_cache if IS_CLUSTER else django_caches),
    "django-redis": ("django-redis", django_redis),
    "limits, fixed window": ("limits", lambda: rate_limit("fixed-window")),
    "limits, sliding window counter": ("limits", lambda: rate_limit("sliding-window-counter")),
    "limits, moving window": ("limits", lambda: rate_limit("moving-window")),
    "RQ": ("rq", rq_queue),
    "Celery broker": ("celery", celery_broker),
    "Celery result backend": ("celery", celery_results),
}

package, case = CASES[sys.argv[1]]
print(importlib.metadata.version(package), flush=True)
case()
