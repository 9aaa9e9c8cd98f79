-- SPDX-License-Identifier: Apache-2.0
-- Like release.lua, but returns -1 if the lock has expired.
if not redis.call('get', KEYS[1]) then return -1 end
local owned = {}
for i = 1, #KEYS do
  if redis.call('get', KEYS[i]) == ARGV[1] then owned[#owned + 1] = KEYS[i] end
end
return #owned > 0 and redis.call('del', unpack(owned)) or 0
