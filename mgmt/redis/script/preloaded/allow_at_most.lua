-- SPDX-License-Identifier: Apache-2.0
-- Like allow.lua, but grants as much of the cost as is available.
local burst, interval, cost = ARGV[1], ARGV[3] / ARGV[2], ARGV[4] + 0
if not (interval > 0 and interval < math.huge) then
  return {err = 'ERR rate and period must be above 0'}
end
local time = redis.call('time')
local now = time[1] - 1483228800 + time[2] / 1e6
local empty = math.max(redis.call('get', KEYS[1]) or now, now)
local available = burst - (empty - now) / interval
local needed = 1
cost = math.min(cost, available)
if available < needed then
  return {0, 0, tostring((needed - available) * interval), tostring(empty - now)}
end
empty = empty + cost * interval
if empty > now then redis.call('setex', KEYS[1], math.ceil(empty - now), empty) end
return {cost, available - cost, '-1', tostring(empty - now)}
