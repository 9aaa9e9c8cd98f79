# SPDX-License-Identifier: Apache-2.0
# Real processes on this machine. Each test makes its own lab and removes it; none is parallel, since
# they measure nothing but need the cores. The data are in /var/tmp, on a disk.
if not meson.is_cross_build() and get_option('b_sanitize') == 'none'
  programs = [cairn_check, cairnctl, cairnd, cairn_dataplane, cairn_switch, cairnutil, cairn_example,
    cairn_example_lock, cairn_redis]
  smoke_env = ['PYTHONDONTWRITEBYTECODE=1']
  # name: seconds, and whether the raft engine takes it too
  smoke_tests = {
    'cluster': [90, true],
    'membership': [240, true],
    'bad_input': [120, true],
    'backup': [180, true],
    'nights': [180, true],
    'interrupted': [240, true],
    'reclaim': [180, true],
    'start': [120, true],
    'rot': [180, true],
    'damaged': [120, true],
    'large': [180, true],
    'deadlines': [180, true],
    'workers': [180, true],
    'clients': [120, true],
    'lives': [150, true],
    'imports': [120, true],
    'rebuilt': [120, true],
    'operators': [120, false],
    'supervised': [90, false],
    'faults': [120, true],
    'addresses': [120, true],
    'confirmed': [90, true],
    'veth': [90, true],
    'networks': [120, true],
    'ports': [90, false],
    'own_machine': [120, true],
    'guide': [120, false],
    'keys': [120, false],
    'devices': [120, true],
    'remote': [120, false],
    'watchers': [150, true],
    'watch': [240, true],
    'retries': [180, true],
  }
  foreach name, how : smoke_tests
    test('smoke_' + name, python, args: [files(name + '.py'), meson.project_build_root()],
      suite: 'smoke', depends: programs, env: smoke_env, is_parallel: false, timeout: how[0])
    if how[1]
      test('smoke_' + name + '_raft', python, args: [files(name + '.py'), meson.project_build_root()],
        suite: 'smoke', depends: programs, env: smoke_env + ['CAIRN_SMOKE_ENGINE=raft'],
        is_parallel: false, timeout: how[0])
    endif
  endforeach
  # Twenty rounds without --rounds.
  foreach engine : ['hermes', 'raft']
    test('smoke_kill_import' + (engine == 'raft' ? '_raft' : ''), python,
      args: [files('kill_import.py'), meson.project_build_root(), '--rounds', '6'], suite: 'smoke',
      depends: programs, env: smoke_env + ['CAIRN_SMOKE_ENGINE=' + engine], is_parallel: false,
      timeout: 200)
  endforeach
  # It draws the engines, too.
  test('smoke_laps', python, args: [files('laps.py'), meson.project_build_root()], suite: 'smoke',
    depends: programs + cairn_shared, env: smoke_env, is_parallel: false, timeout: 240)
  foreach engine : ['hermes', 'raft']
    test('smoke_programs' + (engine == 'raft' ? '_raft' : ''), python,
      args: [files('programs.py'), meson.project_build_root()], suite: 'smoke',
      depends: programs + cairn_shared, env: smoke_env + ['CAIRN_SMOKE_ENGINE=' + engine],
      is_parallel: false, timeout: 120)
  endforeach
  test('smoke_backup_short', python, args: [files('backup.py'), meson.project_build_root(), 'short'],
    suite: 'smoke', depends: programs, env: smoke_env, is_parallel: false, timeout: 180)
  test('smoke_backup_latency', python, args: [files('backup.py'), meson.project_build_root(), 'latency'],
    suite: 'smoke', depends: programs + cairn_bench, env: smoke_env, is_parallel: false, timeout: 200)
  test('smoke_monitored', python, args: [files('monitored.py'), meson.project_build_root()],
    suite: 'smoke', depends: programs + cairn_bench, env: smoke_env, is_parallel: false, timeout: 900)
  test('smoke_bench_core', python, args: [files('bench_core.py'), meson.project_build_root()],
    suite: 'smoke', depends: cairn_bench, env: smoke_env, is_parallel: false, timeout: 120)
  unreadable = shared_library('unreadable', 'unreadable.c', dependencies: dependency('dl'))
  foreach engine : ['hermes', 'raft']
    test('smoke_unreadable' + (engine == 'raft' ? '_raft' : ''), python,
      args: [files('unreadable.py'), meson.project_build_root()], suite: 'smoke',
      depends: [programs, unreadable], env: smoke_env + ['CAIRN_SMOKE_ENGINE=' + engine],
      is_parallel: false, timeout: 90)
  endforeach
  last_write = shared_library('last_write', 'last_write.c', dependencies: dependency('dl'))
  foreach engine : ['hermes', 'raft']
    test('smoke_recovery' + (engine == 'raft' ? '_raft' : ''), python,
      args: [files('recovery.py'), meson.project_build_root()], suite: 'smoke',
      depends: [programs, last_write], env: smoke_env + ['CAIRN_SMOKE_ENGINE=' + engine],
      is_parallel: false, timeout: 120)
    test('smoke_survivors' + (engine == 'raft' ? '_raft' : ''), python,
      args: [files('survivors.py'), meson.project_build_root()], suite: 'smoke',
      depends: [programs, last_write], env: smoke_env + ['CAIRN_SMOKE_ENGINE=' + engine],
      is_parallel: false, timeout: 120)
  endforeach
  # Each engine takes one half; without names of parts it does everything.
  foreach engine, parts : {'hermes': ['disks', 'drained'], 'raft': ['anew', 'network']}
    test('smoke_worst_night' + (engine == 'raft' ? '_raft' : ''), python,
      args: [files('worst_night.py'), meson.project_build_root(), parts], suite: 'smoke',
      depends: [programs, last_write], env: smoke_env + ['CAIRN_SMOKE_ENGINE=' + engine],
      is_parallel: false, timeout: 300)
  endforeach
  foreach engine : ['hermes', 'raft']
    test('smoke_overload' + (engine == 'raft' ? '_raft' : ''), python,
      args: [files('overload.py'), meson.project_build_root()], suite: 'smoke',
      depends: programs + cairn_bench, env: smoke_env + ['CAIRN_SMOKE_ENGINE=' + engine],
      is_parallel: false, timeout: 120)
  endforeach
  test('smoke_bad_node', bash, args: [files('bad_node.sh'), meson.project_build_root() / 'mgmt'],
    suite: 'smoke', depends: programs, is_parallel: false, timeout: 120)
endif
