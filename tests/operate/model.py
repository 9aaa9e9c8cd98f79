# SPDX-License-Identifier: Apache-2.0
"""What the administrator may believe about the cluster, now and at any earlier time.

A fact is a tuple such as ("key", "data/1") or ("drained", "node2"). Commands overlap and some have
an unknown outcome, so a fact has a set of possible values."""
import math
import time
from dataclasses import dataclass

ANY = "(any)"


class OneOf(frozenset):
    """The effect of a command that leaves a fact with one of these values."""


class Maybe(OneOf):
    """The effect of a command that may also leave the fact unchanged, even if it succeeds."""


@dataclass
class Change:
    values: frozenset
    start: float
    end: float = math.inf
    is_certain: bool = False


class Model:
    def __init__(self):
        self.changes = {}
        self.pending_until = 0

    def facts(self, *prefix):
        return [fact for fact in list(self.changes) if fact[:len(prefix)] == prefix]

    def begin(self, fact, value):
        """Records a change that may take effect from now on. Every fact starts as None."""
        change = Change(value if isinstance(value, OneOf) else OneOf([value]), time.time())
        self.changes.setdefault(fact, [Change(OneOf([None]), 0, 0, True)]).append(change)
        return change

    def set(self, fact, value):
        change = self.begin(fact, value)
        change.end, change.is_certain = change.start, not isinstance(value, Maybe)

    def finish(self, fact, change, happened, pending_seconds=0):
        """`happened` is None if the outcome is unknown. The change may then remain pending."""
        if happened is False:
            change.values = OneOf()
        # A write may wait in a stopped node's socket, and overwrite a later one.
        if happened is not None or fact[0] != "key":
            change.end = time.time() + pending_seconds
            self.pending_until = max(self.pending_until, change.end)
        change.is_certain = bool(happened) and not isinstance(change.values, Maybe)

    def possible(self, fact, start=None, end=math.inf):
        """The values that the fact may have had between two times, by default now."""
        start = time.time() if start is None else start
        changes = self.changes.get(fact, [Change(OneOf([None]), 0, 0, True)])
        last = max((c for c in changes if c.is_certain and c.end <= start), key=lambda c: c.start)
        return {value for c in changes if c.start <= end and (c is last or c.end > last.start)
                for value in c.values}

    def allows(self, fact, value, start=None, end=math.inf):
        return bool({value, ANY} & self.possible(fact, start, end))

    def is_surely(self, fact, value):
        return self.possible(fact) == {value}

    def settle(self, fact, value):
        """Ends all uncertainty about a fact that was observed in an idle, healthy cluster."""
        if not self.is_surely(fact, value):
            for change in self.changes.get(fact, ()):
                change.end = min(change.end, time.time())
            self.set(fact, value)

    def instants(self, state, start, end):
        """The times between start and end at which all facts may have had the values of `state`.
        Only the times at which a change starts or ends are candidates."""
        times = {start, end} | {t for fact in state for c in self.changes.get(fact, ())
                                for t in (c.start, c.end) if start < t < end}
        return sorted(t for t in times
                      if all(self.allows(fact, value, t, t) for fact, value in state.items()))
