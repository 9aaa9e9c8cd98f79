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
import os
import shutil
import subprocess
import sys
from pathlib import Path

from benchlib import command, rounds
from benchlib.servers import ROOT, Lab, Redis
from benchlib.workspace import Failed, Workspace, run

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
    raise Failed("redis-py and hiredis are missing; run ./quickstart bindings")


def python_load() -> list[object]:
    return [find_python(), "-B", LOADS / "bindings_load.py"]


def environment(build: str) -> dict[str, str]:
    return {"CAIRN_TRANSPORT": "udp", "PYTHONPATH": str(CLIENT / "python"),
            "LD_LIBRARY_PATH": f"{build}/dataplane/client"}


class Load(subprocess.Popen[str]):
    """A load program runs one turn of the side that each input line names, and prints its rate."""

    def __init__(self, title: str, program: list[object]) -> None:
        super().__init__(list(map(str, program)), text=True, bufsize=1, stdin=subprocess.PIPE,
                         stdout=subprocess.PIPE)
        self.title = title
        self.baseline = self.read_line()
        for side in "cairn", "redis":  # warm up
            self.turn(side)

    def read_line(self) -> str:
        assert self.stdout
        if not (line := self.stdout.readline()):
            raise Failed(f"{self.title}: the load program exited")
        return str(line).strip()

    def turn(self, side: str) -> float:
        print(side, file=self.stdin)
        return float(self.read_line())


def compare(title: str, program: list[object], count: int) -> None:
    with Load(title, program) as load:
        rounds.compare(f"{title} / {load.baseline}", lambda: load.turn("cairn"),
                       lambda: load.turn("redis"), count)


def main() -> None:
    parser = command.parser(__doc__, 9, 0.3, quickstart="bindings")
    parser.add_argument("--concurrency", type=command.at_least(1), default=64, help="default 64")
    args = parser.parse_args()
    library = Path(args.build, "dataplane/client")
    with Workspace(args.build, args.dir) as work:
        python = python_load()
        go = build_go_load(Path(work.dir), library)
        # Debian's redis-tools contains the server, which goes by the name that it is called by.
        os.symlink(shutil.which("redis-check-rdb") or "missing", work.path("redis-server"))
        os.environ.update(environment(args.build), PATH=f"{os.environ['PATH']}:{work.dir}")
        with Lab(work, "--links", "udp", "--shards", 4) as lab, Redis(work) as redis:
            print(redis.version, flush=True)
            common = [lab.endpoints(), redis.address.split(":")[1], args.concurrency, args.secs,
                      "get", 64, 1000, 0]
            for mode in "threads", "tasks":
                compare(f"Python, {args.concurrency} {mode}", [*python, mode, *common], args.rounds)
            for client in "go-redis", "redigo":
                compare(f"Go, {args.concurrency} goroutines", [go, client, *common], args.rounds)


if __name__ == "__main__":
    command.execute(main)
