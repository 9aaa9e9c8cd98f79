-- SPDX-License-Identifier: Apache-2.0
-- Locks all keys if none is locked. ARGV: the owner's token, the TTL in ms.
if redis.call('exists', unpack(KEYS)) == 0 then
  for i = 1, #KEYS do redis.call('psetex', KEYS[i], ARGV[2], ARGV[1]) end
  return #KEYS
end
return 0
