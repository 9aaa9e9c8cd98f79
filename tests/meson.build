# SPDX-License-Identifier: Apache-2.0
# Suites: style, unit, replay, sim, fuzz, smoke. Smoke tests start real processes and are not
# parallel; everything else is.
fs = import('fs')
python = import('python').find_installation()
bash = find_program('bash')
cmocka_dep = dependency('cmocka')
tests_dir = meson.current_source_dir()
repo_dir = meson.project_source_root()

# Style: rules of docs/development/style.md that a machine can check, and the checker's own test.
if not meson.is_cross_build()
  tidy = files('tidy.py')
  test('tidy', python, args: [tidy, '--root', repo_dir], suite: 'style')
  test('tidy_self', python, args: [tidy, '--self-test'], suite: 'style')
  test('compare', python, args: files('unit/test_compare.py'), suite: 'unit')

  # The usual tools over the whole tree, with what they are given besides.
  tools = {'clang-format': [], 'clang-tidy': [meson.project_build_root()], 'shellcheck': [],
    'flake8': [], 'mypy': []}
  foreach tool, arguments : tools
    test('style_' + tool.underscorify(), python, args: [files('lint.py'), tool, arguments],
      suite: 'style', timeout: 300)
  endforeach
endif

# Every header below tests/ compiles alone.
header_units = []
foreach header : run_command(python, 'tidy.py', '--list-headers', check: true).stdout().split()
  header_units += configure_file(input: 'header.c.in', output: header.underscorify() + '.c',
    configuration: {'header': header, 'index': header.underscorify()})
endforeach
static_library('headers_alone', header_units, include_directories: root)

# What the tests below build on: the linearizability checker and the simulated seams.
foreach folder : ['check', 'sim']
  if fs.is_file(folder / 'meson.build')
    subdir(folder)
  endif
endforeach

# What a failed must() does in a unit test, and the simulated disk, compiled once.
unit_must = static_library('unit_must', 'unit/must.c', include_directories: root,
  dependencies: cmocka_dep)
sim_disk_lib = static_library('sim_disk', 'sim/sim_disk.c', include_directories: root)
sim_disk_dep = declare_dependency(link_with: sim_disk_lib)

redis_rig_dep = declare_dependency(dependencies: redis_dep, link_whole: static_library('redis_rig',
  'unit/mgmt/redis_rig.c', include_directories: root, dependencies: redis_dep))

