#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""lua.py BUILD_DIR: Lua scripts compared with Redis, under contention and at their limits."""
import concurrent.futures
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import lab as labs, reference
from harness.lab import expect, note
from harness.resp import Client, Error, Lab

SAME_AS_REDIS = r"""
return {1.9, -1.9, '', true, false, {{}}, {ok = 'a\nb'}, function() end, cjson.null, nil, 1}
return {{double = 0.5}, {double = 1/0}, {big_number = '1'}, {map = {a = 1}}, {set = {a = 1}}}
return {redis.error_reply('x'), redis.error_reply('-A b\r\n'), redis.error_reply(), {err = 'x'}}
redis.call('set', KEYS[1], 0.5) return redis.call('mget', KEYS[1], 'absent')
return redis.call('incr', KEYS[1])
local function f() redis.call('hget', KEYS[1], 'f') end f()
return {pcall(redis.call, 'incr', KEYS[1])}
return {xpcall(function() redis.call('incr', KEYS[1]) end, function(e) return e.err end)}
redis.call('rename', KEYS[1], 'new') redis.call('move', 'new', 1) error('late')
redis.call('select', 1) return redis.call('get', 'new')
redis.call('setex', 'a', 9, 1) redis.call('append', 'a', 2) return redis.call('pttl', 'a') > 0
error({err = 'MINE text'})
return nil + 1
return undefined
return (
return string.find()
return redis.call('get')
redis.setresp(3) return {redis.call('get', 'absent') == nil, false}
math.randomseed(-7) return {math.random(1e6), math.random(-5, 5), tostring(math.random())}
return {cjson.encode({}), cjson.encode({a = {1e15, '/\0'}}), pcall(cjson.decode, '{')}
return {bit.tohex(-1), bit.tohex(171, -3), unpack({1, 2, 3}, 2)}
local t = {} for w in ('a b'):gmatch('%a') do t[#t + 1] = w:gsub('.', string.upper) end return t
""".strip().splitlines()


def compare_with_redis(lab):
    with reference.redis(lab.tmp) as where, Client(where) as redis, Client(lab.redis(0)) as c:
        for script in SAME_AS_REDIS:
            c.says(redis("eval", script, 1, "k"), "eval", script, 1, "k")


def run_concurrently(lab, clients, calls, *command):
    def run(index):
        with Client(lab.redis(index % 3)) as c:
            return [c(*command) for _ in range(calls)]

    began = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(clients) as pool:
        replies = sum(pool.map(run, range(clients)), [])
    note(f"{len(replies)} calls in {time.monotonic() - began:.2f} s: {command[1]!r:.60}")
    return replies


def contend(lab):
    for script in ("local n = (redis.call('get', 'n') or 0) + 1 redis.call('set', 'n', n) return n",
                   "local id = redis.call('incr', KEYS[1]) redis.call('set', id, 1) return id"):
        replies = run_concurrently(lab, 12, 20, "eval", script, 1, "id")
        expect(set(replies) == set(range(1, 241)), f"each call counts once: {replies}")


def use_many_undeclared_keys(lab):
    create = """for i = 1, 1000 do redis.call('set', 'g' .. i, i) end
        return #redis.call('keys', 'g*')"""
    delete = """local n = 0
        for _, key in ipairs(redis.call('keys', 'g*')) do n = n + redis.call('del', key) end
        return n"""
    add = delete.replace("'del'", "'get'")
    for script, count in (create, 1000), (add, 500500), (delete, 1000), (delete, 0):
        replies = run_concurrently(lab, 1, 1, "eval", script, 0)
        expect(replies == [count], f"{script}: {replies}")


def exceed_limits(lab):
    pids = [lab.pid("cairn-redis", node) for node in range(3)]
    for code in ("('a'):rep(99):find(('a*'):rep(20) .. 'b')", "('x'):rep(1e4):rep(1e5)",
                 "(function() local t = {} for i = 1, 60 do t = {t, t} end return t end)()"):
        script = f"redis.call('set', KEYS[1], 1) return {code}"
        for reply in run_concurrently(lab, 6, 1, "eval", script, 1, "unchanged"):
            expect("stopped and changed nothing" in reply, f"{code}: {reply}")
    with Client(lab.redis(0)) as c:
        c.says(0, "exists", "unchanged")
    expect(pids == [lab.pid("cairn-redis", node) for node in range(3)], "no gateway restarted")


def use_locks_in_a_full_store(lab):
    with Client(lab.redis(0)) as c:
        c.many([("set", key, "token", "ex", 600) for key in "vwz"])
        full = lab.ctl("kv", "import", "-", "--patience", "2s",
                       data="".join(f"fill{n}\t1\n" for n in range(9000)))
        expect(full.code != 0, f"a native client fills the gateways' margin too: {full}")
        labs.until(lambda: c("set", time.time(), 1).startswith("OOM"), 30, "a full cluster")
        c.says(Error("OOM"), "eval", "redis.call('set', KEYS[1], 1)", 1, "another")
        for action in "'expire', key, 900", "'set', key, 'token', 'ex', 900", "'del', key":
            script = f"""for _, key in ipairs(KEYS) do
                assert(redis.call('get', key) == 'token') redis.call({action}) end return #KEYS"""
            c.says(2, "eval", script, 2, "v", "w")
            c.says(1, "eval", script, 1, "z")
        c.says(0, "exists", *"vwz")


def test(build, _):
    with Lab(build) as lab:
        lab.up_patient("--keys", 8000, "--wal-bytes", "64MiB", threads=2)
        compare_with_redis(lab)
        contend(lab)
        use_many_undeclared_keys(lab)
        exceed_limits(lab)
        use_locks_in_a_full_store(lab)


labs.main(test)
