# SPDX-License-Identifier: Apache-2.0
# The executables and their support libraries. They are all defined here rather than in their
# subdirectories, so that BUILD/mgmt/cairnctl is the executable and BUILD/mgmt can go on the PATH.

# Management code is not on the request path, so -O3 would only slow down the build.
mgmt_options = get_option('optimization') == '3' ? ['optimization=2'] : []

# The commit ID is sandboxd to one file, so a new commit only causes relinking.
version_c = vcs_tag(input: 'common/version.c.in', output: 'version.c', fallback: 'unknown',
  command: ['git', '-c', 'safe.directory=*', 'describe', '--always', '--dirty', '--abbrev=8',
    '--exclude=*'])
version_lib = static_library('version', version_c, include_directories: root,
  c_args: '-DCAIRN_RELEASE="@0@"'.format(meson.project_version()))

subdir('os')

# Code shared by the executables. It needs only libc.
mgmt_lib = static_library('mgmt',
  'backup/file/format.c', 'backup/file/chain.c', 'backup/file/output.c', 'backup/file/key_set.c',
  'backup/file/retention.c', 'backup/file/versions.c', 'backup/backup_spool.c',
  'common/terminal_text.c',
  'common/announce.c', 'hosted/owner.c',
  'common/config.c', 'common/config_check.c', 'common/config_keys.c', 'common/config_show.c',
  'common/key_file.c', 'common/key_history.c',
  'common/liveness.c', 'common/store_share.c', 'common/lock.c', 'common/log.c', 'common/place.c', 'common/problem.c',
  'common/logged_view.c', 'common/quarantine.c', 'common/streams.c', 'common/toml.c',
  'common/wal_scan.c', 'common/config_endpoint.c', 'common/config_ports.c',
  'common/config_edit.c', 'common/config_timers.c', 'common/machine.c',
  'common/hosted_catalog.c', 'common/options.c', 'common/size.c',
  include_directories: root, dependencies: storage_dep,
  override_options: mgmt_options)
mgmt_dep = declare_dependency(link_with: [mgmt_lib, os_lib, version_lib], include_directories: root,
  dependencies: auth_dep)

jansson_dep = dependency('jansson', include_type: 'system')
microhttpd_dep = dependency('libmicrohttpd', include_type: 'system')
lua_dep = [dependency('lua5.1-bitop', include_type: 'system'),
  dependency('lua5.1', include_type: 'system')]
# Static, because the soname differs between Debian 12 and 13 and the packages install on both.
hiredis_dep = dependency('hiredis', static: true, include_type: 'system')

# Metrics, alerts and traces for cairnd and cairnctl. This code does no I/O.
page_c = custom_target('page', input: 'telemetry/page.html', output: 'page.c',
  command: [find_program('telemetry/page.py'), '@INPUT@', '@OUTPUT@'])
telemetry_lib = static_library('telemetry',
  'telemetry/alerts.c', 'telemetry/busiest.c', 'telemetry/dashboard.c', 'telemetry/display.c',
  'telemetry/history.c', 'telemetry/metrics.c', 'telemetry/slow.c', 'telemetry/span.c',
  'telemetry/spans.c', 'telemetry/summary.c', 'telemetry/timeline.c', page_c,
  include_directories: root, dependencies: [mgmt_dep, dataplane_core_dep, jansson_dep],
  override_options: mgmt_options)
telemetry_dep = declare_dependency(link_with: telemetry_lib,
  dependencies: [mgmt_dep, dataplane_core_dep, jansson_dep])

