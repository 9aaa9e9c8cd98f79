-- SPDX-License-Identifier: Apache-2.0
-- Counts a hit. Laravel stores a window in a hash and compares its times as strings.
local now, second, length, limit = unpack(ARGV)
local from, to, count = unpack(redis.call('hmget', KEYS[1], 'start', 'end', 'count'))
local is_open = from and to and count and from <= now and now <= to
if is_open then
  count = redis.call('hincrby', KEYS[1], 'count', 1)
  return {limit - count >= 0, to, limit - count}
end
redis.call('hset', KEYS[1], 'start', second, 'end', second + length, 'count', 1)
redis.call('pexpire', KEYS[1], math.floor(length * 2000))
return {1, second + length, limit - 1}
