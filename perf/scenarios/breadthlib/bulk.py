# SPDX-License-Identifier: Apache-2.0
"""Operations on a whole data set. In each round, every system starts empty and performs them in
order, and each operation's effect on the number of keys is checked."""
import argparse
import contextlib
import functools
import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from benchlib import command, rounds
from benchlib.workspace import Failed, Workspace
from breadthlib.bulk_systems import CairnSystem, Data, PeerSystem, System
from breadthlib.cases import BYTES, MIB, Scale
from breadthlib.results import Result
from harness import resp

VALUE_BYTES = 200
LARGE_VALUES = 128
Step = Callable[[System], float]
STEPS: dict[str, Step] = {
    "import a file": lambda system: system.import_file(),
    "DBSIZE": lambda system: system.count(),
    "SCAN": lambda system: system.scan(),
    "SCAN with MATCH": lambda system: system.scan(matches=True),
    "KEYS": lambda system: system.find_keys(),
    "kv list / SCAN": lambda system: system.list_keys(),
    "kv export / SAVE": lambda system: system.export(),
    "backup / SAVE": lambda system: system.back_up(),
    "verify / DEBUG DIGEST": lambda system: system.verify(),
    "restart one node": lambda system: system.restart(1),
    "restart all nodes": lambda system: system.restart(3),
    "join / full synchronization": lambda system: system.join(),
    "FLUSHDB": lambda system: system.flush(),
    "restore / loading three servers": lambda system: system.restore(),
    "online restore / loading three servers": lambda system: system.restore_online(),
    "import from Redis / synchronizing three servers": lambda system: system.import_server(),
}
IMPORT, BACKUP = "import a file", "backup / SAVE"


@dataclass(frozen=True)
class BulkRow:
    name: str
    step: str
    keys: int
    value_bytes: int


def rows(keys_max: int, seed: int) -> list[BulkRow]:
    scale = Scale("key", 1, keys_max)
    sets = {f"{label or 'small'} ({scale.describe(keys)})": (keys, VALUE_BYTES)
            for label, keys in scale.sizes(seed, "bulk").items()}
    size = BYTES.sizes(seed, "bulk")["large"]
    sets[f"large values ({LARGE_VALUES} of {BYTES.describe(size)})"] = LARGE_VALUES, size
    return [BulkRow(f"bulk: {step}, {label}", step, *shape)
            for label, shape in sets.items() for step in STEPS]


def write_data(work: Workspace, keys: int, value_bytes: int) -> Data:
    """The keys are in no order, and one in 256 ends with "ff"."""
    data, source = Data(keys, value_bytes, work.path("data.tsv"), work.path("data.resp")), \
        random.Random(1)
    encode: Callable[..., bytes] = resp.encode
    with open(data.tsv, "wb", MIB) as tsv, open(data.resp, "wb", MIB) as commands:
        for number in range(keys):
            key = b"user:%010x" % ((0xff + number * 0x9e3779b97f) % 2 ** 40)
            value = source.randbytes(value_bytes // 2 + 1).hex()[:value_bytes].encode()
            data.matching += key.endswith(b"ff")
            tsv.write(b"%s\t%s\n" % (key, value))
            commands.write(encode("SET", key, value))
    return data


def take_turn(start: Callable[[], System], wanted: dict[str, Result]) -> None:
    """After a failure the data is unknown, so the remaining steps fail too."""
    needed = {IMPORT, *wanted, *([BACKUP] if any("restore" in step for step in wanted) else [])}
    remaining = [step for step in STEPS if step in needed]
    try:
        with contextlib.closing(start()) as system:
            while remaining:
                system.settle()
                secs = STEPS[remaining[0]](system)
                system.check()
                command.progress(f"{system.name}, {system.data.keys:,} keys: {remaining[0]} "
                                 f"took {secs:.3f} s")
                if (step := remaining.pop(0)) in wanted:
                    wanted[step].secs.setdefault(system.name, []).append(secs)
    except (Failed, OSError, EOFError) as e:
        if not remaining:
            raise
        for step in wanted.keys() & remaining:
            wanted[step].failure = f"at '{remaining[0]}': {e}"


def measure(work: Workspace, args: argparse.Namespace, selected: list[BulkRow]) -> Iterator[Result]:
    for shape in dict.fromkeys((row.keys, row.value_bytes) for row in selected):
        wanted = {row.step: Result(row.name) for row in selected
                  if (row.keys, row.value_bytes) == shape}
        data = write_data(work, *shape)
        starts: list[Callable[[], System]] = [
            functools.partial(CairnSystem, work, args, data, args.peers[0]),
            *(functools.partial(PeerSystem, work, args, data, peer) for peer in args.peers)]
        rounds.interleave([functools.partial(take_turn, start, wanted) for start in starts],
                          args.rounds)
        for path in data.tsv, data.resp:
            Path(path).unlink()
        yield from wanted.values()
