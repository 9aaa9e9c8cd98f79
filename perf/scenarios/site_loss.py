#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measure both ways to survive the loss of a site, with the commands of docs/guides/site-loss.md.

Six servers with systemd and OpenSSH run in namespaces of this machine, so the script needs root.
The links add no delay, and the backup destination is a WebDAV server on a seventh machine. A site
is lost when its links silently drop all frames. One client writes a new key every 10 ms.

Each round cuts off one of three nodes, and reports the client's longest wait. Then all three are
lost just before the next delta is due, which is the worst moment, and the backup is restored into
a new cluster. The script builds Debian packages, unless CAIRN_PACKAGES names their directory.
"""
import contextlib
import ctypes
import importlib
import os
import re
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from benchlib import command, network
from benchlib.rounds import spread
from benchlib.servers import DISKS, ROOT
from benchlib.workspace import Failed, Workspace, run

sys.path[1:1] = [str(ROOT / "tests/provision"), str(ROOT / "dataplane/client/python")]
hosts: Any = importlib.import_module("hosts")  # the tests' machines, which have no annotations

GUIDE = ROOT / "docs/guides/site-loss.md"
VALUE_BYTES = 200
KEY_PREFIX = "bench0-k"  # of cairn-bench, which appends the key's number
PROBE_PREFIX = "probe/"
BASE_MEMORY_MIB = 512
MEMORY_BYTES_PER_KEY = 1280  # cluster create gives a quarter of the memory to keys and values
WRITE_PERIOD_SECS = 0.01
ZONE_LOSS_SECS = 3
DELTA_MARGIN_SECS = 0.5  # the site is lost this long before the next delta would be stored
STORE_PORT = 8333
TIMEOUT_SECS = 600


def documented(pattern: str) -> str:
    """Return the guide's command that matches the pattern."""
    found = re.search(rf"^    (cairnctl {pattern})$", GUIDE.read_text(), re.M)
    if not found:
        raise Failed(f"{GUIDE.name} has no command 'cairnctl {pattern}'")
    return found[1]


class Writer(threading.Thread):
    """Writes numbered keys from the administrator's machine, as `cairn.env` there specifies."""

    def __init__(self, desk: Any) -> None:
        super().__init__(daemon=True)
        self.cairn: Any = importlib.import_module("cairn")
        with network.visiting(f"/proc/{desk.pid}/ns/net"):
            self.client = self.cairn.Client(
                desk.shell('. ./cairn.env; printf %s "$CAIRN_ENDPOINTS"').stdout,
                credential=desk.path("/root/cairn.key"))
        self.acknowledged: list[float] = []  # the time of each key's acknowledgement
        self.stopping = threading.Event()
        self.start()

    def run(self) -> None:
        while not self.stopping.wait(WRITE_PERIOD_SECS):
            with contextlib.suppress(self.cairn.Error):  # the next attempt repeats the key
                self.client.put(f"{PROBE_PREFIX}{len(self.acknowledged)}", bytes(VALUE_BYTES))
                self.acknowledged.append(time.monotonic())

    def stop(self) -> None:
        self.stopping.set()
        self.join()
        self.client.close()

    def longest_wait(self, start: float) -> float:
        """Return the longest interval without an acknowledgement between `start` and now."""
        times = [start, *(at for at in self.acknowledged if at > start), time.monotonic()]
        return max(later - earlier for earlier, later in zip(times, times[1:]))


@contextlib.contextmanager
def machines(work: Workspace, keys: int) -> Iterator[tuple[Any, list[Any]]]:
    """Yield the administrator's machine and the servers node0 to node2 and node4 to node6."""
    packages = os.environ.get("CAIRN_PACKAGES", work.path("packages"))
    if "CAIRN_PACKAGES" not in os.environ:
        hosts.make_packages(work.build, packages)
    hosts.Host.MEMORY_MIB = BASE_MEMORY_MIB + (keys * MEMORY_BYTES_PER_KEY >> 20)
    with contextlib.ExitStack() as cleanup:
        bridge = hosts.Network()
        cleanup.callback(bridge.close)
        desk, *servers = (hosts.Host(work.dir, number, bridge) for number in (9, 0, 1, 2, 4, 5, 6))
        for machine in desk, *servers:
            cleanup.callback(machine.remove)
            Path(machine.folder, "srv").mkdir()  # becomes /srv, outside the slow overlay
        hosts.prepare(desk, servers, packages)
        hosts.install(desk, "cairn", "cairn-tools", "cairn-lab")
        for server in servers:
            hosts.install(server, "cairn", "cairn-tools")
            server.shell("mkdir /var/lib/cairn && mount --bind /srv /var/lib/cairn")
        desk.shell("mkdir /srv/store && systemd-run rclone serve webdav /srv/store "
                   f"--addr {desk.address}:{STORE_PORT} && "
                   f"rclone config create far webdav url=http://{desk.address}:{STORE_PORT}")
        yield desk, servers


def connect(server: Any, connected: bool) -> None:
    """The link keeps its carrier, so no machine is notified of the change."""
    run("ip", "-n", server.network.name, "link", "set", f"m{server.pid}p0",
        *(("master", "br0") if connected else ("nomaster",)))


