# SPDX-License-Identifier: Apache-2.0
# Ruby applications. libraries.py describes the arguments.
require "redis-clustering"

def same(actual, expected)
  raise "#{actual.inspect} instead of #{expected.inspect}" unless actual == expected
end

def connect(address)
  url = "redis://#{address}"
  ENV.key?("REDIS_CLUSTER") ? Redis::Cluster.new(nodes: [url]) : Redis.new(url: url)
end

puts Redis::VERSION
client, other = ARGV[1, 2].map { |address| connect(address) }
keys = Array.new(100) { |i| "k#{i}" }
same(client.pipelined { |pipe| keys.each { |key| pipe.incr(key) } }, [1] * 100)
same([other.dbsize, other.keys.sort, other.scan_each.to_a.uniq.sort], [100, keys.sort, keys.sort])
same(client.multi { |multi| multi.hset("{t}h", "a", 1) && multi.incr("{t}n") }, [1, 1])
same(other.evalsha(client.script(:load, "return redis.call('get', KEYS[1])"), ["k7"]), "1")
client.flushdb
same(other.dbsize, 0)
