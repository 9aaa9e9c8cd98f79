# SPDX-License-Identifier: Apache-2.0
if not meson.is_cross_build()
  test('operator_covered', python, args: [files('covered.py'), cairnctl], timeout: 120)
endif
if not meson.is_cross_build() and get_option('b_sanitize') == 'none'
  operate = [files('run.py'), meson.project_build_root()]
  foreach name : ['seed_16', 'seed_19']
    test('operator_' + name, python, args: operate + ['--replay', files('scripts' / name + '.txt')],
      suite: ['smoke', 'short', 'operator'], is_parallel: false, timeout: 120, depends: product)
  endforeach
  foreach name : ['access', 'applications', 'drained_raft_voter', 'host_changes', 'hosted_ports',
                  'intent', 'memory_shortage', 'move_stopped_node', 'settings_differ',
                  'stopped_witness', 'unplugged_witness']
    test('operator_' + name, python, args: operate + ['--replay', files('scripts' / name + '.txt')],
      suite: ['smoke', 'operator'], is_parallel: false, timeout: 300, depends: product)
  endforeach
  test('operator_shared_nic', python, args: [files('shared_nic.py'), meson.project_build_root()],
    suite: ['smoke', 'operator'], is_parallel: false, timeout: 1200, depends: product)
  test('operator', python, args: operate + ['--seed', '1', '--seeds', '10'],
    suite: ['smoke', 'operator'], is_parallel: false, timeout: 2400, depends: product)
endif
