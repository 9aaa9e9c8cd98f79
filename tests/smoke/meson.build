# SPDX-License-Identifier: Apache-2.0
# Tests with real processes. Each creates its own lab under /var/tmp and removes it afterwards.
# The long suite runs them one at a time. The labs of the short suite tolerate a busy machine.
if meson.is_cross_build() or get_option('b_sanitize') != 'none'
  subdir_done()
endif

programs = lab_programs + [cairn_bench, cairn_check, cairn_example, cairn_example_lock,
  cairn_example_txn, cairn_shared]
programs += executable('lock_holder', 'clients/lock_holder.c', dependencies: cairn_dep)
programs += [cairn_example_log, executable('log_load', 'clients/log_load.c', dependencies: cairn_dep)]
programs += executable('bank', 'clients/bank.c', dependencies: cairn_dep)
programs += executable('watch_api', 'clients/watch_api.c', dependencies: cairn_dep)
programs += [cairn_example_election,
  executable('lease_api', 'clients/lease_api.c', dependencies: [cairn_dep, dependency('threads')])]
programs += [cairn_example_dpdk, executable('dpdk_api', 'clients/dpdk_api.c', include_directories: root,
  link_with: [cairn_dpdk_shared, cairn_shared], dependencies: dependency('threads'))]
programs += executable('dpdk_process', 'clients/dpdk_process.c', include_directories: root,
  dependencies: dependency('dl'))
# Fault injection through LD_PRELOAD.
foreach name : ['last_write', 'paused_disk', 'unreadable']
  programs += shared_library(name, 'storage' / name + '.c', dependencies: dependency('dl'))
endforeach

tolerant_env = ['CAIRN_SMOKE_TOLERANT=1'] # see ../harness/lab.py

