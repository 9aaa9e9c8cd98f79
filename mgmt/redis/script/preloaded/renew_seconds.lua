-- SPDX-License-Identifier: Apache-2.0
-- Renews a lock. ARGV: the owner's token, the TTL in seconds or 0 for none.
for i = 1, #KEYS do
  if redis.call('get', KEYS[i]) ~= ARGV[1] then return 0 end
end
if ARGV[2] + 0 <= 0 then redis.call('persist', KEYS[1])
else redis.call('expire', KEYS[1], ARGV[2]) end
return 1
