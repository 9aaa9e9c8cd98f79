# SPDX-License-Identifier: Apache-2.0
# cairn-gateway-sim: Redis clients, gateways and nodes in virtual time.
gateway_sim_sources = files('clients.c', 'faults.c', 'gateways.c', 'history.c', 'main.c', 'model.c',
  'network.c', 'nodes.c', 'op.c', 'run.c', 'system.c', 'workload.c',
  '../../mgmt/redis/server/barrier.c', '../../mgmt/redis/server/cluster.c',
  '../../mgmt/redis/server/local_store.c', '../../mgmt/redis/server/value_cache.c')

# system.c, network.c and gateways.c replace these functions.
gateway_sim_link_args = '-Wl,--wrap=' + ',--wrap='.join([
  'clock_gettime', 'getrandom', 'timer_settime',
  'netdev_send', 'direct_connect', 'endpoint_carries', 'datagrams_open', 'datagrams_send',
  'datagrams_receive',
  'local_store_follow', 'liveness_is_held'])
gateway_sim_deps = [redis_dep, worker_deps, cmocka_dep, dependency('threads')]
gateway_sim = executable('cairn-gateway-sim', gateway_sim_sources, include_directories: root,
  link_args: gateway_sim_link_args, link_whole: [rig_libs['service'], sim_core],
  dependencies: gateway_sim_deps)

test('gateway_sim', gateway_sim, suite: 'sim', timeout: 300, env: unit_env,
  args: ['--seeds', sim_long ? '12' : '4'])
if not meson.is_cross_build()
  test('gateway_sim_repeat', python, suite: 'sim', timeout: 300,
    args: [files('repeat.py'), gateway_sim])
endif
if sim_long
  # A DEL supersedes a SET, and a transaction supersedes both.
  test('gateway_sim_superseded', gateway_sim, suite: 'sim', env: unit_env, args: ['--seed', '1507'])
  test('gateway_sim_all', gateway_sim, suite: ['sim', 'long'], timeout: 900, env: unit_env,
    args: ['--seeds', '600', '--from', '1001'])
endif
