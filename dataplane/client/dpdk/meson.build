# SPDX-License-Identifier: Apache-2.0
# libcairn-dpdk. The shared library hides its copy of DPDK and uses only libcairn's public functions.
cairn_dpdk_lib = static_library('client_dpdk',
  'dpdk_config.c', 'dpdk_port.c', 'dpdk_queue.c', 'resolver.c', 'stack.c',
  include_directories: root, dependencies: dpdk_headers)
cairn_dpdk_dep = declare_dependency(link_with: cairn_dpdk_lib,
  dependencies: [cairn_dep, dataplane_dep])
# dpdk_process.c keeps these calls from changing the application's process.
cairn_dpdk_wrapped = ['accept', 'epoll_create', 'eventfd', 'ibv_fork_init', 'iopl', 'memfd_create',
  'open64', 'openat64', 'openlog', 'pipe', 'setenv', 'setrlimit64', 'socket', 'timerfd_create']
cairn_dpdk_shared = shared_library('cairn-dpdk', '../handle/must.c', 'dpdk_process.c',
  objects: cairn_dpdk_lib.extract_all_objects(recursive: false),
  link_with: [cairn_shared, dataplane_lib],
  dependencies: [dataplane_core_dep, nic_ids_dep, dpdk_shared_dep],
  link_args: ['-Wl,--version-script=' + meson.current_source_dir() / 'libcairn-dpdk.map',
    '-Wl,-z,nodelete', '-Wl,--wrap=' + ',--wrap='.join(cairn_dpdk_wrapped)],
  link_depends: files('libcairn-dpdk.map'), version: meson.project_version(), soversion: '0',
  install: true)

install_headers('../include/cairn_dpdk.h')
import('pkgconfig').generate(libraries: ['-L${libdir}', '-lcairn-dpdk', '-lcairn'],
  name: 'cairn-dpdk', version: meson.project_version(),
  description: 'Kernel-bypass transport for the Cairn client library')

cairn_example_dpdk = executable('cairn-example-dpdk', '../examples/example_dpdk.c',
  c_args: '-DCAIRN_IN_TREE', include_directories: root, link_with: [cairn_dpdk_shared, cairn_shared])
