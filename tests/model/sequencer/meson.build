# SPDX-License-Identifier: Apache-2.0
# cairn-sequencer-model: the schedules of whole nodes that run transactions.
sequencer_model_sources = files('cluster.c', 'configs.c', 'disk.c', 'events.c',
  'history.c', 'search.c', 'snapshot.c', 'workload.c', '../runs.c')
cairn_sequencer_model = executable('cairn-sequencer-model', sequencer_model_sources,
  include_directories: root, dependencies: [dataplane_core_dep, client_core_dep])
test('model_sequencer', cairn_sequencer_model, args: ['--config', 'seq_race', '--config', 'group_race'],
  suite: 'model', timeout: 900)
if sim_long
  test('cairn-sequencer-model-all', cairn_sequencer_model, args: ['--ci', '--jobs', '2'],
    suite: ['model', 'long'], timeout: 900, is_parallel: false)
endif
