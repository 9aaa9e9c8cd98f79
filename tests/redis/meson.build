# SPDX-License-Identifier: Apache-2.0
# Real Redis clients against a lab. The gateway's unit tests are unit/redis/test_redis*.c.
if not meson.is_cross_build() and get_option('b_sanitize') == 'none'
  test('redis_checker', python, args: files('linearizable.py'), suite: 'unit')
  # name: [timeout, whether it also runs with the Raft engine]
  redis_tests = {
    'first_use': [180, true],
    'suite': [1200, true],
    'libraries': [900, false],
    'beside_redis': [300, false],
    'histories': [600, true],
    'direct': [600, true],
    'transfers': [900, true],
    'large_transactions': [900, true],
    'pubsub': [1200, true],
    'failover': [600, true],
    'beside_cluster': [600, false],
    'cluster_clients': [900, false],
    'cluster_faults': [600, true],
    'addresses': [900, true],
    'sharding': [300, false],
    'sentinel': [300, true],
    'full_store': [300, true],
    'flush_scan': [600, true],
    'margin': [600, true],
    'migration': [600, true],
    'lua': [600, true],
    'disconnects': [300, false],
    'threads': [300, false],
    'hostile': [300, false],
    'monitoring': [300, false],
    'accounting': [600, false],
    'logs': [300, false],
    'ipv6': [180, false],
    'operated': [300, false],
  }
  foreach name, how : redis_tests
    foreach engine : how[1] ? ['hermes', 'raft'] : ['hermes']
      part = name == 'first_use' and engine == 'hermes' ? 'short' : 'redis'
      test('redis_' + name + (engine == 'raft' ? '_raft' : ''), python,
        args: [files(name + '.py'), meson.project_build_root()], suite: ['smoke', part], depends: programs,
        env: ['CAIRN_SMOKE_ENGINE=' + engine] + (part == 'short' or name == 'flush_scan' ? tolerant_env : []),
        is_parallel: part == 'short', priority: part == 'short' ? 2 : 0, timeout: how[0])
    endforeach
  endforeach
endif
