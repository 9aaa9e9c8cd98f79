-- SPDX-License-Identifier: Apache-2.0
-- An item is a part of a key: a range, or the members that it names, because two servers scan a
-- hash table in different orders. Scores are parsed, because releases format them differently. Of a
-- consumer group, the name, the number of pending entries and the last delivered ID count.
-- luacheck: ignore add sizes
local call = redis.call
local function groups(key)
  local r = call('XINFO', 'GROUPS', key)
  for i, g in ipairs(r) do r[i] = {g[2], g[6], g[8]} end
  return r
end
local function read(kind, key, at, n)
  if kind == 'string' then
    return call('GETRANGE', key, at, at + n - 1), call('STRLEN', key)
  elseif kind == 'list' then
    return call('LRANGE', key, at, at + n - 1), call('LLEN', key)
  elseif kind == 'set' then
    return #at > 0 and call('SMISMEMBER', key, unpack(at)), call('SCARD', key)
  elseif kind == 'hash' then
    return #at > 0 and call('HMGET', key, unpack(at)), call('HLEN', key)
  elseif kind == 'stream' then
    return call('XREVRANGE', key, at, '-', 'COUNT', n), call('XLEN', key),
      at == '+' and groups(key)
  elseif kind == 'zset' then
    local r = call('ZRANGE', key, at, at + n - 1, 'WITHSCORES')
    for i = 2, #r, 2 do r[i] = tonumber(r[i]) or r[i] end
    return r, call('ZCARD', key)
  end
end
local function add(digest, kind, key, at, n)
  local r = {read(kind, key, at, n)}
  local data = cmsgpack.pack(r, call('PEXPIRETIME', key))
  return redis.sha1hex(digest .. data), #data, r[1]
end
local function sizes()
  local r = {}
  for db = 0, 15 do call('SELECT', db) r[db + 1] = call('DBSIZE') end
  return r
end
