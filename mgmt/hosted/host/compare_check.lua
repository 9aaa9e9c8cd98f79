-- SPDX-License-Identifier: Apache-2.0
-- Fails on a replica whose items differ from the owner's digest.
-- The build prepends compare_shared.lua.
-- luacheck: read globals call add sizes
local db, items, expected = cmsgpack.unpack(ARGV[1])
local digest = ''
call('SELECT', db)
for _, item in ipairs(items) do
  if call('TYPE', item[2]).ok ~= item[1] then digest = '?' break end
  digest = add(digest, unpack(item))
end
if digest .. table.concat(sizes(), ' ') ~= expected then
  return redis.error_reply('DIVERGED from the owner near a key of database ' .. db)
end
