-- SPDX-License-Identifier: Apache-2.0
-- Unlocks the keys that have the owner's token, ARGV[1].
local owned = {}
for i = 1, #KEYS do
  if redis.call('get', KEYS[i]) == ARGV[1] then owned[#owned + 1] = KEYS[i] end
end
return #owned > 0 and redis.call('del', unpack(owned)) or 0