# Unit tests: unit/<folder of what it tests>/test_<name>.c, other sources it needs (from this folder), libraries.
unit_tests = [
  {'name': 'base', 'deps': replication_dep},
  {'name': 'crc', 'deps': replication_dep},
  {'name': 'wire', 'deps': replication_dep},
  {'name': 'clocks', 'deps': replication_dep},
  {'name': 'pieces', 'deps': replication_dep},
  {'name': 'raft', 'deps': replication_dep, 'sources': files('unit/replication/raft_rig.c')},
  {'name': 'raft_conf', 'deps': replication_dep, 'sources': files('unit/replication/raft_rig.c')},
  {'name': 'raft_crowded', 'deps': replication_dep, 'sources': files('unit/replication/raft_rig.c')},
  {'name': 'raft_old_copy', 'deps': replication_dep, 'sources': files('unit/replication/raft_rig.c')},
  {'name': 'raft_lease', 'deps': replication_dep, 'sources': files('unit/replication/raft_rig.c')},
  {'name': 'raft_wire', 'deps': replication_dep},
  {'name': 'squeeze', 'deps': replication_dep},
  {'name': 'raft_witness', 'deps': replication_dep, 'sources': files('unit/replication/raft_rig.c')},
  {'name': 'session', 'deps': replication_dep},
  {'name': 'session_copy', 'deps': replication_dep},
  {'name': 'hermes', 'deps': replication_dep, 'sources': files('unit/replication/replica_rig.c')},
  {'name': 'view', 'deps': replication_dep, 'sources': files('unit/replication/replica_rig.c')},
  {'name': 'tombstone', 'deps': replication_dep, 'sources': files('unit/replication/replica_rig.c')},
  {'name': 'join', 'deps': replication_dep, 'sources': files('unit/replication/replica_rig.c')},
  {'name': 'replica', 'deps': replication_dep, 'sources': files('unit/replication/replica_rig.c')},
  {'name': 'retry', 'deps': replication_dep, 'sources': files('unit/replication/replica_rig.c')},
  {'name': 'raft_shard', 'deps': replication_dep, 'sources': files('unit/replication/raft_shard_rig.c')},
  {'name': 'raft_shard_story', 'deps': replication_dep, 'sources': files('unit/replication/raft_shard_rig.c'),
    'timeout': 240},
  {'name': 'raft_shard_delete', 'deps': replication_dep, 'sources': files('unit/replication/raft_shard_rig.c')},
  {'name': 'raft_shard_session', 'deps': replication_dep, 'sources': files('unit/replication/raft_shard_rig.c')},
  {'name': 'raft_shard_void', 'deps': replication_dep, 'sources': files('unit/replication/raft_shard_rig.c')},
  {'name': 'raft_order', 'deps': replication_dep, 'sources': files('unit/replication/raft_shard_rig.c')},
  {'name': 'raft_throttle', 'deps': replication_dep, 'sources': files('unit/replication/raft_shard_rig.c')},
  {'name': 'membership', 'deps': replication_dep, 'sources': files('unit/replication/membership_rig.c')},
  {'name': 'membership_down', 'deps': replication_dep,
    'sources': files('unit/replication/membership_rig.c')},
  {'name': 'membership_identity', 'deps': replication_dep,
    'sources': files('unit/replication/membership_rig.c')},
  {'name': 'membership_rival', 'deps': replication_dep,
    'sources': files('unit/replication/membership_rig.c'), 'timeout': 240, 'sample': true},
  {'name': 'membership_usage', 'deps': replication_dep},
  {'name': 'membership_late', 'deps': replication_dep, 'sources': files('unit/replication/membership_rig.c')},
  {'name': 'membership_lease', 'deps': replication_dep, 'sources': files('unit/replication/membership_rig.c')},
  {'name': 'membership_odd', 'deps': replication_dep,
    'sources': files('unit/replication/membership_rig.c')},
  {'name': 'membership_address', 'deps': replication_dep,
    'sources': files('unit/replication/membership_rig.c')},
  {'name': 'membership_confirm', 'deps': replication_dep,
    'sources': files('unit/replication/membership_rig.c')},
  {'name': 'membership_change', 'deps': replication_dep,
    'sources': files('unit/replication/membership_rig.c')},
  {'name': 'record', 'deps': storage_dep},
  {'name': 'blob_pool', 'deps': storage_dep},
  {'name': 'body', 'deps': storage_dep},
  {'name': 'store', 'deps': storage_dep},
  {'name': 'superblock', 'deps': [storage_dep, sim_disk_dep]},
  {'name': 'pace', 'deps': storage_dep},
  {'name': 'wal', 'deps': [storage_dep, sim_disk_dep], 'sources': files('unit/storage/wal_rig.c')},
  {'name': 'wal_ring', 'deps': [storage_dep, sim_disk_dep]},
  {'name': 'wal_unreadable', 'deps': storage_dep},
  {'name': 'plan', 'deps': survivor_dep},
  {'name': 'survivor', 'deps': [survivor_dep, sim_disk_dep]},
  {'name': 'blockdev_file', 'deps': blockdev_file_dep},
  {'name': 'medium', 'deps': blockdev_file_dep},
  {'name': 'frame', 'deps': dataplane_core_dep},
  {'name': 'neighbour', 'deps': dataplane_core_dep},
  {'name': 'path', 'deps': dataplane_core_dep},
  {'name': 'idle', 'deps': replication_dep, 'sources': files('../dataplane/port/idle.c')},
  {'name': 'clock', 'deps': replication_dep},
  {'name': 'netdev_memif', 'deps': [replication_dep, dependency('threads')],
    'sources': files('../dataplane/port/netdev_memif.c')},
  {'name': 'netdev_plan', 'deps': dataplane_core_dep,
    'sources': files('../dataplane/port/hugepage.c', '../dataplane/port/netdev_device.c',
      '../dataplane/port/netdev_plan.c')},
  {'name': 'nic', 'deps': [nic_ids_dep, replication_dep], 'sources': files('../mgmt/cairnctl/nic.c')},
  {'name': 'confirm', 'deps': replication_dep},
  {'name': 'latency', 'deps': [dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/worker_client.c', 'unit/dataplane/worker_rig.c')},
  {'name': 'latency_verdict', 'deps': replication_dep,
    'sources': files('../mgmt/cairnctl/latency_verdict.c')},
  {'name': 'control', 'deps': [dataplane_core_dep, dependency('threads')]},
  {'name': 'worker', 'deps': [dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/worker_client.c', 'unit/dataplane/worker_rig.c')},
  {'name': 'burst', 'deps': [dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/worker_client.c', 'unit/dataplane/worker_rig.c')},
  {'name': 'worker_ring', 'deps': [dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/worker_client.c', 'unit/dataplane/worker_rig.c')},
  {'name': 'worker_clients', 'deps': [dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/worker_client.c', 'unit/dataplane/worker_rig.c')},
  {'name': 'worker_once', 'deps': [dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/worker_client.c', 'unit/dataplane/worker_rig.c')},
  {'name': 'worker_copy', 'deps': [dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/worker_client.c', 'unit/dataplane/worker_rig.c')},
  {'name': 'worker_wait', 'deps': [dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/worker_client.c', 'unit/dataplane/worker_rig.c')},
  {'name': 'transfer_queue', 'deps': [dataplane_core_dep]},
  {'name': 'worker_body', 'deps': [dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/worker_rig.c')},
  {'name': 'large', 'deps': [dataplane_core_dep, sim_disk_dep, client_core_dep],
    'sources': files('unit/dataplane/worker_rig.c')},
  {'name': 'deadlines', 'deps': [dataplane_core_dep, sim_disk_dep, client_core_dep],
    'sources': files('unit/dataplane/worker_rig.c')},
  {'name': 'moved', 'deps': [dataplane_core_dep, sim_disk_dep, client_core_dep],
    'sources': files('unit/dataplane/worker_rig.c')},
  {'name': 'worker_life', 'deps': [dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/worker_rig.c')},
  {'name': 'scrub', 'deps': [dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/worker_client.c', 'unit/dataplane/worker_rig.c')},
  {'name': 'scan', 'deps': [dataplane_core_dep, sim_disk_dep, client_core_dep],
    'sources': files('unit/dataplane/worker_rig.c')},
  {'name': 'service', 'deps': [dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/service_rig.c')},
  {'name': 'service_wait', 'deps': [dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/service_rig.c')},
  {'name': 'service_late', 'deps': [dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/service_rig.c')},
  {'name': 'service_versions', 'deps': [dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/service_rig.c')},
  {'name': 'service_workers', 'deps': [dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/service_rig.c')},
  {'name': 'service_survivors', 'deps': [survivor_dep, dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/service_rig.c')},
  {'name': 'service_rivals', 'deps': [dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/service_rig.c')},
  {'name': 'service_rot', 'deps': [dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/service_rig.c')},
  {'name': 'forged', 'timeout': 240, 'deps': [dataplane_core_dep, sim_disk_dep],
    'sources': files('unit/dataplane/forger.c', 'unit/dataplane/service_rig.c')},
  {'name': 'switch_fault', 'deps': dataplane_core_dep,
    'sources': files('../mgmt/lab/switch_fault.c')},
  {'name': 'switch', 'deps': dataplane_core_dep,
    'sources': files('../dataplane/gateway_udp.c', '../mgmt/lab/switch.c',
      '../mgmt/lab/switch_control.c', '../mgmt/lab/switch_fault.c')},
  {'name': 'local', 'deps': dataplane_core_dep,
    'sources': files('../dataplane/gateway_udp.c', '../dataplane/port/idle.c', '../dataplane/local.c')},
  {'name': 'client_core', 'deps': client_core_dep, 'sources': files('unit/client/client_rig.c')},
  {'name': 'client_retry', 'deps': client_core_dep, 'sources': files('unit/client/client_rig.c')},
  {'name': 'client_scan', 'deps': client_core_dep, 'sources': files('unit/client/client_rig.c')},
  {'name': 'client', 'deps': [cairn_dep, replication_dep, dependency('threads')],
    'sources': files('unit/client/client_server.c')},
  {'name': 'client_lives', 'deps': [cairn_dep, replication_dep],
    'sources': files('unit/client/client_server.c')},
  {'name': 'kv_pipe', 'deps': [kv_text_dep, mgmt_dep],
    'sources': files('../mgmt/kv/kv_pipe.c', '../mgmt/kv/kv_scan.c',
      '../mgmt/kv/kv_signal.c', '../mgmt/kv/kv_there.c')},
  {'name': 'kv_source', 'deps': kv_text_dep},
  {'name': 'kv_text', 'deps': kv_text_dep},
  {'name': 'toml', 'deps': mgmt_dep},
  {'name': 'backup', 'deps': mgmt_dep},
  {'name': 'backup_chain', 'deps': mgmt_dep},
  {'name': 'streams', 'deps': [mgmt_dep, storage_dep]},
  {'name': 'config', 'deps': mgmt_dep},
  {'name': 'config_machine', 'deps': cairnd_dep},
  {'name': 'down_notice', 'deps': cairnd_dep},
  {'name': 'api', 'deps': cairnd_dep},
  {'name': 'api_latency', 'deps': cairnd_dep},
  {'name': 'metrics', 'deps': cairnd_dep},
  {'name': 'slow', 'deps': watch_dep},
  {'name': 'trace', 'deps': [watch_dep, sim_disk_dep],
    'sources': files('unit/dataplane/worker_client.c', 'unit/dataplane/worker_rig.c')},
  {'name': 'api_log', 'deps': cairnd_dep},
  {'name': 'cluster_reasons', 'deps': cairnd_dep},
  {'name': 'supervise', 'deps': cairnd_dep},
  {'name': 'redis', 'deps': redis_rig_dep},
  {'name': 'redis_random', 'deps': redis_rig_dep},
  {'name': 'redis_transfer', 'sources': files('../mgmt/redis/server/transfer.c'),
    'deps': [mgmt_dep, liburing_dep]},
  {'name': 'notify', 'deps': cairnd_dep},
  {'name': 'log_keep', 'deps': cairnd_dep},
  {'name': 'place', 'deps': mgmt_dep},
  {'name': 'liveness', 'deps': [mgmt_dep, dependency('threads')]},
]
# They mount a file system, and poll with DPDK, which a machine that is only emulated cannot.
if not meson.is_cross_build()
  unit_tests += {'name': 'blockdev_fuse', 'deps': blockdev_file_dep,
    'sources': files('unit/storage/fuse_rig.c')}
  unit_tests += {'name': 'netdev_queue', 'deps': dataplane_links_dep}
  unit_tests += {'name': 'netdev_look', 'deps': [dataplane_links_dep,
    declare_dependency(link_args: '-Wl,--wrap=netdev_setup_look')]}
  unit_tests += {'name': 'netdev_watch', 'deps': [dataplane_links_dep,
    declare_dependency(link_args: '-Wl,--wrap=netdev_setup_look')]}
  unit_tests += {'name': 'netdev_eal', 'deps': dataplane_links_dep}
  unit_tests += {'name': 'node_workers',
    'deps': [mgmt_dep, dataplane_links_dep, blockdev_file_dep],
    'sources': files('../mgmt/dataplane/node.c', '../mgmt/dataplane/node_life.c',
      '../mgmt/dataplane/node_local.c', '../mgmt/dataplane/node_log.c',
      '../mgmt/dataplane/node_open.c', '../mgmt/dataplane/node_regions.c',
      '../mgmt/dataplane/node_workers.c', '../perf/one_node.c')}
  unit_tests += {'name': 'sleeper', 'deps': [dataplane_links_dep, blockdev_file_dep]}
endif
# These begin first: at the end each would leave the other cores idle.
unit_tests_slow = ['membership_rival', 'worker_ring', 'client_lives']
# A test's own code takes longer to optimise than to run. The libraries stay as they are shipped.
unit_options = get_option('optimization') == '3' ? ['optimization=1'] : []
# Rigs make and drop whole nodes, again and again. Memory that malloc keeps need not be faulted in
# each time.
unit_env = ['GLIBC_TUNABLES=glibc.malloc.mmap_max=0:glibc.malloc.trim_threshold=4000000000']
unit_sources = {}
foreach t : unit_tests
  foreach folder : ['replication', 'storage', 'dataplane', 'client', 'mgmt']
    source = 'unit' / folder / 'test_' + t['name'] + '.c'
    if fs.is_file(source)
      unit_sources += {t['name']: files(source)}
    endif
  endforeach
  exe = executable('test_' + t['name'],
    [unit_sources[t['name']]] + [t.get('sources', [])], link_with: unit_must,
    c_args: '-DSOURCE_ROOT="' + repo_dir + '"', override_options: unit_options,
    dependencies: [t['deps'], cmocka_dep], include_directories: root)
  # A test of many combinations takes a sample, and all of them in the long suite. That also has
  # the one that takes minutes with sanitizers.
  sample = t.get('sample', false)
  is_long = t['name'] == 'worker_ring' and get_option('b_sanitize') != 'none'
  test(t['name'], exe, args: sample ? ['--sample'] : [], suite: is_long ? ['unit', 'long'] : 'unit',
    env: unit_env, timeout: t.get('timeout', 60), priority: t['name'] in unit_tests_slow ? 1 : 0)
  if t['name'] == 'redis_random' and not meson.is_cross_build()
    test('redis_random_all', exe, args: get_option('b_sanitize') == 'none' ? '2000' : '200',
      suite: ['unit', 'long'], timeout: 300)
  endif
  if sample
    test(t['name'] + '_all', exe, suite: ['unit', 'long'], timeout: t.get('timeout', 60))
  endif
endforeach

foreach folder : ['raft', 'replay', 'model', 'fuzz', 'smoke', 'guests', 'image', 'cluster', 'upgrade',
    'redis']
  if fs.is_file(folder / 'meson.build')
    subdir(folder)
  endif
endforeach
mutants = files('mutants/mutants.py')
if sim_long
  test('mutants_table', python, suite: 'style', args: [mutants, '--check'])
endif
if sim_long and get_option('auto_features').enabled()
  subdir('mutants')
endif