# Everything except main() is a library, which the unit tests link.
cairnd_lib = static_library('cairnd',
  'cairnd/api_auth.c', 'cairnd/api_ports.c',
  'cairnd/api.c', 'cairnd/api_counters.c', 'cairnd/api_latency.c', 'cairnd/api_metrics.c',
  'cairnd/api_overview.c', 'cairnd/api_warnings.c', 'cairnd/verification.c',
  'cairnd/capture.c', 'cairnd/cluster.c',
  'cairnd/cluster_notes.c', 'cairnd/cluster_reasons.c', 'cairnd/command.c',
  'cairnd/config_machine.c', 'cairnd/core_wait.c', 'cairnd/daemon.c', 'cairnd/down_notice.c',
  'cairnd/down_sender.c', 'cairnd/events.c', 'cairnd/exposition.c', 'cairnd/growth.c',
  'cairnd/http.c', 'cairnd/log_sync.c', 'cairnd/monitor.c', 'cairnd/notify.c', 'cairnd/redis.c',
  'cairnd/region.c', 'cairnd/routes.c', 'cairnd/routes_telemetry.c', 'cairnd/service.c',
  'cairnd/supervise.c', 'cairnd/totals.c', '../dataplane/port/netdev_device.c',
  '../dataplane/port/hugepage.c',
  'cairnd/config_change.c', 'cairnd/config_file.c', 'cairnd/config_trial.c',
  'cairnd/routes_config.c',
  'cairnd/api_hosted.c', 'cairnd/hosted.c',
  'cairnd/api_redis.c', 'cairnd/last_backup.c', 'cairnd/restart_guard.c',
  include_directories: root, dependencies: [telemetry_dep, microhttpd_dep],
  override_options: mgmt_options)
cairnd_dep = declare_dependency(link_with: cairnd_lib, include_directories: root,
  dependencies: [telemetry_dep, microhttpd_dep])
cairnd = executable('cairnd', 'cairnd/main.c', dependencies: cairnd_dep,
  install: true)

# Node start-up, shared with the benchmarks.
node_lib = static_library('node',
  'dataplane/node.c', 'dataplane/node_damage.c', 'dataplane/node_evidence.c',
  'dataplane/node_life.c', 'dataplane/node_local.c',
  'dataplane/node_shm.c', 'dataplane/node_store.c', 'dataplane/node_timers.c', 'dataplane/node_trust.c',
  'dataplane/node_log.c', 'dataplane/node_open.c', 'dataplane/node_regions.c',
  'dataplane/node_ports.c', 'dataplane/port_restart.c', 'dataplane/node_keys.c', 'dataplane/node_workers.c',
  'dataplane/node_resolver.c', 'dataplane/key_sync.c',
  link_with: cairn_static,
  include_directories: root,
  override_options: mgmt_options)
cairn_dataplane = executable('cairn-dataplane', 'dataplane/main.c', link_with: node_lib,
  dependencies: [mgmt_dep, dataplane_dep, blockdev_file_dep], install: true)

# The Redis gateway. Only server/ does I/O; the rest is a library, which the tests link.
openssl_dep = dependency('openssl', include_type: 'system')
# cjson bypasses Lua's allocator. This partial link redirects its allocations, and no others, to
# redis/script/runtime.c, which enforces the memory limit.
cc.find_library('lua5.1-cjson', static: true)
cjson_object = custom_target('cjson', output: 'cjson.o',
  command: [cc.cmd_array(), '-r', '-nostdlib', '-o', '@OUTPUT@',
    '-Wl,--wrap=malloc,--wrap=realloc,--wrap=free,--undefined=luaopen_cjson',
    '-l:liblua5.1-cjson.a'])
