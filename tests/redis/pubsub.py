#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""pubsub.py BUILD_DIR [PART...]: subscribers receive every message during failover, with a full
watch table and in an upgrade. The part `measure` runs on request: it prints load and latency."""
import itertools
import os
import signal
import statistics
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import fetched, lab as labs
from harness.lab import expect, note, until
from harness.resp import Client, Error, Lab
from harness.upgrade import release

POLLING_READS_MIN = 30  # per second and gateway; a polling thread makes about 100
WATCHES_MAX = 64  # of a worker with the smallest store
NUMBERS = itertools.count()


class Subscriber(Client):
    def __init__(self, lab, node):
        super().__init__(lab.redis(node))
        self.says([b"subscribe", b"news", 1], "SUBSCRIBE", "news")


def publish(lab, nodes, subscribers):
    """All subscribers receive the same messages, including each acknowledged one, in order."""
    acknowledged = []

    def attempt(client):
        message = b"%d" % next(NUMBERS)
        return not isinstance(client("PUBLISH", "news", message), Error) and message

    for node in nodes:
        with Client(lab.redis(node)) as client:
            acknowledged += [until(lambda: attempt(client), 60, "PUBLISH") for _ in range(20)]
    received = [list(iter(lambda: s.read()[2], acknowledged[-1])) for s in subscribers]
    expect(all(r == received[0] for r in received), f"the subscribers differ: {received}")
    expect([m for m in received[0] if m in acknowledged] == acknowledged[:-1],
           f"published {acknowledged}, received {received[0]}")


def reads_per_second(lab, node):
    with Client(lab.operator(node)) as client:
        before, start = int(client.info()["store_reads"]), time.monotonic()
        time.sleep(0.5)
        return (int(client.info()["store_reads"]) - before) / (time.monotonic() - start)


def await_watching(lab, nodes):
    for node in nodes:
        until(lambda: reads_per_second(lab, node) < POLLING_READS_MIN, 60,
              f"gateway {node} does not poll")


def metric(lab, node, name):
    lines = lab.ctl("metrics", *lab.socket(node), code=0).out.splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith(name))


def failover(build):
    with Lab(build) as lab:
        lab.up_patient("--secure", "--wal-bytes", "64MiB", threads=2, open="true")
        subscribers = [Subscriber(lab, node) for node in range(3) for _ in range(2)]
        until(lambda: sum(metric(lab, n, "cairn_watchers") for n in range(3)) == 6, 60,
              "every thread has a watch")
        for node in range(3):
            await_watching(lab, range(3))
            if node == 0:
                lab.ctl("lab", "partition", "0|1,2", code=0)
            else:
                lab.ctl("lab", "kill", node, "--only", "dataplane", code=0)
            publish(lab, [(node + 1) % 3, node], subscribers)
            await_watching(lab, [node])
            lab.ctl("lab", "partition", "off", code=0)
            lab.serving(120)
            publish(lab, range(3), subscribers)
        for subscriber in subscribers:
            subscriber.close()
        until(lambda: not any(metric(lab, n, "cairn_watchers") for n in range(3)), 60,
              "the watches end")


def capacity(build):
    """In a full table, the gateway's watches displace those of larger clients."""
    with Lab(build) as lab:
        lab.up_patient("--nodes", 1, "--shards", 16, "--keys", 1024, threads=2)
        others = [lab.spawn("kv", "watch", "--prefix", f"other{i}", stdout=subprocess.DEVNULL)
                  for i in range(WATCHES_MAX // 16)]
        until(lambda: metric(lab, 0, "cairn_watchers") == len(others), 60, "the watches start")
        subscribers = [Subscriber(lab, 0) for _ in range(2)]
        until(lambda: metric(lab, 0, "cairn_watch_refusals_total"), 60, "the table is full")
        await_watching(lab, [0])
        publish(lab, [0], subscribers)
        for other in others:
            other.kill()
        await_watching(lab, [0])
        publish(lab, [0], subscribers)


def upgrade(build):
    old = release.build(release.releases()[-1][0], build)
    if not os.path.exists(os.path.join(old, "mgmt", "cairn-redis")):
        fetched.run(["ninja", "mgmt/cairn-redis"], old)
    with Lab(old) as lab:
        lab.up_patient("--wal-bytes", "64MiB")
        lab.ctl_path = os.path.join(os.path.abspath(build), "mgmt", "cairnctl")
        subscribers = [Subscriber(lab, node) for node in range(3)]
        for node in range(3):
            subscribers[node].close()
            pid = lab.pid("cairnd", node)
            os.kill(pid, signal.SIGTERM)
            until(lambda: pid not in lab.processes(), 90, f"node {node} stops")
            lab.ctl("lab", "start", node, code=0)
            lab.serving(120)
            lab.await_gateway(node)
            subscribers[node] = Subscriber(lab, node)
            await_watching(lab, range(node + 1))
            publish(lab, range(3), subscribers)


def measure(build):
    def latency_ms(pause):
        time.sleep(pause)
        start = time.monotonic()
        publisher.send("PUBLISH", "news", "x")
        subscriber.read()
        elapsed = time.monotonic() - start
        publisher.read()
        return 1000 * elapsed

    def requests():
        with Client(lab.operator(1)) as client:
            info = client.info()
        return (int(info["store_reads"]) + int(info["store_writes"]) +
                sum(metric(lab, node, "cairn_watch_polls_total") for node in range(3)))

    with Lab(build) as lab:
        lab.up("--wal-bytes", "64MiB")
        publisher, subscriber = Client(lab.redis(0)), Subscriber(lab, 1)
        time.sleep(1)
        before = requests()
        time.sleep(5)
        note(f"idle: {(requests() - before) / 5:.0f} reads, writes and watch requests per second")
        for pause, count in (0.01, 200), (1.1, 13):
            samples = [latency_ms(pause + 0.01 * i / count) for i in range(count)]
            low, median, high = statistics.quantiles(samples)
            note(f"after {pause} s: median {median:.2f} ms, quartiles {low:.2f} and {high:.2f}")


def test(build, args):
    for part in args or ("failover", "capacity", "upgrade"):
        globals()[part](build)
        note(f"{part}: passed")


labs.main(test)
