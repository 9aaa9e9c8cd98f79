# SPDX-License-Identifier: Apache-2.0
"""The servers of latency.py. Each holds its keys, and takes samples with perf/paced/paced_load."""
import collections
import contextlib
import os
import re
import signal
import time
from pathlib import Path

from benchlib.network import Network
from benchlib.servers import DIRECT_ENDPOINT, Cluster, Lab, Redis, Server, await_reply
from benchlib.workspace import TICKS, Failed, Sample, Workspace, pin, run

# Saturated cores must not cause an exclusion, after which a write would reach fewer disks.
TIMERS = "lab,lease_us=1000000,detect_us=800000,election_us=600000,slow_factor=0"
CORES = sorted(os.sched_getaffinity(0))
CLIENT_CORE, SERVER_CORE = CORES[0], CORES[-1]
ON_CLIENT_CORE = ["taskset", "-c", str(CLIENT_CORE)]
BACKGROUND = ("compaction", "sweep", "housekeeping", "verification", "scan", "catch_up")
LOG_WRITTEN = "cairn_disk_wal_write_bytes_total"


def proc_number(pid: int, file: str, name: str) -> int:
    return int(re.findall(rf"^{name}:\s*(\d+)", Path(f"/proc/{pid}/{file}").read_text(), re.M)[0])


def stolen_secs() -> float:
    """Return how long the host has kept this machine's cores from running since boot."""
    return int(Path("/proc/stat").read_text().split()[8]) / TICKS


def capacity(keys: int, timers: str = TIMERS) -> tuple[object, ...]:
    """Return the options of a lab that holds these keys with 10% to spare."""
    return ("--timers", timers, "--keys", keys * 11 // 10 + 20000,
            "--value-bytes", f"{keys // 8000 + 8}MiB")


def log_size(keys: int) -> str:
    """Return about four times the memory for values, as the manual recommends."""
    return f"{max(32, keys * 512 // 1000000)}MiB"


class Paced(Server):
    def attach(self, generator: list[str], keys: int, first: int) -> None:
        """Write every key. `first` is the process that receives the requests."""
        self.generator, self.keys, self.first = [*generator, f"keys={keys}"], keys, first
        self.turns: collections.Counter[str] = collections.Counter()
        run(*self.generator, "writes=1", "fill=1", "inflight=1000")

    def load(self, settings: str, secs: float) -> Sample:
        """The seed is the number of the round, so that all sides get the same arrivals."""
        self.turns[settings] += 1
        start, stolen = time.monotonic(), stolen_secs()
        found = self.measure([*self.generator, *settings.split(), f"secs={secs}",
                              f"seed={self.turns[settings]}"], secs)
        found.figures["stolen_ms"] = 1000 * (stolen_secs() - stolen) / (time.monotonic() - start)
        resident = proc_number(self.first, "status", "VmRSS") * 1024
        found.figures["resident_per_key"] = resident / self.keys
        return found


class PacedLab(Paced, Lab):
    def wrap_log(self) -> None:
        """Overwrite random keys until the log has wrapped, so that every write costs compaction."""
        while (found := self.metrics())[LOG_WRITTEN] < 1.1 * found["cairn_log_size_bytes"]:
            self.load("writes=1 inflight=1000", 1)


class Replicated(PacedLab, Cluster):
    """The three nodes of `./quickstart compare`."""

    def __init__(self, work: Workspace, net: Network, keys: int, wraps: bool,
                 build: str = "") -> None:
        super().__init__(work, net, "hermes", wal_bytes=log_size(keys) if wraps else "256MiB",
                         options=capacity(keys), build=build)
        self.attach(self.client("paced_load", "cairn", self.endpoints()), keys,
                    self.dataplanes()[0])
        if wraps:
            self.wrap_log()


class ReplicatedRedis(Paced, Redis):
    """A primary and two replicas. With `rewrites`, they rewrite their logs once these are as
    large as Cairn's."""

    def __init__(self, work: Workspace, net: Network, keys: int, rewrites: bool) -> None:
        super().__init__(work, net, durable=True)
        for address in self.addresses if rewrites else ():
            await_reply(address, "config set auto-aof-rewrite-percentage 100", "OK")
            await_reply(address, "config set auto-aof-rewrite-min-size "
                        + log_size(keys).replace("MiB", "mb"), "OK")
        self.attach([work.tool("paced_load"), "redis", self.address, "replicas=2"], keys,
                    self.pids[0])
        self.rewrites = self.finish_rewrites()

    def finish_rewrites(self) -> int:
        """Keep rewrites out of another system's turn. Return the primary's total."""
        replies = [await_reply(address, "info persistence", "aof_rewrite_in_progress:0")
                   for address in self.addresses]
        return int(re.findall(r"aof_rewrites:(\d+)", replies[0])[0])

    def load(self, settings: str, secs: float) -> Sample:
        found = super().load(settings, secs)
        before, self.rewrites = self.rewrites, self.finish_rewrites()
        found.figures["rewrites"] = self.rewrites - before
        return found


