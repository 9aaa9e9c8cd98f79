# SPDX-License-Identifier: Apache-2.0
# Every build runs the fuzz targets over their corpus. `./quickstart fuzz` links them with libFuzzer.
fuzz_targets = {
  'wire': replication_dep,
  'raft': replication_dep,
  'record': [storage_dep, sim_disk_dep],
  'frame': dataplane_core_dep,
  'bundle': dataplane_core_dep,
  'config': mgmt_dep,
  'auth': auth_dep,
  'kv': kv_text_dep,
  'down_notice': cairnd_dep,
  'program': replication_dep,
  'program_result': client_core_dep,
  'sequence': replication_dep,
  'group': replication_dep,
  'txn_record': client_core_dep,
  'txn_script': declare_dependency(sources: files('../../mgmt/kv/txn_script.c'), dependencies: [kv_text_dep, cli_dep]),
  'rdb': [redis_import_dep, mgmt_dep],
  'redis': redis_rig_dep,
}
fuzz_must = static_library('fuzz_must', 'must.c', include_directories: root)
fuzz_main = static_library('fuzz_main', 'main.c', include_directories: root)
fuzz_engine = get_option('c_args').contains('-fsanitize=fuzzer-no-link')
foreach name, deps : fuzz_targets
  source = 'fuzz_' + name + '.c'
  exe = executable('fuzz_' + name, source, link_with: [fuzz_main, fuzz_must], dependencies: deps,
    include_directories: root)
  test('fuzz_' + name, exe, suite: 'fuzz', timeout: 120,
    args: (name in ['auth', 'redis'] ? ['--mutations', '5000'] : []) + [meson.current_source_dir() / 'corpus' / name])
  if fuzz_engine
    executable('engine_' + name, source, link_with: fuzz_must, dependencies: deps,
      include_directories: root, link_args: '-fsanitize=fuzzer')
  endif
endforeach
executable('fuzz_make_corpus', 'make_corpus.c', link_with: fuzz_must, include_directories: root,
  dependencies: [dataplane_core_dep, storage_dep, sim_disk_dep, cairnd_dep], build_by_default: false)
