#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""large_transactions.py BUILD_DIR [FAULTS [SEED]]: transactions of 20,000 keys at three gateways,
while gateways and nodes crash. Each one writes all keys or reads all keys, so together they act as
one register, whose history must be strictly serializable. Before that, the test tries the limits.
"""
import collections
import itertools
import math
import random
import sys
import threading
import time
import traceback
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import gateway_faults, lab as labs
from harness.lab import expect, note, until
from harness.resp import Client, Error, Lab
from linearizable import Op, is_linearizable

KEYS = [b"price:%d" % i for i in range(20_000)]
KEYS_MAX, QUERY_BYTES = 100_000, 16 << 20
FAULTS = "redis", "node", "dataplane", "redis", "all", "stopped", "cut", "redis", "node"
AIM_SECS = 0.25  # a fault follows the start of a write within this time


def execute(client, commands):
    return client.many([("MULTI",), *commands, ("EXEC",)])[-1]


def mset(client, keys, value):
    return client("MSET", *(word for key in keys for word in (key, value)))


def check_limits(client):
    keys = [b"k%d" % i for i in range(KEYS_MAX + 1)]
    expect(execute(client, [("SET", key, 1) for key in keys[1:]]) == ["OK"] * KEYS_MAX, "EXEC")
    for refusal in mset(client, keys, 2), client("DEL", *keys), execute(
            client, [("INCR", key) for key in keys]):
        expect(isinstance(refusal, Error) and f"{KEYS_MAX} keys" in refusal, f"{refusal!r:.200}")
    expect(client("MGET", *keys[:-1]) == [None] + [b"1"] * (KEYS_MAX - 1), "a refusal has written")
    client.says(KEYS_MAX, "DEL", *keys[1:])
    for count in 16, 20_000:
        value = b"v" * (QUERY_BYTES // count - 100)
        reply = execute(client, [("SET", key, value) for key in keys[:count]])
        expect(reply == ["OK"] * count, f"{count} values in query_bytes: {reply!r:.200}")
        expect(client("MGET", *keys[:count]) == [value] * count, f"{count} values differ")
        client.says(count, "DEL", *keys[:count])


class Load:
    def __init__(self, addresses, seed):
        self.history, self.marks = [], itertools.count(1)
        self.outcomes, self.successes = collections.Counter(), collections.Counter()
        self.stopping, self.failures = False, []
        self.writing = [threading.Event() for _ in addresses]
        self.threads = [
            threading.Thread(target=self.run, daemon=True,
                             args=(node, address, action, random.Random(100 * seed + 2 * node + i)))
            for node, address in enumerate(addresses)
            for i, action in enumerate((self.write, self.read))]
        for thread in self.threads:
            thread.start()

    def record(self, words, request):
        """`request` returns the results for all keys, which must be equal, or an error."""
        start, reply = time.monotonic(), Error("UNKNOWN")
        try:
            reply = request()
        finally:
            outcome = reply.split()[0] if isinstance(reply, Error) else "OK"
            self.outcomes[outcome] += 1
            if outcome == "UNKNOWN" and words != ("get",):
                self.history.append(Op(start, math.inf, words, None))
        if outcome != "OK":
            expect(outcome in ("UNKNOWN", *gateway_faults.UNCHANGED), f"unexpected error: {reply}")
            return
        expect(len(set(reply)) == 1, f"{words} saw a part of a transaction: "
               f"{collections.Counter(reply)}")
        self.history.append(Op(start, time.monotonic(), words, reply[0]))
        self.successes["read" if words == ("get",) else "write"] += 1

    def write(self, node, client, rng):
        def as_list(reply):
            return reply if isinstance(reply, Error) else [reply]

        mark = b"%d" % next(self.marks)
        self.writing[node].set()
        self.record(*rng.choice([
            (("set", mark), lambda: as_list(mset(client, KEYS, mark))),
            (("set", mark), lambda: execute(client, [("SET", key, mark) for key in KEYS])),
            (("getset", mark), lambda: execute(client, [("GETSET", key, mark) for key in KEYS]))]))

    def read(self, _, client, rng):
        sample = rng.sample(KEYS, 5)
        self.record(("get",), rng.choice([
            lambda: client("MGET", *KEYS),
            lambda: execute(client, [("GET", key) for key in KEYS]),
            lambda: client("MGET", KEYS[0], *sample, KEYS[-1]),
            lambda: (lambda reply: reply if isinstance(reply, Error) else [reply])(
                client("GET", sample[0]))]))

    def run(self, node, address, action, rng):
        while not self.stopping and not self.failures:
            try:
                with Client(address, timeout=150) as client:
                    while not self.stopping:
                        time.sleep(rng.random() * (1.5 if action == self.write else 0.5))
                        action(node, client, rng)
            except (ConnectionError, EOFError):
                time.sleep(0.05)
            except Exception:
                self.failures.append(traceback.format_exc())

    def goes_on(self, what):
        for kind, before in [(kind, self.successes[kind]) for kind in ("write", "read")]:
            until(lambda: self.failures or self.successes[kind] >= before + 2, 120,
                  f"a {kind} succeeds {what}")
        expect(not self.failures, f"{what}: {''.join(self.failures[:1])}")

    def aim_at(self, node, rng):
        self.writing[node].clear()
        expect(self.writing[node].wait(120), f"no write starts at node {node}")
        time.sleep(rng.random() * AIM_SECS)

    def check(self, addresses):
        self.stopping = True
        for thread in self.threads:
            thread.join()
        expect(not self.failures, "".join(self.failures[:1]))
        for address in addresses:
            with Client(address) as client:
                self.record(("get",), lambda: client("MGET", *KEYS))
        expect(is_linearizable(self.history), "the history is not strictly serializable:\n" +
               "\n".join(map(repr, sorted(self.history, key=lambda op: op.start))))


def test(build, args):
    count, seed = int(args[0]) if args else len(FAULTS), int(args[1]) if args[1:] else 1
    rng = random.Random(seed)
    with Lab(build) as lab:
        lab.up("--shards", 2, "--wal-bytes", "1GiB", "--value-bytes", "256MiB")
        addresses = [lab.redis(node) for node in range(3)]
        for node in range(3):
            lab.await_gateway(node)
        with Client(addresses[0]) as client:
            check_limits(client)
        load = Load(addresses, seed)
        load.goes_on("before any fault")
        for fault in itertools.islice(itertools.cycle(FAULTS), count):
            node = rng.randrange(3)
            load.aim_at(node, rng)
            start = time.monotonic()
            gateway_faults.inject(lab, load, fault, node)
            note(f"{fault}: {time.monotonic() - start:.1f} s, {dict(load.outcomes)}")
        load.check(addresses)
        note(f"{count} faults, no violation in {dict(load.successes)}")


if __name__ == "__main__":
    labs.main(test)
