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
  cluster_programs = [cairn_check, cairnctl, cairnd, cairn_dataplane, cairn_recorder, cairn_redis,
    cairn_switch, cairnutil]
  foreach name, options : cluster_tests
    test('cluster_' + name, python,
      args: [files('run.py'), meson.project_build_root(), '--class', 'short_' + name] + options,
      suite: ['smoke', name == 'kill' ? 'short' : 'cluster'], timeout: 240,
      is_parallel: name == 'kill', priority: name == 'kill' ? 2 : 0,
      env: name == 'kill' ? tolerant_env : [],
      depends: cluster_programs)
  endforeach
  # The limit allows for a busy machine. `./quickstart pauses` measures the pause.
  test('cluster_stalled_disks', python,
    args: [files('pauses.py'), meson.project_build_root(), '--systems', 'hermes,raft', '--rounds',
      '1', '--faults', 'all-disks,stall', '--gap-max-ms', '1000'],
    suite: ['smoke', 'cluster'], is_parallel: false, timeout: 400, depends: cluster_programs)
  # The udp: device. Its nodes run without capabilities, in namespaces behind a router.
  udp_tests = {
    'job': [bash, files('../smoke/quickstart_job.sh'), 'routed'],
    'faults': [python, files('run.py'), ['--class', 'short', '--lab=--links=routed']],
    'scenarios': [python, files('udp.py'), []],
  }
  foreach name, t : udp_tests
    test('udp_' + name, t[0], args: [t[1], meson.project_build_root(), t[2]],
      suite: ['smoke', 'cluster'], is_parallel: false, timeout: 400,
      depends: cluster_programs + [cairn_bench])
  endforeach
endif
