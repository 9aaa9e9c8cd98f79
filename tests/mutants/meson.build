# SPDX-License-Identifier: Apache-2.0
# The rigs once more, on the product with deliberate faults in it, of which one is chosen at run time:
# apply.py puts them in, mutants.py shows that each is caught. Only the release build has them, with
# -Dauto_features=enabled: what they show does not depend on the build.
apply_mutants = meson.current_source_dir() / 'apply.py'
mutant_sources = generator(python, output: '@BASENAME@.c', depfile: '@BASENAME@.d',
  arguments: [apply_mutants, '@INPUT@', '@OUTPUT@', '@DEPFILE@'])
# Files of the same name must not share a depfile: these folders have generators of their own.
mutant_folders = []
foreach folder, sources : {
    'raft': raft_sources,
    'membership': membership_sources,
    'raft_shard': raft_shard_sources,
    'client': client_core_sources,
    'dataplane': dataplane_core_sources,
  }
  mutant_folders += generator(python, output: '@BASENAME@.c', depfile: folder + '_@BASENAME@.d',
    arguments: [apply_mutants, '@INPUT@', '@OUTPUT@', '@DEPFILE@']
    ).process(sources, preserve_path_from: repo_dir)
endforeach
mutant_headers_dir = meson.current_build_dir() / 'headers'
mutant_headers = custom_target('mutant-headers', output: 'mutant_headers.h',
  command: [python, apply_mutants, '--headers', mutant_headers_dir, '@OUTPUT@', '@DEPFILE@'],
  depfile: 'mutant_headers.d')
# Before the product's own headers: -iquote comes first. ninja does not know that those are made
# anew in this run, but it knows the stamp: so every object includes that.
mutant_args = ['-DCAIRN_MUTANTS', '-iquote', mutant_headers_dir, '-include', 'mutant_headers.h']
mutant_core = static_library('mutant_core',
  mutant_sources.process(replication_sources, replication_other_sources,
    storage_sources,
    preserve_path_from: repo_dir),
  mutant_folders, files('../sim/sim_disk.c'), mutant_headers, c_args: mutant_args,
  include_directories: root)
mutant_dep = declare_dependency(link_with: mutant_core, compile_args: mutant_args,
  sources: mutant_headers, include_directories: root)

# The last library: it brings the product's own core, of which nothing may be taken.
mgmt_after_dep = mgmt_dep

mutant_rigs = [
  executable('cairn-sim-mutants', sim_rig_sources,
    mutant_sources.process('../../mgmt/cairnutil/plan.c', '../../mgmt/cairnutil/survivor_read.c',
      '../../mgmt/cairnutil/survivor_write.c', preserve_path_from: repo_dir),
    dependencies: [mutant_dep, mgmt_after_dep], link_with: check_lib),
  executable('cairn-replay-mutants', replay_sources, dependencies: mutant_dep),
]
if is_variable('raft_fuzz_sources')
  mutant_rigs += executable('cairn-raft-fuzz-mutants', raft_fuzz_sources,
    dependencies: mutant_dep)
  mutant_rigs += executable('cairn-raft-script-mutants', raft_script_sources,
    dependencies: mutant_dep)
endif
if is_variable('model_sources')
  mutant_rigs += executable('cairn-model-mutants', model_sources, dependencies: mutant_dep)
endif
if is_variable('core_model_sources')
  core_model_mutants = executable('cairn-core-model-mutants', core_model_sources,
    dependencies: mutant_dep)
  test('model_kills', python, suite: ['model', 'long'], timeout: 900, is_parallel: false,
    args: [files('../model/kills.py'), core_model_mutants, files('../model/kills.txt')])
endif

