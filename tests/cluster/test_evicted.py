#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A run of real processes fails on an EVICTED from a node that has forgotten nothing, and on no
other one. The lab is made up here; the judgement is that of every run."""
import sys
import tempfile
import unittest
from pathlib import Path

sys.dont_write_bytecode = True

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from rig import FORGETS, Failed, Rig  # noqa: E402


class MadeUp(Rig):
    """Three nodes in their first lives, after a load of one update that node 1 has answered."""

    def __init__(self, history, outcome):
        history.write(f"31 put k1 17 - - 1000 2500 {outcome}\n")
        history.flush()
        self.parts, self.outcome = [history.name], outcome
        self.nodes_count, self.witnesses, self.marks = 3, 0, {"end": 3000}
        self.first_pids = {("cairn-dataplane", n): 100 + n for n in range(3)}
        self.now_pids = dict(self.first_pids)
        self.counts = [dict.fromkeys(FORGETS, 0) for _ in range(3)]

    def pids(self):
        return self.now_pids

    def counters_of(self, node):
        return self.counts[node]

    def more_load(self, operations, seconds=60):
        pass

    def stop_load(self):
        return {"ended": 1, self.outcome: 1}

    def verdict(self, operations):
        return "linearizable", 0


class Evicted(unittest.TestCase):
    def lab(self, outcome="EVICTED"):
        history = tempfile.NamedTemporaryFile("w")
        self.addCleanup(history.close)
        return MadeUp(history, outcome)

    def test_who_must_know_fails_the_run(self):
        self.assertRaisesRegex(Failed, "S-KNOWN: node 1 ", self.lab().finish)

    def test_what_others_forgot_is_no_excuse(self):
        lab = self.lab()
        lab.now_pids["cairn-dataplane", 0] = 200
        lab.counts[2]["protocol.joins"] = 1
        self.assertRaisesRegex(Failed, "S-KNOWN: node 1 ", lab.finish)

    def test_unknown_is_another_answer(self):
        result = self.lab("UNKNOWN").finish()
        self.assertEqual((result["unknown"], result["evicted"]), (1, 0))
        self.assertEqual(result["forgot_nothing"], [0, 1, 2])

    def test_who_started_again_may_not_know(self):
        lab = self.lab()
        lab.now_pids["cairn-dataplane", 1] = 200
        result = lab.finish()
        self.assertEqual((result["unknown"], result["evicted"]), (0, 1))

    def test_who_is_gone_is_not_asked(self):
        lab = self.lab()
        del lab.now_pids["cairn-dataplane", 1]
        lab.counts[1] = None
        self.assertEqual(lab.finish()["forgot_nothing"], [0, 2])

    def test_who_copied_or_dropped_a_client_may_not_know(self):
        for name in FORGETS:
            lab = self.lab()
            lab.counts[1][name] = 1
            self.assertEqual(lab.finish()["forgot_nothing"], [0, 2])


unittest.main()