def timed(desk: Any, line: str) -> float:
    start = time.monotonic()
    desk.shell(line)
    secs = time.monotonic() - start
    command.progress(f"{line}: {secs:.1f} s")
    return secs


def stored_probes(desk: Any, context: str) -> set[int]:
    listed = desk.shell(f"cairnctl kv list {PROBE_PREFIX} --context {context}").stdout
    return {int(key.removeprefix(PROBE_PREFIX)) for key in listed.split()}


def lose_zone(desk: Any, server: Any, writer: Writer) -> float:
    """Return the write outage, after the node has rejoined."""
    start = time.monotonic()
    connect(server, False)
    time.sleep(ZONE_LOSS_SECS)
    outage, written = writer.longest_wait(start), len(writer.acknowledged)
    if time.monotonic() - writer.acknowledged[-1] > ZONE_LOSS_SECS / 2:
        raise Failed(f"writes did not resume without {server.name}")
    connect(server, True)
    # Without --full, health also exits with 8 while the node is still catching up.
    hosts.until(lambda: desk.shell("sleep 1; cairnctl health --full", code=None).returncode
                in (0, 8), TIMEOUT_SECS, f"{server.name} rejoins")
    if lost := set(range(written)) - stored_probes(desk, "cairn"):
        raise Failed(f"{len(lost)} acknowledged writes were lost with {server.name}")
    command.progress(f"loss of {server.name}: no write for {outage * 1e3:.0f} ms")
    return outage


def lose_site(desk: Any, servers: list[Any], interval: float) -> float:
    """Cut off all servers just before a delta is due, and return that time."""
    def deltas() -> set[Path]:
        return set(Path(desk.folder, "srv/store/cairn").glob("deltas-*/*"))

    for _ in range(2):  # the first delta does not follow the interval
        known = deltas()
        hosts.until(lambda: deltas() - known, 6 * interval, "a delta is stored")
    time.sleep(interval - DELTA_MARGIN_SECS)
    for server in servers:
        connect(server, False)
    lost_at = time.monotonic()
    hosts.on_all(servers, hosts.Host.power_off)
    return lost_at


def measure(work: Workspace, engine: str, keys: int, rounds: int) -> dict[str, str]:
    with machines(work, keys) as (desk, servers):
        timed(desk, documented("cluster create [^-]*?") + f" --engine {engine}")
        timed(desk, f"cairn-bench run --context cairn --keys {keys} --value {VALUE_BYTES} "
                    "--closed --inflight 1024 --preload only")
        writer = Writer(desk)
        outages = [lose_zone(desk, servers[n % 3], writer) * 1e3 for n in range(rounds)]

        schedule = documented(r"backups schedule .* --continuous \d+s")
        timed(desk, schedule)
        lost_at = lose_site(desk, servers[:3], float(schedule.split()[-1].removesuffix("s")))
        writer.stop()
        verify = timed(desk, documented("backups verify .*"))
        restore = timed(desk, documented("cluster create .* --from-backup .*"))
        desk.shell("cairnctl kv put greeting hello --context cairn-2")
        count = desk.shell(f"cairnctl kv count {KEY_PREFIX} --context cairn-2 --no-header")
        restored = int(count.stdout.split()[0])
        probes = stored_probes(desk, "cairn-2")
        if restored != keys or not probes or probes != set(range(len(probes))):
            raise Failed(f"the restored state is incomplete: {restored} of {keys} keys, "
                         f"and {len(probes)} writes up to number {max(probes, default=0)}")
    lost = writer.acknowledged[len(probes):]
    return {
        "Three zones: write outage": f"{spread(outages, '.0f')} ms",
        "Three zones: acknowledged writes lost": "0",
        "Restore: acknowledged writes lost":
            f"{len(lost)}, those of the last {lost_at - min(lost, default=lost_at):.1f} s",
        "Restore: `backups verify`": f"{verify:.1f} s",
        "Restore: `cluster create --from-backup`": f"{restore:.1f} s",
    }


def main() -> None:
    parser = command.parser(__doc__, 3, 0)
    parser.add_argument("--engine", choices=DISKS, default="hermes", help="default hermes")
    parser.add_argument("--keys", type=command.at_least(1), default=1_000_000, metavar="N",
                        help="data size (default 1000000)")
    args = parser.parse_args()
    if os.geteuid() != 0:
        raise Failed("the servers' namespaces need root")
    ctypes.CDLL(f"{args.build}/dataplane/client/libcairn.so.0")  # for the package cairn
    mib = args.keys * (len(f"{KEY_PREFIX}{args.keys - 1}") + VALUE_BYTES) / 2**20
    print(f"{args.keys:,} keys with {VALUE_BYTES}-byte values, {mib:,.0f} MiB; {command.machine()}",
          flush=True)
    try:
        with Workspace(args.build, args.dir) as work:
            figures = measure(work, args.engine, args.keys, args.rounds)
    except hosts.Failed as failure:
        raise Failed(str(failure)) from failure
    print(f"\n| Measurement | {args.engine} |\n|---|---|")
    for name, figure in figures.items():
        print(f"| {name} | {figure} |")


if __name__ == "__main__":
    command.execute(main)
