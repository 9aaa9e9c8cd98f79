-- SPDX-License-Identifier: Apache-2.0
-- Like acquire.lua, and otherwise like renew.lua.
if redis.call('exists', unpack(KEYS)) == 0 then
  for i = 1, #KEYS do redis.call('psetex', KEYS[i], ARGV[2], ARGV[1]) end
  return #KEYS
end
for i = 1, #KEYS do
  if redis.call('get', KEYS[i]) ~= ARGV[1] then return 0 end
end
for i = 1, #KEYS do redis.call('pexpire', KEYS[i], ARGV[2]) end
return #KEYS
