# SPDX-License-Identifier: Apache-2.0
"""A closed loop of writes through libcairn, for values of any size. It counts the writes of each
second, and can read the values back."""
import ctypes
import os
import time
from ctypes import byref, c_void_p

from harness.lab import Failed, expect
from harness.libcairn import (BEGIN_AT, EVICTED, GET, OK, PUT, SPREAD, UNKNOWN, Bytes, Key, Op,
                              Outcome, connect, endpoints_of, library)

IN_FLIGHT_MAX = 4096
ROOMS = 4  # reads at once
TAKEN = 256  # results at once

PLACES = 1 << 20  # a value is a piece of noise; where it begins in there is all to remember of it
STEP = 611953  # odd, so each place comes once in so many writes
TURN = 0.1  # seconds to wait for an answer before the clock is looked at
PAUSE = 0.01  # after a refusal


class Load:
    """Keys are numbers. Of each only one write is under way at a time, so the last one counts."""

    def __init__(self, lab, value_bytes, noise):
        self.lib = library(os.path.dirname(lab.bin))
        self.servers = len(lab.description()["gateway"])
        self.handle = connect(self.lib, endpoints_of(lab), timeout_ns=60 * 10**9,
                              operations_max=IN_FLIGHT_MAX)
        self.value_bytes, self.in_flight = value_bytes, 64
        self.noise = noise  # PLACES + value_bytes bytes
        self.noise_at = ctypes.cast(noise, c_void_p).value
        self.place = 0
        self.written = {}  # key -> place of its value
        self.unsure = set()  # keys of which a write may still take effect
        self.busy = set()
        self.results = (Outcome * TAKEN)()
        self.refused = {}  # status -> how many

    def close(self):
        self.lib.cairn_close(self.handle)

    def put(self, key):
        text = b"key%d" % key
        self.place = (self.place + STEP) % PLACES
        op = Op(PUT, SPREAD, Key(text, len(text)),
                Bytes(self.noise_at + self.place, self.value_bytes), tag=key * PLACES + self.place)
        status = self.lib.cairn_submit(self.handle, byref(op))
        expect(status == OK, f"cairn_submit: {status}")
        self.busy.add(key)

    def take(self, again):
        """Results that are there: how many writes were done. What was refused goes to `again`."""
        done, count = 0, TAKEN
        while count == TAKEN:
            count = self.lib.cairn_poll(self.handle, self.results, TAKEN)
            for result in self.results[:count]:
                key, place = divmod(result.tag, PLACES)
                self.busy.discard(key)
                if result.status == OK:
                    self.written[key] = place
                    done += 1
                    continue
                self.refused[result.status] = self.refused.get(result.status, 0) + 1
                if result.status in (UNKNOWN, EVICTED):
                    self.unsure.add(key)
                again.append(key)
        return done

    def write(self, keys, enough=lambda: False, patience=15):
        """Writes these keys, in_flight at a time, until there is none left or enough(), which is
        asked each second. Returns how many were done in each whole second; Failed when none is for
        so long. Only time in which this program ran counts for that."""
        begin = now = time.monotonic()
        counts, again, silent, held, going = [0], [], 0.0, 0.0, True
        while going or self.busy or again:
            while len(self.busy) < self.in_flight and now >= held:
                key = again.pop() if again else next(keys, None) if going else None
                if key is None:
                    going = False
                    break
                self.put(key)
            if self.busy:
                self.lib.cairn_wait(self.handle, int(TURN * 1e9))
            else:
                time.sleep(PAUSE)
            refused, before = len(again), now
            done = self.take(again)
            now = time.monotonic()
            if len(again) > refused:
                held = now + PAUSE
            silent = 0 if done else silent + min(now - before, 2 * TURN)
            if silent > patience:
                raise Failed(f"no write was done for {patience} s, after {sum(counts)}; "
                             f"{len(self.busy)} under way, refused: {self.refusals()}")
            while now - begin >= len(counts):
                counts.append(0)
                if going and enough():
                    going = False
                    again.clear()
            counts[-1] += done
        return counts[:-1]

    def refusals(self):
        return {self.lib.cairn_status_name(status).decode(): count
                for status, count in self.refused.items()}

    def check(self, keys):
        """Reads these keys back, of all nodes in turn."""
        rooms = [ctypes.create_string_buffer(self.value_bytes) for _ in range(ROOMS)]
        for first in range(0, len(keys), len(rooms)):
            asked = keys[first:first + len(rooms)]
            for i, key in enumerate(asked):
                text = b"key%d" % key
                op = Op(GET, BEGIN_AT | (first + i) % self.servers,
                        Key(text, len(text)), tag=i)
                self.lib.cairn_submit_read(self.handle, byref(op), rooms[i], self.value_bytes)
            left = len(asked)
            while left:
                self.lib.cairn_wait(self.handle, 2**64 - 1)
                count = self.lib.cairn_poll(self.handle, self.results, TAKEN)
                left -= count
                for result in self.results[:count]:
                    self.compare(asked[result.tag], result, rooms[result.tag])

    def compare(self, key, result, room):
        status = self.lib.cairn_status_name(result.status).decode()
        expect(result.status == OK, f"key{key} was written; to read it: {status}")
        place = self.written[key]
        wanted = self.noise[place:place + self.value_bytes]
        expect(key in self.unsure or
               (result.value_bytes == self.value_bytes and room.raw == wanted),
               f"key{key} has another value than was written last: {result.value_bytes} bytes")
