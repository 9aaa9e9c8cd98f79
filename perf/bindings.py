#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compare concurrent GETs from the Python and Go packages with Redis clients against Redis.

Cairn runs as a lab of three nodes with four shards, which clients reach over loopback UDP. Redis is
one process without persistence, reached over loopback TCP. Both sides read the same 1,000 keys with
64-byte values, check each value, and have the same number of threads, tasks or goroutines. Each of
those has one request in flight and, for Redis, its own connection.

The two sides take short turns in alternating order. The result is the median of the ratios within
each pair of turns. Use `./quickstart bindings`, which installs the Redis clients.
"""
import argparse
import os
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path
from socket import create_server

from local_clients import Bench, redis, run

ROOT = Path(__file__).resolve().parents[1]
CLIENT = ROOT / "dataplane/client"
LOADS = ROOT / "perf/compare"


def build_go_load(work: Path, library: Path) -> Path:
    (work / "src").mkdir()
    (work / "src/cairn").symlink_to(CLIENT / "go")
    (work / "cairn.pc").write_text("Name: cairn\nDescription: -\nVersion: 0\n"
                                   f"Cflags: -I{CLIENT}/include\nLibs: -L{library} -lcairn\n")
    env = {"GO111MODULE": "off", "GOPATH": f"{work}:/usr/share/gocode", "GOFLAGS": "",
           "GOCACHE": str(library / "go-cache"), "PKG_CONFIG_PATH": str(work)}
    run("go", "vet", LOADS / "bindings_load.go", **env)
    run("go", "build", "-o", work / "go_load", LOADS / "bindings_load.go", **env)
    return work / "go_load"


def find_python() -> str:
    """Debian installs its Python packages only for its own interpreter."""
    for python in sys.executable, "/usr/bin/python3":
        if subprocess.run([python, "-c", "import hiredis, redis"], capture_output=True,
                          check=False).returncode == 0:
            return python
    sys.exit("redis-py and hiredis are missing; run ./quickstart bindings")


def compare(title: str, command: list[object], pairs: int) -> None:
    """A load program runs one turn of the side that each input line names, and prints its rate."""
    rates: dict[str, list[float]] = {"cairn": [], "redis": []}
    with subprocess.Popen(list(map(str, command)), text=True, bufsize=1, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as load:
        assert load.stdin and load.stdout
        baseline = load.stdout.readline().strip()
        for pair in range(pairs + 1):  # the first pair warms up
            for side in sorted(rates, reverse=pair % 2 == 1):
                print(side, file=load.stdin)
                rates[side].append(float(load.stdout.readline() or sys.exit(f"{title} failed")))
    ours, theirs = rates["cairn"][1:], rates["redis"][1:]
    ratios = [a / b for a, b in zip(ours, theirs)]
    print(f"{title}: {statistics.median(ours):,.0f} GETs/s, {baseline} "
          f"{statistics.median(theirs):,.0f} GETs/s, ratio {statistics.median(ratios):.2f} "
          f"({min(ratios):.2f} to {max(ratios):.2f}, {pairs} pairs)", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(prog="./quickstart bindings", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=Path, help="supplied by quickstart")
    parser.add_argument("--concurrency", type=int, default=64, help="default 64")
    parser.add_argument("--pairs", type=int, default=9, help="pairs of turns (default 9)")
    parser.add_argument("--secs", type=float, default=0.3, help="seconds per turn (default 0.3)")
    args = parser.parse_args()
    if min(args.concurrency, args.pairs, args.secs) <= 0:
        parser.error("--concurrency, --pairs and --secs must be above 0")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    library = args.build.resolve() / "dataplane/client"
    with tempfile.TemporaryDirectory(prefix="cairn-bindings-", dir="/var/tmp") as directory:
        work = Path(directory)
        bench = Bench(args.build.resolve(), work)
        python, go = [find_python(), "-B", LOADS / "bindings_load.py"], build_go_load(work, library)
        # Debian's redis-tools contains the server, which goes by the name that it is called by.
        (work / "redis-server").symlink_to(shutil.which("redis-check-rdb") or "missing")
        for name in "CAIRN_ENDPOINTS", "CAIRN_KEY", "CAIRN_HOST":
            os.environ.pop(name, None)
        os.environ.update(PATH=f"{os.environ['PATH']}:{work}", PYTHONPATH=str(CLIENT / "python"),
                          LD_LIBRARY_PATH=str(library), CAIRN_TRANSPORT="udp")
        with create_server(("127.0.0.1", 0)) as unused:
            port = unused.getsockname()[1]
        print(run("redis-server", "--version").partition(" sha")[0], flush=True)
        with bench.running("--links", "udp", "--shards", 4), redis(work / "redis.sock", port):
            common = [bench.ctl("kv", "endpoints").strip(), port, args.concurrency, args.secs]
            for mode in "threads", "tasks":
                compare(f"Python, {args.concurrency} {mode}", [*python, mode, *common], args.pairs)
            for baseline in "go-redis", "redigo":
                compare(f"Go, {args.concurrency} goroutines", [go, baseline, *common], args.pairs)


if __name__ == "__main__":
    try:
        main()
    except OSError as error:
        sys.exit(str(error))
