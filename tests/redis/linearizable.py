# SPDX-License-Identifier: Apache-2.0
"""linearizable.py: is a history of one key's commands linearizable? Redis' replies name no
versions, so cairn-check cannot tell. This searches all orders, as Wing and Gong do, and remembers
where it has been: for short histories. Run as a program, it tests itself."""
import math
from collections import namedtuple

# end: infinite, and no reply, if the outcome is unknown. Times are in seconds.
Op = namedtuple("Op", "start end words reply")
ABSENT = (None, math.inf)
DRIFT = 0.002  # a time may be that much shorter, and a millisecond


def apply(state, op):
    """The state after it, and its reply. A state: the value, and its soonest expiry."""
    (value, due), (name, *words) = state, op.words
    if name == "get":
        return state, value
    if name == "del":
        return ABSENT, int(value is not None)
    if name == "set" and ("nx" in words and value is not None or
                          "ifeq" in words and value != words[-1]):
        return state, None
    if name in ("set", "getset"):
        due = op.start + words[2] / 1000 * (1 - DRIFT) - 0.001 if "px" in words else math.inf
        return (words[0], due), "OK" if name == "set" else value
    if name == "append":
        return ((value or b"") + words[0], due), len((value or b"") + words[0])
    number = int(value or 0) + 1
    if name == "incr":
        return (b"%d" % number, due), number
    assert name == "incr twice"
    return (b"%d" % (number + 1), due), [number, number + 1]


def is_linearizable(ops):
    ops = sorted(ops, key=lambda op: op.start)
    answered = sum(1 << i for i, op in enumerate(ops) if op.end < math.inf)
    seen, left = set(), [(0, ABSENT)]
    while left:
        done, state = left.pop()
        if done & answered == answered:
            return True
        rest = [(i, op) for i, op in enumerate(ops) if not done >> i & 1]
        first_end = min(op.end for _, op in rest)
        steps = [(done, ABSENT)] if state[1] <= first_end else []
        # What was answered is tried first: most of the others never happened.
        for i, op in sorted(rest, key=lambda pair: -pair[1].end):
            after, reply = apply(state, op) if op.start <= first_end else (None, None)
            if after and (reply == op.reply or op.end == math.inf and after != state):
                steps.append((done | 1 << i, after))
        left += [step for step in steps if step not in seen]
        seen.update(steps)
    return False


def test():
    def judge(*rows):
        return is_linearizable([Op(*row) for row in rows])

    put, timed = (0, 1, ("set", b"a"), "OK"), (0, 1, ("set", b"a", "px", 5000), "OK")
    assert judge(put, (0.5, 2, ("get",), None), (3, 4, ("get",), b"a"))
    assert not judge(put, (2, 3, ("get",), None)), "a lost write"
    assert not judge((0, 1, ("incr",), 1), (0, 1, ("incr",), 1)), "a lost increment"
    assert not judge((0, 1, ("incr",), 1), (2, 3, ("get",), b"2")), "one counted twice"
    assert judge((0, math.inf, ("incr",), None), (1, 2, ("incr",), 1), (3, 4, ("get",), b"2"))
    assert not judge((0, 9, ("incr twice",), [1, 2]), (1, 2, ("get",), b"1")), "half an EXEC"
    assert judge(timed, (6, 7, ("get",), None))
    assert not judge(timed, (2, 3, ("get",), None)), "expired early"
    assert not judge(timed, (6, 7, ("get",), None), (8, 9, ("get",), b"a")), "it came back"


if __name__ == "__main__":
    test()
