# SPDX-License-Identifier: Apache-2.0
client_core_sources += files('clog.c', 'clog_append.c', 'clog_chain.c', 'clog_check.c',
  'clog_claim.c', 'clog_format.c', 'clog_head.c', 'clog_hint.c', 'clog_lease.c', 'clog_pin.c',
  'clog_range.c', 'clog_read.c', 'clog_snapshot.c', 'clog_start.c', 'clog_sweep.c',
  'clog_trim.c')
