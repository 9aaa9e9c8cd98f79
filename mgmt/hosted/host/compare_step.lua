-- SPDX-License-Identifier: Apache-2.0
-- part() returns the next item of a key and where the one after it starts. Ranges are visited from
-- the end, so that a growing key does not prolong the pass.
-- The build prepends compare_shared.lua.
-- luacheck: read globals call add sizes
local STEP_BYTES, PART_BYTES, NAME_BYTES = 65536, 32768, 1024
local lengths = {string = 'STRLEN', list = 'LLEN', zset = 'ZCARD', set = 'SCARD',
  hash = 'HLEN', stream = 'XLEN'}
local function short(names, stride)
  local r = {}
  for i = 1, #names, stride do
    if #names[i] <= NAME_BYTES then r[#r + 1] = names[i] end end
  return r
end
local function part(kind, key, at)
  if not lengths[kind] then return 0, 0 end
  local length, n = call(lengths[kind], key), PART_BYTES
  if kind ~= 'string' then
    n = math.max(1, math.min(128, math.floor(n * length / call('MEMORY', 'USAGE', key))))
  end
  if kind == 'stream' then return at or '+', n end
  if kind == 'set' or kind == 'hash' then
    local r = call(kind == 'set' and 'SSCAN' or 'HSCAN', key, at or 0, 'COUNT', n)
    return short(r[2], kind == 'set' and 1 or 2), n, r[1] ~= '0' and r[1]
  end
  at = math.max((at or length) - n, 0)
  return at, n, at > 0 and at
end
local s = ARGV[2] == '' and {db = 0, cursor = '0', keys = {}}
    or cmsgpack.unpack(ARGV[2])
local items, digest, bytes = {}, '', 0
call('SELECT', s.db)
if #s.keys == 0 then
  local r = call('SCAN', s.cursor, 'COUNT', 100)
  s.cursor, s.keys = r[1], short(r[2], 1)
end
while #s.keys > 0 and bytes < STEP_BYTES do
  local key = s.keys[#s.keys]
  local kind = call('TYPE', key).ok
  local at, n, rest = part(kind, key, kind == s.kind and s.at)
  local size, data
  digest, size, data = add(digest, kind, key, at, n)
  if kind == 'stream' and #data == n then rest = '(' .. data[n][1] end
  items[#items + 1] = {kind, key, at, n}
  bytes = bytes + 300 + size + (type(data) == 'table' and 40 * #data or 0)
  s.kind, s.at = kind, rest
  if not rest then s.keys[#s.keys] = nil end
end
local counts = sizes()
call('SPUBLISH', ARGV[1], cmsgpack.pack(s.db, items, digest
    .. table.concat(counts, ' ')))
if #s.keys == 0 and s.cursor == '0' then
  repeat s.db = s.db + 1 until counts[s.db + 1] ~= 0
end
return s.db < 16 and cmsgpack.pack(s) or ''
