-- SPDX-License-Identifier: Apache-2.0
-- Extends a lock. ARGV: the owner's token, a time in ms, '0' to add it to the TTL.
for i = 1, #KEYS do
  if redis.call('get', KEYS[i]) ~= ARGV[1] then return 0 end
end
local left, adds = redis.call('pttl', KEYS[1]), ARGV[3] == '0'
return left < 0 and 0 or
  redis.call('pexpire', KEYS[1], adds and ARGV[2] + left or ARGV[2])
