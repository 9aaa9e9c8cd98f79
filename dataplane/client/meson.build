# SPDX-License-Identifier: Apache-2.0
# client_core is the client protocol without I/O. libcairn adds sockets and the public API.
client_core_sources = files('core/identity_reset.c', 'core/body.c', 'core/bundler.c',
  'core/client_scan.c', 'core/core.c', 'core/datagram_max.c', 'core/input.c', 'core/locked_reads.c', 'core/peers.c',
  'core/push.c', 'core/merge.c', 'core/retry.c', 'core/route.c', 'core/secure.c', 'core/submit.c', 'core/watch/watch.c', 'core/watch/watch_cut.c', 'core/watch/watch_expiry.c', 'core/watch/watch_keys.c', 'core/watch/watch_lane.c', 'core/watch/watch_renewal.c', 'core/wheel.c',
  'core/txn/txn.c', 'core/txn/txn_check.c', 'core/txn/locks/txn_consult.c', 'core/txn/txn_commit.c', 'core/txn/locks/txn_combine.c', 'core/txn/locks/txn_lock.c', 'core/txn/txn_many.c', 'core/txn/txn_program.c', 'core/txn/txn_read.c', 'core/txn/locks/txn_record.c', 'core/txn/locks/txn_resolve.c', 'core/txn/txn_sequenced.c')
client_core_sources += files('core/marks.c', 'core/pacing.c')
client_core_sources += files('core/client_range.c', 'core/paths.c', 'core/txn/txn_attempt.c', 'core/txn/txn_charge.c', 'core/txn/txn_route.c',
  'core/txn/locks/txn_lists.c')
subdir('core/log')
client_core_sources += files('core/lease/lease.c', 'core/lease/lease_check.c', 'core/lease/lease_expirer.c',
  'core/lease/lease_group.c', 'core/lease/lease_list.c', 'core/lease/lease_lock.c', 'core/lease/lease_observer.c',
  'core/lease/lease_audit.c', 'core/lease/lease_ops.c', 'core/lease/lease_queue.c', 'core/lease/lease_session.c')
client_core_lib = static_library('client_core', client_core_sources, include_directories: root,
  dependencies: auth_dep)
client_core_dep = declare_dependency(link_with: client_core_lib, include_directories: root,
  dependencies: auth_dep)

cairn_sources = files('handle/client.c', 'handle/credential_file.c', 'handle/datagrams.c', 'handle/gso.c', 'handle/rings.c', 'handle/shm_link.c', 'handle/endpoint.c', 'handle/sync_api.c', 'handle/lookup.c', 'handle/must.c', 'handle/server_list.c', 'handle/scan.c', 'handle/text.c',
  'handle/connect.c', 'handle/counters.c',
  'handle/known_nodes.c', 'handle/local_limit.c', 'handle/lock_list.c', 'handle/range.c', 'handle/transport.c',
  'handle/log_api.c', 'handle/long_compare.c', 'handle/lease_api.c', 'handle/session_api.c', 'handle/txn_api.c', 'handle/watch_api.c')
subdir('bridge')
cairn_static = static_library('cairn', cairn_sources, include_directories: root,
  link_with: [client_core_lib, auth_lib, replication_lib], install: true)
cairn_map = meson.current_source_dir() / 'libcairn.map'
cairn_shared = shared_library('cairn', objects: cairn_static.extract_all_objects(recursive: false),
  link_with: [client_core_lib, auth_lib, replication_lib], version: meson.project_version(), soversion: '0',
  link_args: ['-Wl,--version-script=' + cairn_map, '-Wl,-z,nodelete'], link_depends: files('libcairn.map'),
  install: true)
cairn_dep = declare_dependency(link_with: cairn_static, include_directories: root)

assert(fs.read('include/cairn.h').contains('"@0@"'.format(meson.project_version())),
  'LIBCAIRN_VERSION in cairn.h must equal the project version, ' + meson.project_version())
install_headers('include/cairn.h', 'include/cairn_lease.h', 'include/cairn_log.h', 'include/cairn_scan.h', 'include/cairn_transport.h', 'include/cairn_txn.h', 'include/cairn_watch.h')
foreach name : ['cairn', 'libcairn']
  import('pkgconfig').generate(libraries: ['-L${libdir}', '-lcairn'], name: name, filebase: name,
    version: meson.project_version(),
    description: 'Client library of Cairn, a replicated, durable key-value store')
endforeach

cairn_example = executable('cairn-example', 'examples/example.c', c_args: '-DCAIRN_IN_TREE', include_directories: root,
  link_with: cairn_shared)
cairn_example_lock = executable('cairn-example-lock', 'examples/example_lock.c', c_args: '-DCAIRN_IN_TREE',
  include_directories: root, link_with: cairn_shared)
cairn_example_election = executable('cairn-example-election', 'examples/example_election.c',
  c_args: '-DCAIRN_IN_TREE', include_directories: root, link_with: cairn_shared)
cairn_example_log = executable('cairn-example-log', 'examples/example_log.c', c_args: '-DCAIRN_IN_TREE',
  include_directories: root, link_with: cairn_shared)
cairn_example_txn = executable('cairn-example-txn', 'examples/example_txn.c', c_args: '-DCAIRN_IN_TREE',
  include_directories: root, link_with: cairn_shared)
