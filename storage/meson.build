# SPDX-License-Identifier: Apache-2.0
# The log and the store reach the disk through blockdev.h. The io_uring implementation is a
# separate library, because the simulator supplies its own.
storage_sources = files('blob_pool.c', 'body.c', 'body_splice.c', 'key_index.c', 'pace.c', 'record.c',
  'key_order.c', 'schedule.c', 'spill.c', 'spill_io.c',
  'store.c', 'store_list.c', 'store_reader.c', 'superblock.c', 'superblock_form.c', 'wal.c',
  'wal_read.c', 'wal_recover.c', 'wal_scrub.c', 'wal_segment.c')
storage_lib = static_library('storage', storage_sources, dependencies: replication_dep)
storage_dep = declare_dependency(link_with: storage_lib, dependencies: replication_dep)

liburing_dep = dependency('liburing', include_type: 'system')
blockdev_file_lib = static_library('blockdev_file', 'blockdev_file.c', 'blockdev_make.c',
  'io_core.c', 'io_thread.c', 'medium.c',
  dependencies: [replication_dep, liburing_dep, dependency('threads')])
blockdev_file_dep = declare_dependency(link_with: blockdev_file_lib,
  dependencies: [storage_dep, liburing_dep, dependency('threads')])
