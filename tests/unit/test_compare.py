#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The benchmark scripts, without measuring: parsing of load generators' output, paired ratios,
tables and charts, and cleanup. Needs perf/scenarios in PYTHONPATH."""
import argparse
import contextlib
import io
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path
from unittest import mock
from xml.etree import ElementTree

import compare
import latency
import publish
from benchlib import charts, paired, survey
from benchlib.network import Network
from benchlib.rounds import interleave
from benchlib.servers import ALL, MAJORITY, Redis, Server
from benchlib.survey import Result
from benchlib.systems import NOTES, Load, System, Systems
from benchlib.workspace import Failed, Mark, Sample, Workspace, core_sample, outcome, sample
from breadthlib import results

S = 1_000_000_000
SVG = "{http://www.w3.org/2000/svg}"
BENCH = {"durability": "all disks", "begin_ns": S, "end_ns": 3 * S, "linearizable": True,
         "ended_early": False, "all": {"count": 2000, "p50_us": 400.5, "p99_us": 900.0},
         "ops": {"put": {"outcomes": {"OK": 2000}}}}
FLOOR = {"requests": 500, "p50_us": 3.0, "p99_us": 4.0, "begin_ns": S, "end_ns": 2 * S}


def row(system, request="put", in_flight=1, durable="3 of 3 disks"):
    return Load(system, request, in_flight, 64, durable)


def stored():
    """Invented figures, model-labelled: nobody measured them."""
    result = Result(3, 2, "2 cores", notes=["Redis: its settings."])
    result.samples = {
        row("hermes, memif"): [Sample(r, p, 1000, 80, 60, 0) for r, p in
                               ((2000, 400), (9000, 9000), (1000, 500))],
        row("hermes, memif", in_flight=64): [Sample(40000, 900, 5000, 30, 20, 0)] * 3,
        row("redis"): [Sample(1500, 250, 500, 90, 50, 0.1)] * 3,
        row("redis", in_flight=64): [Sample(20000, 3000, 4000, 45, 30, 0.1)] * 3,
        row("floor, UDP"): [Sample(2500, 250, 2000, 70, None, 0)] * 3,
        row("memcached", "get", 64, "memory"): [Sample(80000, 700, 1500, 12, 5, 0)] * 3,
        row("etcd"): [Sample(500, 1700, 6000, 700, 500, 0)] * 2}
    result.faults[row("etcd")] = "etcd has no leader: a < b & c"
    return result


class Loads(unittest.TestCase):
    def test_what_loads_print(self):
        self.assertEqual(outcome(json.dumps(BENCH)).requests, 2000)
        self.assertEqual(outcome(json.dumps(BENCH)).durability, "all disks")
        self.assertEqual(outcome(json.dumps(FLOOR)).p99_us, 4.0)

    def test_what_is_no_figure(self):
        for printed in ("", "RESULT 1 2 3", "[]", "{}", json.dumps({**FLOOR, "requests": 0}),
                        json.dumps({**FLOOR, "p50_us": None}), json.dumps({**FLOOR, "end_ns": S}),
                        json.dumps({**BENCH, "linearizable": False}),
                        json.dumps({**BENCH, "ended_early": True}),
                        json.dumps({**BENCH, "ops": {"put": {"outcomes": {"OK": 1, "BUSY": 1}}}})):
            with self.assertRaises(Failed, msg=printed):
                outcome(printed)

    def test_processor_time_of_the_measured_part(self):
        """1,000 requests a second; the load uses 0.5 cores, the servers one, others a quarter."""
        marks = [Mark(0, 0, 0, 0), Mark(int(1.1 * S), 7, 3, 20), Mark(int(2.1 * S), 7.5, 4, 21.75),
                 Mark(4 * S, 99, 99, 99)]
        found = sample(outcome(json.dumps(BENCH)), marks, True)
        self.assertAlmostEqual(found.rate, 1000)
        self.assertAlmostEqual(found.cpu_us, 1500)
        self.assertAlmostEqual(found.server_us, 1000)
        self.assertAlmostEqual(found.others, 0.25)
        self.assertIsNone(sample(outcome(json.dumps(BENCH)), marks, False).server_us)
        with self.assertRaises(Failed):
            sample(outcome(json.dumps(FLOOR)), marks, True)

    def test_one_core(self):
        """The load says what its nodes took; another program used half a core meanwhile."""
        marks = [Mark(S, 1, 0, 10), Mark(3 * S, 3, 0, 13)]
        one = {"requests": 9, "cpu_ns": 250.0, "client_ns": 150, "ops_s": 3e6}
        found = core_sample(json.dumps({"rows": [one]}), marks)[1]
        self.assertEqual((found.rate, found.server_us, found.cpu_us, found.others),
                         (3e6, 0.25, 0.4, 0.5))
        for printed in ("", "{}", '{"rows": []}', '{"rows": [{"skipped": "no memory"}]}'):
            with self.assertRaises(Failed, msg=printed):
                core_sample(printed, marks)


class Shown(unittest.TestCase):
    def test_table(self):
        lines = [" ".join(line.split()) for line in stored().text().splitlines()]
        self.assertEqual(lines[1:10], [
            "put-1: put, 1 in flight, 64 bytes",
            "hermes, memif (3 of 3 disks) 2,000 500 1,000 80.00 60.00 baseline of p50_us",
            "redis (3 of 3 disks) 1,500 250 500 90.00 50.00 0.50 (0.03 to 0.62)",
            "floor, UDP (3 of 3 disks) 2,500 250 2,000 70.00 0.50 (0.03 to 0.62)",
            "put-1: etcd", "not measured: etcd has no leader: a < b & c",
            "put-64: put, 64 in flight, 64 bytes",
            "hermes, memif (3 of 3 disks) 40,000 900 5,000 30.00 20.00 baseline",
            "redis (3 of 3 disks) 20,000 3,000 4,000 45.00 30.00 0.50 (0.50 to 0.50)"])

    def test_saturating_loads_are_compared_by_cpu_time(self):
        result = Result(1, 1, "")
        for system, us in ("hermes", 0.2), ("redis", 1.0):
            load = Load(system, "get", 1024, 64, "memory", core=True)
            result.samples[load] = [Sample(1e6, 0, 0, 2, us, 0)]
        self.assertRegex(result.text(), r"baseline of server_us\n  redis .* 5.00 ")

    def test_others_at_work(self):
        result = stored()
        self.assertNotIn("Other processes", result.text())
        result.samples[row("redis")] = [Sample(1500, 250, 500, 90, 50, 0.9)] * 3
        self.assertIn("Other processes used up to 0.9 cores", result.text())

    def test_picture(self):
        svg = ElementTree.fromstring(charts.table_chart(stored().table()))
        width, height = (float(n) for n in svg.get("viewBox").split()[2:])
        for wanted in "memcached (memory)", "put-1, etcd: not measured", "20,000, p99 4,000 µs":
            self.assertIn(wanted, list(svg.itertext()))
        bars = [float(r.get("width")) for r in svg.iter(SVG + "rect")][1:]
        self.assertEqual([bar / bars[0] for bar in bars], [1, 0.5, 0.5, 1, 0.5, 1])
        for t in svg.iter(SVG + "text"):
            self.assertTrue(0 < float(t.get("x")) < width and 0 < float(t.get("y")) < height)


def selected(network=Network(), **options):
    args = argparse.Namespace(**{"devices": None, "ycsb": False, "short": False, **options})
    return survey.select(args, Systems(None, network, 1))


class Command(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = folder.name

    def run_command(self, *arguments):
        return subprocess.run([sys.executable, compare.__file__, self.folder, *arguments],
                              capture_output=True, text=True, check=False)

    def test_stored_figures(self):
        result = stored()
        path, svg = os.path.join(self.folder, "a.json"), os.path.join(self.folder, "a.svg")
        for code, count in ((1, "6 rows measured, 1 not"), (0, "6 rows measured, 0 not")):
            with open(path, "w", encoding="utf-8") as f:
                f.write(result.dump())
            done = self.run_command("--from", path, "--picture", svg)
            self.assertEqual(done.returncode, code, done.stderr)
            self.assertTrue(done.stdout.startswith(result.text()))
            self.assertIn(count, done.stdout)
            with open(svg, encoding="utf-8") as f:
                self.assertEqual(f.read(), charts.table_chart(result.table()))
            self.assertEqual(survey.read(path), result)
            result.samples.pop(row("etcd"), None)
            result.faults.clear()
        self.assertIn("is not a result in the format", self.run_command("--from", svg).stderr)

    def test_wrong_arguments(self):
        for wrong in (["--only", "oracle"], ["--turns", "0"], ["--secs", "0.1"],
                      ["--rows", "put-65"], ["--rows", "raft-get-64"], ["--baseline", self.folder]):
            self.assertEqual(self.run_command(*wrong).returncode, 2)

    def test_a_failing_system(self):
        """Its other rows are measured, with fresh servers."""
        loads, start = [row("broken"), row("broken", in_flight=64)], mock.MagicMock()
        take = mock.Mock(side_effect=[Failed("it fell over"), "first", "second"])
        result = Result(2, 1, "", samples={load: [] for load in loads})
        with contextlib.redirect_stderr(io.StringIO()):
            for _ in range(2):
                survey.take_turn(System("broken", loads, take, start), result, mock.Mock())
        self.assertEqual(result.faults, {loads[0]: "it fell over"})
        self.assertEqual(result.samples[loads[1]], ["first", "second"])
        self.assertEqual((start.call_count, start.return_value.__exit__.call_count), (3, 3))

    def test_an_interrupted_run_prints_its_samples(self):
        def measure(_args, _net, result):
            result.samples = {row("redis"): [Sample(1234, 1, 1, 1, 1, 0)], row("etcd"): []}
            sys.exit(128 + signal.SIGINT)
        args = argparse.Namespace(build=self.folder, picture=None, stored=None, rounds=5, secs=1)
        with mock.patch.object(survey, "measure", measure), \
                contextlib.redirect_stdout(io.StringIO()) as out, self.assertRaises(SystemExit):
            survey.report(args, Network())
        self.assertRegex(out.getvalue(), r"(?s)redis .* 1,234 .*etcd.*not measured.*interrupted")

    def test_rows_follow_the_network(self):
        def systems(name, network):
            return list(dict.fromkeys(load.system for system in selected(network, only=[name])
                                      for load in system.loads))
        self.assertEqual(systems("hermes", Network()), ["hermes, udp", "hermes, memif"])
        self.assertEqual(systems("raft", Network("veth")),
                         ["raft, af_packet", "raft, udp", "raft, af_xdp", "raft, memif"])
        self.assertEqual(systems("valkey", Network()), ["valkey", "valkey, pipelined"])

    def test_valkey_gets_the_same_load_as_redis(self):
        servers = {"redis": mock.Mock(), "valkey": mock.Mock()}
        for system in selected(only=list(servers)):
            for load in system.loads:
                system.take(servers[system.name], load)
        self.assertEqual(servers["valkey"].kv_load.mock_calls, servers["redis"].kv_load.mock_calls)
        servers["redis"].kv_load.assert_any_call("put", 1, 64, 0.5, 1)

    def test_names_and_subsets(self):
        self.assertEqual({system.name for system in selected(only=NOTES)}, set(NOTES))
        for subset, wanted in ("short", {"put"}), ("ycsb", {"ycsb a", "ycsb b"}):
            loads = [x for system in selected(only=NOTES, **{subset: True}) for x in system.loads]
            self.assertEqual({load.request for load in loads}, wanted)
            self.assertEqual(len(set(loads)), len(loads))


def side(name, rates, is_peer=False, server=""):
    """Invented figures, in which p99 is the inverse of the rate."""
    found = iter(rates)

    def take(_):
        rate = next(found)
        if isinstance(rate, Failed):
            raise rate
        return Sample(rate, 1, 1000 / rate, 2, 100 / rate, 0)
    return paired.Side(name, server, take, is_peer)


def measured(rows, rounds=3, servers=None):
    result = paired.Table(rounds, 1, "veth")
    with contextlib.redirect_stderr(io.StringIO()):
        paired.measure(result, rows, servers or {})
    return result


class Paired(unittest.TestCase):
    def test_no_side_keeps_its_position(self):
        calls = []
        samples = interleave([lambda n=n: calls.append(n) or n for n in range(3)], 6)
        self.assertEqual(samples, [[n] * 6 for n in range(3)])
        for position in range(3):
            self.assertEqual(sorted(calls[position::3]), [0, 0, 1, 1, 2, 2])

    def test_the_peer_with_the_best_median_is_the_baseline(self):
        for figure, wanted in ("rate", [2, 0.5, 2]), ("server_us", [0.5, 2, 0.5]):
            result = measured([paired.Row("r", "Row", ALL, [
                side("Cairn", (2, 4, 10)), side("lucky", (1, 2, 100), True),
                side("steady", (1, 8, 5), True)], figure)])
            found = result.rows[0]
            self.assertEqual(found.best_peer().name, "steady")
            self.assertEqual(found.ratios(found.series[0]), wanted)
        self.assertRegex(paired.text(result), r"Cairn +4 .* 0.50 \(0.50 to 2.00\)\n")

    def test_a_target_takes_the_worst_row_and_the_best_peer_of_its_figure(self):
        details = ["write_p50_us", "write_p99_us"]
        result = paired.Table(1, 1, "", rows=[paired.Measured(name, "", "", details[0], [
            paired.Series(str(i), i > 0, [Sample(1, 1, 1, 1, 1, 0, dict(zip(details, pair)))])
            for i, pair in enumerate(sides)], details=details) for name, sides in (
                ("put-1", ((1, 30), (2, 60), (4, 20))), ("put-2", ((3, 10), (5, 20), (6, 20))))])
        self.assertEqual([(line[1][:4], line[3]) for line in latency.targets([result])],
                         [("0.60", "met"), ("1.50", "missed")])
        result.rows[0].fault = "it fell over"
        self.assertEqual(latency.targets([result]), [])

    def test_servers_run_only_for_their_rows(self):
        events = []

        def server(name):
            events.append(f"start {name}")
            return mock.Mock(Server, version=name, stop=lambda: events.append(f"stop {name}"))
        rows = [paired.Row("r", "Row", "", [side("Cairn", [rate], False, name),
                                            side("peer", [1], True)])
                for name, rate in (("a", 1), ("a", Failed("it fell over")), ("a", 1), ("b", 1))]
        result = measured(rows, 1, {"a": lambda: server("a"), "b": lambda: server("b")})
        self.assertEqual(events, ["start a", "stop a", "start a", "stop a", "start b", "stop b"])
        self.assertEqual([r.fault for r in result.rows], ["", "it fell over", "", ""])
        self.assertIn("not measured: it fell over", paired.text(result))

    def test_result_file(self):
        result = measured([paired.Row("r", "Row", "", [side("a", (1, 2, 4)),
                                                       side("b", (5, 8, 10), True)])])
        with tempfile.NamedTemporaryFile("w") as f:
            print(result.dump(), file=f, flush=True)
            self.assertEqual(paired.load(f.name), result)
            print("damage", file=f, flush=True)
            self.assertRaisesRegex(Failed, "is not a result", paired.load, f.name)

    def test_peers_get_the_same_load_and_durability(self):
        def command(which):
            """Return what a side passes to its server's load generator."""
            system = mock.Mock()
            which.take(system)
            return system.kv_load.call_args or system.closed_loop.call_args

        redis = mock.Mock(Redis, work=Workspace("/build"), pids=[1, 2, 3], address="a:1")
        for found in compare.Plan(1, list(compare.PEERS)).rows():
            if found.name.startswith("libcairn"):
                continue
            loads = set()
            for which in found.sides:
                args, more = command(which)
                loads.add((args[0], args[1] * (args[2] if len(args) == 5 else 1), args[-2:]))
                if which.server in compare.PEERS and found.disks:
                    words = Redis.kv_load(redis, *args, **more)
                    self.assertIn(f"replicas={int(found.disks[0]) - 1}", words)
            self.assertEqual(len(loads), 1, found.name)
            is_raft = found.sides[0].server.startswith("raft")
            self.assertEqual(found.disks, "" if args[0] == "get" else MAJORITY if is_raft else ALL)


