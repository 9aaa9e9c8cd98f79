# SPDX-License-Identifier: Apache-2.0
# Builds the tests against a copy of the product that contains every mutant; one mutant is selected
# at run time. apply.py patches the sources, and mutants.py checks that each mutant is detected.
apply_mutants = meson.current_source_dir() / 'apply.py'
mutant_sources = generator(python, output: '@BASENAME@.c', depfile: '@BASENAME@.d',
  arguments: [apply_mutants, '@INPUT@', '@OUTPUT@', '@DEPFILE@'])
# Files with the same name must not share a depfile, so each directory has its own generator.
mutant_directories = []
foreach directory, sources : {
    'raft': raft_sources,
    'membership': membership_sources,
    'raft_shard': raft_shard_sources,
    'auth': auth_sources,
    'client': client_core_sources,
    'dataplane': dataplane_core_sources,
    'survivor': survivor_sources,
  }
  mutant_directories += generator(python, output: '@BASENAME@.c', depfile: directory + '_@BASENAME@.d',
    arguments: [apply_mutants, '@INPUT@', '@OUTPUT@', '@DEPFILE@']
    ).process(sources, preserve_path_from: repo_dir)
endforeach
mutant_headers_dir = meson.current_build_dir() / 'headers'
mutant_headers = custom_target('mutant-headers', output: 'mutant_headers.h',
  command: [python, apply_mutants, '--headers', mutant_headers_dir, '@OUTPUT@', '@DEPFILE@'],
  depfile: 'mutant_headers.d')
# -iquote puts the patched headers ahead of the originals. Every object includes the stamp file,
# so that ninja rebuilds it when the patched headers change.
mutant_args = ['-DCAIRN_MUTANTS', '-iquote', mutant_headers_dir, '-include', 'mutant_headers.h']
mutant_core = static_library('mutant_core',
  mutant_sources.process(replication_sources, replication_other_sources,
    storage_sources,
    preserve_path_from: repo_dir),
  mutant_directories, files('../sim/sim_disk.c'), mutant_headers, c_args: mutant_args,
  include_directories: root)
mutant_dep = declare_dependency(link_with: mutant_core, compile_args: mutant_args,
  sources: mutant_headers, include_directories: root)

# Link this last: it also pulls in the unpatched core, which must not resolve any symbol. The options
# take the symbols that only mgmt uses from the patched core.
mgmt_after_dep = declare_dependency(dependencies: mgmt_dep,
  link_args: ['-Wl,--undefined=membership_usual_copies', '-Wl,--undefined=number_parse'])

mutant_rigs = [
  executable('cairn-sim-mutants', sim_rig_sources, link_args: sim_link_args,
    dependencies: [mutant_dep, mgmt_after_dep], link_with: check_lib),
  executable('cairn-replay-mutants', replay_sources, dependencies: mutant_dep),
]
mutant_rigs += executable('cairn-raft-fuzz-mutants', raft_fuzz_sources, raft_rig_sources,
  dependencies: mutant_dep)
mutant_rigs += executable('cairn-raft-script-mutants', raft_script_sources, raft_rig_sources,
  dependencies: mutant_dep)
mutant_rigs += executable('cairn-model-mutants', model_sources, dependencies: mutant_dep)
sequencer_model_mutants = executable('cairn-sequencer-model-mutants', sequencer_model_sources,
  dependencies: mutant_dep)
mutant_rigs += sequencer_model_mutants
test('model_sequencer_kills', python, suite: ['mutants', 'long'], timeout: 900, is_parallel: false,
  args: [files('../model/kills.py'), sequencer_model_mutants, files('../model/sequencer/kills.txt')])
core_model_mutants = executable('cairn-core-model-mutants', core_model_sources,
  dependencies: mutant_dep)
test('model_kills', python, suite: ['mutants', 'long'], timeout: 900, is_parallel: false,
  args: [files('../model/kills.py'), core_model_mutants, files('../model/kills.txt')])

