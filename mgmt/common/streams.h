/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A node's set of log files: stream-<i>.wal, one per worker. When the worker count changes, the
 * whole set is replaced atomically with respect to crashes.
 *
 * The new files are written as stream-<i>.wal.next. Once all are durable, creating the empty marker
 * streams-<count>.next commits the exchange. The new files are then renamed, surplus old files are
 * deleted, and finally the marker is removed.
 *
 * The caller must hold the data directory lock, except for streams_path and streams_superblock.
 */
#ifndef CAIRN_MGMT_COMMON_STREAMS_H
#define CAIRN_MGMT_COMMON_STREAMS_H

#include "mgmt/common/problem.h"
#include "storage/superblock.h"

#define STREAMS_PATH_BYTES 4096u

/* The path at which to create the replacement for a log. */
void streams_next_path(const char *data, uint32_t stream, char out[STREAMS_PATH_BYTES]);

/* The path of the authoritative file for a log, even during an exchange. */
void streams_path(const char *data, uint32_t stream, char out[STREAMS_PATH_BYTES]);

/* Switch to `count` new files, which must be complete and durable. Returns 0 or -errno. */
int streams_exchange(const char *data, uint32_t count);

/* At startup, finish a committed exchange or delete uncommitted files. Returns 0 or -errno. */
int streams_settle(const char *data);

/* streams_sync: makes the entries of a directory durable. Returns 0 or a negative errno. */
int streams_sync(const char *data);

/* Read the newest intact superblock, even of a log in use. Returns false if there is none. */
bool streams_superblock(const char *path, struct superblock *ret_sb);

/*
 * Check whether this log can be used with `workers` workers. A block device has no space for new
 * logs, so its worker count is fixed. Returns 0, or -EINVAL with *p set.
 */
int streams_can_change(const char *path, const struct superblock *sb, uint64_t workers,
		       struct problem *p);

#endif
