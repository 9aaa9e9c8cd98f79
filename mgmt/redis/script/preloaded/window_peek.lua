-- SPDX-License-Identifier: Apache-2.0
-- Reads a window of window_enter.lua.
local now, second, length, limit = unpack(ARGV)
local from, to, count = unpack(redis.call('hmget', KEYS[1], 'start', 'end', 'count'))
local is_open = from and to and count and from <= now and now <= to
return is_open and {to, limit - count} or {0, second + length}
