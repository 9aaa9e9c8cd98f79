#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""suite.py BUILD_DIR [UNIT...]: Redis' own tests, against a gateway.

First they run against a Redis that has only the commands below: what passes there, a right
implementation of these commands passes. The gateway must pass all of that, but for the tests of
suite_excused.txt; and those must fail, so that the list stays true.
"""
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import lab as labs, reference, upstream
from harness.lab import expect, note
from harness.resp import Client, Lab

PASSED_MIN = 425
# This excused test passes whenever the expiry time happens to shift by less than a millisecond.
TIMING_DEPENDENT = {"PEXPIRETIME returns absolute expiration time in milliseconds"}
UNITS = """type/string type/incr keyspace scan expire protocol quit multi info-command introspection
    introspection-2 other pubsub pubsubshard bitops bitfield scripting""".split()
TAGS = "-slow -needs:debug -needs:repl -needs:save"
COMMANDS = """get set del exists mget mset incr decr incrby decrby append strlen setnx setex psetex
    getset getdel expire pexpire ttl pttl persist type scan ping echo hello client command info
    config quit reset auth dbsize flushall flushdb function keys multi exec watch unwatch discard
    unlink select msetnx incrbyfloat getrange substr setrange getex expireat pexpireat expiretime
    pexpiretime touch randomkey rename renamenx object time lolwut wait memory readonly readwrite
    role subscribe unsubscribe psubscribe punsubscribe publish pubsub setbit getbit bitcount bitpos
    bitop bitfield bitfield_ro copy move lcs ssubscribe sunsubscribe spublish""".split()
SCRIPTING_COMMANDS = "eval evalsha eval_ro evalsha_ro script acl hset hgetall".split()


def ceiling(lab, tree, units):
    with reference.redis(lab.tmp) as where, Client(where) as client:
        others = {row[0].decode() for row in client("COMMAND")} - set(COMMANDS)
    passed = {}
    for unit in units:
        hidden = others - set(SCRIPTING_COMMANDS if unit == "scripting" else ())
        with reference.redis(lab.tmp, *(f'rename-command {name} ""' for name in hidden)) as where:
            passed[unit] = upstream.run(tree, where, unit, TAGS)[0]
    return passed


def test(build, args):
    units, excused = args or UNITS, upstream.excused(__file__)
    with Lab(build) as lab:
        tree = upstream.copy(build, lab.path("suite"))
        # This unit runs its tests with FCALL and with EVAL. The gateway has only EVAL.
        upstream.patch(tree, "unit/scripting.tcl", "foreach is_eval {0 1}", "foreach is_eval {1}")
        # Only the later part of this unit needs a replica.
        upstream.patch(tree, "unit/pubsubshard.tcl", "pubsubshard external:skip", "pubsubshard")
        right = ceiling(lab, tree, units)
        expect(all(right.values()), f"each unit runs against Redis itself: {list(right)}")
        lab.up_patient("--shards", "2")
        passed, beyond, failed = 0, 0, set()
        for unit in units:
            own, printed = upstream.run(tree, lab.redis(1), unit, TAGS)
            passed += (own & right[unit]).total()
            beyond += (own - right[unit]).total()
            failed |= set(right[unit] - own)
            note(f"unit/{unit}: {(own & right[unit]).total()} of {right[unit].total()}")
            for name in set(right[unit] - own) - excused:
                note(f"  FAILS: {name}: " + printed.partition(f"[err]: {name}")[2][:400])
        note(f"{passed} of {sum(r.total() for r in right.values())}, and {beyond} beyond those")
        expect(not failed - excused, f"these fail: {failed - excused}")
        if not args:
            needless = excused - failed - TIMING_DEPENDENT
            expect(not needless, f"these need no excuse: {needless}")
            expect(passed >= PASSED_MIN, f"fewer than {PASSED_MIN} pass")


labs.main(test)
