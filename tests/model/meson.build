# SPDX-License-Identifier: Apache-2.0
# cairn-model explores every state of small configurations, using the production step function.
model_sources = files('canon.c', 'configs.c', 'history.c', 'intern.c', 'main.c', 'node.c',
  'runs.c', 'search.c', 'trace.c')
cairn_model = executable('cairn-model', model_sources, include_directories: root,
  dependencies: replication_dep)

# The short suite explores a representative sample of the configurations.
test('model', cairn_model, args: ['--config', 'again', '--config', 'cas', '--config', 'old',
  '--config', 'combine_retry', '--config', 'combine_exclusive', '--config', 'combine_puts',
  '--config', 'hot_replay'],
  suite: 'model', timeout: 900, is_parallel: false)

# cairn-core-model: the same for the Raft core and the view service.
core_model_sources = files('core_main.c', 'disk.c', 'explore.c', 'intern.c', 'raft_configs.c',
  'raft_core.c', 'raft_watch.c', 'runs.c', 'view_configs.c', 'view_core.c', 'view_watch.c')
cairn_core_model = executable('cairn-core-model', core_model_sources, include_directories: root,
  dependencies: replication_dep)
test('model_cores', cairn_core_model, args: ['--config', 'raft_elect', '--config', 'raft_grow',
  '--config', 'raft_drift', '--config', 'view_restart', '--config', 'view_drain'], suite: 'model',
  timeout: 900, is_parallel: false)
if sim_long
  foreach program : [cairn_model, cairn_core_model]
    test(program.name() + '-all', program, args: ['--ci', '--jobs', '2'], suite: ['model', 'long'],
      timeout: 900, is_parallel: false)
  endforeach
endif
subdir('sequencer')
