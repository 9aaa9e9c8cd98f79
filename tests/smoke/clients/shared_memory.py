#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""libcairn's shared-memory transport in a lab: faulty clients, fork, event loops and fallback."""
import ctypes
import os
import random
import select
import signal
import sys
import traceback
from ctypes import byref, c_uint64
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness import libcairn
from harness.lab import Lab, expect, main, note, until

INCR, BATCH, SECOND = 5, 16, 10**9


def rings(pid="self"):
    """The address ranges of a process's rings, by inode number."""
    with open(f"/proc/{pid}/maps") as maps:
        return {line.split()[4]: [int(end, 16) for end in line.split()[0].split("-")]
                for line in maps if "cairn-rings" in line}


class Client:
    """Increments its own key through node 0, and checks that each increment counts once."""

    def __init__(self, lab, key, **options):
        self.lib = libcairn.library(os.path.dirname(lab.bin))
        self.lib.cairn_counter.restype = ctypes.c_char_p
        self.key, self.sums = key.encode(), []
        self.handle = libcairn.connect(self.lib, libcairn.endpoints_of(lab),
                                       timeout_ns=60 * SECOND, **options)

    def counter(self, wanted):
        value, index = c_uint64(), 0
        while self.lib.cairn_counter(self.handle, index, byref(value)).decode() != wanted:
            index += 1
        return value.value

    def poll(self):
        results = (libcairn.Outcome * (2 * BATCH))()
        for result in results[:self.lib.cairn_poll(self.handle, results, len(results))]:
            expect(result.status == libcairn.OK, f"{self.key}: status {result.status}")
            self.sums.append(result.number)

    def send(self):
        op = libcairn.Op(INCR, libcairn.BEGIN_AT, libcairn.Key(self.key, len(self.key)), delta=1)
        for _ in range(BATCH):
            expect(self.lib.cairn_submit(self.handle, byref(op)) == libcairn.OK, "cairn_submit")
        self.poll()

    def wait(self):
        self.lib.cairn_wait(self.handle, SECOND)

    def finish(self):
        while self.lib.cairn_open(self.handle):
            self.wait()
            self.poll()

    def run(self, batches=10):
        """Returns whether any datagram went through a ring."""
        before = self.counter("shm_datagrams_sent")
        for _ in range(batches):
            self.send()
            self.finish()
        return self.counter("shm_datagrams_sent") > before

    def attach(self):
        until(self.run, 60, f"{self.key} uses shared memory")
        return self

    def close(self):
        self.lib.cairn_close(self.handle)
        expect(sorted(self.sums) == list(range(1, len(self.sums) + 1)),
               f"{self.key}: an increment was lost or repeated")


def in_child(parent, work, status=0):
    """Runs work() in a forked process while the parent's client keeps writing."""
    pid = os.fork()
    if pid == 0:
        try:
            work()
            os._exit(0)
        except BaseException:
            traceback.print_exc()
            os._exit(1)
    while not (ended := os.waitpid(pid, os.WNOHANG))[0]:
        parent.run(1)
    expect(ended[1] == status, f"the child ended with wait status {ended[1]}")


def faulty_clients(lab):
    client = Client(lab, "bystander").attach()
    node = lab.pid("cairn-dataplane", 0)

    def record_rings():
        """Tells this test's rings apart from those of the lab's gateways."""
        with open(lab.path("inodes"), "a") as inodes:
            print(*rings(), file=inodes)

    def inherit(key):
        client.key, client.sums = key.encode(), []
        client.run(1)
        expect(not rings(), "the child still maps its parent's rings")
        client.attach().send()
        record_rings()

    def killed():
        inherit("killed")
        os.kill(os.getpid(), signal.SIGKILL)

    def scribbles(seed):
        inherit(f"scribbles{seed}")
        for start, end in rings().values():
            ctypes.memmove(start, random.Random(seed).randbytes(end - start), end - start)
        client.finish()
        client.run()
        expect(client.counter("shm_links_lost") > 0, "the corrupt rings are still in use")
        client.close()

    for seed in range(3):
        in_child(client, killed, signal.SIGKILL)
        in_child(client, lambda: scribbles(seed))
    expect(client.counter("shm_links_lost") == 0, "the bystander lost its rings")
    record_rings()
    client.close()
    expect(lab.pid("cairn-dataplane", 0) == node, "the dataplane restarted")
    with open(lab.path("inodes")) as inodes:
        ours = set(inodes.read().split())
    until(lambda: ours and ours.isdisjoint(rings(node)), 30, "the node frees the clients' rings")


def event_loop(lab):
    """Retransmissions are off, so that a lost wakeup cannot go unnoticed."""
    client = Client(lab, "loop", retransmit_ns=3600 * SECOND).attach()
    client.wait = lambda: expect(
        select.select([client.lib.cairn_fd(client.handle)], [], [], 30)[0], "no wakeup")
    expect(client.run(200), "the event loop does not use shared memory")
    client.close()


def forced_udp(lab):
    os.environ["CAIRN_TRANSPORT"] = "udp"
    client = Client(lab, "udp")
    del os.environ["CAIRN_TRANSPORT"]
    expect(not client.run(200) and not rings(), "CAIRN_TRANSPORT=udp was ignored")
    client.close()
    result = lab.ctl("kv", "get", "x", env={"CAIRN_TRANSPORT": "tcp"})
    expect(result.code != 0 and "'tcp': expected auto or udp" in result.err, str(result))


def fallback(lab):
    client = Client(lab, "fallback").attach()
    client.send()
    lab.ctl("lab", "fault", "dup=5%", code=0)
    until(lambda: not client.run(), 30, "injected faults return the client to the switch")
    lab.ctl("lab", "fault", "off", code=0)
    node = lab.pid("cairn-dataplane", 0)
    client.attach().send()
    os.kill(node, signal.SIGKILL)
    client.finish()
    lab.serving()
    node = lab.pid("cairn-dataplane", 0)
    until(lambda: client.run() and rings().keys() & rings(node), 60,
          "the client attaches to the restarted node")
    client.close()


def test(build, _):
    os.environ.pop("CAIRN_TRANSPORT", None)
    with Lab(build) as lab:
        lab.up("--shards", 4, "--workers", 2)
        for part in faulty_clients, event_loop, forced_udp, fallback:
            part(lab)
            note(f"{part.__name__}: ok")


if __name__ == "__main__":
    main(test)
