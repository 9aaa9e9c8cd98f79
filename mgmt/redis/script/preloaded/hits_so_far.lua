-- SPDX-License-Identifier: Apache-2.0
-- Returns a window's hits and its remaining time.
return {redis.call('get', KEYS[1]), redis.call('pttl', KEYS[1])}
