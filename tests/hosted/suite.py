#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""suite.py BUILD_DIR [UNIT...]: Redis' own tests, through a hosted database.

Each unit first runs against an unrestricted Redis. Whatever passes there must pass through the
host, except for the tests in suite_excused.txt. Those must fail, so that the list stays true.
"""
import collections
import re

from rig import Lab, expect, labs, note
import reference
import upstream

PASSED_MIN = 1500
# The tests of the other units cannot run against an external server, have one of the tags below,
# or all need an administrative command (latency-monitor and pause).
UNITS = """type/list type/list-2 type/list-3 type/set type/zset type/stream type/stream-cgroups
    type/hash type/string type/incr bitfield bitops dump expire functions geo hyperloglog
    info-command introspection introspection-2 keyspace lazyfree multi other protocol pubsub quit
    scan scripting slowlog sort tracking violations""".split()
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


def test(build, args):
    excused = upstream.excused(__file__)
    with Lab(build) as lab:
        plain, tuned = (upstream.copy(build, lab.path(name)) for name in ("plain", "tuned"))
        upstream.patch(tuned, "support/redis.tcl", DISPATCH, DISPATCH + SKIP_LIMITS)
        upstream.patch(tuned, "support/server.tcl", "run_external_server_test $code $overrides",
                       "run_external_server_test $code {}")
        lab.up("--links", "mesh", "--keys", 1000000, "--wal-bytes", "512MiB")
        database = lab.create("suite", "--memory", "64MiB")
        passed, failed, skipped = 0, collections.Counter(), collections.Counter()
        for unit in args or UNITS:
            with reference.redis(lab.tmp) as where:
                right, _ = upstream.run(plain, where, unit, TAGS)
            own, printed = upstream.run(tuned, database.address(database.settle()), unit, TAGS,
                                        *OPTIONS)
            passed += (own & right).total()
            failed += right - own
            skipped.update(re.findall(r"^\[ignore\]: .*Tag: (\S+) denied", printed, re.M))
            note(f"unit/{unit}: {(own & right).total()} of {right.total()}")
            for name in sorted(set(right - own) - excused):
                note(f"  FAILS: {name}: " + printed.partition(f"[err]: {name}")[2][:400])
        note(f"{passed} pass and {failed.total()} fail; tests or groups skipped: {dict(skipped)}")
        expect(set(failed) <= excused, f"these fail: {set(failed) - excused}")
        database.settle()
        expect(not any("diverged" in database.log(node) for node in database.nodes),
               "a standby could not apply a command")
        if not args:
            expect(excused <= set(failed), f"these need no excuse: {excused - set(failed)}")
            expect(passed >= PASSED_MIN, f"fewer than {PASSED_MIN} pass")


labs.main(test)
