# SPDX-License-Identifier: Apache-2.0
replication_sources += files('crc_long.c', 'edit.c', 'flush_marker.c', 'number.c',
  'replica_common.c', 'slot.c', 'types.c',
  'value_meta.c')
subdir('expiry')
subdir('session')
subdir('space')
subdir('transfer')
subdir('txn')
subdir('wire')
