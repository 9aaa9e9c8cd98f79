#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""covered.py CAIRNCTL: the operator test draws every command of cairnctl, or says why not."""
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from commands import COMMANDS, EXEMPT
from harness.lab import expect, main
from table import Table


def test(cairnctl, _args):
    existing = set(Table(cairnctl).commands)
    exempt = {path for paths in EXEMPT.values() for path in paths}
    for paths, problem in ((existing - exempt - set(COMMANDS), "neither drawn nor exempt"),
                           (exempt & set(COMMANDS), "both drawn and exempt"),
                           ((exempt | set(COMMANDS)) - existing, "not in cairnctl's table")):
        expect(not paths, f"{problem}: {', '.join(sorted(paths))}; edit tests/operate/commands.py")


main(test)
