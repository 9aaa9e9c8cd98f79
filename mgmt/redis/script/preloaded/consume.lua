-- SPDX-License-Identifier: Apache-2.0
-- Counts ARGV[1] hits in a fixed window of ARGV[2] seconds.
redis.call('set', KEYS[1], 0, 'nx', 'ex', ARGV[2])
local sum = redis.call('incrby', KEYS[1], ARGV[1])
redis.call('expire', KEYS[1], ARGV[2], 'nx')
return {sum, redis.call('pttl', KEYS[1])}
