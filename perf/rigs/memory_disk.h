/* SPDX-License-Identifier: Apache-2.0 */
/*
 * memory_disk.h: disks that complete every write at once and keep nothing, beside the real ones
 * behind storage/blockdev.h: what the log costs without a disk. For benchmarks only. The linker
 * brings every call of blockdev.h here first (--wrap, see meson.build); calls for other disks go on
 * to them.
 */
#ifndef CAIRN_PERF_MEMORY_DISK_H
#define CAIRN_PERF_MEMORY_DISK_H

#include "storage/blockdev.h"

#define MEMORY_DISKS_MAX 16u

/* memory_disk_create: reads as zeros. NULL: there are MEMORY_DISKS_MAX. */
struct blockdev *memory_disk_create(uint64_t bytes);

/* memory_disk_destroy: what was in flight is forgotten. */
void memory_disk_destroy(struct blockdev *dev);

#endif
