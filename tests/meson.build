# SPDX-License-Identifier: Apache-2.0
# A test's Meson suites decide when it runs (see runner/parts.py):
#
#   neither `long` nor `smoke`   the short suite; needs no root, network or Git history
#   `lint`                       the part `lint`
#   `long`                       the long suite; slow or privileged
#   `smoke`                      the long suite; starts real nodes
#   `smoke` and `short`          the short suite; starts real nodes as an ordinary user
#
# Timeouts exist only to end a hung test, so they are multiplied generously.
test_env = ['PYTHONDONTWRITEBYTECODE=1', 'CAIRN_CONTEXT=', 'CAIRN_CONFIG_DIR=/dev/null']
add_test_setup('fast', exclude_suites: ['long', 'smoke', 'style'], env: test_env,
  timeout_multiplier: 10, is_default: true)
add_test_setup('all', env: test_env, timeout_multiplier: 10)

python = import('python').find_installation()
repo_dir = meson.project_source_root()

if not meson.is_cross_build()
  tidy = files('tidy.py')
  test('tidy', python, args: [tidy, '--root', repo_dir], suite: 'style')
  test('tidy_self', python, args: [tidy, '--self-test'], suite: 'style')
  test('runner', python, args: [files('runner/test_runner.py'), meson.project_build_root()],
    suite: 'runner')
  test('reference', reference_script, args: ['--check', reference_programs], suite: 'unit')
  test('errors', python, args: files('unit/test_errors.py'), suite: 'unit')
  test('manual', python, args: [files('unit/test_manual.py'), meson.project_build_root()],
    suite: 'packaging', depends: product)
  test('site_links', python, args: files('unit/test_site.py'), suite: ['style', 'lint'],
    timeout: 300)
  test('publish', python, args: files('unit/test_publish.py'), suite: ['long', 'provision'])
  test('rebuild', python, args: files('unit/test_rebuild.py'), suite: ['long', 'appliance'])
  test('go_module', python, args: [files('unit/test_go_module.py'), cc.cmd_array()],
    suite: 'packaging')
  test('compare', python, args: files('unit/test_compare.py'), suite: 'unit',
    env: {'PYTHONPATH': meson.project_source_root() / 'perf/scenarios'})
  if build_benchmarks
    test('breadth', python, args: [files('unit/test_breadth.py'), cairn_redis, paced_load],
      suite: 'unit', env: {'PYTHONPATH': meson.project_source_root() / 'perf/scenarios'})
  endif
  test('published_figures', python, args: [files('../perf/scenarios/publish.py'), '--check'],
    suite: 'unit')

  # Each linter, with its extra arguments.
  tools = {'clang-format': [], 'clang-tidy': [meson.project_build_root()], 'shellcheck': [],
    'flake8': [], 'mypy': [], 'gofmt': [], 'go-vet': [], 'headers': cc.cmd_array(),
    'eslint': [], 'luacheck': [], 'php': [], 'ruby': [], 'yamllint': []}
  foreach tool, arguments : tools
    test('style_' + tool.underscorify(), python, args: [files('lint.py'), tool, arguments],
      suite: ['style', 'lint'], timeout: 300)
  endforeach
endif

subdir('sim')

# Turns a failed must() into a cmocka failure.
unit_must = static_library('unit_must', 'unit/must.c', include_directories: root,
  dependencies: cmocka_dep)
sim_disk_lib = static_library('sim_disk', 'sim/sim_disk.c', include_directories: root)
sim_disk_dep = declare_dependency(link_with: sim_disk_lib)

redis_rig_dep = declare_dependency(dependencies: redis_dep, link_whole: static_library('redis_rig',
  'unit/redis/redis_rig.c', include_directories: root, dependencies: redis_dep))

worker_deps = [dataplane_core_dep, sim_disk_dep]

# Test code takes longer to optimise than to run. The product libraries keep the release flags.
sanitized = get_option('b_sanitize') != 'none'
unit_options = get_option('optimization') == '3' ? ['optimization=1'] : []
if sanitized
  unit_options = ['optimization=0']
endif

# Fixtures that several unit tests share. Each is compiled once.
rig_sources = {
  'client': files('unit/client/client_rig.c'),
  'client_server': files('unit/client/client_server.c'),
  'deadline': files('unit/dataplane/deadline_rig.c'),
  'large': files('unit/dataplane/large_rig.c'),
  'flood': files('unit/txn/flood_rig.c'),
  'membership': files('unit/replication/membership_rig.c'),
  'raft': files('unit/replication/raft_rig.c'),
  'raft_shard': files('unit/replication/raft_shard_rig.c'),
  'salvage': files('unit/mgmt/salvage_rig.c'),
  'replica': files('unit/replication/replica_rig.c'),
  'sequencer': files('unit/txn/sequencer_rig.c'),
  'sequencer_jobs': files('unit/txn/sequencer_jobs.c'),
  'service': files('unit/dataplane/service_rig.c'),
  'txn': files('unit/txn/txn_rig.c', 'sim/txn_load.c', 'check/check_txn.c'),
  'wal': files('unit/storage/wal_rig.c'),
  'log': files('unit/client/log_rig.c'),
  'worker': files('unit/dataplane/worker_rig.c'),
  'worker_client': files('unit/dataplane/worker_client.c'),
}
rig_libs = {}
foreach name, sources : rig_sources
  rig_libs += {name: static_library('rig_' + name, sources, include_directories: root,
    dependencies: cmocka_dep, override_options: sanitized ? [] : unit_options)}
