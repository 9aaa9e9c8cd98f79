/* SPDX-License-Identifier: Apache-2.0 */
/*
 * blockdev_file.h: the real side of blockdev.h: a regular file (pre-written with zeros) or a block
 * device, opened past the page cache. A write is made durable in the way that its file system keeps
 * (medium.h): by a flag on the write, or by a flush after it. io_uring where the kernel has it and
 * direct I/O works; otherwise a thread makes the system calls (io_thread.h), so the caller never
 * waits for a disk. Only a file in memory (tmpfs) is written before blockdev_write returns.
 *
 * One thread uses a device at a time; it may be opened on one thread and then handed to another
 * while nothing is in flight.
 */
#ifndef CAIRN_STORAGE_BLOCKDEV_FILE_H
#define CAIRN_STORAGE_BLOCKDEV_FILE_H

#include <sched.h>

#include "storage/blockdev.h"
#include "storage/io_core.h"
#include "storage/medium.h"

struct blockdev_file_options {
	bool uring_disabled; /* always use the I/O thread */
	bool read_only;	     /* blockdev_write gives -EROFS; several may do so at once */
	bool shared;	     /* others use the disk, too: blockdev_read first sleeps for a quarter
			      * of what the last one and its use took, 1 ms at most */
	bool is_scratch; /* the contents need not survive a crash, so direct writes are not flushed
			  */
	cpu_set_t avoided_cores;       /* polling cores, which the I/O thread avoids if it can */
	const struct io_core *io_core; /* submits the transfers, if not NULL */
};

/*
 * blockdev_file_create: a new file of the given size (a multiple of BLOCK_BYTES, > 0), written with
 * zeros and durable, its directory entry too. Blocks. -EINVAL: size; -EEXIST: something is there,
 * untouched; -ENOSPC, -EIO, ...: the partial file is removed.
 */
int blockdev_file_create(const char *path, uint64_t bytes);

/*
 * These two replace blockdev_file_create if the caller writes the file's start immediately. An
 * allocated file reads as zeros, but the first write to each block is slow. blockdev_file_fill
 * therefore writes zeros from `at` to the end. It leaves a block device unchanged.
 */
int blockdev_file_allocate(const char *path, uint64_t bytes);
int blockdev_file_fill(const char *path, uint64_t at);

/* Returns the offset after the highest byte that has been written since the file was opened. */
uint64_t blockdev_file_written_end(const struct blockdev *dev);

/*
 * blockdev_file_rename: gives a closed file its final name, durably. 0; -EEXIST: something has that
 * name, untouched; or another negative errno.
 */
int blockdev_file_rename(const char *from, const char *to);

/*
 * blockdev_file_replace: the same, in place of what has that name.
 * blockdev_file_extend: a file gets at least that size, with zeros, durably; one that was larger,
 * and a block device, stay as they are (-ENOSPC: that is smaller). On failure it has its size of
 * before.
 */
int blockdev_file_replace(const char *from, const char *to);
int blockdev_file_extend(const char *path, uint64_t bytes);

/*
 * blockdev_file_reserve: copies of a log may have holes where it has zeros: they get their room
 * now, if there is enough, or a write would fail when others have filled the file system. Each open
 * for writing does so.
 */
void blockdev_file_reserve(int fd);

/*
 * blockdev_file_open: locks the file (released by close or by the end of the process), and flushes
 * it, so that what a killed process left in a volatile cache is durable before it is believed.
 * options may be NULL. Allocates. -EBUSY: another open holds it (already in use), or its process
 * was killed some milliseconds ago and the kernel still completes its writes: try again for a
 * moment; or the system uses the block device, for a file system or a volume; -EOPNOTSUPP: its file
 * system cannot flush; -EISDIR, -ENOTBLK: neither file nor block device; -ENXIO: size is zero or
 * not a multiple of BLOCK_BYTES, so not what blockdev_file_create made; or open's error.
 */
int blockdev_file_open(const char *path, const struct blockdev_file_options *options,
		       struct blockdev **ret_dev);

/* blockdev_file_close: waits for what is in flight, unlocks, frees. NULL is allowed. */
void blockdev_file_close(struct blockdev *dev);

/* blockdev_file_hurry: from now on blockdev_read does not sleep, whatever `shared` said. */
void blockdev_file_hurry(struct blockdev *dev);

/*
 * blockdev_file_event: an eventfd that is readable when a transfer has ended since it was last
 * emptied, for a thread that sleeps. -1: there is none to be had. The thread that uses the device
 * asks. It may also become readable just after the transfer has been polled.
 */
int blockdev_file_event(struct blockdev *dev);

/* blockdev_file_medium: what it lies on, and how writes become durable there. */
const struct medium *blockdev_file_medium(const struct blockdev *dev);

/* blockdev_file_direct: false: no direct I/O on this file system; the page cache is used. */
bool blockdev_file_direct(const struct blockdev *dev);

/* blockdev_file_backend: "io_uring", or else "pwritev2"; known after the first transfer. */
const char *blockdev_file_backend(const struct blockdev *dev);

/* Returns whether the I/O core serves the device. This is known after the first transfer. */
bool blockdev_file_uses_io_core(const struct blockdev *dev);

#endif
