# SPDX-License-Identifier: Apache-2.0
mgmt_sources += files('backup_spool.c', 'log_end.c', 'recording.c')
cairnctl_sources += files('backup_directory.c', 'backup_journal.c', 'backup_logs.c',
  'backup_progress.c', 'backup_txns.c', 'backup_watch.c', 'existing_keys.c', 'kv_backup.c',
  'kv_restore.c', 'restore_leases.c', 'restore_leftovers.c', 'restore_logs.c', 'restore_marker.c',
  'restore_plan.c', 'restore_select.c', 'restore_source.c', 'restore_space.c', 'restore_stream.c')
subdir('file')
