# SPDX-License-Identifier: Apache-2.0
# With -Dtuned=true, cairn-dataplane gets its worker from one object that is built with link-time
# optimisation. A native build also trains that code first, and uses the profile.
tuned_worker = []
instrumented_worker = []
tuning_libs = [dataplane_core_lib, storage_lib, replication_lib, consensus_lib, auth_lib]
tuning_script = find_program('compile.py')
trains = get_option('tuned') and not meson.is_cross_build()
if get_option('tuned') and cc.get_id() != 'gcc'
  error('-Dtuned=true needs GCC, not ' + cc.get_id() + '; remove the option or set CC=gcc')
endif
if trains
  instrumented_worker = custom_target('instrumented_worker', output: 'instrumented.o',
    input: tuning_libs, command: [tuning_script, 'instrument', '@OUTPUT@', '@INPUT@'])
endif

# The linker redirects disk and port calls to the in-memory implementations in perf/rigs.
memory_disk_wrap = []
foreach name : ['bytes', 'cached', 'write', 'read', 'poll', 'wait']
  memory_disk_wrap += '-Wl,--wrap=blockdev_' + name
endforeach
memory_port_wrap = []
foreach name : ['link', 'receive', 'alloc', 'send', 'free', 'maintain', 'counters']
  memory_port_wrap += '-Wl,--wrap=netdev_' + name
endforeach
cairn_train = executable('cairn-train', instrumented_worker,
  '../../perf/rigs/train.c', '../../perf/rigs/core_nodes.c', '../../perf/rigs/memory_disk.c',
  '../../perf/rigs/memory_port.c', link_with: node_lib, build_by_default: build_tests,
  dependencies: [mgmt_dep, client_core_dep, dataplane_links_dep, blockdev_file_dep],
  link_args: [memory_disk_wrap, memory_port_wrap, trains ? ['-lgcov'] : [],
    '-Wl,--wrap=clock_gettime,--wrap=getrandom'])
if build_tests and not meson.is_cross_build() and get_option('b_sanitize') == 'none'
  test('train', cairn_train, suite: 'unit', timeout: 120)
endif

if get_option('tuned')
  tuned_worker = custom_target('tuned_worker', output: 'worker.o', input: tuning_libs,
    command: [tuning_script, 'optimise', '@OUTPUT@', '@INPUT@',
      trains ? ['--trainer', cairn_train] : []])
endif
