#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""promises_test.py CAIRN_CHECK: an old answer within a lease of a stop is right, one after it not,
and nothing that was acknowledged gets lost."""
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from promises import Stop, leave_out

S = 1_000_000_000
STOPS = [Stop(node=2, began_ns=10 * S, ended_ns=20 * S)]
# Client 12 is slot 1 at node 2.
WRITTEN = f"""# history
10 put k 1 - 1.0.1 {1 * S} {2 * S} OK
10 put k 2 - 2.0.1 {12 * S} {13 * S} OK
"""


def is_good(check: str, more: str) -> bool:
    with tempfile.NamedTemporaryFile("w+", encoding="ascii") as f:
        f.write(WRITTEN + more)
        f.flush()
        leave_out(f.name, STOPS, S)
        done = subprocess.run([check, f.name], capture_output=True, text=True, check=False)
    if done.returncode not in (0, 1):
        sys.exit(f"cairn-check: {done.stderr}")
    return done.returncode == 0


def old_read(client: int, at: int) -> str:
    return f"{client} get k - 1 1.0.1 {at} {at + S // 100} OK\n"


# What was seen, and whether that is right.
CASES = {
    "an old answer as it goes on": (old_read(12, 20 * S + S // 10), True),
    "an old answer after its lease": (old_read(12, 22 * S), False),
    "an old answer of another node": (old_read(11, 20 * S + S // 10), False),
    "a refused write that was done": (
        f"12 casv k 2,3 - 1.0.1 {20 * S} {20 * S + 9} CONFLICT\n"
        f"11 get k - 3 3.2.1 {30 * S} {31 * S} OK\n", True),
    "an acknowledged write that is gone": (
        f"12 put k 4 - 3.2.1 {20 * S} {20 * S + 9} OK\n"
        f"11 get k - 2 2.0.1 {30 * S} {31 * S} OK\n", False),
}
wrong = [name for name, (more, right) in CASES.items() if is_good(sys.argv[1], more) != right]
print(f"{len(CASES) - len(wrong)} of {len(CASES)} right; wrong: {wrong}")
sys.exit(bool(wrong))
