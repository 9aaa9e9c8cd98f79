# SPDX-License-Identifier: Apache-2.0
cairnctl_sources += files('log_access.c', 'log_admin.c', 'log_records.c', 'log_repair.c',
  'log_segments.c', 'log_show.c')
