# SPDX-License-Identifier: Apache-2.0
# The files and destinations need no cluster, so cairnutil uses them too.
backup_sources += files('destination/catalog.c',
  'destination/moment.c', 'destination/plan.c', 'destination/policy.c', 'destination/remotes.c',
  'destination/replay.c', 'destination/source.c', 'destination/store.c',
  'file/age.c', 'file/chain.c', 'file/crypt.c', 'file/format.c', 'file/key_set.c', 'file/merge.c',
  'file/needs.c', 'file/output.c', 'file/versions.c', 'restore/log_end.c', 'take/backup_spool.c',
  'take/recording.c')
cairnctl_sources += files('restore/existing_keys.c', 'restore/restore.c',
  'restore/restore_leases.c', 'restore/restore_leftovers.c', 'restore/restore_logs.c',
  'restore/restore_marker.c', 'restore/restore_preview.c', 'restore/restore_select.c',
  'restore/restore_space.c', 'restore/restore_stream.c', 'schedule/origin.c',
  'schedule/recorder.c', 'schedule/run.c', 'schedule/seal.c', 'schedule/upload.c',
  'take/backup_journal.c', 'take/backup_logs.c', 'take/backup_take.c', 'take/backup_txns.c',
  'take/backup_watch.c', 'take/recording_client.c')
