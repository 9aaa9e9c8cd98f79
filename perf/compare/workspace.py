#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The workspace of `./quickstart compare`: a temporary directory, child processes that exit with
it, and their CPU accounting."""
import json
import os
import shutil
import socket
import subprocess
import time
from dataclasses import dataclass
from typing import Any

from result import Sample

TICKS = os.sysconf("SC_CLK_TCK")
START_SECS = 20  # timeout for starting a server
EXTRA_SECS = 40  # time allowed to a load generator beyond its measurement
SAMPLE_SECS = 0.1
# Removes the lab and the directory however compare.py exits. flock waits for any command that is
# still creating the lab.
GUARD = """cat
for lab in "$1"/lab*; do [ ! -d "$lab" ] || { flock "$lab" true; "$2" lab down --dir "$lab"; }; done
rm -rf -- "$1" """

# Check PPID, because the signal never arrives if the parent has already died.
WITH_PARENT = ["setpriv", "--pdeathsig", "KILL", "sh", "-c", '[ "$PPID" = "$0" ] && exec "$@"']


class Failed(Exception):
    """A failed measurement. The message appears in the table."""


def free_ports(count: int) -> list[int]:
    sockets = [socket.socket() for _ in range(count)]
    for s in sockets:
        s.bind(("127.0.0.1", 0))
    ports: list[int] = [s.getsockname()[1] for s in sockets]
    for s in sockets:
        s.close()
    return ports


def clock_ns() -> int:
    """Read the clock that all load generators use."""
    return time.clock_gettime_ns(time.CLOCK_MONOTONIC_RAW)


def tree(pid: int) -> list[int]:
    """Return a process and its descendants."""
    with open(f"/proc/{pid}/task/{pid}/children", encoding="ascii") as f:
        return [pid] + [p for child in f.read().split() for p in tree(int(child))]


def cpu_secs(pids: list[int]) -> float:
    total = 0
    for pid in pids:
        with open(f"/proc/{pid}/stat", encoding="utf-8", errors="replace") as f:
            fields = f.read().rpartition(")")[2].split()
        total += int(fields[11]) + int(fields[12])
    return total / TICKS


@dataclass(frozen=True)
class Mark:
    """Cumulative CPU time in seconds."""
    at_ns: int
    load: float
    servers: float
    machine: float  # all processes on this machine


def mark(load: int, servers: list[int]) -> Mark:
    with open("/proc/stat", encoding="ascii") as f:
        user, nice, system = f.readline().split()[1:4]
    return Mark(clock_ns(), cpu_secs(tree(load)), cpu_secs(servers),
                (int(user) + int(nice) + int(system)) / TICKS - time.process_time())


@dataclass(frozen=True)
class Outcome:
    """A load generator's result for its measurement interval."""
    requests: int
    p50_us: float
    p99_us: float
    begin_ns: int
    end_ns: int
    durability: str | None  # reported only by Cairn


def outcome(text: str) -> Outcome:
    """Parse a load generator's output. Raise Failed if the result is unreliable."""
    try:
        found: dict[str, Any] = json.loads(text)
        figures = found.get("all", found)  # only cairn-bench run nests them under "all"
        requests = figures["count"] if "all" in found else figures["requests"]
        out = Outcome(int(requests), float(figures["p50_us"]), float(figures["p99_us"]),
                      int(found["begin_ns"]), int(found["end_ns"]), found.get("durability"))
    except (ValueError, KeyError, TypeError, AttributeError) as e:
        raise Failed(f"the load generator printed no results: {text[:60]!r}") from e
    refused = {status: count for kind in found.get("ops", {}).values()
               for status, count in kind["outcomes"].items() if status != "OK"}
    if refused:
        raise Failed(f"not every request succeeded: {refused}")
    if found.get("ended_early") or not found.get("linearizable", True):
        raise Failed("the load generator stopped early or received an incorrect response")
    if out.requests < 1 or out.p50_us <= 0 or out.end_ns <= out.begin_ns:
        raise Failed("no request completed in time")
    return out


def sample(found: Outcome, marks: list[Mark], own_servers: bool) -> Sample:
    """Compute CPU time from the marks inside the measurement interval."""
    within = [m for m in marks if found.begin_ns <= m.at_ns <= found.end_ns]
    if len(within) < 2:
        raise Failed("the run was too short to measure CPU time")
    first, last = within[0], within[-1]
    secs = (last.at_ns - first.at_ns) / 1e9
    load, servers = last.load - first.load, last.servers - first.servers
    rate = found.requests / ((found.end_ns - found.begin_ns) / 1e9)
    others = (last.machine - first.machine - load - servers) / secs
    return Sample(rate, found.p50_us, found.p99_us, (load + servers) / secs / rate * 1e6,
                  servers / secs / rate * 1e6 if own_servers else None, max(0.0, others))


