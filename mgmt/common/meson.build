# SPDX-License-Identifier: Apache-2.0
mgmt_sources += custom_target(output: 'problem_table.c', depend_files: 'errors.ini', capture: true,
  command: [find_program('errors.py'), '--source'])
mgmt_sources += files('announce.c', 'config.c', 'config_check.c', 'config_edit.c',
  'config_endpoint.c', 'config_keys.c', 'config_ports.c', 'config_reads.c', 'config_removed.c',
  'config_show.c',
  'config_timers.c',
  'liveness.c', 'lock.c', 'log.c', 'logged_view.c', 'machine.c', 'options.c', 'place.c',
  'problem.c', 'pulse_file.c', 'quarantine.c', 'size.c', 'store_share.c', 'streams.c',
  'terminal_text.c', 'toml.c', 'version_set.c', 'wal_scan.c')
mgmt_sources += files('backup_clock.c', 'deletion_event.c', 'feedback.c', 'pages.c', 'topology.c',
  'footprint.c', '../../dataplane/port/hugepage.c', '../../dataplane/port/netdev_plan.c')
mgmt_sources += files('edit_distance.c', 'log_fields.c', 'log_queue.c')
mgmt_sources += files('gateway_table.c', 'host_routes.c', 'service_address.c', 'service_link.c')
mgmt_sources += files('device_trial.c')
mgmt_sources += files('activity_file.c', '../../dataplane/telemetry/activity.c',
  '../../dataplane/telemetry/latency.c')
