# SPDX-License-Identifier: Apache-2.0
"""Count the instructions of an arm64 program from the logs of QEMU's user-mode emulator."""
import collections
from dataclasses import dataclass, field
from pathlib import Path

TRACE = b"Trace"


@dataclass
class Profile:
    own: collections.Counter[str] = field(default_factory=collections.Counter)  # by function
    calls: collections.Counter[str] = field(default_factory=collections.Counter)
    mnemonics: collections.Counter[str] = field(default_factory=collections.Counter)


def command(sysroot: str, logs: str) -> list[str]:
    """Each thread logs the blocks that it translates, and every block that it executes. A filter
    drops the executions of the main thread, whose initialization would log gigabytes."""
    return ["sh", "-c", 'mkfifo "$0/thread.$$"; '
            'grep -a --line-buffered -v ^Trace < "$0/thread.$$" > "$0/thread.main" & exec "$@"',
            logs, "qemu-aarch64-static", "-L", sysroot, "-cpu", "cortex-a76",
            "-d", "in_asm,exec,nochain,tid", "-D", f"{logs}/thread.%d"]


def sizes(logs: Path) -> dict[Path, int]:
    return {path: path.stat().st_size for path in logs.glob("thread.*") if path.is_file()}


def translated_blocks(logs: Path) -> dict[int, list[str]]:
    """Return the mnemonics of each block, by its address."""
    blocks: dict[int, list[str]] = {}
    for path in sizes(logs):
        block: list[str] = []
        with path.open("rb") as log:
            for line in log:
                if line[0] == TRACE[0]:
                    continue
                if line.startswith(b"IN:"):
                    block = []
                elif line.startswith(b"0x") and len(words := line.decode().split()) > 2:
                    if not block:
                        blocks[int(words[0].rstrip(":"), 16)] = block
                    block.append(words[2])
    return blocks


def profile(logs: Path, before: dict[Path, int], after: dict[Path, int]) -> Profile:
    """Profile the thread whose log grew most between two calls of sizes()."""
    path = max(before, key=lambda each: after[each] - before[each])
    with path.open("rb") as log:
        log.seek(before[path])
        lines = collections.Counter(log.readlines(max(after[path] - before[path], 1))[1:-1])
    executed = [(int(line.split(b"/")[1], 16), line.partition(b"]")[2].decode().strip(), times)
                for line, times in lines.items() if line.startswith(TRACE)]
    blocks, result = translated_blocks(logs), Profile()
    entries: dict[str, int] = {}
    for address, function, times in sorted(executed):
        result.own[function or "shared libraries"] += times * len(blocks[address])
        if entries.setdefault(function, address) == address:
            result.calls[function.removesuffix(".localalias")] += times
        for mnemonic in blocks[address]:
            result.mnemonics[mnemonic] += times
    return result
