# SPDX-License-Identifier: Apache-2.0
"""An operation, its range of sizes, and the rows that result."""
import math
import random
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

KIB, MIB = 1 << 10, 1 << 20
CLIENTS = 16
KEYS_MAX = 1000
DATA_BYTES = 32 * MIB  # a row with large values uses fewer keys, to stay below this
BATCH_MAX = 1000  # a request with more keys or channels has only one client


@dataclass(frozen=True)
class Scale:
    """What a request's size counts, and its limits."""
    unit: str
    low: int
    high: int

    def describe(self, size: int) -> str:
        if self.unit != "B":
            return f"{size:,} {self.unit}{'' if size == 1 else 's'}"
        for factor, name in (MIB, "MiB"), (KIB, "KiB"):
            if size % factor == 0:
                return f"{size // factor:,} {name}"
        return f"{size:,} B"

    def up_to(self, high: int) -> "Scale":
        return replace(self, high=high)

    def at(self, size: int) -> "Scale":
        return replace(self, low=size, high=size)

    def sizes(self, seed: int, name: str) -> dict[str, int]:
        """Seed 0 selects the limits. Any other draws a size from each half of the logarithmic
        range. The draw depends on the name, and not on which other rows are selected."""
        if self.low == self.high:
            return {"": self.low}
        if seed == 0:
            return {"small": self.low, "large": self.high}
        source = random.Random(f"{seed} {name}")
        low, high = math.log(self.low), math.log(self.high)
        return {"small": round(math.exp(source.uniform(low, (low + high) / 2))),
                "large": round(math.exp(source.uniform((low + high) / 2, high)))}


NONE = Scale("", 1, 1)
BYTES = Scale("B", 1, MIB)
FIELDS = Scale("field", 1, 26 ** 3)  # all names of three letters, which take half of the limit
KEYS = Scale("key", 1, 100_000)


@dataclass(frozen=True)
class Case:
    """The requests and fills are written in the notation of notation.py."""
    name: str
    request: str
    scale: Scale = NONE
    fill: str = ""  # creates one key, and is repeated for each
    peer_fill: str = ""  # replaces `fill` for the peers
    writes: bool = False  # the peers must wait for their replicas
    varies: bool = False  # the systems' replies may differ, as for a TTL or a random choice
    grows: bool = False  # fill again before each sample
    hot: str | None = ""  # the request on one hot key if it differs, or None for no such row
    clients: int = CLIENTS
    keys: int = KEYS_MAX  # at most
    pipeline: int = 1
    script: str = ""
    subscribers: int = 0  # a scale of subscribers overrides it
    reconnects: bool = False
    tls: bool = False
    call: str = ""  # if set, Cairn runs this load of a client library instead of `request`


@dataclass(frozen=True)
class Row:
    name: str
    case: Case
    size: int
    is_hot: bool = False

    @property
    def request(self) -> str:
        return self.case.hot if self.is_hot and self.case.hot else self.case.request

    @property
    def is_batch(self) -> bool:
        return self.case.scale.unit not in ("B", "field", "subscriber")

    @property
    def clients(self) -> int:
        return 1 if self.is_batch and self.size > BATCH_MAX else self.case.clients

    @property
    def keys(self) -> int:
        """The number of keys, or of groups of keys if a request has several."""
        fitting = 10 * BATCH_MAX // self.size if self.is_batch else DATA_BYTES // self.size
        return 1 if self.is_hot else min(self.case.keys, max(fitting, self.clients))

    @property
    def subscribers(self) -> int:
        return self.size if self.case.scale.unit == "subscriber" else self.case.subscribers


def rows(group: str, cases: Iterable[Case], seed: int) -> Iterator[Row]:
    """Yield each case at its sizes. If its clients use keys, add the smallest size on one key."""
    for case in cases:
        sizes = case.scale.sizes(seed, case.name)
        for label, size in sizes.items():
            amount = case.scale.describe(size) if case.scale.unit else ""
            detail = f", {label} ({amount})" if label else f", {amount}" if amount else ""
            yield Row(f"{group}: {case.name}{detail}", case, size)
        has_keys = "{k}" in case.request or "{c}" in case.request
        if has_keys and case.hot is not None and min(case.clients, case.keys) > 1:
            yield Row(f"{group}: {case.name}, hot key", case, min(sizes.values()), True)
