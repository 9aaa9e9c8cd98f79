# SPDX-License-Identifier: Apache-2.0
"""An application that connects once, through one node, and outlives all changes to the cluster.
Whenever the cluster accepts writes, each kind of call must work and give the right answer."""
import ctypes
import importlib
import sys

from machines import HOME

PREFIX = "app/"


class Application:
    def __init__(self, endpoint):
        ctypes.CDLL("/srv/bin/libcairn.so")  # the package then finds it by its name
        if "/srv/python" not in sys.path:
            sys.path.append("/srv/python")
        self.cairn = importlib.import_module("cairn")
        self.client = self.cairn.Client(endpoint, credential=str(HOME / "app.key"), timeout=2)

    def close(self):
        self.client.close()

    def attempt(self, kind, name):
        """Returns None if the answer is right. `name` has not been used before."""
        try:
            answer, expected = getattr(self, f"try_{kind}")(PREFIX + name)
        except self.cairn.Error as error:
            return error
        return None if answer == expected else f"the answer is {answer!r} instead of {expected!r}"

    def try_put(self, key):
        self.client.put(key, "1")
        return (self.client.get(key), self.client.delete(key)), (b"1", True)

    def try_range(self, key):
        self.client.put(key + "/", "1")
        found = [entry.value for entry in self.client.range(key + "/")]
        return (found, self.client.count(key + "/")), ([b"1"], 1)

    def try_txn(self, key):
        txn = self.cairn.txn
        self.client.txn([], then=[txn.incr(key, 2), txn.incr(key + "b", 3)])
        return (self.client.get(key), self.client.get(key + "b")), (b"2", b"3")

    def try_lease(self, key):
        lease = self.client.grant_lease(60)
        self.client.put(key, "1", lease=lease)
        self.client.revoke_lease(lease)
        return self.client.get(key), None

    def try_lock(self, key):
        lock = self.client.lock(key)
        is_acquired = lock.acquire(0)
        if is_acquired:
            lock.release()
        return is_acquired, True

    def try_watch(self, key):
        self.client.put(key, "1")
        with self.client.watch(key) as watch:
            event = watch.next(2)
            if event is None or event.type.name == "STALLED":
                raise self.cairn.Error("the watch has no event")
            return event.value, b"1"


KINDS = [name.removeprefix("try_") for name in dir(Application) if name.startswith("try_")]
