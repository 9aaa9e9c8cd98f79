#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""compared.py BUILD_DIR [SERVER...]: a pass finds no difference between equal servers, even under
load, and finds and repairs each planted one."""
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from rig import Error, Lab, Workers, expect, labs, note, until

LARGE = 700  # elements, which take several items
# Each changes one detail on the owner only.
PLANTED = ["SETRANGE text 150000 y", "LSET list 333 other", "ZADD scores 0.5 333",
           "HSET hash 333 other", "SREM set 333;SADD set other", "PEXPIRE timed 9000000",
           "XDEL stream 333-1;XADD stream 9999-1 f 1", "XACK stream group 1-1", "DEL small:7",
           "RENAME small:8 renamed", "DEL small:9;RPUSH small:9 x", "SELECT 15;SET last other"]
PLANT = """redis.set_repl(redis.REPL_NONE)
for command in ARGV[1]:gmatch('[^;]+') do
    local words = {}
    for word in command:gmatch('%S+') do words[#words + 1] = word end
    redis.call(unpack(words))
end"""


def fill(client):
    commands = [("SET", "text", "x" * 200000), ("SET", "timed", 1, "EX", 3600),
                ("SET", "n" * 2000, 1), ("SADD", "numbers", 1, 2), ("PFADD", "unique", "a"),
                ("ZADD", "edges", "inf", "a", "-inf", "b", "-0", "c", "0.1", "d", "1e300", "e"),
                ("SET", b"\xff\0", b"\0\r\n")]
    for i in range(1, LARGE):
        commands += [("RPUSH", "list", i), ("ZADD", "scores", i / 7, i), ("HSET", "hash", i, i),
                     ("SADD", "set", i), ("XADD", "stream", f"{i}-1", "f", i),
                     ("SET", f"small:{i}", i)]
    commands += [("XGROUP", "CREATE", "stream", "group", 0),
                 ("XREADGROUP", "GROUP", "group", "c", "COUNT", 5, "STREAMS", "stream", ">"),
                 ("SELECT", 15), ("SET", "last", 1), ("SELECT", 0)]
    errors = [reply for reply in client.many(commands) if isinstance(reply, Error)]
    expect(not errors, f"{errors}")


def churn(client, worker, number):
    """Keys and fields expire between a step on the owner and its check on a standby."""
    key = f"busy:{worker}:{number % 50}"
    client.many([("SET", key, number, "PX", 1 + number % 40), ("LPUSH", "queue", number),
                 ("LTRIM", "queue", 0, 300), ("SADD", "pool", number % 400, -number % 400),
                 ("SPOP", "pool"), ("HSET", "fields", key, 1, "kept", 1),
                 ("HPEXPIRE", "fields", 1 + number % 40, "FIELDS", 1, key),
                 ("XADD", "events", "MAXLEN", "~", 300, "*", "n", number)])


def verify(lab, code):
    result, = lab.ctl("cluster", "verify", "-o", "json", code=code).json()["hosted"]
    expect(not result["not_compared"], f"{result}")
    return [node["node"] for node in result["differing"]]


def test(build, servers):
    with Lab(build) as lab:
        lab.up(servers=servers)
        database = lab.create("jobs", "--memory", "16MiB")
        owner = database.owner()
        with database.connect() as client:
            fill(client)
            with Workers(database, 2, churn) as workers:
                for _ in range(3):
                    workers.await_steps(100)
                    verify(lab, 0)
            for commands in PLANTED:
                client.says(None, "EVAL", PLANT, 0, commands)
                differing = verify(lab, 1)
                expect(sorted([owner, *differing]) == [0, 1, 2], f"{commands}: {differing}")
                note(f"{commands}: found")
                database.settle()
                verify(lab, 0)
            client.many([("DEL", "fields", "queue", "pool", "events")])
        if not servers:  # releases format scores differently
            database.expect_equal_servers()
        until(lambda: "whose data differs" in lab.ctl("events").out, 30, "the event")
        metrics = lab.ctl("metrics", *lab.socket(owner), code=0).out
        repairs = metrics.split('cairn_hosted_repairs_total{database="jobs"} ')[1].split()[0]
        expect(int(repairs) >= len(PLANTED), f"{repairs} repairs are counted")


labs.main(test)