redis_deps = [mgmt_dep, cairn_dep, client_core_dep, openssl_dep, lua_dep, cc.find_library('m')]
redis_lib = static_library('redis',
  'redis/resp/buffer.c', 'redis/resp/query.c', 'redis/resp/reply.c', 'redis/resp/table.c',
  'redis/resp/text.c', 'redis/resp/outbox.c', 'redis/resp/pool.c',
  'redis/data/bits.c', 'redis/data/call.c', 'redis/data/hashes.c', 'redis/data/item.c',
  'redis/data/keys.c', 'redis/data/lcs.c', 'redis/data/strings.c',
  'redis/store/bus.c', 'redis/store/layout.c', 'redis/store/outcome.c', 'redis/store/queue.c',
  'redis/store/census.c', 'redis/store/txn_item.c',
  'redis/store/alarm.c', 'redis/store/walk.c',
  'redis/script/api.c', 'redis/script/cache.c', 'redis/script/convert.c', 'redis/script/globals.c',
  'redis/script/interpreter.c', 'redis/script/preloaded.c', 'redis/script/runtime.c',
  'redis/script/script.c', cjson_object,
  'redis/gateway/execution/eval.c', 'redis/gateway/execution/eval_host.c', 'redis/gateway/execution/eval_keyspace.c',
  'redis/gateway/execution/convoy.c', 'redis/gateway/execution/direct.c', 'redis/gateway/execution/throttle.c',
  'redis/gateway/acl/acl.c', 'redis/gateway/connection/clients.c', 'redis/gateway/command.c',
  'redis/gateway/admin/command_info.c', 'redis/gateway/command_table.c', 'redis/gateway/connection/connection.c',
  'redis/gateway/gateway.c', 'redis/gateway/admin/info.c', 'redis/gateway/execution/keyspace.c',
  'redis/gateway/pubsub/pubsub.c', 'redis/gateway/request.c', 'redis/gateway/connection/basics.c',
  'redis/gateway/admin/settings.c', 'redis/gateway/execution/fanout.c', 'redis/gateway/execution/pipeline.c',
  'redis/gateway/execution/sequence.c', 'redis/gateway/execution/chunk.c', 'redis/gateway/execution/scope.c',
  'redis/store/task.c', 'redis/store/executor.c', 'redis/store/stepwise.c',
  'redis/gateway/connection/contact.c', 'redis/gateway/connection/drain.c', 'redis/gateway/admin/sentinel.c',
  'redis/gateway/admin/owners.c',
  'redis/gateway/group.c', 'redis/gateway/execution/library.c', 'redis/store/roster.c',
  'redis/gateway/connection/auth.c', 'redis/gateway/execution/transaction.c', 'redis/gateway/acl/user.c',
  include_directories: root, dependencies: redis_deps)
redis_dep = declare_dependency(link_with: redis_lib, dependencies: redis_deps)
redis_server_sources = files(
  'redis/server/cluster.c', 'redis/server/sandbox.c', 'redis/server/listener.c',
  'redis/server/main.c', 'redis/server/local_node.c', 'redis/server/server.c',
  'redis/server/stream.c', 'redis/server/tls.c', 'redis/server/batch_io.c', 'redis/server/report.c',
  'redis/server/local_store.c', 'redis/server/loop.c')
redis_server_deps = [redis_dep, dataplane_core_dep, liburing_dep, dependency('threads')]
cairn_redis = executable('cairn-redis', redis_server_sources, dependencies: redis_server_deps,
  install: true)

# Hosted databases. The library does no I/O, and the unit tests link it.
host_lib = static_library('host',
  'host/changes.c', 'host/dialog.c', 'host/framer.c', 'host/hold.c', 'host/users.c',
  include_directories: root, dependencies: redis_dep)
host_dep = declare_dependency(link_with: host_lib, dependencies: redis_dep)
host_sources = files('host/admin.c', 'host/child.c', 'host/cluster.c', 'host/confine.c',
  'host/handover.c', 'host/host.c', 'host/link.c', 'host/listeners.c', 'host/main.c',
  'host/peers.c', 'host/primary.c', 'host/relay.c', 'host/snapshot.c', 'host/socket.c',
  'host/standby.c', 'host/status.c')
host_shared_objects = cairn_redis.extract_objects('redis/server/batch_io.c',
  'redis/server/local_node.c', 'redis/server/sandbox.c', 'redis/server/tls.c')
cairn_host = executable('cairn-host', host_sources, objects: host_shared_objects,
  dependencies: [host_dep, redis_server_deps], install: true)

# Log inspection and unsafe recovery, shared with the simulator.
survivor_sources = files('cairnutil/plan.c', 'cairnutil/survivor_read.c',
  'cairnutil/survivor_write.c', 'cairnutil/salvage_keys.c', 'cairnutil/salvage_merge.c',
  'cairnutil/salvage_raft.c', 'cairnutil/salvage_read.c', 'cairnutil/salvage_table.c',
  'cairnutil/salvage_sequence.c', 'cairnutil/salvage_txn.c', 'cairnutil/salvage_write.c',
  'cairnutil/survivor_parts.c')
