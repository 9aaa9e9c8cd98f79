# SPDX-License-Identifier: Apache-2.0
# cairn-bench: load on a cluster, the floor beside it. cairn-bench-micro: Google Benchmark in C.
# The checker is a library of tests/, which comes later; its sources are few.
# For `core` it also has what a node makes of its configuration, and ports and disks in memory: the
# linker brings the calls of these two headers to them first.
memory_disk_wrap = []
foreach name : ['bytes', 'cached', 'write', 'read', 'poll', 'wait']
  memory_disk_wrap += '-Wl,--wrap=blockdev_' + name
endforeach
memory_port_wrap = []
foreach name : ['link', 'receive', 'alloc', 'send', 'free', 'maintain', 'counters']
  memory_port_wrap += '-Wl,--wrap=netdev_' + name
endforeach
cairn_bench = executable('cairn-bench',
  ['bench_client.c', 'bench_core.c', 'bench_floor.c', 'bench_options.c', 'bench_run.c',
   'cairn_bench.c', 'core_clients.c', 'core_nodes.c', 'floor.c', 'floor_node.c', 'histogram.c', 'load.c', 'memory_disk.c', 'memory_port.c',
   'port.c', 'report.c', 'target.c', '../mgmt/dataplane/node_log.c', '../mgmt/dataplane/node_open.c',
   '../mgmt/dataplane/node_regions.c',
   '../tests/check/check.c', '../tests/check/check_absent.c', '../tests/check/check_file.c',
   '../tests/check/check_hidden.c', '../tests/check/check_sort.c', '../tests/check/check_text.c'],
  include_directories: root,
  dependencies: [cairn_dep, client_core_dep, switch_dep, dataplane_dep, blockdev_file_dep, mgmt_dep,
    jansson_dep, cc.find_library('m')],
  link_args: [memory_disk_wrap, memory_port_wrap], install: true)
if get_option('auto_features').disabled()
  subdir_done()
endif

cairn_bench_micro = executable('cairn-bench-micro',
  ['bench.cc', 'bench_micro.c', 'memory_disk.c', 'trio.c'], include_directories: root,
  dependencies: [blockdev_file_dep, client_core_dep, dependency('benchmark', include_type: 'system')],
  link_args: memory_disk_wrap)

# Every benchmark once, briefly: they must not rot. The floor's processes likewise. Neither emulated
# nor with sanitizers.
if not meson.is_cross_build() and get_option('b_sanitize') == 'none'
  test('bench_micro', cairn_bench_micro, args: '--benchmark_min_time=0.001', suite: 'unit',
    timeout: 120)
  test('bench_floor', cairn_bench, args: ['floor', '--secs', '0.2'], suite: 'smoke',
    is_parallel: false, timeout: 120)
endif

# cairn-cost: a known number of operations, for a counting profiler (cost.sh).
executable('cairn-cost', ['cost.c', 'trio.c'], include_directories: root, dependencies: storage_dep)

# cairn-workers: what the workers of one node do side by side, and how much of that each alone. It has
# a port of its own, so no DPDK.
cairn_workers = executable('cairn-workers',
  ['load_port.c', 'one_node.c', 'workers.c', '../mgmt/dataplane/node.c',
   '../mgmt/dataplane/node_life.c', '../mgmt/dataplane/node_local.c', '../mgmt/dataplane/node_log.c',
   '../mgmt/dataplane/node_open.c', '../mgmt/dataplane/node_regions.c',
   '../mgmt/dataplane/node_workers.c'],
  include_directories: root, link_with: dataplane_lib,
  dependencies: [client_core_dep, dataplane_core_dep, mgmt_dep, blockdev_file_dep, nic_ids_dep,
    cc.find_library('numa')])
if not meson.is_cross_build() and get_option('b_sanitize') == 'none'
  test('workers', cairn_workers, args: ['put', '4', '2000'], suite: 'unit', timeout: 60)
endif

# Loads of `./quickstart compare`. It builds those itself that need libraries of other systems.
foreach name : ['kv_load', 'udp_floor']
  executable(name, ['compare' / name + '.c', 'compare/outcome.c', 'histogram.c'],
    include_directories: root)
endforeach
