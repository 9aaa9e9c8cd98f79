# SPDX-License-Identifier: Apache-2.0
"""green_cases.py gevent|eventlet all|threads|late: the blocking client under green threads.

`threads` leaves the select module unpatched, and `late` patches after the client has been used."""
import os
import signal
import sys
import threading
import time

import cairn

LIBRARY, MODE = sys.argv[1:]
KEY, WAIT = f"{LIBRARY}/{MODE}", 60


def patch():
    if LIBRARY == "gevent":
        from gevent import monkey
        monkey.patch_all(select=MODE != "threads")
    else:
        import eventlet
        eventlet.monkey_patch(**({"thread": True, "time": True} if MODE == "threads" else {}))


def in_background(function):
    results = []
    thread = threading.Thread(target=lambda: results.append(function()))
    thread.start()
    return lambda: (thread.join(), results[0])[1]


def add():
    with client.lock(KEY, ttl=1000):
        client.put(KEY, str(int(client.get(KEY)) + 1))


def next_event():
    try:
        return watch.next(WAIT)
    except cairn.ClosedError as error:
        return error


signal.alarm(2 * WAIT)
if MODE != "late":
    patch()
client = cairn.Client(timeout=WAIT)
client.put(KEY, "0")
if MODE == "late":
    patch()
for result in [in_background(add) for _ in range(8)]:
    result()
assert client.get(KEY) == b"8", "green threads exclude each other"

# The child inherits the delivering thread, and one that waits for the parent's event.
watch = client.watch(KEY + "/watched")
watch.next(WAIT)
event = in_background(next_event)
time.sleep(0)
with client.lock(KEY, ttl=1000) as lock:
    child = os.fork()
    for number in range(200):
        assert client.incr(f"{KEY}/{child == 0}") == number + 1
    if child == 0:
        assert not lock.held
        client.close()
        os._exit(0)
    assert os.waitpid(child, 0)[1] == 0 and lock.held
client.put(KEY + "/watched", "v")
assert event().value == b"v"
client.close()