# Grouped by part of the long suite. An entry runs PART/NAME.py as smoke_NAME with the Hermes engine
# and as smoke_NAME_raft with the Raft engine. The optional keys are:
#   engines           run with these engines only
#   short             the engines with which it runs in the short suite instead
#   script            the script, if it is not NAME.py
#   args, raft_args   arguments after the build directory
smoke_tests = {
  'cluster': {
    'addresses': {'timeout': 120},
    'cables': {'timeout': 240},
    'catch_up': {'timeout': 240},
    'cluster': {'timeout': 90, 'short': ['hermes', 'raft']},
    'confirmed': {'timeout': 90},
    'congestion': {'timeout': 700},
    'device_matrix': {'timeout': 900, 'engines': ['hermes']},
    'device_trial': {'timeout': 300, 'engines': ['hermes']},
    'faults': {'timeout': 120},
    'membership': {'timeout': 240},
    'networks': {'timeout': 120},
    'notices': {'timeout': 180},
    'notices_af_packet': {'timeout': 180, 'script': 'notices', 'args': 'af_packet'},
    'offload': {'timeout': 400},
    'own_machine': {'timeout': 120},
    'ports': {'timeout': 90, 'engines': ['hermes']},
    'veth': {'timeout': 90},
    'workers': {'timeout': 180},
  },
  'storage': {
    'damaged': {'timeout': 120},
    'devices': {'timeout': 120},
    'kill_import': {'timeout': 200, 'args': ['--rounds', '6']},
    'compaction': {'timeout': 240, 'engines': ['hermes']},
    'lost_writes': {'timeout': 400},
    'memory_damage': {'timeout': 400},
    'paused_disk': {'timeout': 180},
    'power_failure': {'timeout': 180},
    'power_failure_default': {'timeout': 240, 'script': 'power_failure', 'args': ['default']},
    'rebuilt': {'timeout': 120},
    'reclaim': {'timeout': 180},
    'recovery': {'timeout': 120, 'short': ['hermes']},
    'removed': {'timeout': 120},
    'rot': {'timeout': 180},
    'salvage': {'timeout': 180},
    'stale_disks': {'timeout': 240},
    'stale_registers': {'timeout': 300},
    'start': {'timeout': 120},
    'survivors': {'timeout': 120},
    'unreadable': {'timeout': 90},
    'verification': {'timeout': 400},
    'disaster_recovery': {'timeout': 600, 'args': ['disks', 'drained', 'salvage'],
      'raft_args': ['anew', 'network', 'salvage']},
  },
  'clients': {
    'authentication': {'timeout': 180},
    'authentication_capture': {'timeout': 90, 'script': 'authentication', 'args': 'capture',
      'engines': ['hermes']},
    'backup': {'timeout': 180},
    'backup_latency': {'timeout': 200, 'engines': ['hermes'], 'script': 'backup',
      'args': 'latency'},
    'backup_short': {'timeout': 180, 'engines': ['hermes'], 'script': 'backup',
      'args': 'short', 'short': ['hermes']},
    'bindings_go': {'timeout': 600, 'script': 'bindings', 'args': 'go'},
    'bindings_python': {'timeout': 300, 'script': 'bindings', 'args': 'python'},
    'bindings_short': {'timeout': 120, 'engines': ['hermes'], 'script': 'bindings',
      'args': 'short', 'short': ['hermes']},
    'client_only': {'timeout': 120, 'engines': ['hermes']},
    'clients': {'timeout': 120},
    'deadlines': {'timeout': 180},
    'dpdk': {'timeout': 400},
    'fencing': {'timeout': 600},
    'from_backup': {'timeout': 180},
    'imports': {'timeout': 120},
    'interrupted': {'timeout': 240},
    'large': {'timeout': 180},
    'leases': {'timeout': 600},
    'leases_short': {'timeout': 180, 'engines': ['hermes'], 'script': 'leases',
      'args': 'commands', 'short': ['hermes']},
    'known_nodes': {'timeout': 400},
    'long_lived_client': {'timeout': 150},
    'locks': {'timeout': 400},
    'overdue': {'timeout': 300},
    'undecided': {'timeout': 300, 'engines': ['hermes']},
    'logs': {'timeout': 400},
    'logs_gibibyte': {'timeout': 900, 'engines': ['hermes'], 'script': 'logs', 'args': 'gibibyte'},
    'encrypted_backups': {'timeout': 400},
    'scheduled_backups': {'timeout': 180},
    'manual_programs': {'timeout': 400, 'engines': ['hermes']},
    'overload': {'timeout': 120},
    'programs': {'timeout': 120},
    'ranges': {'timeout': 300},
    'restore_full': {'timeout': 180},
    'retries': {'timeout': 180},
    'shard_count': {'timeout': 180},
    'shared_memory_secure': {'timeout': 180},
    'shared_memory': {'timeout': 180},
    'slow_backups': {'timeout': 600},
    'slow_backups_gibibyte': {'timeout': 1800, 'engines': ['hermes'], 'script': 'slow_backups',
      'args': 'gibibyte'},
    'transactions': {'timeout': 400},
    'lease_library': {'timeout': 600},
    'watches': {'timeout': 400},
  },
  'operations': {
    'awkward_names': {'timeout': 180, 'engines': ['hermes']},
    'bad_input': {'timeout': 120, 'short': ['hermes']},
    'bench_core': {'timeout': 120, 'engines': ['hermes']},
    'bench_report': {'timeout': 400},
    'bench_run': {'timeout': 120},
    'bench_sweep': {'timeout': 180},
    'capacity': {'timeout': 400},
    'claims': {'timeout': 400},
    'default_spill': {'timeout': 120, 'engines': ['hermes']},
    'libcairn_users': {'timeout': 400},
    'limits': {'timeout': 120, 'engines': ['hermes']},
    'memory': {'timeout': 300},
    'qualify': {'timeout': 300, 'engines': ['hermes']},
    'keys': {'timeout': 120, 'engines': ['hermes']},
    'monitored': {'timeout': 900, 'engines': ['hermes']},
    'operators': {'timeout': 120, 'engines': ['hermes']},
    'remote': {'timeout': 120, 'engines': ['hermes']},
    'remote_short': {'timeout': 120, 'engines': ['hermes'], 'script': 'remote',
      'args': ['alike', 'words', 'files', 'untouched', 'terminals', 'hosts'], 'short': ['hermes']},
    'settings': {'timeout': 420},
    'settings_interrupted': {'timeout': 600, 'script': 'settings', 'args': 'interruptions',
      'engines': ['hermes']},
    'status_page': {'timeout': 600},
    'targets': {'timeout': 600, 'engines': ['hermes']},
    'supervised': {'timeout': 90, 'engines': ['hermes']},
    'monitoring': {'timeout': 240},
    'monitoring_short': {'timeout': 240, 'engines': ['hermes'], 'script': 'monitoring',
      'args': ['metrics', 'port', 'taken', 'top', 'support'], 'short': ['hermes']},
    'health_checks': {'timeout': 150},
    'mistakes': {'timeout': 240},
    'site': {'timeout': 300, 'engines': ['hermes'], 'script': 'manual_site'},
    'alerts': {'timeout': 60, 'engines': ['hermes']},
  },
}
foreach part, entries : smoke_tests
  foreach name, t : entries
    foreach engine : t.get('engines', ['hermes', 'raft'])
      short = engine in t.get('short', [])
      test('smoke_' + name + (engine == 'raft' ? '_raft' : ''), python,
        args: [files(part / t.get('script', name) + '.py'), meson.project_build_root(),
          t.get(engine + '_args', t.get('args', []))],
        suite: ['smoke', short ? 'short' : part], depends: programs,
        env: ['CAIRN_SMOKE_ENGINE=' + engine] + (short ? tolerant_env : []), is_parallel: short,
        priority: short ? 2 : 0, timeout: t['timeout'])
    endforeach
  endforeach
endforeach
test('smoke_bindings_benchmark', python, args: [files('../../perf/scenarios/bindings.py'),
    meson.project_build_root(), '--pairs', '1', '--secs', '0.1'],
  suite: ['smoke', 'clients'], depends: programs, is_parallel: false, timeout: 120)
if build_benchmarks
  test('smoke_bench_per_core', python,
    args: [files('operations/bench_per_core.py'), meson.project_build_root()],
    suite: ['smoke', 'operations'], depends: programs + load_generators, is_parallel: false,
    timeout: 240)
  test('smoke_io_core', find_program('storage/io_core.py'), args: meson.project_build_root(),
    suite: ['smoke', 'storage'], depends: programs + load_generators, is_parallel: false,
    timeout: 300)
  test('smoke_bench_latency', python,
    args: [files('operations/bench_latency.py'), meson.project_build_root()],
    suite: ['smoke', 'operations'], depends: programs + load_generators, is_parallel: false,
    timeout: 600)
  test('smoke_bench_growth', python,
    args: [files('operations/bench_growth.py'), meson.project_build_root()],
    suite: ['smoke', 'operations'], depends: programs + load_generators, is_parallel: false,
    timeout: 300)
  test('smoke_bench_breadth', python,
    args: [files('operations/bench_breadth.py'), meson.project_build_root()],
    suite: ['smoke', 'operations'], depends: programs + load_generators, is_parallel: false,
    timeout: 600)
endif
test('smoke_bad_node', bash, args: [files('operations/bad_node.sh'), meson.project_build_root() / 'mgmt'],
  suite: ['smoke', 'operations'], depends: programs, is_parallel: false, timeout: 120)
