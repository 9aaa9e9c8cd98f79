# SPDX-License-Identifier: Apache-2.0
"""A temporary directory, child processes that exit with it, and their CPU accounting."""
import contextlib
import json
import os
import select
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Collection
from dataclasses import dataclass, field
from typing import Any

TICKS = os.sysconf("SC_CLK_TCK")
START_SECS = 20  # timeout for starting a server
EXTRA_SECS = 40  # time allowed to a load generator beyond its measurement
SAMPLE_SECS = 0.08
DISTURBED = 0.25  # a result is unreliable if other processes used more cores than this
# Removes the labs and the directory however the script exits. flock waits for any command that is
# still creating a lab.
GUARD = """cat
for lab in "$1"/lab*; do [ ! -d "$lab" ] || { flock "$lab" true; "$2" lab down --dir "$lab"; }; done
rm -rf -- "$1" """

# Check PPID, because the signal never arrives if the parent has already died.
WITH_PARENT = ["setpriv", "--pdeathsig", "KILL", "sh", "-c", '[ "$PPID" = "$0" ] && exec "$@"']


class Failed(Exception):
    """A failed measurement. The message appears in the table."""


@dataclass(frozen=True)
class Sample:
    """One run of a load. CPU times are per request."""
    rate: float
    p50_us: float
    p99_us: float
    cpu_us: float  # all processes, including the client
    server_us: float | None  # excluding the client; None if it was not measured separately
    others: float  # cores used by unrelated processes
    figures: dict[str, float] = field(default_factory=dict)  # others, such as read_p90_us


def run(*command: object, lines: str = "", **env: str) -> str:
    """Run a command and return its output. It has its own session, so that a signal from the
    terminal cannot leave its work half done."""
    words = [str(word) for word in command]
    child = subprocess.Popen(words, env=os.environ | env, text=True, stdin=subprocess.PIPE,
                             stdout=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True)
    out, errors = child.communicate(lines, timeout=900)
    if child.returncode != 0:
        raise Failed(f"{' '.join(words)}: {errors.strip()[:400]}")
    return out


def clock_ns() -> int:
    """Read the clock that all load generators use."""
    return time.clock_gettime_ns(time.CLOCK_MONOTONIC_RAW)


def tree(pid: int) -> list[int]:
    """Return a process and its descendants."""
    with open(f"/proc/{pid}/task/{pid}/children", encoding="ascii") as f:
        return [pid] + [p for child in f.read().split() for p in tree(int(child))]


def pin(pid: int, core: int) -> None:
    """Move all threads of a process. Later threads inherit the core."""
    for thread in os.listdir(f"/proc/{pid}/task"):
        with contextlib.suppress(ProcessLookupError):
            os.sched_setaffinity(int(thread), {core})


def cpu_secs(pids: list[int]) -> float:
    """Sum the processes' CPU clocks, whose IDs are those of clock_getcpuclockid(3)."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


@dataclass(frozen=True)
class Mark:
    """Cumulative CPU time in seconds."""
    at_ns: int
    load: float
    servers: float
    machine: float  # all processes on this machine


def mark(load: int, servers: list[int], helpers: Collection[int] = ()) -> Mark:
    with open("/proc/stat", encoding="ascii") as f:
        user, nice, system = f.readline().split()[1:4]
    return Mark(clock_ns(), cpu_secs([*tree(load), *helpers]), cpu_secs(servers),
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
    figures: dict[str, float] = field(default_factory=dict)

    @property
    def rate(self) -> float:
        return self.requests * 1e9 / (self.end_ns - self.begin_ns)


def outcome(text: str) -> Outcome:
    """Parse a load generator's output. Raise Failed if the result is unreliable."""
    try:
        found: dict[str, Any] = json.loads(text)
        figures = found.get("all", found)  # only cairn-bench run nests them under "all"
        requests = figures["count"] if "all" in found else figures["requests"]
        out = Outcome(int(requests), float(figures["p50_us"]), float(figures["p99_us"]),
                      int(found["begin_ns"]), int(found["end_ns"]), found.get("durability"),
                      found.get("figures", {}))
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
    rate = found.rate
    others = (last.machine - first.machine - load - servers) / secs
    return Sample(rate, found.p50_us, found.p99_us, (load + servers) / secs / rate * 1e6,
                  servers / secs / rate * 1e6 if own_servers else None, max(0.0, others),
                  found.figures)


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

    def __init__(self, build: str, parent: str = "") -> None:
        self.build, self.parent = build, parent or os.environ.get("TMPDIR", "/var/tmp")
        self.dir = ""
        self.running: list[subprocess.Popen[bytes]] = []

    def __enter__(self) -> "Workspace":
        self.dir = os.path.realpath(tempfile.mkdtemp(prefix="cairn-bench-", dir=self.parent))
        ctl = os.path.join(self.build, "mgmt", "cairnctl")
        self.guard = subprocess.Popen(
            ["sh", "-c", GUARD, "guard", self.dir, ctl], stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True)
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()
        assert self.guard.stdin
        self.guard.stdin.close()
        self.guard.wait(timeout=120)

    def path(self, name: str) -> str:
        return os.path.join(self.dir, name)

    def tool(self, name: str) -> str:
        return os.path.join(self.build, "perf", name)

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
        """Start a server, wait until it listens, and return its process ID."""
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

    def stop(self, pids: list[int] | None = None) -> None:
        """Terminate these processes, or all that were started here."""
        chosen = [process for process in self.running if pids is None or process.pid in pids]
        for process in chosen:
            process.terminate()
        for process in chosen:
            try:
                process.wait(timeout=5)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()
            self.running.remove(process)

    def watch(self, command: list[str], servers: list[int], secs: float,
              helpers: Collection[int] = ()) -> tuple[str, list[Mark]]:
        """Run a load generator and return its output and CPU marks. The time of the helper
        processes counts as the load's."""
        load = self.spawn("load", command)
        marks: list[Mark] = []
        end, exited = time.monotonic() + secs + EXTRA_SECS, os.pidfd_open(load.pid)
        try:
            while load.poll() is None:
                if time.monotonic() > end:
                    raise Failed(f"no result after {secs + EXTRA_SECS:.0f} s")
                try:
                    marks.append(mark(load.pid, servers, helpers))
                except OSError as e:
                    if any(not os.path.exists(f"/proc/{pid}") for pid in (*servers, *helpers)):
                        raise Failed("a server exited under load") from e
                select.select([exited], [], [], SAMPLE_SECS)
        finally:
            os.close(exited)
            self.stop([load.pid])
        if load.returncode != 0:
            raise Failed(self.last_output("load"))
        with open(self.path("load.out"), encoding="utf-8") as f:
            return f.read(), marks

    def rate(self, command: list[str]) -> float:
        """Run a load generator without CPU accounting, and return its requests per second."""
        return outcome(run(*command)).rate

    def measure(self, command: list[str], servers: list[int],
                secs: float) -> tuple[Outcome, Sample]:
        printed, marks = self.watch(command, servers, secs)
        found = outcome(printed)
        return found, sample(found, marks, bool(servers))
