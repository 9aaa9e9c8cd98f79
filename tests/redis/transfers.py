#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""transfers.py BUILD_DIR [FAULTS [SEED]]: bank transfers by WATCH, MULTI and Lua at three gateways,
while gateways and nodes fail. Every snapshot has the same total, an acknowledged transfer is
applied once and a refused one never, and pipelined writes become visible in order."""
import collections
import itertools
import random
import sys
import threading
import time
import traceback
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import gateway_faults, lab as labs
from harness.lab import expect, note, until
from harness.resp import Client, Error, Lab, answers, encode

ACCOUNTS, BALANCE = [f"account:{i}" for i in range(24)], 1000
STEPS = 8  # writes per pipeline
POLLS_MAX = 10  # snapshots of a pipeline that is about to start
# Successes required during and after each fault: of each kind of request, and of all together.
KIND_PROGRESS, TOTAL_PROGRESS = 2, 300
TRANSFER = """
local from, to, receipt = unpack(#KEYS > 0 and KEYS or {unpack(ARGV, 2)})
redis.call('set', from, redis.call('get', from) - ARGV[1])
redis.call('set', to, redis.call('get', to) + ARGV[1])
return redis.call('incr', receipt)
"""
SNAPSHOT = """
local balances = {}
for i, key in ipairs(KEYS) do balances[i] = redis.call('get', key) end
return balances
"""

Transfer = collections.namedtuple("Transfer", "source target receipt amount")


def outcome_of(reply):
    if not isinstance(reply, Error):
        return "ABORTED" if reply is None else "OK"
    expect(reply.split()[0] in ("UNKNOWN", *gateway_faults.UNCHANGED), f"unexpected error: {reply}")
    return reply.split()[0]


def permits(outcome, applied):
    return applied in {"OK": [1], "UNKNOWN": [0, 1]}.get(outcome, [0])


def is_prefix(values):
    return not any(itertools.dropwhile(bool, values))


def execute(client, commands):
    reply = client.many([("MULTI",), *commands, ("EXEC",)])[-1]
    expect(not isinstance(reply, list) or not any(isinstance(r, Error) for r in reply),
           f"EXEC failed in part: {reply}")
    return reply


def read_all(client, keys):
    def attempt(some):
        reply = client("MGET", *some)
        return outcome_of(reply) == "OK" and reply

    return [value for at in range(0, len(keys), 100)
            for value in until(lambda: attempt(keys[at:at + 100]), 60, "MGET succeeds")]


def by_watch(client, t):
    replies = client.many([("WATCH", t.source, t.target), ("GET", t.source), ("GET", t.target)])
    if any(isinstance(reply, Error) for reply in replies):
        client("UNWATCH")
        return None
    return execute(client, [("SET", t.source, int(replies[1]) - t.amount),
                            ("SET", t.target, int(replies[2]) + t.amount), ("INCR", t.receipt)])


class Bank:
    """Each transfer also increments its own receipt key, which shows how often it was applied."""
    TRANSFERS = {
        "WATCH": by_watch,
        "MULTI": lambda c, t: execute(c, [("DECRBY", t.source, t.amount),
                                          ("INCRBY", t.target, t.amount), ("INCR", t.receipt)]),
        "Lua": lambda c, t: c("EVAL", TRANSFER, 3, *t),
        "Lua, undeclared keys": lambda c, t: c("EVAL", TRANSFER, 0, t.amount, *t[:3]),
    }
    SNAPSHOTS = {
        "MGET snapshot": lambda c: c("MGET", *ACCOUNTS),
        "MULTI snapshot": lambda c: execute(c, [("GET", account) for account in ACCOUNTS]),
        "Lua snapshot": lambda c: c("EVAL", SNAPSHOT, len(ACCOUNTS), *ACCOUNTS),
    }

    def __init__(self):
        self.numbers, self.outcomes = itertools.count(), {}

    def transfer(self, client, rng):
        kind = rng.choice(list(self.TRANSFERS))
        t = Transfer(*rng.sample(ACCOUNTS, 2), f"receipt:{next(self.numbers)}", rng.randint(1, 99))
        self.outcomes[t] = "UNKNOWN"
        self.outcomes[t] = outcome_of(self.TRANSFERS[kind](client, t))
        client("INCRBY", rng.choice(ACCOUNTS), 0)  # a single-key write must not undo a transfer
        return kind, self.outcomes[t]

    def audit(self, client, rng):
        kind = rng.choice(list(self.SNAPSHOTS))
        reply = self.SNAPSHOTS[kind](client)
        if not isinstance(reply, Error):
            expect(sum(map(int, reply)) == len(ACCOUNTS) * BALANCE, f"{kind}: wrong total: {reply}")
        return kind, outcome_of(reply)

    def check(self, client):
        balances = None
        # A transfer with an unknown outcome may still commit between these reads.
        while balances != (balances := read_all(client, ACCOUNTS)):
            receipts = read_all(client, [t.receipt for t in self.outcomes])
        expected = dict.fromkeys(ACCOUNTS, BALANCE)
        for (t, outcome), receipt in zip(self.outcomes.items(), receipts):
            applied = int(receipt or 0)
            expect(permits(outcome, applied),
                   f"{t} ended as {outcome}, but was applied {applied} times")
            expected[t.source] -= applied * t.amount
            expected[t.target] += applied * t.amount
        expect(list(map(int, balances)) == list(expected.values()),
               f"the balances are {balances}, but the receipts yield {expected}")


class Pipelines:
    """Each pipeline creates new keys. Observers read them together, and one by one in reverse."""

    def __init__(self):
        self.numbers, self.latest = itertools.count(), 0
        self.outcomes = []  # by pipeline and key

    @staticmethod
    def keys(number):
        return [f"step:{number}:{step}" for step in range(STEPS)]

    def write(self, client, rng):
        self.latest = number = next(self.numbers)
        keys = self.keys(number)
        self.outcomes.append(outcomes := dict.fromkeys(keys, "UNKNOWN"))
        client.socket.sendall(b"".join(encode(*rng.choice([
            ("SET", key, 1), ("SET", key, "x" * 1500), ("INCR", key), ("APPEND", key, 1),
            ("MSET", key, 1, "shared", number),
            ("EVAL", "return redis.call('incr', KEYS[1])", 1, key)])) for key in keys))
        for key in keys:
            outcomes[key] = outcome_of(client.read())
        return "pipeline", outcomes[keys[-1]]

    def observe(self, client, _):
        keys, later_exists = self.keys(self.latest + 1), False
        for _ in range(POLLS_MAX):
            values = client("MGET", *keys)
            if isinstance(values, Error):
                break
            expect(is_prefix(values), f"a snapshot of {keys} has {list(map(bool, values))}")
            if values[-1]:
                break
        for key in reversed(self.keys(self.latest)):
            reply = client("EXISTS", key)
            expect(reply != 0 or not later_exists, f"a later write is visible before {key}")
            later_exists |= reply == 1
        return "observation", outcome_of(reply)

    def check(self, client):
        for outcomes in self.outcomes:
            exist = [value is not None for value in read_all(client, list(outcomes))]
            expect(is_prefix(exist) and all(map(permits, outcomes.values(), exist)),
                   f"{outcomes} has created {exist}")


class Load:
    KINDS = *Bank.TRANSFERS, *Bank.SNAPSHOTS, "pipeline", "observation"
    PROGRESS = TOTAL_PROGRESS

    def __init__(self, addresses, actions, seed):
        self.stopping, self.failures = False, []
        self.outcomes, self.successes = collections.Counter(), collections.Counter()
        self.threads = [
            threading.Thread(target=self.run, args=(*pair, random.Random(100 * seed + i)),
                             daemon=True)
            for i, pair in enumerate(itertools.product(addresses, actions))]
        for thread in self.threads:
            thread.start()

    def run(self, address, action, rng):
        while not self.stopping and not self.failures:
            try:
                with Client(address, timeout=150) as client:
                    while not self.stopping:
                        kind, outcome = action(client, rng)
                        self.outcomes[outcome] += 1
                        self.successes[kind] += outcome == "OK"
                        time.sleep(rng.random() * 0.02)
            except (ConnectionError, EOFError):
                time.sleep(0.05)
            except Exception:
                self.failures.append(traceback.format_exc())

    def goes_on(self, what):
        total = self.outcomes["OK"] + self.PROGRESS
        for kind, before in [(kind, self.successes[kind]) for kind in self.KINDS]:
            until(lambda: self.failures or self.successes[kind] >= before + KIND_PROGRESS, 120,
                  f"{kind} succeeds {what}")
        until(lambda: self.failures or self.outcomes["OK"] >= total, 120, f"progress {what}")
        expect(not self.failures, f"{what}: {''.join(self.failures[:1])}")

    def stop(self):
        self.stopping = True
        for thread in self.threads:
            thread.join()
        expect(not self.failures, "".join(self.failures[:1]))


def test(build, args):
    kinds = *gateway_faults.KINDS, "redis", "node", "redis", "node"
    count, seed = int(args[0]) if args else len(kinds), int(args[1]) if args[1:] else 1
    bank, pipelines, rng = Bank(), Pipelines(), random.Random(seed)
    with Lab(build) as lab:
        lab.up("--shards", 4, "--wal-bytes", "256MiB")
        lab.configure([2], threads=2)
        for account in ACCOUNTS:
            until(lambda: answers(lab.redis(0), "SETNX", account, BALANCE) in (0, 1), 60, "SETNX")
        actions = bank.transfer, bank.transfer, bank.audit, pipelines.write, pipelines.observe
        load = Load([lab.redis(node) for node in range(3)], actions, seed)
        load.goes_on("before any fault")
        for fault in itertools.islice(itertools.cycle(kinds), count):
            start = time.monotonic()
            gateway_faults.inject(lab, load, fault, rng.randrange(3))
            note(f"{fault}: {time.monotonic() - start:.1f} s, {dict(load.outcomes)}")
        load.stop()
        for node in range(3):
            with Client(lab.redis(node)) as client:
                bank.check(client)
                pipelines.check(client)
        note(f"{count} faults, no violation in {dict(load.successes)}")


if __name__ == "__main__":
    labs.main(test)
