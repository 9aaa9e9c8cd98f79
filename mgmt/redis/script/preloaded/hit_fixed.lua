-- SPDX-License-Identifier: Apache-2.0
-- Counts a hit in a fixed window of ARGV[1] ms.
local window = ARGV[1]
if redis.call('pttl', KEYS[1]) <= 0 then redis.call('psetex', KEYS[1], window, 0) end
local hits = redis.call('incr', KEYS[1])
return {hits, redis.call('pttl', KEYS[1])}
