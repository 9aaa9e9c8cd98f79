# SPDX-License-Identifier: Apache-2.0
cairnctl_sources += files('kv_elect.c', 'kv_lease.c', 'kv_lock.c', 'kv_locks.c', 'lock_job.c',
  'lock_relay.c', 'process_tree.c')
