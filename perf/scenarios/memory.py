#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure a node's resident memory, with 12-byte keys and 64-byte values.

keys:  one of three nodes against Redis: empty, with --keys keys, and per additional key
full:  the RAM that `cairnctl cluster size` computes, against a node that refuses further keys
speed: writes that fill an empty node, and then overwrites and reads, against --baseline

The nodes use loopback sockets and no reserved huge pages.
"""
import argparse
import functools
import json
import re
import statistics
from pathlib import Path

from benchlib import command, paced, rounds
from benchlib.servers import Lab, Redis
from benchlib.workspace import Failed, Outcome, Workspace, outcome, run

MB = 1e6
FILL = "writes=1 fill=1 inflight=1000"
FILL_RATE = 100_000


def resident(pid: int) -> int:
    return paced.proc_number(pid, "status", "VmRSS") * 1024


def unpopulated(pid: int) -> int:
    """Return the untouched part of the workers' memory, which the node marks MADV_NOHUGEPAGE.
    Thread stacks have the same mark, but are far smaller than a worker's tables."""
    found = re.findall(r"^(\w+-.*)\nSize: +(\d+)(?s:.*?)^Rss: +(\d+)(?s:.*?)^VmFlags:(.*)",
                       Path(f"/proc/{pid}/smaps").read_text(), re.M)
    return sum(int(size) - int(rss) for head, size, rss, flags in found
               if " nh" in flags and ("cairn-store" in head or int(size) > 16384)) * 1024


def load(work: Workspace, lab: Lab, keys: int, settings: str) -> Outcome:
    return outcome(run(work.tool("paced_load"), "cairn", lab.endpoints(), f"keys={keys}",
                       *settings.split(), CAIRN_TRANSPORT="udp"))


def start(work: Workspace, build: str, keys: int, nodes: int) -> Lab:
    return Lab(work, "--nodes", nodes, "--shards", 4, "--links", "udp",
               "--wal-bytes", paced.log_size(keys), *paced.capacity(keys), build=build)


def cairn_sizes(work: Workspace, build: str, keys: int) -> tuple[str, int, int]:
    """A range makes the node complete its ordered index."""
    with start(work, build, keys, 3) as lab:
        empty = resident(lab.dataplanes()[0])
        load(work, lab, keys, FILL)
        load(work, lab, keys, "writes=0.5 inflight=256 secs=2")
        lab.ctl("kv", "list", "key:0000000")
        return lab.version, empty, max(map(resident, lab.dataplanes().values()))


def redis_sizes(work: Workspace, keys: int) -> tuple[str, int, int]:
    with Redis(work) as redis:
        empty = resident(redis.pids[0])
        run(work.tool("paced_load"), "redis", redis.address, f"keys={keys}", *FILL.split())
        return redis.version, empty, resident(redis.pids[0])


def by_keys(work: Workspace, args: argparse.Namespace) -> None:
    """The additional keys go into a second, larger node, so their spare capacity counts too."""
    sides = [functools.partial(redis_sizes, work)]
    sides += [functools.partial(cairn_sizes, work, b) for b in (args.build, args.baseline) if b]
    redis = 0
    for side in sides:
        name, empty, filled = side(args.keys)
        redis = redis or filled
        print(f"{name}: {empty / MB:.0f} MB empty, {filled / MB:.0f} MB with {args.keys:,} keys "
              f"({filled / redis:.2f} times Redis), "
              f"{(side(2 * args.keys)[2] - filled) / args.keys:.0f} bytes per additional key",
              flush=True)


def fill_completely(work: Workspace, lab: Lab, keys_max: int) -> None:
    try:
        load(work, lab, keys_max, FILL)
    except Failed as e:
        if "NO_SPACE" not in str(e):
            raise
    else:
        raise Failed("the node did not become full")


def when_full(work: Workspace, args: argparse.Namespace) -> None:
    """Count all of the node's processes. The gateway has no connections."""
    for engine in "hermes", "raft":
        for shards in 1, 4, 16:
            plan = json.loads(run(
                f"{args.build}/mgmt/cairnctl", "cluster", "size", "--keys", args.keys,
                "--key-size", 12, "--value-size", 64, "--engine", engine, "--redis",
                "--set", f"cluster.shards={shards}", "--set", "storage.spill=false", "-o", "json"))
            settings, computed = plan["settings"], plan["ram_bytes"] - plan["gateway_bytes"]
            with Lab(work, "--nodes", 1, "--links", "udp", "--engine", engine, "--shards", shards,
                     "--timers", paced.TIMERS, "--keys", settings["memory.keys_max"],
                     "--value-bytes", settings["memory.value_bytes"],
                     "--wal-bytes", settings["storage.wal_bytes"]) as lab:
                empty = sum(map(resident, lab.pids))
                fill_completely(work, lab, settings["memory.keys_max"])
                full = sum(map(resident, lab.pids))
                most = full + unpopulated(lab.dataplanes()[0])
            print(f"{engine}, {shards} shards: {empty / MB:.0f} MB empty; "
                  f"computed {computed / MB:.0f} MB, {computed / full:.2f} times the full node, "
                  f"{computed / most:.2f} with its unused tables and reserve", flush=True)
            if computed < most:
                raise Failed(f"the node can take {most} bytes, but {computed} were computed")


def speed_sample(work: Workspace, build: str, args: argparse.Namespace) -> dict[str, float]:
    with start(work, build, args.keys, 1) as lab:
        steady = load(work, lab, args.keys // 2, f"writes=1 fill=1 rate={FILL_RATE}")
    with start(work, build, args.keys, 1) as lab:
        fast, closed = load(work, lab, args.keys, FILL), f"inflight=256 secs={args.secs}"
        return {f"p99.9 of {FILL_RATE:,} new keys per second (us)": steady.figures["write_p999_us"],
                "p99.9 of new keys at full speed (us)": fast.figures["write_p999_us"],
                "new keys per second": fast.rate,
                "overwrites per second": load(work, lab, args.keys, f"writes=1 {closed}").rate,
                "reads per second": load(work, lab, args.keys, closed).rate}


def by_speed(work: Workspace, args: argparse.Namespace) -> None:
    sides = rounds.interleave([functools.partial(speed_sample, work, build, args)
                               for build in (args.build, args.baseline)], args.rounds)
    for name in sides[0][0]:
        ours, theirs = ([sample[name] for sample in side] for side in sides)
        print(f"{name}: {statistics.median(ours):,.0f}, baseline {statistics.median(theirs):,.0f}, "
              f"ratio {rounds.spread(rounds.ratios(ours, theirs))}")


def main() -> None:
    parts = {"keys": by_keys, "full": when_full, "speed": by_speed}
    parser = command.parser(__doc__, 5, 1, quickstart="memory")
    parser.add_argument("--keys", type=command.at_least(200_000), default=1_000_000, metavar="N")
    parser.add_argument("--baseline", type=command.real_path, metavar="BUILD_DIR",
                        help="a build of another release")
    parser.add_argument("--only", type=command.names("part", list(parts)), metavar="PARTS")
    args = parser.parse_args()
    chosen = args.only or list(parts)[:3 if args.baseline else 2]
    if "speed" in chosen and not args.baseline:
        parser.error("the part speed needs --baseline")
    print(command.machine())
    with Workspace(args.build, args.dir) as work:
        for name in chosen:
            parts[name](work, args)


if __name__ == "__main__":
    command.execute(main)