# The unit tests that a mutant table names. mutant_main.c selects the mutant before main() runs.
mutant_units = ['bundle', 'judge', 'feed', 'replicated_log', 'log_repair', 'log_writer',
  'worker_watch', 'integrity', 'auth', 'auth_worker', 'key_sync',
  'service_overlap', 'worker_reserve', 'txn', 'lease', 'lease_load',
  'backup_catalog', 'backup_years',
  'blob_pool', 'blockdev_file', 'body', 'burst', 'client_core', 'client_retry', 'clocks', 'combine',
  'confirm', 'confirmation', 'held_reads', 'deadlines', 'digest', 'hermes', 'previous',
  'join', 'large', 'membership', 'membership_address',
  'membership_change', 'membership_down', 'membership_identity', 'membership_idle',
  'membership_clone', 'membership_new_disk',
  'membership_late', 'membership_stall', 'membership_resumption',
  'membership_lease', 'membership_odd', 'membership_rival', 'moved', 'neighbour',
  'netdev_memif', 'pace', 'pieces', 'plan', 'raft', 'raft_conf', 'raft_crowded',
  'raft_lease', 'raft_old_copy', 'raft_order', 'raft_shard', 'raft_shard_delete',
  'raft_shard_session', 'raft_shard_story', 'raft_shard_void', 'raft_snapshot', 'raft_throttle',
  'membership_founding',
  'raft_tiebreaker', 'membership_version', 'membership_voters', 'membership_trust', 'raft_suspect',
  'service_quota', 'service_release',
  'raft_snapshot_deletes', 'raft_snapshot_sessions', 'raft_tally',
  'raft_witness', 'record', 'replica', 'salvage', 'scan', 'scrub', 'service', 'service_late',
  'service_rivals', 'service_survivors', 'service_tombstones', 'service_versions', 'service_wait',
  'key_order', 'range', 'flush_guard', 'service_notices',
  'service_pruning', 'service_verify', 'sequencer', 'sequencer_lost', 'sequencer_raft',
  'sequencer_change', 'sequencer_tail', 'worker_txn',
  'service_workers', 'session', 'session_copy', 'shm', 'slow', 'store', 'superblock', 'survivor',
  'tombstone', 'trace', 'view', 'wal', 'wal_ring', 'wal_unreadable', 'worker',
  'worker_body', 'worker_bulk', 'worker_fetch', 'worker_spill', 'worker_splice', 'splice',
  'worker_clients', 'worker_life', 'worker_ring', 'worker_wait', 'push',
  'local_reads', 'local_store', 'store_reader', 'salvage_conflicts', 'salvage_sessions',
  'budget', 'deadline_outages', 'retry', 'client_marks',
]
backup_rules = files('../../mgmt/backup/destination/catalog.c',
  '../../mgmt/backup/destination/plan.c', '../../mgmt/backup/destination/policy.c')
# Patched sources that a test needs in addition to mutant_core.
mutant_extra_sources = {
  'backup_catalog': backup_rules + files('../../mgmt/backup/destination/moment.c',
    '../../mgmt/backup/destination/remotes.c'),
  'backup_years': backup_rules,
  'blockdev_file': files('../../storage/blockdev_file.c', '../../storage/blockdev_make.c',
    '../../storage/io_core.c', '../../storage/io_thread.c', '../../storage/medium.c'),
  'local_store': files('../../mgmt/redis/server/local_store.c', '../../mgmt/common/liveness.c',
    '../../mgmt/redis/server/value_cache.c', '../../mgmt/redis/data/field_index.c',
    '../../mgmt/redis/resp/table.c'),
  'log_repair': files('../../mgmt/kv/log/log_segments.c'),
  'key_sync': files('../../mgmt/credentials/key_sync.c', '../../mgmt/credentials/key_history.c',
    '../../mgmt/credentials/paxos.c'),
  'netdev_memif': files('../../dataplane/port/netdev_memif.c'),
  'shm': files('../../dataplane/client/handle/shm_link.c', '../../dataplane/port/shm_queue.c',
    '../../dataplane/local/shm_server.c'),
  'slow': files('../../mgmt/telemetry/slow.c'),
}
mutant_rig_libs = {}
foreach name, sources : rig_sources + {'main': files('mutant_main.c', '../unit/must.c')}
  mutant_rig_libs += {name: static_library('mutant_rig_' + name, sources,
    dependencies: [mutant_dep, cmocka_dep], override_options: unit_options)}
