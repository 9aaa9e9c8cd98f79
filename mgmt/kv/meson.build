# SPDX-License-Identifier: Apache-2.0
cairnctl_sources += files('kv.c', 'kv_delete.c', 'kv_endpoints.c', 'kv_export.c', 'kv_guard.c',
  'kv_list.c', 'kv_pipe.c', 'kv_pipe_open.c', 'kv_print.c', 'kv_record.c', 'kv_scan.c',
  'kv_signal.c', 'kv_ttl.c', 'kv_txn.c', 'kv_watch.c', 'redis_users.c', 'seen_values.c',
  'kv_event.c', 'kv_range.c', 'txn_script.c')
subdir('lease')
subdir('log')
