#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""histories.py BUILD_DIR [FAULTS [SEED]]: clients that never send anything again, at all gateways,
while nodes and gateways are killed, stopped and cut off. Each key's history must be linearizable. A
reply that says "nothing was changed" counts as just that."""
import collections
import itertools
import math
import random
import sys
import threading
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import gateway_faults, lab as labs
from harness.lab import expect, note, until
from harness.resp import Client, Error, Lab, encode
from linearizable import Op, is_linearizable

CLIENTS = 6
OPS_OF_A_KEY = 40  # then the next key is used: the search is for short histories


class Load:
    def __init__(self, places, seed):
        self.places, self.seed, self.stops = places, seed, False
        self.numbers = {kind: itertools.count() for kind in ("text", "count", "timed")}
        self.marks, self.history = itertools.count(), collections.defaultdict(list)
        self.outcomes, self.wrong = collections.Counter(), []
        self.threads = [threading.Thread(target=self.run, args=(i,), daemon=True)
                        for i in range(CLIENTS)]
        for thread in self.threads:
            thread.start()

    def draw(self, rng):
        kind, mark = rng.choice(list(self.numbers)), b"%d," % next(self.marks)
        key = f"{kind}:{next(self.numbers[kind]) // OPS_OF_A_KEY}"
        lasts = "px", rng.randint(1, 20)
        values = [op.reply for op in self.history[key] if op.words == ("get",) and op.reply]
        return key, rng.choice({
            "text": [("set", mark), ("set", mark * 200), ("getset", mark), ("append", mark),
                     ("set", mark, "nx"), ("set", mark, "ifeq", values[-1] if values else b""),
                     ("del",), ("get",), ("get",)],
            "count": [("incr",), ("incr",), ("incr twice",), ("get",)],
            "timed": [("set", mark, *lasts), ("set", mark, *lasts, "nx"), *[("get",)] * 5]}[kind])

    def note(self, key, words, start, reply):
        """reply: an Error also if there is none."""
        kind = reply.split()[0] if isinstance(reply, Error) else "OK"
        self.outcomes[kind] += 1
        if kind == "OK":
            self.history[key].append(Op(start, time.monotonic(), words, reply))
        elif kind in ("UNKNOWN", "BROKEN") and words != ("get",):
            self.history[key].append(Op(start, math.inf, words, None))
        elif kind not in (*gateway_faults.UNCHANGED, "BROKEN"):
            self.wrong.append((key, words, reply))

    def ask(self, client, batch):
        """All at once. Those that get no reply stay in the batch."""
        start = time.monotonic()
        try:
            client.socket.sendall(b"".join(
                encode("multi") + encode("incr", key) * 2 + encode("exec")
                if words == ("incr twice",) else encode(words[0], key, *words[1:])
                for key, words in batch))
            while batch:
                replies = [client.read() for _ in range(4 if batch[0][1][0] == "incr twice" else 1)]
                self.note(*batch.pop(0), start, replies[-1])
        finally:
            for key, words in batch:
                self.note(key, words, start, Error("BROKEN"))

    def run(self, number):
        rng = random.Random(self.seed * 100 + number)
        while not self.stops:
            try:
                with Client(self.places[number % len(self.places)]) as client:
                    while not self.stops:
                        self.ask(client, [self.draw(rng) for _ in range(rng.choice([1, 1, 3]))])
                        time.sleep(0.002)
            except (OSError, EOFError):
                time.sleep(0.05)

    def goes_on(self, what):
        wanted = self.outcomes["OK"] + 500
        until(lambda: self.outcomes["OK"] >= wanted, 120, f"clients are served {what}")

    def check(self, place, database=0):
        """Stops the clients, reads every key at `place` and checks the histories."""
        self.stops = True
        for thread in self.threads:
            thread.join()
        with Client(place) as client:
            client.says("OK", "select", database)
            for key in list(self.history):
                self.ask(client, [(key, ("get",))])
        expect(not self.wrong, f"replies that nobody expects: {self.wrong[:5]}")
        for key, ops in self.history.items():
            expect(is_linearizable(ops), f"{key} is not linearizable:\n" +
                   "\n".join(f"{op!r:.200}" for op in sorted(ops, key=lambda op: op.start)))


def test(build, args):
    count = int(args[0]) if args else len(gateway_faults.KINDS)
    seed = int(args[1]) if args[1:] else 1
    rng = random.Random(seed)
    with Lab(build) as lab:
        lab.up("--shards", "2", "--wal-bytes", "64MiB")
        load = Load([lab.redis(node) for node in range(3)], seed)
        for fault in itertools.islice(itertools.cycle(gateway_faults.KINDS), count):
            gateway_faults.inject(lab, load, fault, rng.randrange(3))
        load.check(lab.redis(0))
        note(f"{count} faults, {len(load.history)} keys, all linearizable: {dict(load.outcomes)}")


if __name__ == "__main__":
    labs.main(test)