survivor_lib = static_library('survivor', survivor_sources,
  include_directories: root, dependencies: storage_dep)
survivor_dep = declare_dependency(link_with: survivor_lib, dependencies: [mgmt_dep, storage_dep])
cairnutil = executable('cairnutil',
  'cairnutil/backup.c', 'cairnutil/chain.c', 'cairnutil/check.c', 'cairnutil/compare.c', 'cairnutil/device.c',
  'cairnutil/format.c', 'cairnutil/rollback.c', 'cairnutil/main.c', 'cairnutil/recover.c',
  'cairnutil/report.c', 'cairnutil/rejoin.c', 'cairnutil/salvage_files.c',
  dependencies: [mgmt_dep, survivor_dep, blockdev_file_dep, jansson_dep], install: true,
  override_options: mgmt_options)

# The lab switch, which cairn-bench also embeds.
switch_lib = static_library('switch', 'lab/switch.c', 'lab/switch_control.c', 'lab/switch_fault.c',
  include_directories: root, dependencies: dataplane_core_dep)
switch_dep = declare_dependency(link_with: switch_lib, include_directories: root)
cairn_switch = executable('cairn-switch', 'lab/switch_main.c', 'lab/switch_bypass.c',
  dependencies: [switch_dep, dataplane_links_dep, os_dep], install: true)

# The import and export formats.
kv_text_lib = static_library('kv_text', 'formats/kv_ambiguous.c', 'formats/csv.c', 'formats/kv_json.c',
  'formats/foreign_formats.c', 'formats/kv_reader.c', 'formats/kv_source.c', 'formats/kv_text.c', 'formats/columns.c',
  include_directories: root, dependencies: [cairn_dep, jansson_dep])
kv_text_dep = declare_dependency(link_with: kv_text_lib, include_directories: root,
  dependencies: [cairn_dep, jansson_dep])

# cairnctl does not link DPDK, and loads libcurl only when it queries a daemon (cli/http_client.c).
curl_dep = [dependency('libcurl', include_type: 'system').partial_dependency(compile_args: true),
  dependency('dl')]
smartcols_dep = dependency('smartcols', include_type: 'system')
cli_deps = [mgmt_dep, jansson_dep, curl_dep, smartcols_dep]
cli_lib = static_library('cli',
  'cli/add_node.c', 'cli/args.c', 'cli/ask.c', 'cli/backup_file.c', 'cli/change.c',
  'cli/clock.c', 'cli/local_node.c', 'cli/hosts.c',
  'cli/http_client.c', 'cli/lab_file.c', 'cli/members.c', 'cli/output.c', 'cli/process.c',
  'cli/ssh.c', 'cli/user.c',
  dependencies: cli_deps,
  override_options: mgmt_options)
cli_dep = declare_dependency(link_with: cli_lib, dependencies: cli_deps)
lab_sources = files('lab/lab.c', 'lab/lab_fault.c', 'lab/lab_folder.c', 'lab/lab_links.c',
  'lab/lab_keys.c', 'lab/lab_nodes.c', 'lab/lab_options.c', 'lab/lab_process.c', 'lab/lab_state.c',
  'lab/switch_fault.c')
