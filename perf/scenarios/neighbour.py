#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure a client's lock and transaction while another client makes 1,000 concurrent calls.

Each flood runs on a new cluster of three durable nodes with four shards. The target for the longest
call is four times the median on the idle cluster, or 50 ms.
The exit status is 1 if a row misses it."""
import json
import time

from benchlib import command, network
from benchlib.servers import DISKS, Cluster
from benchlib.workspace import Failed, Workspace, run

FLOODS = ["put", "increment", "transaction", "attach", "one-lock", "many-locks", "watch", "append"]
FACTOR, FLOOR_MS = 4, 50
START_SECS = 30

Times = dict[str, list[float]]  # for each call, the median and the maximum in ms


def measure(cluster: Cluster, secs: float) -> Times:
    times: Times = json.loads(run(*cluster.client("paced_load", "neighbour", cluster.endpoints(),
                                                  "warmup=0", f"secs={secs}")))
    return times


def measure_during(flood: str, cluster: Cluster, secs: float) -> Times:
    work, end = cluster.work, time.monotonic() + START_SECS
    process = work.spawn("flood", cluster.client("paced_load", "flood", cluster.endpoints(),
                                                 f"load={flood}"))
    while not work.last_output("flood").isdigit():
        if process.poll() is not None or time.monotonic() > end:
            raise Failed(f"the flood '{flood}' did not start: {work.last_output('flood')}")
        time.sleep(0.01)
    times = measure(cluster, secs)
    if process.poll() is not None:
        raise Failed(f"the flood '{flood}' ended: {work.last_output('flood')}")
    work.stop([process.pid])
    return times


def main() -> int:
    parser = command.parser(__doc__, None, 2, 0.1)
    parser.add_argument("--floods", type=command.names("flood", FLOODS), default=FLOODS,
                        metavar="NAMES", help=", ".join(FLOODS))
    parser.add_argument("--engines", type=command.names("engine", list(DISKS)), metavar="NAMES",
                        default=list(DISKS), help="default: hermes,raft")
    args = parser.parse_args()
    net, missed = network.create(), False
    print(f"{command.machine()}. Times are in ms, as median / maximum.\n")
    print("| Engine | Flood | Call | Idle | During the flood | Target |\n|---|---|---|---|---|---|")
    for engine in args.engines:
        for flood in args.floods * (args.rounds or 1):
            with Workspace(args.build, args.dir) as work, Cluster(work, net, engine) as cluster:
                cluster.ctl("client", "grant", "bench", "--write-log", "flood")
                idle = measure(cluster, args.secs / 4 + 0.1)
                for call, (median, longest) in measure_during(flood, cluster, args.secs).items():
                    target = max(FACTOR * idle[call][0], FLOOR_MS)
                    missed |= longest > target
                    print(f"| {engine.title()} | {flood} | {call} | {idle[call][0]:.1f} / "
                          f"{idle[call][1]:.1f} | {median:.1f} / {longest:.1f} | "
                          f"{'missed' if longest > target else 'met'} |", flush=True)
    return int(missed)


if __name__ == "__main__":
    command.execute(main)
