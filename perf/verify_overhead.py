#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure the cost of background replica verification in a three-node lab.

The lab restarts with verification off and on, in alternating order. It holds so many keys that
passes run throughout each measurement. The results are the median ratio of the throughputs within
each pair of turns, and the CPU time that verification adds to the busiest dataplane while the lab
has no clients. The latter includes wake-ups, which a busy worker does not need.
"""
import argparse
import json
import re
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

IDLE_S = 1.5


class Lab:
    def __init__(self, build: Path, directory: Path) -> None:
        self.build, self.directory = build, directory

    def ctl(self, *args: object) -> str:
        return subprocess.run([self.build / "mgmt/cairnctl", *map(str, args), "--dir",
                               self.directory], stdout=subprocess.PIPE, text=True,
                              check=True).stdout

    def bench(self, *args: object) -> str:
        return subprocess.run([self.build / "perf/cairn-bench", "run", "--target",
                               f"lab:{self.directory}", "--closed", *map(str, args)],
                              stdout=subprocess.PIPE, text=True, check=True).stdout

    def restart(self, interval_s: int) -> None:
        self.ctl("lab", "kill", "all")
        for path in self.directory.glob("node*/node.toml"):
            text = re.sub(r"verify_interval_s = \d+\n", "", path.read_text())
            path.write_text(text.replace("[storage]\n",
                                         f"[storage]\nverify_interval_s = {interval_s}\n"))
        self.ctl("lab", "start", "all")

    def sockets(self) -> list[Path]:
        return list(map(Path, json.loads((self.directory / "lab.json").read_text())["control"]))

    def compared(self) -> float:
        """Keys that all nodes have compared since they started."""
        return sum(float(count) for socket in self.sockets()
                   for count in re.findall(r"(?m)^cairn_verify_keys_total (\S+)",
                                           self.ctl("metrics", "--socket", socket)))

    def idle_cpu(self) -> list[float]:
        """The share of a core that each dataplane uses."""
        def spent() -> list[int]:
            return [sum(int(task.read_text().split()[0])
                        for task in Path(f"/proc/{pid}/task").glob("*/schedstat")) for pid in pids]

        pids = [int((socket.parent / "dataplane.lock").read_text()) for socket in self.sockets()]
        before = spent()
        time.sleep(IDLE_S)
        return [(b - a) / IDLE_S / 1e9 for a, b in zip(before, spent())]


def turn(lab: Lab, args: argparse.Namespace, on: bool) -> tuple[float, list[float]]:
    lab.restart(1 if on else 0)
    time.sleep(1.2)
    cpu, before = lab.idle_cpu(), lab.compared()
    out = lab.bench("--keys", args.keys, "--preload", "no", "--mix", args.mix, "--secs", args.secs,
                    "--warmup", 0.5, "--inflight", 256, "--result")
    rate, keys = float(out.partition("RESULT ")[2].split()[0]), lab.compared() - before
    if (keys > 0) != on:
        raise SystemExit(f"verification is {'on' if on else 'off'} but compared {keys:.0f} keys")
    print(f"{'on ' if on else 'off'} {rate:9.0f} operations/s, {keys:6.0f} keys compared",
          flush=True)
    return rate, cpu


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--engine", choices=("hermes", "raft"), default="hermes")
    parser.add_argument("--mix", default="get:95,put:5")
    parser.add_argument("--keys", type=int, default=100000)
    parser.add_argument("--pairs", type=int, default=7)
    parser.add_argument("--secs", type=float, default=3)
    args = parser.parse_args()
    ratios, added = [], []
    with tempfile.TemporaryDirectory(prefix="cairn-verify-", dir="/var/tmp") as tmp:
        lab = Lab(args.build.resolve(), Path(tmp) / "lab")
        lab.ctl("lab", "up", "--engine", args.engine, "--shards", 3, "--wal-bytes", "128MiB")
        try:
            lab.bench("--keys", args.keys, "--preload", "only")
            for pair in range(args.pairs):
                result = {on: turn(lab, args, on) for on in (pair % 2 == 0, pair % 2 != 0)}
                ratios.append(result[True][0] / result[False][0])
                added.append(max(a - b for a, b in zip(result[True][1], result[False][1])))
        finally:
            lab.ctl("lab", "down")
    print(f"throughput on / off: {statistics.median(ratios):.3f} "
          f"({min(ratios):.3f} to {max(ratios):.3f})")
    print(f"CPU time added to an idle dataplane: {statistics.median(added):.2%} of a core")


if __name__ == "__main__":
    main()