class Single(PacedLab):
    """One node whose worker has its own core. All other threads share the client's core."""

    def __init__(self, work: Workspace, device: str, keys: int, wraps: bool = False,
                 idle: str = "spin", build: str = "", timers: str = TIMERS) -> None:
        super().__init__(work, "--nodes", 1, "--links", device, "--wal-bytes", log_size(keys),
                         *capacity(keys, timers), build=build)
        # `lab up --idle spin` would make the unused switch poll too, and preempt the client.
        self.reconfigure(lambda _, text: re.sub(r'idle = "\w+"', f'idle = "{idle}"', text))
        self.env = {"CAIRN_KEY": f"{self.dir}/bench.key", "CAIRN_TRANSPORT": "udp"}
        self.ctl("client", "add", "bench", "--read", "", "--write", "",
                 "--out", self.env["CAIRN_KEY"])
        target = [self.endpoints()]
        if device == "memif":
            target = [f"{DIRECT_ENDPOINT},", f"device={self.link_directly()}",
                      "address=10.77.0.100/24"]
        self.isolate_worker()
        self.attach([*ON_CLIENT_CORE, *self.client("paced_load", "cairn", *target)], keys,
                    self.dataplanes()[0])
        if wraps:
            self.wrap_log()

    def restart(self, clock: str) -> None:
        """Reset the maxima of the polling loop, and choose the clock that times its steps."""
        self.ctl("lab", "kill", "all")
        run(f"{self.build}/mgmt/cairnctl", "lab", "start", "all", "--dir", self.dir,
            CAIRN_LOOP_CLOCK=clock)
        self.find_processes()
        self.isolate_worker()

    def background_steps(self) -> dict[str, float]:
        """Return the longest step of each kind in microseconds."""
        steps = self.json("latency", "--for", "0s")["nodes"][0]["loop"]["steps_us"]
        return {name: steps[name] for name in BACKGROUND}

    def isolate_worker(self) -> None:
        self.first = self.dataplanes()[0]
        for pid in self.pids:
            pin(pid, CLIENT_CORE)
        for thread in Path(f"/proc/{self.first}/task").iterdir():
            if (thread / "comm").read_text() == "cairn-w0\n":
                os.sched_setaffinity(int(thread.name), {SERVER_CORE})
                return
        raise Failed("the node has no thread named cairn-w0")


class Paused(Single):
    """A polling node never leaves its core, so this one is stopped between its turns."""

    def __init__(self, work: Workspace, device: str, keys: int, build: str = "") -> None:
        super().__init__(work, device, keys, build=build)
        self.ctl("lab", "kill", "all")

    def load(self, settings: str, secs: float) -> Sample:
        self.restart("wall")
        found = super().load(settings, secs)
        self.ctl("lab", "kill", "all")
        return found


class SingleRedis(Paced, Redis):
    """One server on its own core, without a log. Its client uses TCP or a UNIX socket."""

    def __init__(self, work: Workspace, keys: int, unix: bool = False, preload: str = "") -> None:
        socket = work.path("polling.sock" if preload else "redis.sock")
        super().__init__(work, options=("--unixsocket", socket) if unix else (), preload=preload)
        pin(self.pids[0], SERVER_CORE)
        self.attach([*ON_CLIENT_CORE, work.tool("paced_load"), "redis",
                     socket if unix else self.address], keys, self.pids[0])


class PollingRedis(SingleRedis):
    """A server that polls its sockets, as a polling node does. It would never leave its core, so
    it is stopped between its turns."""

    def __init__(self, work: Workspace, keys: int, unix: bool = False) -> None:
        library = work.tool("polling_epoll.so")
        if not os.path.exists(library):
            raise Failed(f"{library} is missing; build the target perf/polling_epoll.so")
        super().__init__(work, keys, unix, library)
        os.kill(self.first, signal.SIGSTOP)

    def load(self, settings: str, secs: float) -> Sample:
        os.kill(self.first, signal.SIGCONT)
        try:
            sleeps = proc_number(self.first, "status", "voluntary_ctxt_switches")
            found = super().load(settings, secs)
            sleeps = proc_number(self.first, "status", "voluntary_ctxt_switches") - sleeps
        finally:
            os.kill(self.first, signal.SIGSTOP)
        if sleeps > found.rate * secs / 100:
            raise Failed(f"the polling Redis slept {sleeps} times; use a build that calls "
                         "epoll_wait in the shared C library")
        return found

    def stop(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.kill(self.first, signal.SIGCONT)
        super().stop()


def control(work: Workspace, secs: float) -> Sample:
    """Time empty steps on the server's core, with the clock that times background steps."""
    return work.measure(["taskset", "-c", str(SERVER_CORE), work.tool("paced_load"), "control",
                         "cpu", f"secs={secs}"], [], secs)[1]


def echo(work: Workspace, secs: float, build: str = "") -> Sample:
    """Measure a frame's round trip over memif between the same two cores."""
    tool, link = f"{build or work.build}/perf/paced_load", f"cairn-echo-{os.getpid()}:0"
    peer = work.spawn("reflect", ["taskset", "-c", str(SERVER_CORE), tool, "reflect",
                                  f"memif-server:{link}"]).pid
    try:
        return work.measure([*ON_CLIENT_CORE, tool, "echo", f"memif:{link}", f"secs={secs}"],
                            [peer], secs)[1]
    finally:
        work.stop([peer])