kv_sources = files('backup/backup_directory.c', 'kv/kv.c', 'backup/kv_backup.c', 'kv/kv_ttl.c', 'kv/kv_delete.c',
  'kv/kv_txn.c', 'kv/txn_script.c', 'kv/kv_watch.c', 'backup/backup_txns.c', 'backup/restore_stream.c',
  'backup/restore_leases.c', 'backup/restore_leftovers.c', 'backup/restore_marker.c', 'backup/backup_journal.c',
  'backup/backup_logs.c', 'backup/restore_logs.c', 'kv/kv_guard.c', 'kv/log_access.c',
  'kv/log_admin.c', 'kv/log_records.c', 'kv/log_repair.c', 'kv/log_segments.c', 'kv/log_show.c',
  'backup/backup_progress.c', 'backup/backup_watch.c', 'backup/restore_space.c',
  'kv/kv_endpoints.c', 'kv/kv_export.c', 'import/kv_import.c', 'kv/kv_list.c', 'kv/kv_pipe.c',
  'kv/kv_pipe_open.c', 'kv/kv_record.c', 'backup/kv_restore.c', 'kv/kv_scan.c', 'kv/kv_signal.c',
  'backup/existing_keys.c', 'kv/redis_users.c', 'kv/kv_print.c', 'kv/seen_values.c',
  'kv/kv_lease.c', 'kv/kv_lock.c', 'kv/kv_elect.c', 'kv/lock_job.c')

# Imports from Redis. Only the gateway's storage layout is taken from its library.
redis_import_deps = [kv_text_dep, hiredis_dep, openssl_dep]
redis_import_lib = static_library('redis_import', 'import/redis/rdb_server.c', 'import/redis/redis_copy.c',
  'import/redis/redis_entry.c', 'import/redis/redis_import.c', 'import/redis/redis_info.c', 'import/redis/redis_link.c', 'import/redis/redis_scan.c',
  'import/redis/rdb_source.c', 'import/redis/redis_target.c', 'import/redis/redis_url.c',
  objects: redis_lib.extract_objects('redis/store/layout.c', 'redis/resp/buffer.c',
    'redis/resp/pool.c', 'redis/resp/text.c'),
  dependencies: redis_import_deps, override_options: mgmt_options)
redis_import_dep = declare_dependency(link_with: redis_import_lib, dependencies: redis_import_deps)
provision_sources = files('cairnctl/provision/access.c', 'cairnctl/provision/child.c',
  'cairnctl/provision/create.c', 'cairnctl/provision/extend.c', 'cairnctl/provision/network.c',
  'cairnctl/provision/nic_bind.c', 'cairnctl/provision/plan.c', 'cairnctl/provision/pool.c',
  'cairnctl/provision/fleet.c', 'cairnctl/provision/step.c', 'cairnctl/provision/step_apply.c',
  'cairnctl/provision/step_inspect.c', 'cairnctl/provision/step_probe.c')
hosted_sources = files('cairnctl/hosted/change.c', 'cairnctl/hosted/check.c',
  'cairnctl/hosted/create.c', 'cairnctl/hosted/manager.c', 'cairnctl/hosted/show.c')
cairnctl = executable('cairnctl', provision_sources, hosted_sources,
  'cairnctl/audit.c', 'cairnctl/cluster.c', 'cairnctl/events.c', 'cairnctl/latency.c',
  'cairnctl/key_edit.c', 'cairnctl/keys.c', 'cairnctl/keys_client.c',
  'cairnctl/latency_verdict.c', 'cairnctl/cluster_verify.c',
  'cairnctl/leader.c', 'cairnctl/main.c', 'cairnctl/member.c',
  'cairnctl/metrics.c', 'cairnctl/nic.c', 'cairnctl/nic_list.c', 'cairnctl/node.c', 'cairnctl/redis.c',
  'cairnctl/remote.c', 'cairnctl/remote_frame.c', 'cairnctl/remote_scope.c',
  'cairnctl/remote_serve.c', 'cairnctl/restart.c', 'cairnctl/status.c', 'cairnctl/support.c',
  'cairnctl/system.c', 'cairnctl/top.c', 'cairnctl/trace.c', 'cairnctl/restart_lock.c',
  'cairnctl/config.c', 'cairnctl/config_node.c', 'cairnctl/config_rollout.c',
  'cairnctl/bench.c',
  'cairnctl/nic_status.c', '../dataplane/port/hugepage.c', kv_sources, lab_sources,
  dependencies: [telemetry_dep, cairn_dep, kv_text_dep, nic_ids_dep, redis_import_dep, cli_dep,
    dependency('threads')],
  install: true,
  override_options: mgmt_options)
