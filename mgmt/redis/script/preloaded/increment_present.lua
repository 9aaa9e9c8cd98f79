-- SPDX-License-Identifier: Apache-2.0
-- Adds ARGV[1] to a cached counter, if it exists.
return redis.call('get', KEYS[1]) and redis.call('incrby', KEYS[1], ARGV[1])
