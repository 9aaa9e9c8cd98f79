#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""test_breadth.py CAIRN_REDIS PACED_LOAD: the breadth benchmark covers every command, and never
times a wrong reply. Needs no lab, and perf/scenarios in PYTHONPATH."""
import re
import socket
import subprocess
import sys
import tempfile
import unittest

from benchlib.servers import ROOT
from breadthlib import gateway_cases, library_cases, notation, results
from breadthlib.cases import BYTES, KEYS, MIB, Case, Row, rows

GATEWAY, GENERATOR = sys.argv[1:3]


def gateway_commands():
    """Return names such as GET and CLIENT LIST."""
    printed = subprocess.check_output([GATEWAY, "--commands"], text=True).upper()
    names = set()
    for line in printed.partition("\n\n")[0].splitlines()[2:]:
        for name, subcommands in re.findall(r"(\w+)(?: \((.*?)\))?", line.split("|")[2]):
            names |= {f"{name} {sub}" for sub in subcommands.split()} or {name}
    return names


class Coverage(unittest.TestCase):
    def check(self, names, timed, reasons, source):
        excused = {name for name in names if any(re.fullmatch(key, name) for key in reasons)}
        self.assertEqual(names - timed - excused, set(), f"add a case or a reason to {source}")
        self.assertEqual(timed & excused, set(), "these have both a case and a reason")
        for key in reasons:
            self.assertTrue(any(re.fullmatch(key, name) for name in names), f"{key} is unused")

    def test_every_gateway_command_has_a_row_or_a_reason(self):
        names = gateway_commands()
        self.assertLessEqual({"GET", "BITFIELD_RO", "CLIENT NO-EVICT"}, names)
        timed = {" ".join(words[:count]) for case in gateway_cases.CASES
                 for words in notation.commands(case.request) for count in (1, 2)}
        self.check(names, timed, gateway_cases.UNTIMED, "gateway_cases.py")

    def test_every_function_of_libcairn_has_a_row_or_a_reason(self):
        headers = "".join((ROOT / f"dataplane/client/include/cairn{part}.h").read_text()
                          for part in ("", "_lease", "_log", "_scan", "_txn", "_watch"))
        names = set(re.findall(r"^\w.*?\b(cairn_\w+)\(", headers, re.M))
        timed = {name for case in library_cases.CASES
                 for name in re.findall(r"cairn_\w+", case.name)}
        self.assertLessEqual(timed, names)
        self.check(names, timed, library_cases.UNTIMED, "library_cases.py")


class Rows(unittest.TestCase):
    CASE = Case("GET", "GET {k} -> ${size}", BYTES)

    def test_seed_0_selects_the_limits_and_a_hot_key(self):
        self.assertEqual([(row.name, row.size, row.keys) for row in rows("g", [self.CASE], 0)],
                         [("g: GET, small (1 B)", 1, 1000), ("g: GET, large (1 MiB)", MIB, 32),
                          ("g: GET, hot key", 1, 1)])

    def test_other_seeds_draw_repeatable_sizes_within_the_limits(self):
        drawn = [BYTES.sizes(seed, "GET") for seed in range(1, 50)]
        self.assertEqual(drawn[0], BYTES.sizes(1, "GET"))
        self.assertGreater(len({sizes["large"] for sizes in drawn}), 40)
        for sizes in drawn:
            self.assertTrue(1 <= sizes["small"] <= sizes["large"] <= MIB, sizes)

    def test_a_peer_waits_for_its_replicas_after_each_exchange(self):
        row = Row("", Case("", "DEL [ a{i} ] -> :{size} then PING -> +PONG", KEYS), 2)
        wait = notation.encode(["WAIT", "1", "0"])
        self.assertEqual(notation.template(row, 1).decode().split("\0"), [
            ":2 :1|:2 ", notation.encode(["DEL", "a000000", "a000001"]) + wait,
            "+PONG :1|:2 ", notation.encode(["PING"]) + wait, ""])

    def test_the_table_has_failures_first_and_then_the_worst_paired_ratio(self):
        lines = results.table([
            results.Result("good", {"Cairn": [1, 1, 1], "A": [2, 2, 2]}),
            results.Result("bad", {"Cairn": [2, 8, 3], "A": [9, 9, 9], "B": [1, 2, 3]}),
            results.Result("broken", failure="a|b")]).splitlines()
        self.assertEqual(lines[2:], ["| broken | FAILED: a/b |  |  |  |",
                                     "| bad | 2.00 (1.00 to 4.00) | 3.00 s | 2.00 s | B |",
                                     "| good | 0.50 (0.50 to 0.50) | 1.00 s | 2.00 s | A |"])


class Replies(unittest.TestCase):
    def generate(self, pattern, reply):
        """Run the generator against a server that always sends this reply."""
        with tempfile.TemporaryDirectory() as work, socket.socket(socket.AF_UNIX) as server:
            with open(f"{work}/input", "wb") as f:
                f.write(f"{pattern} \0PING\r\n\0".encode())
            server.bind(f"{work}/socket")
            server.listen()
            server.settimeout(20)
            with subprocess.Popen([GENERATOR, "template", f"{work}/socket", f"input={work}/input",
                                   "secs=0.01", "warmup=0.01"], text=True, stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT) as child, server.accept()[0] as link:
                while link.recv(64):
                    link.sendall(reply)
                return child.wait(), child.stdout.read()

    def test_expected_replies_are_counted(self):
        for pattern, reply in (("$3", b"$3\r\n-\r\n\r\n"), (":1|nil", b"$-1\r\n"),
                               ("*", b"*2\r\n*0\r\n*1\r\n:-1\r\n")):
            status, printed = self.generate(pattern, reply)
            self.assertEqual(status, 0, printed)
            self.assertRegex(printed, '"requests": [1-9]')

    def test_any_other_reply_fails(self):
        for pattern, reply, message in (
                ("+OK", b"-TRYAGAIN later\r\n", "the server replied -TRYAGAIN later"),
                ("*1", b"*1\r\n-OOM\r\n", "the server replied -OOM"),
                ("*1", b"*1\r\n$-1\r\n", "an array contains nil"),
                ("$", b"$-1\r\n", "expected the reply $, but received nil"),
                (":10", b":100\r\n", "expected the reply :10, but received :100"),
                (":", b":1\r\n:1\r\n", "the server sent more replies than expected")):
            self.assertEqual(self.generate(pattern, reply), (1, message + "\n"))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
