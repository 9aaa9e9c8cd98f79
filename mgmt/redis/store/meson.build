# SPDX-License-Identifier: Apache-2.0
redis_layout_sources += files('layout.c')
redis_sources += files('alarm.c', 'bus.c', 'census.c', 'direct_item.c', 'executor.c', 'outcome.c',
  'queue.c', 'queue_schedule.c', 'roster.c', 'task.c', 'txn_item.c', 'walk.c')
redis_sources += files('edited.c', 'journal.c')
redis_sources += files('bookmarks.c', 'flush_lease.c', 'flush_probe.c', 'margin.c', 'remote_space.c')
