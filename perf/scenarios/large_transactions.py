#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compare a large transaction at the Redis gateway with the same commands as a plain pipeline.

One client of a three-node lab sends each form in turn, and checks the replies. A sample ends with
the last reply, and the next one starts when the cluster has released all locks.

In further rounds, a second client of the same gateway alternates between a GET and a SET of another
key. Its delay is the most CPU time that the gateway has used during one of those requests.
"""
import argparse
import functools
import socket
import statistics
import threading
import time
from typing import NamedTuple

from benchlib import command
from benchlib.rounds import interleave, ratios, spread
from benchlib.servers import DISKS, Lab
from benchlib.workspace import Failed, Workspace, cpu_secs

SETTLE_SECS = 0.1


class Exchange(NamedTuple):
    query: bytes
    reply: bytes


def bulk(word: bytes) -> bytes:
    return b"$%d\r\n%s\r\n" % (len(word), word)


def one(reply: bytes, *words: bytes) -> Exchange:
    return Exchange(b"*%d\r\n" % len(words) + b"".join(map(bulk, words)), reply)


def pipeline(parts: list[Exchange]) -> Exchange:
    return Exchange(b"".join(p.query for p in parts), b"".join(p.reply for p in parts))


def transaction(parts: list[Exchange]) -> Exchange:
    queued = [Exchange(p.query, b"+QUEUED\r\n") for p in parts]
    results = b"*%d\r\n" % len(parts) + pipeline(parts).reply
    return pipeline([one(b"+OK\r\n", b"MULTI"), *queued, one(results, b"EXEC")])


class Client:
    def __init__(self, address: str) -> None:
        host, port = address.split(":")
        self.socket = socket.create_connection((host, int(port)), 120)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def seconds(self, exchange: Exchange) -> float:
        """The gateway buffers the replies, so the query can be sent before they are read."""
        start, at = time.monotonic(), 0
        self.socket.sendall(exchange.query)
        while at < len(exchange.reply):
            data = self.socket.recv(1 << 20)
            if not data or not exchange.reply.startswith(data, at):
                raise Failed(f"the gateway replied {data[-200:]!r}")
            at += len(data)
        return time.monotonic() - start


class Job(NamedTuple):
    title: str
    before: Exchange  # restores the keys
    plain: Exchange
    atomic: Exchange


def jobs(count: int, value_bytes: int) -> list[Job]:
    keys, value = [b"key:%07d" % i for i in range(count)], b"v" * value_bytes
    sets = [one(b"+OK\r\n", b"SET", key, value) for key in keys]
    gets = [one(bulk(value), b"GET", key) for key in keys]
    deletes = [one(b":1\r\n", b"DEL", key) for key in keys]
    mset = one(b"+OK\r\n", b"MSET", *(word for key in keys for word in (key, value)))
    mget = one(b"*%d\r\n" % count + pipeline(gets).reply, b"MGET", *keys)
    fill = pipeline(sets)
    return [Job("EXEC of SETs", fill, fill, transaction(sets)),
            Job("MSET", fill, fill, mset),
            Job("EXEC of GETs", fill, pipeline(gets), transaction(gets)),
            Job("MGET", fill, pipeline(gets), mget),
            Job("DEL", fill, pipeline(deletes), one(b":%d\r\n" % count, b"DEL", *keys))]


def prepare(client: Client, job: Job) -> None:
    client.seconds(job.before)  # also waits for the locks of the previous sample
    time.sleep(SETTLE_SECS)


def sample(client: Client, job: Job, exchange: Exchange) -> float:
    prepare(client, job)
    return client.seconds(exchange)


def delay(lab: Lab, client: Client, job: Job) -> float:
    gateway = [p["PID"] for p in lab.processes if (p["PROGRAM"], p["NODE"]) == ("cairn-redis", 0)]
    other, longest = Client(lab.gateways[0]), 0.0
    requests = one(b"+OK\r\n", b"SET", b"other", b"1"), one(bulk(b"1"), b"GET", b"other")
    sender = threading.Thread(target=client.seconds, args=(job.atomic,))
    prepare(client, job)
    sender.start()
    while sender.is_alive():
        for request in requests:
            start = cpu_secs(gateway)
            other.seconds(request)
            longest = max(longest, cpu_secs(gateway) - start)
    return longest


def measure(lab: Lab, job: Job, args: argparse.Namespace) -> None:
    client = Client(lab.gateways[0])
    plain, atomic = interleave([functools.partial(sample, client, job, form)
                                for form in (job.plain, job.atomic)], args.rounds)
    longest = max(delay(lab, client, job) for _ in range(args.rounds))
    print(f"{job.title}: {1000 * statistics.median(atomic):.1f} ms, pipeline "
          f"{1000 * statistics.median(plain):.1f} ms, ratio {spread(ratios(atomic, plain))}, "
          f"longest delay {1000 * longest:.0f} ms", flush=True)


def main() -> None:
    parser = command.parser(__doc__, 7, 0)
    parser.add_argument("--engine", choices=DISKS, default="hermes")
    parser.add_argument("--keys", type=command.at_least(2), default=20_000, help="default 20000")
    parser.add_argument("--value-bytes", type=command.at_least(1), default=64, help="default 64")
    args = parser.parse_args()
    with Workspace(args.build, args.dir) as work, \
            Lab(work, "--engine", args.engine, "--links", "udp", "--value-bytes", "256MiB",
                "--wal-bytes", "1GiB") as lab:
        lab.await_gateways()
        for job in jobs(args.keys, args.value_bytes):
            measure(lab, job, args)


if __name__ == "__main__":
    command.execute(main)
