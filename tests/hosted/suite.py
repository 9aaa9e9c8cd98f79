#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""suite.py BUILD_DIR [UNIT...]: Redis' own tests, through a hosted database.

Each unit first runs against an unrestricted Redis. Whatever passes there must pass through the
host, except for the tests in suite_excused.txt. Those must fail, so that the list stays true.
"""
import collections
import concurrent.futures
import queue
import re
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import reference, upstream
from rig import Lab, expect, labs, note, until

PASSED_MIN = 1695  # 1,702 pass, but a few can fail on the unrestricted server of a slow machine
ATTEMPTS = 3
DATABASES = 6  # a unit mostly waits for one commit at a time, so several run side by side
MEMORY = "48MiB"  # unit/type/string stores a random amount, about 30 MiB
PATIENT_TIMERS = "--timers", ("election_us=500000,detect_us=1000000,lease_us=2000000,"
                              "recover_ms=4000,slow_factor=0")
# The tests of the other units cannot run against an external server, have one of the tags below,
# or all need an administrative command (latency-monitor and pause).
UNITS = """type/list-3 type/zset type/set type/list-2 other type/stream type/string sort type/list
    type/hash bitops hyperloglog geo bitfield scan type/stream-cgroups type/incr dump expire
    functions info-command introspection introspection-2 keyspace lazyfree multi protocol pubsub
    querybuf quit scripting slowlog tracking violations""".split()  # the slowest first
TAGS = "-needs:debug -needs:pfdebug -needs:repl -needs:save -needs:config-maxmemory"
# The skipped test would fail inside a transaction, and so make the next test fail too.
OPTIONS = "--ignore-encoding", "--skiptest", "MULTI with config error"

# The suite lowers these limits to reach each internal encoding or timeout quickly. The host refuses
# CONFIG SET, so the suite's client skips those commands, and the tests run with the defaults.
LIMITS = """(hash|list|set|zset|stream-node|hll-sparse)-(max|compress)-[a-z-]+ lua-time-limit
    busy-reply-threshold save tracking-table-max-keys.1000000""".split()
DISPATCH = "proc ::redis::__dispatch__raw__ {id method argv} {\n"
SKIP_LIMITS = """
    if {!$::redis::deferred($id) && $method eq "config" && [regexp {^set (%s)( |$)} $argv]} {
        return OK
    }
""" % "|".join(LIMITS)


def run_hosted(database, tree, unit):
    """The suite cannot follow a takeover, so repeat a unit during which the machine has stalled."""
    for _ in range(ATTEMPTS):
        owner = database.settle()
        before, logged = database.report(owner), len(database.log(owner))
        result = upstream.run(tree, database.address(owner), unit, TAGS, *OPTIONS)
        if database.report(database.settle()).epoch == before.epoch:
            return result
        stopped = until(lambda: re.search(rf" stopped database={database.name} .*",
                                          database.log(owner)[logged:]), 60,
                        f"the host that lost the database during unit/{unit} stops in order")[0]
        expect("reason=fenced" in stopped, f"during unit/{unit}, the host{stopped}")
        note(f"unit/{unit} was interrupted by a takeover")
    raise labs.Failed(f"unit/{unit} causes a takeover every time")


def copy_suite(build, directory):
    """Returns a tree for the unrestricted server, and one for the host."""
    plain, tuned = (upstream.copy(build, f"{directory}/{name}") for name in ("plain", "tuned"))
    upstream.patch(tuned, "support/redis.tcl", DISPATCH, DISPATCH + SKIP_LIMITS)
    upstream.patch(tuned, "support/server.tcl", "run_external_server_test $code $overrides",
                   "run_external_server_test $code {}")
    return plain, tuned


def run_unit(idle, unit, plain, tuned):
    """Returns the tests that pass on Redis, those that pass through the host, and its output."""
    with reference.redis(plain) as where:
        right, _ = upstream.run(plain, where, unit, TAGS)
    database = idle.get()
    try:
        return right, *run_hosted(database, tuned, unit)
    finally:
        idle.put(database)


def test(build, args):
    excused, idle = upstream.excused(__file__), queue.SimpleQueue()
    with concurrent.futures.ThreadPoolExecutor(DATABASES) as pool, Lab(build) as lab:
        lab.up("--links", "mesh", "--keys", 3600000, "--wal-bytes", "1920MiB", *PATIENT_TIMERS)
        databases = [lab.create(f"suite{n}", "--memory", MEMORY)
                     for n in range(min(DATABASES, len(args or UNITS)))]
        for database in databases:
            idle.put(database)
        runs = {pool.submit(run_unit, idle, unit, *copy_suite(build, lab.path(unit))): unit
                for unit in args or UNITS}
        passed, failed, skipped = 0, collections.Counter(), collections.Counter()
        for run in concurrent.futures.as_completed(runs):
            unit, (right, own, printed) = runs[run], run.result()
            passed += (own & right).total()
            failed += right - own
            skipped.update(re.findall(r"^\[ignore\]: .*Tag: (\S+) denied", printed, re.M))
            note(f"unit/{unit}: {(own & right).total()} of {right.total()}")
            for name in sorted(set(right - own) - excused):
                note(f"  FAILS: {name}: " + printed.partition(f"[err]: {name}")[2][:400])
        note(f"{passed} pass and {failed.total()} fail; tests or groups skipped: {dict(skipped)}")
        expect(set(failed) <= excused, f"these fail: {set(failed) - excused}")
        for database in databases:
            database.settle()
        expect(not any("diverged" in databases[0].log(node) for node in databases[0].nodes),
               "a standby could not apply a command")
        if not args:
            expect(excused <= set(failed), f"these need no excuse: {excused - set(failed)}")
            expect(passed >= PASSED_MIN, f"fewer than {PASSED_MIN} pass")


labs.main(test)
