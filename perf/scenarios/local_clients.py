#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compare a client of a lab on this machine with a baseline.

  put   p50 of a lone durable PUT in a three-node mesh / the kernel-UDP baseline
  get   p50 of a lone GET of one key with client and worker polling / Redis on a UNIX socket
  cpu   client CPU time per GET with 64 in flight, shared memory / UDP without GSO
  gso   client CPU time per 800-byte PUT with 64 in flight, UDP with / without GSO
  tmpfs p50 of a lone PUT in a mesh whose logs are on tmpfs / the same with the --baseline build

  shards-put, shards-get
        throughput with 64 in flight on veth, authenticated, four shards / one shard (needs root)
  gateway-get, gateway-pipeline, gateway-mget
        redis-benchmark's throughput over TCP, the gateway of a three-node lab / plain Redis

The speed of a machine and its disk drifts, so the two sides take short turns in alternating order.
The result is the median of the ratios within each pair of turns.
"""
import contextlib
import functools
import os
import signal
from collections.abc import Callable, Iterator

from benchlib import command, network, rounds
from benchlib.servers import Cluster, Lab, Redis, kv_load
from benchlib.workspace import Failed, Workspace, outcome, run

Turn = Callable[[], float]
Sides = Iterator[tuple[Turn, Turn]]

KEY = " key:__rand_int__"
GATEWAY_LOADS = {
    "gateway-get": "-c 64 -n 25000 get" + KEY,
    "gateway-pipeline": "-c 16 -P 64 -n 256000 get" + KEY,
    "gateway-mget": "-c 16 -n 4000 mget" + KEY * 100,
}


def client(lab: Lab, field: str, options: str, transport: str = "auto", gso: str = "off") -> Turn:
    def turn() -> float:
        result = lab.library_loop(f"--servers any {options}", CAIRN_TRANSPORT=transport,
                                  CAIRN_GSO=gso)
        if transport == "auto" and result["sent_shm"] < 0.9 * result["sent"]:
            command.progress("warning: a turn ran partly over UDP")
        return float(result[field])
    return turn


@contextlib.contextmanager
def put(work: Workspace) -> Sides:
    floor = [work.tool("paced_load"), "floor", work.dir, "warmup=0.07", "secs=0.2"]
    options = "--op put --inflight 1 --keys 100 --warmup 100 --requests 600"
    with Lab(work, "--links", "mesh") as lab:
        yield client(lab, "p50_us", options), lambda: outcome(run(*floor)).p50_us


@contextlib.contextmanager
def tmpfs(baseline: str, work: Workspace) -> Sides:
    options = "--op put --inflight 1 --keys 100 --warmup 500 --requests 3000"
    mesh = "--links", "mesh", "--wal-bytes", "64MiB"
    with Workspace(work.build, "/dev/shm") as memory, Lab(memory, *mesh) as ours, \
            Lab(memory, *mesh, build=baseline) as theirs:
        yield client(ours, "p50_us", options), client(theirs, "p50_us", options)


@contextlib.contextmanager
def shards(op: str, work: Workspace) -> Sides:
    if os.geteuid() != 0:
        raise Failed(f"shards-{op} needs veth links; run it as root")
    veth = network.Network("veth")
    with Cluster(work, veth, "hermes", "af_packet", 4) as four, \
            Cluster(work, veth, "hermes", "af_packet", 1) as one:
        yield (lambda: work.rate(four.closed_loop(op, 64, 0.2, 0.3)),
               lambda: work.rate(one.closed_loop(op, 64, 0.2, 0.3)))


@contextlib.contextmanager
def get(work: Workspace) -> Sides:
    socket, cores = work.path("redis.sock"), os.sched_getaffinity(0)
    if len(cores) < 2:
        raise Failed("get needs two cores; select other comparisons with --only")

    def polling() -> float:
        for thread in os.listdir(f"/proc/{node}/task"):
            os.sched_setaffinity(int(thread), {max(cores)})
        os.sched_setaffinity(0, cores - {max(cores)})
        try:
            return client(lab, "p50_us", "--inflight 1 --wait poll --keys 1 --warmup 60k "
                          "--requests 50k")()
        finally:
            os.sched_setaffinity(0, cores)

    def baseline() -> float:
        os.kill(node, signal.SIGSTOP)  # the polling worker must not take a core from Redis
        try:
            return outcome(run(*kv_load(work, "redis", socket, "hot get", 1, 1, 0.02, 0.1))).p50_us
        finally:
            os.kill(node, signal.SIGCONT)

    # `--idle spin` would make the switch occupy a core too.
    with Redis(work, options=("--unixsocket", socket)), \
            Lab(work, "--nodes", 1, "--idle", "wait") as lab:
        lab.reconfigure(lambda _, text: text.replace('idle = "wait"', 'idle = "spin"'))
        node = lab.dataplanes()[0]
        yield polling, baseline


@contextlib.contextmanager
def cpu(work: Workspace) -> Sides:
    options = "--inflight 64 --keys 1000 --warmup 100k --requests 200k"
    with Lab(work) as lab:
        yield client(lab, "cpu_us", options), client(lab, "cpu_us", options, "udp")


@contextlib.contextmanager
def gso(work: Workspace) -> Sides:
    options = "--op put --value 800 --inflight 64 --keys 1000 --warmup 0 --requests 3000"
    with Lab(work) as lab:
        yield (client(lab, "cpu_us", options, "udp", "on"),
               client(lab, "cpu_us", options, "udp", "off"))


def redis_benchmark(address: str, options: str) -> float:
    host, port = address.split(":")
    report = run("redis-benchmark", "-h", host, "-p", port, "--csv", "-r", 10000, *options.split())
    return float(report.splitlines()[-1].split(",")[1].strip('"'))


@contextlib.contextmanager
def gateway(options: str, work: Workspace) -> Sides:
    with Lab(work) as lab, Redis(work) as redis:
        for address in lab.gateways[0], redis.address:
            redis_benchmark(address, "-c 4 -P 64 -n 60000 -d 64 -t set")
            redis_benchmark(address, options)
        yield (lambda: redis_benchmark(lab.gateways[0], options),
               lambda: redis_benchmark(redis.address, options))


def main() -> None:
    rows: dict[str, Callable[[Workspace], contextlib.AbstractContextManager[tuple[Turn, Turn]]]]
    rows = {"put": put, "get": get, "cpu": cpu, "gso": gso}
    rows |= {name: functools.partial(gateway, load) for name, load in GATEWAY_LOADS.items()}
    rows |= {f"shards-{op}": functools.partial(shards, op) for op in ("put", "get")}
    parser = command.parser(__doc__, 11, 0)
    parser.add_argument("--only", choices=[*rows, "tmpfs"], action="append",
                        help="may be repeated")
    parser.add_argument("--baseline", type=command.real_path,
                        help="another build directory, for tmpfs")
    args = parser.parse_args()
    if args.baseline:
        rows["tmpfs"] = functools.partial(tmpfs, args.baseline)
    elif "tmpfs" in (args.only or []):
        parser.error("--only tmpfs: name the build to compare with in --baseline")
    if os.geteuid() != 0 and not args.only:
        command.progress("skipping shards-put and shards-get, which need root")
        del rows["shards-put"], rows["shards-get"]
    for name in args.only or rows:
        with Workspace(args.build, args.dir) as work, rows[name](work) as sides:
            rounds.compare(f"{name}: Cairn / baseline", *sides, args.rounds,
                           "/s" if name.startswith(("gateway-", "shards-")) else " us")


if __name__ == "__main__":
    command.execute(main)
