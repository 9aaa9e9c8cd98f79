# SPDX-License-Identifier: Apache-2.0
# Fault injection on real processes, with every client operation recorded and checked. These tests
# run a sample of each group of faults; `./quickstart faults` runs them all.
if not meson.is_cross_build()
  test('cluster_evicted', python, args: files('test_evicted.py'), suite: 'unit')
endif
if not meson.is_cross_build() and get_option('b_sanitize') == 'none'
  cairn_recorder = executable('cairn-recorder', 'recorder.c', include_directories: root,
    dependencies: [cairn_dep, check_dep])
  cluster_tests = {
    'kill': [],
    'stop': [],
    'network': [],
    'slow': [],
    'operator': [],
    'raft': ['--engine', 'raft'],
  }
  foreach name, options : cluster_tests
    test('cluster_' + name, python,
      args: [files('run.py'), meson.project_build_root(), '--class', 'short_' + name] + options,
      suite: ['smoke', name == 'kill' ? 'short' : 'cluster'], is_parallel: false, timeout: 240,
      env: name == 'kill' ? tolerant_env : [],
      depends: [cairn_check, cairnctl, cairnd, cairn_dataplane, cairn_recorder, cairn_redis,
        cairn_switch, cairnutil])
  endforeach
endif
