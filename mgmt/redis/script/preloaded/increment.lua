-- SPDX-License-Identifier: Apache-2.0
-- Adds ARGV[1] to a cached counter.
return redis.call('incrby', KEYS[1], ARGV[1])