def core_sample(text: str, marks: list[Mark]) -> tuple[Outcome, Sample]:
    """Parse the single row of `cairn-bench core`, which runs in one process and therefore reports
    its nodes' CPU time itself."""
    try:
        row = json.loads(text)["rows"][0]
        nodes_us, client_us = float(row["cpu_ns"]) / 1e3, float(row["client_ns"]) / 1e3
        found = Outcome(int(row["requests"]), 0, 0, marks[0].at_ns, marks[-1].at_ns, None)
        rate = float(row["ops_s"])
    except (ValueError, KeyError, TypeError, IndexError) as e:
        raise Failed(f"cairn-bench core printed no figures: {text[:60]!r}") from e
    first, last = marks[0], marks[-1]
    secs = max((last.at_ns - first.at_ns) / 1e9, SAMPLE_SECS)
    others = (last.machine - first.machine - (last.load - first.load)) / secs
    return found, Sample(rate, 0, 0, nodes_us + client_us, nodes_us, max(0.0, others))


class Workspace:
    """Servers started here exit on stop() or with this process."""

    def __init__(self, build: str) -> None:
        self.ctl = os.path.join(build, "mgmt", "cairnctl")
        self.dir = ""
        self.running: list[subprocess.Popen[bytes]] = []

    def __enter__(self) -> "Workspace":
        base = os.environ.get("TMPDIR", "/var/tmp")
        self.dir = os.path.join(base, f"cairn-compare-{os.getpid()}")
        os.mkdir(self.dir, 0o700)
        self.guard = subprocess.Popen(
            ["sh", "-c", GUARD, "guard", self.dir, self.ctl], stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True)
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()
        assert self.guard.stdin
        self.guard.stdin.close()
        self.guard.wait(timeout=120)

    def path(self, name: str) -> str:
        return os.path.join(self.dir, name)

    def fresh(self, name: str) -> str:
        shutil.rmtree(self.path(name), ignore_errors=True)
        os.mkdir(self.path(name))
        return self.path(name)

    def spawn(self, name: str, command: list[str]) -> subprocess.Popen[bytes]:
        with open(self.path(name + ".out"), "wb") as out, open(self.path(name + ".err"),
                                                               "wb") as err:
            process = subprocess.Popen([*WITH_PARENT, str(os.getpid()), *command],
                                       stdin=subprocess.DEVNULL, stdout=out, stderr=err,
                                       cwd=self.dir, start_new_session=True)
        self.running.append(process)
        return process

    def serve(self, name: str, command: list[str], port: int, address: str = "127.0.0.1") -> int:
        """Starts a server and waits until it listens. Returns its process id."""
        process, end = self.spawn(name, command), time.monotonic() + START_SECS
        while time.monotonic() < end and process.poll() is None:
            try:
                socket.create_connection((address, port), 1).close()
                return process.pid
            except OSError:
                time.sleep(0.05)
        raise Failed(f"{name} failed to start: {self.last_output(name)}")

    def last_output(self, name: str) -> str:
        for end in (".err", ".out"):
            with open(self.path(name + end), encoding="utf-8", errors="replace") as f:
                lines = [line.strip() for line in f if line.strip()]
            if lines:
                return lines[-1]
        return "no output"

    def stop(self) -> None:
        """Terminate all processes started here."""
        for process in self.running:
            process.terminate()
        for process in self.running:
            try:
                process.wait(timeout=5)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()
        self.running.clear()

    def watch(self, command: list[str], servers: list[int],
              secs: float) -> tuple[str, list[Mark]]:
        """Run a load generator and return its output and CPU marks. After Failed, call stop()."""
        load = self.spawn("load", command)
        marks: list[Mark] = []
        end = time.monotonic() + secs + EXTRA_SECS
        while load.poll() is None:
            if time.monotonic() > end:
                raise Failed(f"no result after {secs + EXTRA_SECS:.0f} s")
            try:
                marks.append(mark(load.pid, servers))
            except (OSError, IndexError) as e:
                if any(not os.path.exists(f"/proc/{pid}") for pid in servers):
                    raise Failed("a server exited under load") from e
            try:
                load.wait(timeout=SAMPLE_SECS)
            except subprocess.TimeoutExpired:
                pass
        self.running.remove(load)
        if load.returncode != 0:
            raise Failed(self.last_output("load"))
        with open(self.path("load.out"), encoding="utf-8") as f:
            return f.read(), marks

    def measure(self, command: list[str], servers: list[int],
                secs: float) -> tuple[Outcome, Sample]:
        printed, marks = self.watch(command, servers, secs)
        found = outcome(printed)
        return found, sample(found, marks, bool(servers))