# Unit tests as rigs: mutant_main.c gives them their fault, without the test knowing.
foreach name, sources : {
    'session': files(),
    'session_copy': files(),
    'hermes': files('../unit/replication/replica_rig.c'),
    'view': files('../unit/replication/replica_rig.c'),
    'tombstone': files('../unit/replication/replica_rig.c'),
    'join': files('../unit/replication/replica_rig.c'),
    'replica': files('../unit/replication/replica_rig.c'),
    'raft': files('../unit/replication/raft_rig.c'),
    'raft_conf': files('../unit/replication/raft_rig.c'),
    'raft_crowded': files('../unit/replication/raft_rig.c'),
    'raft_old_copy': files('../unit/replication/raft_rig.c'),
    'raft_lease': files('../unit/replication/raft_rig.c'),
    'raft_order': files('../unit/replication/raft_shard_rig.c'),
    'raft_throttle': files('../unit/replication/raft_shard_rig.c'),
    'raft_witness': files('../unit/replication/raft_rig.c'),
    'membership': files('../unit/replication/membership_rig.c'),
    'membership_down': files('../unit/replication/membership_rig.c'),
    'membership_identity': files('../unit/replication/membership_rig.c'),
    'membership_odd': files('../unit/replication/membership_rig.c'),
    'membership_late': files('../unit/replication/membership_rig.c'),
    'membership_lease': files('../unit/replication/membership_rig.c'),
    'membership_rival': files('../unit/replication/membership_rig.c'),
    'membership_change': files('../unit/replication/membership_rig.c'),
    'membership_address': files('../unit/replication/membership_rig.c'),
    'raft_shard': files('../unit/replication/raft_shard_rig.c'),
    'raft_shard_story': files('../unit/replication/raft_shard_rig.c'),
    'raft_shard_delete': files('../unit/replication/raft_shard_rig.c'),
    'raft_shard_session': files('../unit/replication/raft_shard_rig.c'),
    'raft_shard_void': files('../unit/replication/raft_shard_rig.c'),
    'pace': files(),
    'record': files(),
    'blob_pool': files(),
    'body': files(),
    'pieces': files(),
    'clocks': files(),
    'deadlines': files('../unit/dataplane/worker_rig.c'),
    'store': files(),
    'superblock': files(),
    'wal': files('../unit/storage/wal_rig.c'),
    'wal_ring': files(),
    'wal_unreadable': files(),
    'plan': mutant_sources.process('../../mgmt/cairnutil/plan.c', preserve_path_from: repo_dir),
    'survivor': mutant_sources.process('../../mgmt/cairnutil/plan.c',
      '../../mgmt/cairnutil/survivor_read.c', '../../mgmt/cairnutil/survivor_write.c',
      preserve_path_from: repo_dir),
    'blockdev_file': mutant_sources.process('../../storage/blockdev_file.c',
      '../../storage/blockdev_make.c', '../../storage/medium.c', preserve_path_from: repo_dir),
    'netdev_memif': mutant_sources.process('../../dataplane/port/netdev_memif.c',
      preserve_path_from: repo_dir),
    'worker': files('../unit/dataplane/worker_client.c', '../unit/dataplane/worker_rig.c'),
    'burst': files('../unit/dataplane/worker_client.c', '../unit/dataplane/worker_rig.c'),
    'worker_wait': files('../unit/dataplane/worker_client.c', '../unit/dataplane/worker_rig.c'),
    'service_wait': files('../unit/dataplane/service_rig.c'),
    'service_late': files('../unit/dataplane/service_rig.c'),
    'worker_life': files('../unit/dataplane/worker_rig.c'),
    'scrub': files('../unit/dataplane/worker_client.c', '../unit/dataplane/worker_rig.c'),
    'worker_ring': files('../unit/dataplane/worker_client.c', '../unit/dataplane/worker_rig.c'),
    'worker_clients': files('../unit/dataplane/worker_client.c', '../unit/dataplane/worker_rig.c'),
    'worker_body': files('../unit/dataplane/worker_rig.c'),
    'large': files('../unit/dataplane/worker_rig.c'),
    'scan': files('../unit/dataplane/worker_rig.c'),
    'moved': files('../unit/dataplane/worker_rig.c'),
    'confirm': files(),
    'neighbour': files(),
    'service': files('../unit/dataplane/service_rig.c'),
    'service_rivals': files('../unit/dataplane/service_rig.c'),
    'service_survivors': [files('../unit/dataplane/service_rig.c'),
      mutant_sources.process('../../mgmt/cairnutil/plan.c', '../../mgmt/cairnutil/survivor_read.c',
        '../../mgmt/cairnutil/survivor_write.c', preserve_path_from: repo_dir)],
    'service_versions': files('../unit/dataplane/service_rig.c'),
    'service_workers': files('../unit/dataplane/service_rig.c'),
    'slow': mutant_sources.process('../../mgmt/watch/slow.c', preserve_path_from: repo_dir),
    'trace': files('../unit/dataplane/worker_client.c', '../unit/dataplane/worker_rig.c'),
    'client_core': files('../unit/client/client_rig.c'),
    'client_retry': files('../unit/client/client_rig.c'),
  }
  mutant_rigs += executable('test_' + name + '_mutants', 'mutant_main.c', '../unit/must.c',
    unit_sources[name], sources, link_args: '-Wl,--wrap=main',
    c_args: '-DSOURCE_ROOT="' + repo_dir + '"', dependencies: [mutant_dep, cmocka_dep,
      liburing_dep, dependency('threads'), name in ['slow', 'trace'] ? watch_dep : []])
endforeach
# The gateway's run on the product's own core, which libcairn brings along.
foreach name : ['redis', 'redis_random']
  mutant_rigs += executable('test_' + name + '_mutants', 'mutant_main.c', '../unit/must.c',
    unit_sources[name], mutant_sources.process('../../mgmt/redis/store/queue.c',
      '../../mgmt/redis/store/bus.c', '../../mgmt/redis/gateway/transaction.c',
      '../../mgmt/redis/gateway/acl.c', preserve_path_from: repo_dir),
    link_args: '-Wl,--wrap=main', c_args: ['-DCAIRN_MUTANTS', '-DSOURCE_ROOT="' + repo_dir + '"'],
    dependencies: [redis_rig_dep, cmocka_dep], include_directories: root)
endforeach
alias_target('mutant-rigs', mutant_rigs)

test('mutants', python, suite: ['sim', 'long'], timeout: 900, is_parallel: false,
  depends: mutant_rigs, args: [mutants, meson.current_build_dir()])
test('sim_traces_mutants', python, suite: ['sim', 'long'], timeout: 300,
  args: [sim_traces, sim_traces_dir, cairn_sim, mutant_rigs[0]])
