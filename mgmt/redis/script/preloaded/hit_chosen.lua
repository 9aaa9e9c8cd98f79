-- SPDX-License-Identifier: Apache-2.0
-- Counts a hit in a window of ARGV[2] ms, which restarts if ARGV[1] is '1'.
local window, restarts = ARGV[2], ARGV[1] == '1'
if redis.call('pttl', KEYS[1]) <= 0 then redis.call('psetex', KEYS[1], window, 0) end
local hits = redis.call('incr', KEYS[1])
if restarts then redis.call('pexpire', KEYS[1], window) end
return {hits, redis.call('pttl', KEYS[1])}
