# SPDX-License-Identifier: Apache-2.0
"""with_redis_py.py ADDRESS:PORT: redis-py with its defaults. When it has printed "kill", it waits
for a line: by then its node has died, and is back. For Debian's Python."""
import sys

import redis


def double(pipe):
    value = int(pipe.get("py:n"))
    pipe.multi()
    pipe.set("py:n", 2 * value)


r = redis.Redis.from_url(f"redis://{sys.argv[1]}")
assert r.set("py:k", b"\0\xff", ex=600) and r.get("py:k") == b"\0\xff" and r.ttl("py:k") > 0
for whole in True, False:
    pipe = r.pipeline(transaction=whole).delete("py:n")
    for _ in range(50):
        pipe.incr("py:n")
    assert pipe.mset({"py:a": 1, "py:b": 2}).mget("py:a", "py:b").execute()[1:] == [
        *range(1, 51), True, [b"1", b"2"]]
assert r.transaction(double, "py:n") == [True] and r.get("py:n") == b"100"
assert sorted(r.scan_iter("py:?")) == [b"py:a", b"py:b", b"py:k", b"py:n"]
assert r.command()["mset"]["step_count"] == 2 and r.info()["loading"] == 0

lock = r.lock("py:lock", timeout=600)
assert lock.acquire() and not r.lock("py:lock").acquire(blocking=False)
assert lock.extend(100) and r.ttl("py:lock") > 600 and lock.reacquire() and r.ttl("py:lock") <= 601
print("kill", flush=True)
sys.stdin.readline()
assert r.get("py:n") == b"100" and lock.owned()
lock.release()
assert not r.exists("py:lock")
