#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Count a worker's user-space instructions per request, on the path of the per-core benchmark:
memif, authentication and permissions. The cluster has one node, so a PUT is not replicated.
The dataplane runs under Valgrind's callgrind, or under QEMU if it is a cross build for arm64.
The emulated node uses udp:, because its memif link does not come up."""
import argparse
import collections
import re
import shlex
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from benchlib import command, emulation
from benchlib.servers import Lab
from benchlib.workspace import Failed, Outcome, Workspace, clock_ns, outcome, run
from per_core import LOADS

TIMERS = "election_us=1000000,detect_us=2000000,lease_us=2000000,recover_ms=3000,slow_factor=0"
BLOCKS_PER_DUMP = 3_000_000
SECS, KEYS = 5, 10000
POLL_SECS = 0.2
EMULATED_CLIENTS = 32  # more would time out in their handshakes
ACCELERATED = ("crc32c", "aes", "pmull")


def read_dump(path: Path) -> tuple[collections.Counter[str], collections.Counter[str]]:
    """Return each function's own instructions, and the number of calls to it."""
    own, calls = collections.Counter[str](), collections.Counter[str]()
    function = callee = ""
    lines = iter(path.read_text().splitlines())
    for line in lines:
        if line.startswith("fn="):
            function = line[3:]
        elif line.startswith("cfn="):
            callee = line[4:]
        elif line.startswith("calls="):
            calls[callee] += int(line[6:].split()[0])
            next(lines)  # the inclusive cost of these calls
        elif found := re.fullmatch(r"\d+ (\d+)", line):
            own[function] += int(found[1])
    return own, calls


def counting_command(work: Workspace, arm64: list[str] | None) -> list[str]:
    dumps = work.fresh("dumps")
    if arm64:
        build, sysroot = arm64
        return [*emulation.command(sysroot, dumps), f"{build}/mgmt/cairn-dataplane"]
    return ["valgrind", "--tool=callgrind", "--vgdb=no", "--compress-strings=no",
            "--compress-pos=no", f"--dump-every-bb={BLOCKS_PER_DUMP}",
            f"--callgrind-out-file={dumps}/dump", f"{work.build}/mgmt/cairn-dataplane"]


def prepare(work: Workspace, arm64: list[str] | None) -> Lab:
    """Start a node from a copy of the programs, and then replace its dataplane by a wrapper."""
    programs = Path(work.path("build/mgmt"))
    programs.mkdir(parents=True)
    for path in Path(work.build, "mgmt").glob("cairn*"):
        if path.is_file():
            shutil.copy(path, programs)
    lab = Lab(work, "--nodes", 1, "--timers", TIMERS, "--keys", 20000, "--wal-bytes", "64MiB",
              *(("--links", "udp") if arm64 else ()), build=str(programs.parent))
    lab.ctl("client", "add", "bench", "--read", "", "--write", "", "--out", work.path("key"))
    wrapper, name = programs / "cairn-dataplane", lab.description.get("memif_socket")
    lab.ctl("lab", "kill", "all")
    wrapper.unlink()
    wrapper.write_text(f'#!/bin/sh\nexec {shlex.join(counting_command(work, arm64))} "$@"\n')
    wrapper.chmod(0o755)
    config = Path(lab.dir, "node0", "node.toml")
    config.write_text(config.read_text().replace(f'"memif:{name}:0"', f'"memif:{name}-load:0"'))
    lab.ctl("lab", "start", "all", "--wait", "240s")
    return lab


def last_dump(dumps: Path, found: Outcome) -> emulation.Profile:
    """Of the dumps that were written during the measurement interval, read the last."""
    offset_ns = time.time_ns() - clock_ns()
    within = sorted((at, path) for path in dumps.glob("dump.*")
                    if found.begin_ns < (at := path.stat().st_mtime_ns - offset_ns) < found.end_ns)
    if len(within) < 2:
        raise Failed("the dataplane was too slow; repeat this on an idle machine")
    return emulation.Profile(*read_dump(within[-1][1]))


def count(lab: Lab, name: str, functions: int, is_emulated: bool) -> None:
    load, dumps = LOADS[name], Path(lab.work.path("dumps"))
    link = (["udp", lab.description["gateway"][0]] if is_emulated else
            [f"memif-server:{lab.description['memif_socket']}-load:0", "10.77.0.1:7400"])
    clients, sizes = EMULATED_CLIENTS if is_emulated else load.clients, []
    tool = [lab.work.tool("packet_load"), *link, lab.description["cluster"], lab.work.path("key")]
    run(*tool, "fill", clients, 4, 0, SECS, KEYS)
    with ThreadPoolExecutor() as pool:
        output = pool.submit(run, *tool, load.request, clients, load.batch, 0, SECS, KEYS)
        while not output.done():
            sizes.append((clock_ns(), emulation.sizes(dumps)))
            time.sleep(POLL_SECS)
    found = outcome(output.result())
    within = [each for at_ns, each in sizes if found.begin_ns < at_ns < found.end_ns]
    profile = (emulation.profile(dumps, within[len(within) // 2], within[-1]) if is_emulated
               else last_dump(dumps, found))
    requests = profile.calls["deliver_request"] + load.batch * profile.calls["shards_get_many"]
    if requests == 0:
        raise Failed("the profile has no calls to deliver_request or shards_get_many")
    print(f"{name:10}{profile.own.total() / requests:7,.0f} instructions per request", flush=True)
    for prefix in ACCELERATED if is_emulated else ():
        used = sum(n for mnemonic, n in profile.mnemonics.items() if mnemonic.startswith(prefix))
        print(f"{'':10}{used / requests:7,.0f} of them are {prefix} instructions")
    for function, instructions in profile.own.most_common(functions):
        print(f"{'':10}{instructions / requests:7,.0f} {function}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", metavar="BUILD_DIR", type=command.real_path)
    parser.add_argument("--functions", type=command.at_least(0), default=0, metavar="N",
                        help="also list the N most expensive functions")
    parser.add_argument("--rows", type=command.names("row", list(LOADS)), default=list(LOADS),
                        metavar="NAMES", help=", ".join(LOADS))
    parser.add_argument("--arm64", type=command.real_path, nargs=2, metavar=("BUILD", "SYSROOT"),
                        help="count the dataplane of this cross build instead")
    args = parser.parse_args()
    with Workspace(args.build) as work, prepare(work, args.arm64) as lab:
        for name in args.rows:
            count(lab, name, args.functions, bool(args.arm64))


if __name__ == "__main__":
    command.execute(main)
