#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""celery_control.py BUILD_DIR [OUTAGES]: the control for Celery's allowance in queues.py.

The same application runs on a plain Redis that never fails. A proxy closes its connections and
refuses new ones for a second, as a takeover does. Celery must lose jobs if that happens during a
pop, or the allowance is unjustified. It must never lose more than the allowance.
"""
import contextlib
import select
import socket
import sys
import threading
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import reference
from queues import Application, await_all, await_backlog, await_progress, example, install
from rig import Client, Lab, expect, labs, note

OUTAGE_S = 1
POPPED = b"*2\r\n$6\r\ncelery\r\n"  # the start of a reply to BRPOP that contains a job
BEFORE_REPLY, AFTER_REPLY, ANY_TIME = "before a pop's reply", "after a pop's reply", "at any time"


class Network:
    """A TCP proxy. Setting `moment` schedules one outage, and is undone when the outage ends."""

    def __init__(self, server):
        self.server, self.moment, self.is_open = server, None, True
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.peers, self.outage_end = {}, None
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def connect(self):
        """Returns a connection that bypasses the proxy."""
        return Client(self.server)

    def accept(self):
        front = self.listener.accept()[0]
        if self.outage_end:
            front.close()
        else:
            back = socket.create_connection(self.server.split(":"))
            self.peers.update({front: back, back: front})

    def forward(self, source):
        """Returns whether the scheduled moment has come."""
        with contextlib.suppress(ConnectionError):
            if data := source.recv(65536):
                is_job = data.startswith(POPPED)
                if not (is_job and self.moment == BEFORE_REPLY):
                    self.peers[source].sendall(data)
                return is_job and self.moment is not None
        for end in source, self.peers[source]:
            del self.peers[end]
            end.close()
        return False

    def disconnect_all(self):
        while self.peers:
            self.peers.popitem()[0].close()

    def run(self):
        while self.is_open:
            ready = select.select([self.listener, *self.peers], [], [], 0.02)[0]
            if self.outage_end:
                if time.monotonic() > self.outage_end:
                    self.outage_end = self.moment = None
            elif self.moment == ANY_TIME or any(self.forward(s) for s in ready if s in self.peers):
                self.disconnect_all()
                self.outage_end = time.monotonic() + OUTAGE_S
            if self.listener in ready:
                self.accept()

    def close(self):
        self.is_open = False
        self.thread.join()
        self.disconnect_all()
        self.listener.close()


def measure(build, moment, outages):
    """Returns the number of lost jobs, and how many queues.py would allow."""
    known, env = install(build)
    with Lab(build) as lab, \
            reference.redis(lab.tmp, "user shop on >PASSWORD ~* &* +@all") as server, \
            contextlib.closing(Network(server)) as network:
        settings = example("redis-job-queues.md", "Celery", {"6379": str(network.port)})
        settings += f'broker_url = "redis://shop:PASSWORD@127.0.0.1:{network.port}"\n'
        with Application(lab, "Celery", known["Celery"], env, settings) as celery:
            await_progress([celery])
            for _ in range(outages):
                await_backlog(network, [celery])
                network.moment = moment
                await_all([celery], lambda _: not network.moment, "the outage starts and ends")
                await_progress([celery])
            celery.is_producing = False
            await_all([celery], lambda _: not celery.thread.is_alive(), "the producer stops")
            note(f"{outages} outages {moment}:")
            return celery.report(network)


def test(build, args):
    for moment in BEFORE_REPLY, AFTER_REPLY, ANY_TIME:
        lost, allowed = measure(build, moment, int(args[0]) if args else 5)
        expect(lost <= allowed, f"Celery lost more jobs than allowed in outages {moment}")
        expect(lost or moment == ANY_TIME, f"Celery lost no job in outages {moment}")


labs.main(test)