endforeach

# One entry for each unit/DIRECTORY/test_NAME.c. The optional keys are:
#   rigs      fixtures from rig_sources
#   sources   further source files
#   timeout   in seconds, before the multiplier (default 60)
#   long      the test needs root or is slow, so only the long suite runs it
#   sample    the short suite passes --sample, and the long suite runs every combination
unit_tests = [
  {'name': 'base', 'deps': replication_dep},
  {'name': 'crc', 'deps': storage_dep},
  {'name': 'wire', 'deps': replication_dep},
  {'name': 'wire_list', 'deps': replication_dep},
  {'name': 'edit', 'deps': replication_dep},
  {'name': 'clocks', 'deps': replication_dep},
  {'name': 'pieces', 'deps': replication_dep},
  {'name': 'splice', 'deps': storage_dep},
  {'name': 'raft', 'deps': replication_dep, 'rigs': ['raft']},
  {'name': 'raft_conf', 'deps': replication_dep, 'rigs': ['raft']},
  {'name': 'raft_crowded', 'deps': replication_dep, 'rigs': ['raft']},
  {'name': 'raft_tally', 'deps': replication_dep},
  {'name': 'raft_suspect', 'deps': replication_dep, 'rigs': ['raft']},
  {'name': 'raft_old_copy', 'deps': replication_dep, 'rigs': ['raft']},
  {'name': 'raft_lease', 'deps': replication_dep, 'rigs': ['raft']},
  {'name': 'raft_wire', 'deps': replication_dep},
  {'name': 'squeeze', 'deps': replication_dep},
  {'name': 'raft_witness', 'deps': replication_dep, 'rigs': ['raft']},
  {'name': 'session', 'deps': replication_dep},
  {'name': 'session_copy', 'deps': replication_dep},
  {'name': 'hermes', 'deps': replication_dep, 'rigs': ['replica']},
  {'name': 'previous', 'deps': replication_dep, 'rigs': ['replica']},
  {'name': 'view', 'deps': replication_dep, 'rigs': ['replica']},
  {'name': 'tombstone', 'deps': replication_dep, 'rigs': ['replica']},
  {'name': 'join', 'deps': replication_dep, 'rigs': ['replica']},
  {'name': 'fetch_pace', 'deps': replication_dep},
  {'name': 'join_churn', 'deps': replication_dep, 'rigs': ['replica']},
  {'name': 'digest', 'deps': replication_dep, 'rigs': ['replica']},
  {'name': 'replica', 'deps': replication_dep, 'rigs': ['replica']},
  {'name': 'combine', 'deps': replication_dep, 'rigs': ['replica']},
  {'name': 'retry', 'deps': replication_dep, 'rigs': ['replica']},
  {'name': 'raft_shard', 'deps': replication_dep, 'rigs': ['raft_shard']},
  {'name': 'raft_shard_story', 'deps': replication_dep, 'rigs': ['raft_shard'],
    'timeout': 240},
  {'name': 'raft_shard_cancel', 'deps': replication_dep, 'rigs': ['raft_shard']},
  {'name': 'raft_shard_delete', 'deps': replication_dep, 'rigs': ['raft_shard']},
  {'name': 'raft_shard_session', 'deps': replication_dep, 'rigs': ['raft_shard']},
  {'name': 'raft_shard_void', 'deps': replication_dep, 'rigs': ['raft_shard']},
  {'name': 'raft_snapshot', 'deps': replication_dep, 'rigs': ['raft_shard']},
  {'name': 'raft_snapshot_deletes', 'deps': replication_dep, 'rigs': ['raft_shard']},
  {'name': 'raft_tiebreaker', 'deps': replication_dep, 'rigs': ['raft_shard']},
  {'name': 'raft_order', 'deps': replication_dep, 'rigs': ['raft_shard']},
  {'name': 'raft_snapshot_sessions', 'deps': replication_dep, 'rigs': ['raft_shard']},
  {'name': 'raft_deferred', 'deps': replication_dep, 'rigs': ['raft_shard']},
  {'name': 'raft_empty_view', 'deps': replication_dep, 'rigs': ['raft_shard']},
  {'name': 'raft_throttle', 'deps': replication_dep, 'rigs': ['raft_shard']},
  {'name': 'membership', 'deps': replication_dep, 'rigs': ['membership']},
  {'name': 'membership_down', 'deps': replication_dep, 'rigs': ['membership']},
  {'name': 'membership_idle', 'deps': replication_dep, 'rigs': ['membership']},
  {'name': 'membership_identity', 'deps': replication_dep, 'rigs': ['membership']},
  {'name': 'membership_clone', 'deps': replication_dep, 'rigs': ['membership']},
  {'name': 'membership_new_disk', 'deps': replication_dep, 'rigs': ['membership']},
  {'name': 'membership_rival', 'deps': replication_dep, 'rigs': ['membership'], 'timeout': 240, 'sample': true},
  {'name': 'membership_founding', 'deps': replication_dep, 'rigs': ['membership']},
  {'name': 'membership_trust', 'deps': replication_dep, 'rigs': ['membership']},
  {'name': 'membership_usage', 'deps': replication_dep},
  {'name': 'membership_stall', 'deps': replication_dep, 'rigs': ['membership']},
  {'name': 'membership_late', 'deps': replication_dep, 'rigs': ['membership']},
  {'name': 'membership_lease', 'deps': replication_dep, 'rigs': ['membership']},
  {'name': 'membership_resumption', 'deps': replication_dep},
  {'name': 'membership_odd', 'deps': replication_dep, 'rigs': ['membership']},
  {'name': 'membership_address', 'deps': replication_dep, 'rigs': ['membership']},
  {'name': 'confirmation', 'deps': replication_dep, 'rigs': ['membership']},
  {'name': 'membership_change', 'deps': replication_dep, 'rigs': ['membership']},
  {'name': 'membership_version', 'deps': replication_dep, 'rigs': ['membership']},
  {'name': 'membership_voters', 'deps': replication_dep, 'rigs': ['membership']},
  {'name': 'txn', 'deps': client_core_dep, 'rigs': ['txn']},
  {'name': 'lease', 'deps': client_core_dep, 'rigs': ['txn']},
  {'name': 'record', 'deps': storage_dep},
  {'name': 'blob_pool', 'deps': storage_dep},
  {'name': 'body', 'deps': storage_dep},
  {'name': 'key_order', 'deps': storage_dep},
  {'name': 'store', 'deps': storage_dep},
  {'name': 'store_list', 'deps': [storage_dep, dependency('threads')]},
  {'name': 'store_reader', 'deps': [storage_dep, dependency('threads')]},
  {'name': 'superblock', 'deps': [storage_dep, sim_disk_dep]},
  {'name': 'budget', 'deps': storage_dep},
  {'name': 'pace', 'deps': storage_dep},
  {'name': 'wal', 'deps': [storage_dep, sim_disk_dep], 'rigs': ['wal']},
  {'name': 'wal_ring', 'deps': [storage_dep, sim_disk_dep]},
  {'name': 'wal_unreadable', 'deps': storage_dep},
  {'name': 'quarantine', 'deps': mgmt_dep},
  {'name': 'plan', 'deps': survivor_dep},
  {'name': 'survivor', 'deps': [survivor_dep, sim_disk_dep]},
  {'name': 'blockdev_file', 'deps': blockdev_file_dep},
  {'name': 'io_transfer', 'deps': [blockdev_file_dep,
    declare_dependency(link_args: '-Wl,--wrap=io_uring_peek_batch_cqe')]},
  {'name': 'medium', 'deps': blockdev_file_dep},
  {'name': 'netdev_ethtool', 'deps': replication_dep,
    'sources': files('../dataplane/port/netdev_ethtool.c', '../dataplane/port/netdev_device.c',
      '../dataplane/port/iommu_group.c')},
  {'name': 'xdp_starvation', 'deps': replication_dep},
  {'name': 'frame', 'deps': dataplane_core_dep},
  {'name': 'neighbour', 'deps': dataplane_core_dep},
  {'name': 'path', 'deps': dataplane_core_dep},
  {'name': 'idle', 'deps': replication_dep, 'sources': files('../dataplane/port/idle.c')},
  {'name': 'clock', 'deps': replication_dep},
  {'name': 'watchdog', 'deps': [replication_dep, os_dep],
    'sources': files('../dataplane/port/watchdog.c', '../mgmt/dataplane/port_restart.c')},
  {'name': 'cable', 'deps': dataplane_core_dep, 'sources': files('../dataplane/port/cable.c')},
  {'name': 'bundle', 'deps': dataplane_core_dep},
  {'name': 'netdev_memif', 'deps': [replication_dep, dependency('threads')],
    'sources': files('../dataplane/port/netdev_memif.c')},
  {'name': 'netdev_plan', 'deps': dataplane_core_dep,
    'sources': files('../dataplane/port/hugepage.c', '../dataplane/port/netdev_device.c',
      '../dataplane/port/netdev_ethtool.c',
      '../dataplane/port/iommu_group.c', '../dataplane/port/netdev_plan.c')},
  {'name': 'pinning', 'deps': [cli_dep, dataplane_core_dep, blockdev_file_dep],
    'sources': files('../mgmt/cairnctl/provision/pinning.c', '../mgmt/cairnctl/provision/plan.c',
      '../dataplane/port/netdev_none.c')},
  {'name': 'port_suspension', 'deps': [mgmt_dep, storage_dep],
    'sources': files('../mgmt/dataplane/port_suspension.c')},
  {'name': 'nic', 'deps': [nic_ids_dep, replication_dep, os_dep],
    'sources': files('../mgmt/cairnctl/nic/nic.c', '../mgmt/cairnctl/nic/nic_use.c',
      '../dataplane/port/hugepage.c')},
  {'name': 'confirm', 'deps': replication_dep},
  {'name': 'latency', 'deps': worker_deps, 'rigs': ['worker', 'worker_client']},
  {'name': 'metering', 'deps': worker_deps, 'rigs': ['worker', 'worker_client']},
  {'name': 'latency_verdict', 'deps': replication_dep,
    'sources': files('../mgmt/cairnctl/monitoring/latency_verdict.c')},
  {'name': 'control', 'deps': [dataplane_core_dep, dependency('threads')]},
  {'name': 'worker', 'deps': worker_deps, 'rigs': ['worker', 'worker_client']},
  {'name': 'judge', 'deps': worker_deps, 'rigs': ['worker']},
  {'name': 'feed', 'deps': worker_deps, 'rigs': ['worker']},
  {'name': 'burst', 'deps': worker_deps, 'rigs': ['worker', 'worker_client']},
  {'name': 'worker_ring', 'deps': worker_deps, 'rigs': ['worker', 'worker_client']},
  {'name': 'worker_loop', 'deps': [worker_deps, client_core_dep], 'rigs': ['worker']},
  {'name': 'worker_reserve', 'deps': worker_deps, 'rigs': ['worker', 'worker_client']},
  {'name': 'worker_bulk', 'deps': [worker_deps, client_core_dep], 'rigs': ['worker', 'worker_client']},
  {'name': 'worker_txn', 'deps': [worker_deps, client_core_dep], 'rigs': ['worker', 'worker_client']},
  {'name': 'replicated_log', 'sample': true, 'deps': [worker_deps, client_core_dep],
    'rigs': ['log', 'worker']},
  {'name': 'log_repair', 'deps': [worker_deps, client_core_dep], 'rigs': ['log', 'worker'],
    'sources': files('../mgmt/kv/log/log_segments.c')},
  {'name': 'log_writer', 'deps': [worker_deps, client_core_dep], 'rigs': ['log', 'worker']},
  {'name': 'worker_watch', 'deps': [worker_deps, client_core_dep], 'rigs': ['worker']},
  {'name': 'worker_seal', 'deps': worker_deps, 'rigs': ['worker']},
  {'name': 'worker_clients', 'deps': worker_deps, 'rigs': ['worker', 'worker_client']},
  {'name': 'worker_once', 'deps': worker_deps, 'rigs': ['worker', 'worker_client']},
  {'name': 'worker_copy', 'deps': worker_deps, 'rigs': ['worker', 'worker_client']},
  {'name': 'worker_wait', 'deps': worker_deps, 'rigs': ['worker', 'worker_client']},
  {'name': 'transfer_queue', 'deps': [dataplane_core_dep]},
  {'name': 'worker_body', 'deps': worker_deps, 'rigs': ['worker']},
  {'name': 'worker_splice', 'deps': worker_deps, 'rigs': ['worker']},
  {'name': 'worker_spill', 'deps': worker_deps, 'rigs': ['worker']},
  {'name': 'worker_fetch', 'deps': worker_deps, 'rigs': ['worker']},
  {'name': 'integrity', 'deps': worker_deps, 'rigs': ['worker', 'worker_client']},
  {'name': 'auth', 'deps': auth_dep},
  {'name': 'auth_worker', 'deps': [worker_deps, client_core_dep], 'rigs': ['worker', 'worker_client']},
  {'name': 'local_reads', 'deps': [worker_deps, client_core_dep], 'rigs': ['worker']},
  {'name': 'push', 'deps': [worker_deps, client_core_dep], 'rigs': ['worker']},
  {'name': 'large', 'deps': [worker_deps, client_core_dep], 'rigs': ['large', 'worker']},
  {'name': 'long_values', 'deps': [worker_deps, client_core_dep], 'rigs': ['large', 'worker']},
  {'name': 'deadlines', 'deps': [worker_deps, client_core_dep], 'rigs': ['deadline', 'worker']},
  {'name': 'deadline_outages', 'deps': [worker_deps, client_core_dep], 'rigs': ['deadline', 'worker']},
  {'name': 'moved', 'deps': [worker_deps, client_core_dep], 'rigs': ['worker']},
  {'name': 'worker_life', 'deps': worker_deps, 'rigs': ['worker']},
  {'name': 'scrub', 'deps': worker_deps, 'rigs': ['worker', 'worker_client']},
  {'name': 'range', 'deps': [worker_deps, client_core_dep], 'rigs': ['worker']},
  {'name': 'scan', 'deps': [worker_deps, client_core_dep], 'rigs': ['worker']},
  {'name': 'service', 'deps': worker_deps, 'rigs': ['service']},
  {'name': 'sequencer', 'deps': [worker_deps, client_core_dep],
    'rigs': ['sequencer_jobs', 'sequencer', 'service']},
  {'name': 'sequencer_change', 'deps': [worker_deps, client_core_dep],
    'rigs': ['sequencer_jobs', 'sequencer', 'service']},
  {'name': 'flood', 'deps': [worker_deps, client_core_dep], 'rigs': ['flood', 'service'],
    'timeout': 240, 'sample': true},
  {'name': 'fairness', 'deps': [worker_deps, client_core_dep], 'rigs': ['flood', 'service']},
  {'name': 'batches', 'deps': [worker_deps, client_core_dep], 'rigs': ['flood', 'service']},
  {'name': 'congestion', 'deps': [worker_deps, client_core_dep], 'rigs': ['flood', 'service'],
    'timeout': 240, 'long': true},
  {'name': 'lease_load', 'deps': [worker_deps, client_core_dep], 'rigs': ['flood', 'service']},
  {'name': 'txn_route', 'deps': client_core_dep},
  {'name': 'flush_guard', 'deps': [worker_deps, client_core_dep], 'rigs': ['sequencer', 'service']},
  {'name': 'sequencer_lost', 'deps': [worker_deps, client_core_dep], 'rigs': ['sequencer', 'service']},
  {'name': 'sequencer_raft', 'deps': [worker_deps, client_core_dep], 'rigs': ['sequencer', 'service']},
  {'name': 'sequencer_tail', 'deps': [worker_deps, client_core_dep], 'rigs': ['sequencer', 'service']},
  {'name': 'service_wait', 'deps': worker_deps, 'rigs': ['service']},
  {'name': 'service_idle', 'deps': worker_deps, 'rigs': ['service']},
  {'name': 'service_late', 'deps': worker_deps, 'rigs': ['service']},
  {'name': 'service_notices', 'deps': worker_deps, 'rigs': ['service']},
  {'name': 'service_release', 'deps': worker_deps, 'rigs': ['service']},
  {'name': 'service_versions', 'deps': worker_deps, 'rigs': ['service']},
  {'name': 'service_workers', 'deps': worker_deps, 'rigs': ['service']},
  {'name': 'service_survivors', 'deps': [survivor_dep, dataplane_core_dep, sim_disk_dep], 'rigs': ['service']},
  {'name': 'salvage', 'deps': [survivor_dep, dataplane_core_dep, sim_disk_dep],
    'rigs': ['service', 'salvage']},
  {'name': 'salvage_sessions', 'deps': [survivor_dep, dataplane_core_dep, sim_disk_dep],
    'rigs': ['service', 'salvage']},
  {'name': 'salvage_splices', 'deps': [survivor_dep, dataplane_core_dep, sim_disk_dep],
    'rigs': ['service', 'salvage']},
  {'name': 'salvage_conflicts', 'deps': [survivor_dep, dataplane_core_dep, sim_disk_dep],
    'rigs': ['service', 'salvage']},
  {'name': 'service_pruning', 'deps': worker_deps, 'rigs': ['service']},
  {'name': 'service_quota', 'deps': [worker_deps, client_core_dep], 'rigs': ['service']},
  {'name': 'held_reads', 'deps': worker_deps, 'rigs': ['service']},
  {'name': 'service_replay', 'deps': worker_deps, 'rigs': ['service']},
  {'name': 'service_rivals', 'deps': worker_deps, 'rigs': ['service']},
  {'name': 'service_snapshot', 'deps': worker_deps, 'rigs': ['service']},
  {'name': 'service_tombstones', 'deps': worker_deps, 'rigs': ['service']},
  {'name': 'service_verify', 'deps': worker_deps, 'rigs': ['service']},
  {'name': 'service_overlap', 'deps': worker_deps, 'rigs': ['service']},
  {'name': 'service_rejoin', 'deps': worker_deps, 'rigs': ['service']},
  {'name': 'service_rot', 'deps': worker_deps, 'rigs': ['service']},
  {'name': 'forged', 'timeout': 240, 'deps': worker_deps, 'rigs': ['service'],
    'sources': files('unit/dataplane/forger.c')},
  {'name': 'switch_fault', 'deps': dataplane_core_dep,
    'sources': files('../mgmt/lab/switch_fault.c')},
  {'name': 'switch', 'deps': dataplane_core_dep,
    'sources': files('../dataplane/local/gateway_udp.c', '../mgmt/lab/switch.c',
      '../mgmt/lab/switch_control.c', '../mgmt/lab/switch_fault.c')},
  {'name': 'local', 'deps': dataplane_core_dep,
    'sources': files('../dataplane/local/gateway_udp.c', '../dataplane/port/idle.c', '../dataplane/local/local.c')},
  {'name': 'shm', 'deps': dataplane_core_dep,
    'sources': files('../dataplane/client/handle/shm_link.c', '../dataplane/port/shm_queue.c', '../dataplane/local/shm_server.c')},
  {'name': 'client_core', 'deps': client_core_dep, 'rigs': ['client']},
  {'name': 'client_once', 'deps': client_core_dep, 'rigs': ['client']},
  {'name': 'client_retry', 'deps': client_core_dep, 'rigs': ['client']},
  {'name': 'client_marks', 'deps': [worker_deps, client_core_dep], 'rigs': ['service']},
  {'name': 'client_path', 'deps': client_core_dep, 'rigs': ['client']},
  {'name': 'client_route', 'deps': client_core_dep, 'rigs': ['client']},
  {'name': 'client_scan', 'deps': client_core_dep, 'rigs': ['client']},
  {'name': 'client', 'deps': [cairn_dep, replication_dep, dependency('threads')], 'rigs': ['client_server']},
  {'name': 'gso', 'deps': [cairn_dep, replication_dep], 'rigs': ['client_server']},
  {'name': 'client_transport', 'deps': [cairn_dep, replication_dep], 'rigs': ['client_server']},
  {'name': 'client_stack', 'deps': dataplane_core_dep,
    'sources': files('../dataplane/client/dpdk/resolver.c', '../dataplane/client/dpdk/stack.c')},
  {'name': 'client_names', 'deps': [cairn_dep, replication_dep], 'rigs': ['client_server']},
  {'name': 'client_lives', 'deps': [cairn_dep, replication_dep], 'rigs': ['client_server']},
  {'name': 'kv_pipe', 'deps': [kv_text_dep, backup_dep],
    'sources': files('../mgmt/kv/kv_pipe.c', '../mgmt/kv/kv_scan.c',
      '../mgmt/kv/kv_signal.c', '../mgmt/backup/restore/existing_keys.c')},
  {'name': 'upgrade_report',
    'deps': [cli_dep, redis_import_dep, declare_dependency(link_args: '-Wl,--wrap=hosts_run')],
    'sources': files('../mgmt/cairnctl/provision/upgrade_checks.c',
      '../mgmt/cairnctl/provision/upgrade_report.c')},
  {'name': 'kv_source', 'deps': kv_text_dep},
  {'name': 'import_redis', 'deps': [redis_import_dep, cli_dep],
    'sources': files('../mgmt/kv/kv_signal.c')},
  {'name': 'kv_text', 'deps': kv_text_dep},
  {'name': 'os_file', 'deps': [os_dep, declare_dependency(link_args: [
    '-Wl,--wrap=open64,--wrap=fchmod,--wrap=fchown,--wrap=write,--wrap=fsync,--wrap=close',
    '-Wl,--wrap=rename,--wrap=renameat2,--wrap=link'])]},
  {'name': 'os_process', 'deps': os_dep},
  {'name': 'os_waiter', 'deps': os_dep},
  {'name': 'options', 'deps': mgmt_dep},
  {'name': 'size', 'deps': mgmt_dep},
  {'name': 'toml', 'deps': mgmt_dep},
  {'name': 'backup', 'deps': backup_dep},
  {'name': 'backup_chain', 'deps': backup_dep},
  {'name': 'backup_catalog', 'deps': backup_dep},
  {'name': 'backup_years', 'deps': backup_dep},
  {'name': 'recording', 'deps': backup_dep},
  {'name': 'streams', 'deps': [mgmt_dep, storage_dep]},
  {'name': 'config', 'deps': mgmt_dep},
  {'name': 'config_edit', 'deps': cairnd_dep},
  {'name': 'config_machine', 'deps': cairnd_dep},
  {'name': 'service_address', 'deps': cairnd_dep},
  {'name': 'key_sync', 'deps': mgmt_dep, 'sources': files('../mgmt/credentials/key_sync.c')},
  {'name': 'shared_config', 'deps': cairnd_dep},
  {'name': 'down_notice', 'deps': cairnd_dep},
  {'name': 'api', 'deps': cairnd_dep, 'sources': files('unit/mgmt/api_rig.c')},
  {'name': 'api_cluster', 'deps': cairnd_dep, 'sources': files('unit/mgmt/api_rig.c')},
  {'name': 'resources', 'deps': cairnd_dep},
  {'name': 'regions', 'deps': cairnd_dep},
  {'name': 'api_latency', 'deps': cairnd_dep},
  {'name': 'metrics', 'deps': cairnd_dep},
  {'name': 'hosted', 'deps': cairnd_dep},
  {'name': 'watchdogs', 'deps': cairnd_dep},
  {'name': 'slow', 'deps': telemetry_dep},
  {'name': 'catch_up', 'deps': telemetry_dep},
  {'name': 'trace', 'deps': [telemetry_dep, sim_disk_dep], 'rigs': ['worker', 'worker_client']},
  {'name': 'machine', 'deps': mgmt_dep},
  {'name': 'qualify', 'deps': qualify_dep},
  {'name': 'bottleneck', 'deps': [replication_dep, jansson_dep],
    'sources': files('../mgmt/cairnctl/bench/bottleneck.c')},
  {'name': 'bench_results', 'deps': bench_results_dep},
  {'name': 'api_capacity', 'deps': cairnd_dep},
  {'name': 'api_log', 'deps': cairnd_dep},
  {'name': 'outage', 'deps': [cairnd_dep, cli_dep],
    'sources': files('../mgmt/cairnctl/monitoring/period.c')},
  {'name': 'cluster_state', 'deps': telemetry_dep},
  {'name': 'node_status', 'deps': status_dep},
  {'name': 'cluster_reasons', 'deps': cairnd_dep},
  {'name': 'member_display', 'deps': [cairnd_dep, cli_dep]},
  {'name': 'findings', 'deps': [cairnd_dep, cli_dep],
    'sources': files('../mgmt/cairnctl/monitoring/findings.c')},
  {'name': 'supervise', 'deps': cairnd_dep},
  {'name': 'redis', 'deps': redis_rig_dep},
  {'name': 'redis_connections', 'deps': redis_rig_dep},
  {'name': 'redis_keyspace', 'deps': redis_rig_dep},
  {'name': 'redis_atomic', 'deps': redis_rig_dep},
  {'name': 'redis_glob', 'deps': redis_rig_dep},
  {'name': 'redis_services', 'deps': redis_rig_dep},
  {'name': 'redis_cluster', 'deps': redis_rig_dep},
  {'name': 'redis_confined', 'deps': redis_rig_dep},
  {'name': 'redis_runs', 'deps': redis_rig_dep},
  {'name': 'redis_bus', 'deps': redis_rig_dep},
  {'name': 'redis_budget', 'deps': redis_rig_dep},
  {'name': 'hash_item', 'deps': redis_rig_dep},
  {'name': 'redis_splices', 'deps': redis_rig_dep},
  {'name': 'redis_paused', 'deps': redis_rig_dep},
  {'name': 'redis_roster', 'deps': redis_rig_dep},
  {'name': 'redis_faults', 'deps': redis_rig_dep},
  {'name': 'redis_random', 'deps': redis_rig_dep},
  {'name': 'redis_scripts', 'deps': redis_rig_dep},
  {'name': 'host', 'deps': host_dep},
  {'name': 'host_relay', 'deps': [host_dep, redis_server_deps],
    'sources': files('../mgmt/hosted/host/link.c', '../mgmt/hosted/host/mux.c',
      '../mgmt/hosted/host/relay.c')},
  {'name': 'redis_transfer', 'sources': files('../mgmt/redis/net/batch_io.c'),
    'deps': [mgmt_dep, liburing_dep]},
  {'name': 'notify', 'deps': cairnd_dep},
  {'name': 'log', 'deps': mgmt_dep},
  {'name': 'log_sync', 'deps': cairnd_dep},
  {'name': 'place', 'deps': mgmt_dep},
  {'name': 'local_store', 'sources': files('../mgmt/redis/server/local_store.c',
    '../mgmt/redis/server/value_cache.c', '../mgmt/redis/data/field_index.c',
    '../mgmt/redis/resp/table.c'),
    'deps': [redis_layout_dep, mgmt_dep, storage_dep, dependency('threads')]},
  {'name': 'local_node', 'deps': [mgmt_dep, cairn_dep, dataplane_core_dep],
    'sources': files('../mgmt/redis/server/local_node.c', '../mgmt/redis/server/local_space.c')},
  {'name': 'liveness', 'deps': [mgmt_dep, dependency('threads')]},
]
# User-mode emulation supports neither mounts nor DPDK.
if not meson.is_cross_build()
  unit_tests += {'name': 'blockdev_fuse', 'long': true, 'deps': blockdev_file_dep,
    'sources': files('unit/storage/fuse_rig.c')}
  unit_tests += {'name': 'netdev_bond', 'deps': [dataplane_links_dep, dpdk_headers,
    declare_dependency(link_args: ['-Wl,--wrap=rte_eal_alarm_set,--wrap=rte_eth_stats_get',
    '-Wl,--wrap=rte_eal_alarm_cancel,--wrap=idle_clock_ns'])]}
  unit_tests += {'name': 'netdev_flow',
    'deps': [replication_dep, dpdk_headers, declare_dependency(link_with: dataplane_lib)]}
  unit_tests += {'name': 'netdev_log', 'deps': dataplane_links_dep}
  unit_tests += {'name': 'netdev_queue', 'deps': dataplane_links_dep}
  unit_tests += {'name': 'netdev_reconnect', 'deps': [dataplane_links_dep,
    declare_dependency(link_args: '-Wl,--wrap=rte_eth_dev_stop')]}
  unit_tests += {'name': 'netdev_udp', 'deps': [dataplane_links_dep,
    declare_dependency(link_args: '-Wl,--wrap=sendmmsg,--wrap=recvmmsg')]}
  unit_tests += {'name': 'udp_socket', 'long': true, 'deps': replication_dep,
    'sources': files('../dataplane/port/gso.c', '../dataplane/port/udp_socket.c')}
  unit_tests += {'name': 'netdev_look', 'deps': [dataplane_links_dep,
    declare_dependency(link_args: '-Wl,--wrap=netdev_setup_look')]}
  unit_tests += {'name': 'netdev_watch', 'long': true, 'deps': [dataplane_links_dep,
    declare_dependency(link_args: '-Wl,--wrap=netdev_setup_look')]}
  unit_tests += {'name': 'netdev_xdp', 'long': true, 'deps': [dataplane_links_dep, dpdk_headers]}
  unit_tests += {'name': 'netdev_eal', 'long': true, 'deps': dataplane_links_dep}
  unit_tests += {'name': 'node_workers',
    'deps': [mgmt_dep, dataplane_links_dep, blockdev_file_dep, declare_dependency(link_with: node_lib)],
    'sources': files('unit/mgmt/one_node.c')}
  unit_tests += {'name': 'poller', 'deps': [dataplane_links_dep, blockdev_file_dep,
    declare_dependency(link_args: [
    '-Wl,--wrap=sched_yield,--wrap=idle_clock_ns,--wrap=worker_poll,--wrap=worker_is_writing',
    '-Wl,--wrap=worker_has_news,--wrap=worker_deadline_ns'])]}
  unit_tests += {'name': 'sleeper', 'deps': [dataplane_links_dep, blockdev_file_dep]}