def lone_table():
    times = {"memif": 4, "UDP, polling": 12, "Redis, UNIX, polling": 8, "Redis, TCP, polling": 16,
             "memif, baseline": 5, "bare memif": 2, "bare memif, baseline": 2.5, "UDP": 20,
             "Redis, UNIX": 30, "Redis": 40}
    series = [paired.Series(name, name == "Redis", [Sample(1, p50, 50, 1, 1, 0)])
              for name, p50 in times.items()]
    return paired.Table(1, 1, "", rows=[
        paired.Measured("lone", "", "", "p50_us", series, details=["p50_us", "p99_us"])])


class Publishing(unittest.TestCase):
    PAGE = "Kept.\n<!-- generated: {} -->\nStale.\n<!-- end -->\nKept too.\n"

    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.root = Path(directory.name)
        (self.root / publish.RESULTS / "latency").mkdir(parents=True)
        (self.root / "latency").mkdir()
        (self.root / "docs/development").mkdir()
        for page, block in zip(publish.PAGES, ("headlines", "comparison", "targets", "slower")):
            (self.root / page).write_text(self.PAGE.format(block))
        for name in publish.COMMANDS:
            (self.root / f"{name}.json").write_text(measured([paired.Row(row, row.title(), "", [
                side("memif", rates), side("Redis", (1000, 1000, 1000), True)])
                for row, rates in (("fast", (2000, 3000, 4000)), ("slow", (500, 500, 500)),
                                   ("broken", [Failed("a < b")]))]).dump())
        (self.root / "latency/lone.json").write_text(lone_table().dump())
        for name, secs in ("SET", 1.0), ("GET", 9.0), ("DEL", 6.0), ("GET", 2.9):
            results.save(self.root / "breadth.json", "Setup", [
                results.Result(f"gateway: {name}", {"Cairn": [secs], "Redis": [2.0]})])

    def generate(self, source):
        with contextlib.redirect_stderr(io.StringIO()):
            return publish.generate(self.root, source)

    def test_pages_show_good_and_bad_results(self):
        files = self.generate(self.root)
        readme, benchmarks, targets, slower = (files[self.root / page] for page in publish.PAGES)
        self.assertRegex(readme,
                         r"(?s)^Kept.*-->\n\n- .*read takes 4.00 µs.*\n\n<!-- end -->\nKept")
        self.assertEqual(re.findall(r"\| ([A-Z]{3}) \| (\S+)", slower), [("DEL", "3.00")])
        self.assertIn("| at most 0.125 | met |", targets)
        self.assertIn("| Fast |  | 3,000 | 1,000 | Redis | 3.00 (2.00 to 4.00) |", benchmarks)
        self.assertIn("| 0.50 (0.50 to 0.50) |", benchmarks)
        self.assertIn("| Broken | Not measured: a < b |", benchmarks)

    def test_a_read_is_compared_with_a_redis_that_waits_in_the_same_way(self):
        table = lone_table()
        row = table.rows[0]
        self.assertRegex(publish.read_headline(row, row.series[0]),
                         r"4.00 µs.* polls.* UNIX socket takes 2.0 times")
        self.assertIn("| Cairn, UDP | Poll | 12.0 | 50.0 | 0.75 (", publish.lone_table(table))
        self.assertIn("| Cairn, UDP | Sleep | 20.0 | 50.0 | 0.50 (", publish.lone_table(table))
        self.assertEqual([(line[1][:4], line[3]) for line in latency.targets([table])],
                         [("0.10", "met"), ("0.75", "met"), ("0.80", "missed")])

    def test_bars_are_proportional(self):
        files = self.generate(self.root)
        for name, wanted, label in (("lone", [1, 2, 6, 4, 8, 10, 20], "0.75×"),
                                    ("per-core", [3, 1], "3.00×")):
            svg = ElementTree.fromstring(files[self.root / publish.RESULTS / f"{name}.svg"])
            bars = [float(r.get("width")) for r in svg.iter(SVG + "rect")][1:]
            self.assertEqual([round(width / min(bars), 1) for width in bars], wanted)
            self.assertIn(label, list(svg.itertext()))
            for t in svg.iter(SVG + "text"):
                self.assertLess(float(t.get("x")), charts.WIDTH)
                self.assertLess(float(t.get("y")), float(svg.get("height")))

    def test_stored_results_reproduce_every_file(self):
        self.assertRaisesRegex(Failed, "run ./quickstart compare", self.generate, self.root / "no")
        files = self.generate(self.root)
        for path, contents in files.items():
            path.write_text(contents, encoding="utf-8")
        self.assertEqual(self.generate(self.root / publish.RESULTS), files)


KILLED = """
import time
from benchlib.workspace import Workspace
with Workspace("/nowhere") as work:
    print(work.dir, work.spawn("sleep", ["sleep", "600"]).pid, flush=True)
    time.sleep(600)
"""


class Ending(unittest.TestCase):
    def test_nothing_is_left_behind(self):
        """Not even after a signal that cannot be caught."""
        victim = subprocess.Popen([sys.executable, "-c", KILLED], text=True, stdout=subprocess.PIPE)
        folder, pid = re.fullmatch(r"(\S+) (\d+)\n", victim.stdout.readline()).groups()
        self.assertTrue(os.path.isdir(folder))
        victim.send_signal(signal.SIGKILL)
        victim.wait()
        victim.stdout.close()
        end = time.monotonic() + 30
        while os.path.exists(folder) or self.runs(pid):
            self.assertLess(time.monotonic(), end, "something is left")
            time.sleep(0.02)

    @staticmethod
    def runs(pid):
        try:
            with open(f"/proc/{pid}/stat", encoding="ascii") as f:
                return f.read().rpartition(") ")[2][0] != "Z"
        except OSError:
            return False


if __name__ == "__main__":
    unittest.main()
