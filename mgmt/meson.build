# SPDX-License-Identifier: Apache-2.0
# The programs, one folder each, and what they share; tests/tidy.py says which folder may include
# which. All are made here: build/mgmt/cairnctl is a program, not a folder.
version_arg = '-DCAIRN_VERSION="@0@"'.format(meson.project_version())

# common: what programs, and unit tests, share: libc only.
mgmt_lib = static_library('mgmt',
  'common/backup.c', 'common/backup_chain.c', 'common/backup_output.c', 'common/backup_set.c',
  'common/config.c', 'common/config_check.c', 'common/config_keys.c', 'common/config_show.c',
  'common/liveness.c', 'common/lock.c', 'common/log.c', 'common/place.c', 'common/problem.c',
  'common/streams.c', 'common/toml.c',
  include_directories: root, dependencies: replication_dep)
mgmt_dep = declare_dependency(link_with: mgmt_lib, include_directories: root,
  dependencies: replication_dep)

jansson_dep = dependency('jansson', include_type: 'system')
microhttpd_dep = dependency('libmicrohttpd', include_type: 'system')

# cairnd; all but its main() is a library, for unit tests.
cairnd_lib = static_library('cairnd',
  'cairnd/api.c', 'cairnd/api_counters.c', 'cairnd/api_latency.c', 'cairnd/api_warnings.c', 'cairnd/cluster.c',
  'cairnd/cluster_notes.c', 'cairnd/cluster_reasons.c', 'cairnd/command.c',
  'cairnd/config_machine.c', 'cairnd/core_wait.c', 'cairnd/daemon.c', 'cairnd/down_notice.c', 'cairnd/down_sender.c',
  'cairnd/events.c', 'cairnd/growth.c', 'cairnd/http.c', 'cairnd/log_keep.c', 'cairnd/notify.c', 'cairnd/region.c',
  'cairnd/routes.c',
  'cairnd/service.c', 'cairnd/supervise.c', 'cairnd/totals.c', '../dataplane/netdev_device.c',
  include_directories: root, c_args: version_arg,
  dependencies: [mgmt_dep, dataplane_core_dep, jansson_dep, microhttpd_dep])
cairnd_dep = declare_dependency(link_with: cairnd_lib, include_directories: root,
  dependencies: [mgmt_dep, dataplane_core_dep, jansson_dep, microhttpd_dep])
cairnd = executable('cairnd', 'cairnd/main.c', c_args: version_arg, dependencies: cairnd_dep,
  install: true)

cairn_dataplane = executable('cairn-dataplane',
  'dataplane/main.c', 'dataplane/node.c', 'dataplane/node_life.c', 'dataplane/node_local.c',
  'dataplane/node_log.c', 'dataplane/node_open.c', 'dataplane/node_workers.c',
  c_args: version_arg, dependencies: [mgmt_dep, dataplane_dep, blockdev_file_dep], install: true)

# What a node's logs tell, and unsafe recovery: for tests, too.
survivor_lib = static_library('survivor', 'cairnutil/plan.c', 'cairnutil/survivor_read.c', 'cairnutil/survivor_write.c',
  include_directories: root, dependencies: storage_dep)
survivor_dep = declare_dependency(link_with: survivor_lib, dependencies: storage_dep)
cairnutil = executable('cairnutil',
  'cairnutil/backup.c', 'cairnutil/chain.c', 'cairnutil/check.c', 'cairnutil/compare.c', 'cairnutil/device.c',
  'cairnutil/format.c', 'cairnutil/keep.c', 'cairnutil/main.c', 'cairnutil/recover.c',
  'cairnutil/report.c',
  c_args: version_arg,
  dependencies: [mgmt_dep, survivor_dep, blockdev_file_dep, jansson_dep], install: true)

# The lab's switch; cairn-bench has one of its own.
switch_lib = static_library('switch', 'lab/switch.c', 'lab/switch_control.c', 'lab/switch_fault.c',
  include_directories: root, dependencies: dataplane_core_dep)
switch_dep = declare_dependency(link_with: switch_lib, include_directories: root)
cairn_switch = executable('cairn-switch', 'lab/switch_main.c',
  dependencies: [switch_dep, dataplane_links_dep], install: true)

# Records as text: cairnctl, and its unit and fuzz tests.
kv_text_lib = static_library('kv_text', 'cairnctl/kv_ambiguous.c', 'cairnctl/kv_cells.c',
  'cairnctl/kv_json.c', 'cairnctl/kv_other.c', 'cairnctl/kv_reader.c', 'cairnctl/kv_source.c',
  'cairnctl/kv_text.c',
  include_directories: root, dependencies: [cairn_dep, jansson_dep])
kv_text_dep = declare_dependency(link_with: kv_text_lib, include_directories: root,
  dependencies: [cairn_dep, jansson_dep])

# cairnctl needs libcairn and the text of faults, not DPDK.
# It loads libcurl only when it has to ask a daemon (cli/http_client.c).
curl_dep = [dependency('libcurl', include_type: 'system').partial_dependency(compile_args: true),
  dependency('dl')]
smartcols_dep = dependency('smartcols', include_type: 'system')
cli_sources = files('cli/add_node.c', 'cli/args.c', 'cli/ask.c', 'cli/backup_file.c', 'cli/change.c',
  'cli/clock.c', 'cli/host.c',
  'cli/http_client.c', 'cli/lab_file.c', 'cli/members.c', 'cli/output.c', 'cli/process.c',
  'cli/user.c')
lab_sources = files('lab/lab.c', 'lab/lab_fault.c', 'lab/lab_folder.c', 'lab/lab_links.c',
  'lab/lab_nodes.c', 'lab/lab_options.c', 'lab/lab_process.c', 'lab/lab_state.c',
  'lab/switch_fault.c')
cairnctl = executable('cairnctl',
  'cairnctl/audit.c', 'cairnctl/backup_folder.c', 'cairnctl/cluster.c', 'cairnctl/events.c', 'cairnctl/kv.c',
  'cairnctl/kv_backup.c', 'cairnctl/kv_delete.c', 'cairnctl/kv_endpoints.c', 'cairnctl/kv_export.c',
  'cairnctl/kv_import.c', 'cairnctl/kv_list.c', 'cairnctl/kv_pipe.c', 'cairnctl/kv_pipe_open.c',
  'cairnctl/kv_record.c', 'cairnctl/kv_restore.c', 'cairnctl/kv_scan.c', 'cairnctl/kv_signal.c',
  'cairnctl/kv_there.c', 'cairnctl/latency.c', 'cairnctl/latency_verdict.c', 'cairnctl/leader.c',
  'cairnctl/main.c', 'cairnctl/member.c', 'cairnctl/nic.c', 'cairnctl/nic_list.c', 'cairnctl/node.c',
  'cairnctl/remote.c', 'cairnctl/remote_frame.c', 'cairnctl/remote_scope.c', 'cairnctl/remote_serve.c',
  'cairnctl/status.c', 'cairnctl/system.c',
  cli_sources, lab_sources, '../dataplane/latency.c',
  c_args: version_arg,
  dependencies: [mgmt_dep, cairn_dep, kv_text_dep, nic_ids_dep, curl_dep, jansson_dep,
    smartcols_dep],
  install: true)
