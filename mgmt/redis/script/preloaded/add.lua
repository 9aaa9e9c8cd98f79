-- SPDX-License-Identifier: Apache-2.0
-- Caches a value unless the key exists. ARGV: the value, the TTL in seconds.
return redis.call('set', KEYS[1], ARGV[1], 'nx', 'ex', ARGV[2])
