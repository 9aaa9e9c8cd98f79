#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The operator test: draws commands, faults and overlaps on real servers, and after each step tries
what Cairn claims. Needs root. steps.py describes the scripts that it prints and replays."""
import argparse
import collections
import os
import random
import signal
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
import releases
from draw import THEMES, Drawer
from harness.lab import Failed, note
from machines import machines
from steps import run_step
from table import Table
from world import Violation, World

ENGINES = "hermes", "raft"


class Run:
    """The life of one cluster."""

    def __init__(self, servers, tables, tolerated):
        self.world = World(servers, tables[0], self.on_violation, tables[1])
        self.tolerated, self.script, self.noted = tolerated, [], {}
        self.needs_repair = False

    def on_violation(self, violation):
        if violation.claim not in self.tolerated and "all" not in self.tolerated:
            raise violation
        if self.noted.get(violation.claim) != len(self.script):
            note(f"TOLERATED at step {len(self.script)}: {violation}")
        self.noted[violation.claim] = len(self.script)
        self.needs_repair |= self.script[-1] != "repair"

    def drawn(self, seed, engine, count, omitted):
        drawer = Drawer(seed, self.world, omitted)
        yield drawer.first(engine)
        for _ in range(count - 2):
            needs_repair, self.needs_repair = self.needs_repair, False
            yield "repair" if needs_repair else drawer.next()
        yield "repair"

    def play(self, lines, outcomes):
        """Returns the violation or other failure that ended the run, or None."""
        try:
            for line in lines:
                self.script.append(line)
                note(f"{len(self.script):4} {time.strftime('%T', time.gmtime())} {line}")
                outcome = run_step(self.world, line, len(self.script))
                outcomes[outcome] += 1
                note(f"        {outcome}, {self.world.health.json().get('state', 'UNREACHABLE')}")
            return None
        except (Violation, Failed) as failure:
            note(f"FAILED at step {len(self.script)}: {failure}")
            self.directory = self.keep_evidence(failure)
            return failure
        finally:
            self.world.stop()

    def keep_evidence(self, failure):
        parent = os.environ.get("CAIRN_EVIDENCE", tempfile.gettempdir())
        os.makedirs(parent, exist_ok=True)
        directory = Path(tempfile.mkdtemp(prefix="operate-", dir=parent))
        (directory / "script").write_text("".join(f"{line}\n" for line in self.script))
        (directory / "failure").write_text(f"{failure}\n")
        if self.world.health:
            (directory / "health.json").write_text(self.world.health.out)
        for name, server in self.world.servers.items():
            if server.is_on():
                journal = server.try_do("journalctl", "-u", "cairn", "-o", "short-precise")
                (directory / f"{name}.log").write_text(journal.stdout)
        return directory

    def print_script(self, build):
        note("\nThe script:\n" + "".join(f"    {line}\n" for line in self.script))
        note(f"The logs are in {self.directory}. To replay it, or to shorten it with --shorten:\n"
             f"    {sys.argv[0]} {build} --replay {self.directory}/script")


def shorten(new_run, failed, claim):
    """Drops ever smaller groups of steps, as long as the same claim fails. Returns the last run
    that failed."""
    size = len(failed.script) // 2
    while size:
        start = 1
        while start < len(failed.script):
            run = new_run()
            failure = run.play(failed.script[:start] + failed.script[start + size:],
                               collections.Counter())
            if getattr(failure, "claim", None) == claim:
                failed = run
            else:
                start += size
        size //= 2
    return failed


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=os.path.abspath, metavar="BUILD_DIR")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6),
                        help="the first seed (default: random)")
    parser.add_argument("--seeds", type=int, default=1, help="the number of seeds (default 1)")
    parser.add_argument("--steps", type=int, default=100, help="steps per seed (default 100)")
    parser.add_argument("--engine", choices=ENGINES,
                        help="default: Hermes for even seeds and Raft for odd ones")
    parser.add_argument("--omit", choices=THEMES, help="draw no steps of this theme")
    parser.add_argument("--previous", type=os.path.abspath, metavar="BUILD_DIR",
                        help="the previous release (default: built from the Git history)")
    parser.add_argument("--replay", type=Path, metavar="SCRIPT", help="run this script instead")
    parser.add_argument("--shorten", action="store_true",
                        help="after a failure, drop the steps that it does not need")
    parser.add_argument("--tolerate", action="append", default=[], metavar="CLAIM",
                        help="only report violations of this claim, or of all; repeatable")
    return parser.parse_args()


def main():
    args = parse_arguments()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    signal.signal(signal.SIGINT, signal.default_int_handler)  # else children may ignore it
    script = args.replay and [line for line in map(str.strip, args.replay.read_text().splitlines())
                              if line and not line.startswith("#")]
    outcomes, failures = collections.Counter(), 0
    needs_previous = not script or any("previous" in line.split() for line in script)
    previous = needs_previous and (args.previous or releases.build_previous(args.build))
    with machines(args.build, 5) as servers:
        if previous:
            releases.provide(previous, releases.PREVIOUS)
        tables = (Table(releases.CURRENT / "cairnctl"),
                  Table(releases.PREVIOUS / "cairnctl") if previous else None)
        for seed in range(args.seed, args.seed + args.seeds):
            engine, run = args.engine or ENGINES[seed % 2], Run(servers, tables, args.tolerate)
            note(f"replaying {args.replay}" if script else f"seed {seed}, {engine}")
            lines = script or run.drawn(seed, engine, args.steps, args.omit)
            failure = run.play(lines, outcomes)
            if args.shorten and isinstance(failure, Violation):
                run = shorten(lambda: Run(servers, tables, args.tolerate), run, failure.claim)
            if failure:
                run.print_script(args.build)
                failures += 1
    note(f"{sum(outcomes.values())} steps (" +
         ", ".join(f"{count} {outcome}" for outcome, count in sorted(outcomes.items())) +
         f"), {failures} failed")
    return 1 if failures else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Failed as error:
        sys.exit(f"FAILED: {error}")