endforeach
foreach name : mutant_units
  rigs = []
  foreach rig : ['main'] + unit_rigs[name]
    rigs += mutant_rig_libs[rig]
  endforeach
  sources = unit_sources[name]
  if name in mutant_extra_sources
    sources += mutant_sources.process(mutant_extra_sources[name], preserve_path_from: repo_dir)
  endif
  mutant_rigs += executable('test_' + name + '_mutants', sources, link_whole: rigs,
    link_args: '-Wl,--wrap=main', override_options: unit_options,
    c_args: '-DSOURCE_ROOT="' + repo_dir + '"', dependencies: [mutant_dep, cmocka_dep,
      liburing_dep, dependency('threads'), name in ['slow', 'trace'] ? telemetry_dep : [],
      name == 'local_store' ? redis_layout_dep : [],
      name in ['key_sync', 'local_store', 'salvage', 'salvage_conflicts', 'salvage_sessions',
        'service_survivors', 'survivor'] ? mgmt_after_dep : []])
endforeach
# The gateway tests use the unpatched core that libcairn contains.
redis_patched_sources = files('../../mgmt/redis/store/queue.c',
  '../../mgmt/redis/store/queue_schedule.c',
  '../../mgmt/redis/store/bus.c', '../../mgmt/redis/gateway/execution/chunk.c',
  '../../mgmt/redis/gateway/execution/sequence.c', '../../mgmt/redis/gateway/execution/pipeline.c',
  '../../mgmt/redis/gateway/execution/keyspace.c', '../../mgmt/redis/gateway/execution/flush_gate.c',
  '../../mgmt/redis/gateway/execution/flush.c', '../../mgmt/redis/store/flush_probe.c',
  '../../mgmt/redis/store/executor.c', '../../mgmt/redis/store/roster.c',
  '../../mgmt/redis/gateway/execution/library.c', '../../mgmt/redis/gateway/pubsub/pubsub.c',
  '../../mgmt/redis/gateway/execution/direct.c', '../../mgmt/redis/gateway/execution/transaction.c',
  '../../mgmt/redis/gateway/acl/acl.c', '../../mgmt/redis/gateway/connection/connection.c')
mutant_rigs += executable('cairn-gateway-sim-mutants', 'mutant_main.c', gateway_sim_sources,
  mutant_sources.process(redis_patched_sources, preserve_path_from: repo_dir),
  link_args: [gateway_sim_link_args, '-Wl,--wrap=main'], c_args: '-DCAIRN_MUTANTS',
  link_whole: rig_libs['service'], dependencies: gateway_sim_deps, include_directories: root)
foreach name : ['redis', 'redis_atomic', 'redis_keyspace', 'redis_roster', 'redis_random',
    'redis_runs', 'redis_paused']
  mutant_rigs += executable('test_' + name + '_mutants', 'mutant_main.c', '../unit/must.c',
    unit_sources[name], mutant_sources.process(redis_patched_sources, preserve_path_from: repo_dir),
    link_args: '-Wl,--wrap=main', c_args: ['-DCAIRN_MUTANTS', '-DSOURCE_ROOT="' + repo_dir + '"'],
    dependencies: [redis_rig_dep, cmocka_dep], include_directories: root)
endforeach
mutant_rigs += executable('test_host_mutants', 'mutant_main.c', '../unit/must.c',
  unit_sources['host'], mutant_sources.process('../../mgmt/hosted/host/changes.c',
    '../../mgmt/hosted/host/dialog.c', '../../mgmt/hosted/host/hold.c', '../../mgmt/hosted/host/users.c',
    '../../mgmt/hosted/host/admission.c', '../../mgmt/hosted/host/writers.c',
    preserve_path_from: repo_dir),
  link_args: '-Wl,--wrap=main', c_args: '-DCAIRN_MUTANTS', dependencies: [host_dep, cmocka_dep],
  include_directories: root)
gateway_mutants = executable('cairn-redis-mutants', 'mutant_main.c',
  mutant_sources.process(redis_server_sources, redis_shared_sources,
    preserve_path_from: repo_dir),
  link_args: '-Wl,--wrap=main', c_args: '-DCAIRN_MUTANTS', dependencies: redis_server_deps,
  include_directories: root)
test('redis_direct_mutants', python, suite: ['mutants', 'long'], timeout: 900, is_parallel: false,
  args: [files('../redis/direct.py'), meson.project_build_root(), gateway_mutants], depends: programs)
alias_target('mutant-rigs', mutant_rigs)

test('mutants', python, suite: ['mutants', 'long'], timeout: 1800, is_parallel: false,
  depends: mutant_rigs, args: [mutants, meson.current_build_dir()])
test('sim_traces_mutants', python, suite: ['mutants', 'long'], timeout: 300,
  args: [sim_traces, sim_traces_dir, cairn_sim, mutant_rigs[0]])
