#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""overdue.py BUILD_DIR: a read-only cluster returns no expired key, and serves everything else."""
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import expect, main, until
from harness.resp import Client, Lab

TTL_S = 10  # outlasts the loss of a node
EXPIRING = [f"key/{i:04}" for i in range(0, 2000, 2)]
LASTING = [f"key/{i:04}" for i in range(1, 2000, 2)]
UNREACHABLE = 6  # the exit code


class OverdueLab(Lab):
    def recorded(self, args):
        return list(map(str, args))  # the history would lack the gateway's writes


def is_undecided(reply):
    return "CLUSTERDOWN a key is undecided" in str(reply)


def check_gateway(lab):
    with Client(lab.redis(0)) as client:
        until(lambda: is_undecided(client("GET", "last")), 60, "the last key is overdue")
        for command in [("GET", "dated"), ("EXISTS", "last"), ("TTL", "last"),
                        ("MGET", LASTING[0], "dated")]:
            reply = client(*command)
            expect(is_undecided(reply), f"{command} returns {reply}")
        replies = client.many([("GET", key) for key in sorted(EXPIRING + LASTING)])
        expect(all(map(is_undecided, replies[0::2])), f"expired keys: {set(replies[0::2])}")
        expect(set(replies[1::2]) == {b"value"}, f"other keys: {set(replies[1::2])}")
        listed = {key.decode() for key in client("KEYS", "key/*")}
        expect(listed >= set(LASTING), f"KEYS returns {len(listed)} keys")
        reply = client("PUBSUB", "NUMSUB", "news")
        expect(isinstance(reply, list), f"PUBSUB NUMSUB returns {reply}")


def check_cairnctl(lab):
    failed = lab.error("CAIRN-0405", UNREACHABLE, "kv", "get", "last", "--timeout", "3s")
    expect("expiry" in failed.err, f"the error does not name its cause: {failed}")
    listed = lab.ctl("kv", "list", "key/", code=0).out.split()
    expect(set(listed) >= set(LASTING), f"the listing has {len(listed)} keys")
    exported = lab.ctl("kv", "export", "key/", "--patience", "3s")
    expect(exported.code != 0 and EXPIRING[0] in exported.err, f"it reports: {exported.err}")
    expect([line.split()[0] for line in exported.out.splitlines()] == LASTING,
           f"the export has {len(exported.out.splitlines())} keys")
    lab.ctl("backups", "export", lab.path("backup"), code=0)


def test(build, _args):
    with OverdueLab(build) as lab:
        lab.up_patient("--witness")
        lab.await_gateway(0)
        lab.await_gateway(1)
        with Client(lab.redis(1)) as subscriber, Client(lab.redis(0)) as client:
            subscriber("SUBSCRIBE", "news")
            until(lambda: client("PUBSUB", "NUMSUB", "news")[1] == 1, 60, "it has subscribed")
            client.many([("SET", key, "value") for key in LASTING])
            client.many([("SET", key, "value", "EX", TTL_S) for key in EXPIRING])
            client("SET", "dated", "value", "EXAT", int(time.time()) + TTL_S)
            client("SET", "last", "value", "EX", TTL_S + 1)
            lab.ctl("lab", "kill", 1, code=0)
        check_gateway(lab)
        check_cairnctl(lab)
        lab.ctl("lab", "start", code=0)
        with Client(lab.redis(0)) as client:
            until(lambda: client("MGET", "last", "dated") == [None, None], 60, "the keys are gone")


main(test)
