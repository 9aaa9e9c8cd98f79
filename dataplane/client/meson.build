# SPDX-License-Identifier: Apache-2.0
# client_core is the client protocol without I/O. libcairn adds sockets and the public API.
client_core_sources = files('identity_reset.c', 'body.c', 'client_scan.c', 'core.c', 'datagram_max.c', 'input.c', 'peers.c',
  'push.c', 'retry.c', 'secure.c', 'watch.c', 'watch_keys.c', 'watch_lane.c', 'wheel.c',
  'txn.c', 'txn_commit.c', 'txn_lock.c', 'txn_program.c', 'txn_read.c', 'txn_record.c', 'txn_resolve.c')
client_core_lib = static_library('client_core', client_core_sources, include_directories: root,
  dependencies: auth_dep)
client_core_dep = declare_dependency(link_with: client_core_lib, include_directories: root,
  dependencies: auth_dep)

cairn_sources = files('client.c', 'credential_file.c', 'datagrams.c', 'gso.c', 'rings.c', 'shm_link.c', 'endpoint.c', 'sync_api.c', 'lookup.c', 'must.c', 'server_list.c', 'scan.c', 'text.c',
  'txn_api.c', 'watch_api.c')
cairn_static = static_library('cairn', cairn_sources, include_directories: root,
  link_with: [client_core_lib, auth_lib, replication_lib], install: true)
cairn_map = meson.current_source_dir() / 'libcairn.map'
cairn_shared = shared_library('cairn', objects: cairn_static.extract_all_objects(recursive: false),
  link_with: [client_core_lib, auth_lib, replication_lib], version: meson.project_version(), soversion: '0',
  link_args: ['-Wl,--version-script=' + cairn_map, '-Wl,-z,nodelete'], link_depends: files('libcairn.map'),
  install: true)
cairn_dep = declare_dependency(link_with: cairn_static, include_directories: root)

assert(fs.read('cairn.h').contains('"@0@"'.format(meson.project_version())),
  'LIBCAIRN_VERSION in cairn.h must equal the project version, ' + meson.project_version())
install_headers('cairn.h', 'cairn_scan.h', 'cairn_txn.h', 'cairn_watch.h')
foreach name : ['cairn', 'libcairn']
  import('pkgconfig').generate(libraries: ['-L${libdir}', '-lcairn'], name: name, filebase: name,
    version: meson.project_version(),
    description: 'Client library of Cairn, a replicated, durable key-value store')
endforeach

cairn_example = executable('cairn-example', 'example.c', c_args: '-DCAIRN_IN_TREE', include_directories: root,
  link_with: cairn_shared)
cairn_example_lock = executable('cairn-example-lock', 'example_lock.c', c_args: '-DCAIRN_IN_TREE',
  include_directories: root, link_with: cairn_shared)
cairn_example_txn = executable('cairn-example-txn', 'example_txn.c', c_args: '-DCAIRN_IN_TREE',
  include_directories: root, link_with: cairn_shared)