endif
# Slow tests start first, so that no core idles at the end. Only the long suite runs them under
# the sanitizers.
unit_tests_slow = ['membership_rival', 'worker_ring', 'client_lives', 'worker_clients',
  'raft_throttle', 'membership_identity', 'membership_late', 'service_survivors', 'wal_ring',
  'worker_copy', 'membership_clone', 'membership_new_disk']
# Fixtures create and destroy nodes repeatedly. Keeping freed memory avoids the page faults.
unit_env = ['GLIBC_TUNABLES=glibc.malloc.mmap_max=0:glibc.malloc.trim_threshold=4000000000']
unit_sources = {}
unit_rigs = {}
foreach t : unit_tests
  foreach directory : ['replication', 'storage', 'dataplane', 'client', 'txn', 'mgmt', 'redis',
      'hosted']
    source = 'unit' / directory / 'test_' + t['name'] + '.c'
    if fs.is_file(source)
      unit_sources += {t['name']: files(source)}
    endif
  endforeach
  unit_rigs += {t['name']: t.get('rigs', [])}
  rigs = []
  foreach rig : t.get('rigs', [])
    rigs += rig_libs[rig]
  endforeach
  exe = executable('test_' + t['name'],
    unit_sources[t['name']], t.get('sources', []), link_whole: rigs, link_with: unit_must,
    c_args: '-DSOURCE_ROOT="' + repo_dir + '"', override_options: unit_options,
    dependencies: [t['deps'], cmocka_dep], include_directories: root)
  sample = t.get('sample', false)
  is_long = t.get('long', sanitized and t['name'] in unit_tests_slow)
  test(t['name'], exe, args: sample ? ['--sample'] : [], suite: is_long ? ['unit', 'long'] : 'unit',
    env: unit_env, timeout: t.get('timeout', 60), priority: t['name'] in unit_tests_slow ? 1 : 0)
  if t['name'] in ['redis_faults', 'redis_random'] and not meson.is_cross_build()
    test(t['name'] + '_all', exe, args: get_option('b_sanitize') == 'none' ? '2000' : '200',
      suite: ['unit', 'long'], timeout: 300)
  endif
  if t['name'] == 'backup_years' and not sanitized
    test('backup_years_all', exe, env: 'CAIRN_YEARS=1000', suite: ['unit', 'long'], timeout: 900)
  endif
  if sample
    test(t['name'] + '_all', exe, suite: ['unit', 'long'], timeout: t.get('timeout', 60))
  endif
endforeach

foreach directory : ['raft', 'replay', 'model', 'gateway', 'fuzz', 'smoke', 'guests', 'image', 'cluster', 'upgrade',
    'provision', 'operate', 'redis', 'hosted']
  subdir(directory)
endforeach
mutants = files('mutants/mutants.py')
test('mutants_table', python, suite: 'style', args: [mutants, '--check'])
if get_option('mutants')
  subdir('mutants')
endif
