/* SPDX-License-Identifier: Apache-2.0 */
/*
 * streams.h: the log files of a node, all together: stream-<i>.wal, one for each worker. When the
 * node gets another number of workers, new files take the place of all old ones: after a crash
 * either the old ones count, or the new ones.
 *
 * New ones are written beside the old, as stream-<i>.wal.next. When all are whole and durable, an
 * empty file streams-<count>.next says that they count from here on. Then each gets its name, those
 * that are left over go, and last the empty file. A start finishes what a crash left of that, and
 * removes new files that nothing speaks for.
 *
 * The caller has the data folder locked, but for streams_path and streams_superblock.
 */
#ifndef CAIRN_MGMT_COMMON_STREAMS_H
#define CAIRN_MGMT_COMMON_STREAMS_H

#include "mgmt/common/problem.h"
#include "storage/superblock.h"

#define STREAMS_PATH_BYTES 4096u

/* streams_next_path: where the new file of that number is made. */
void streams_next_path(const char *data, uint32_t stream, char out[STREAMS_PATH_BYTES]);

/* streams_path: the file that counts as the log of that number, whatever its name is by now. */
void streams_path(const char *data, uint32_t stream, char out[STREAMS_PATH_BYTES]);

/* streams_exchange: `count` new files are whole and durable, and take over. 0 or -errno. */
int streams_exchange(const char *data, uint32_t count);

/* streams_settle: at a start: the files have their names, and no others are there. 0 or -errno. */
int streams_settle(const char *data);

/* streams_sync: makes the entries of a directory durable. Returns 0 or a negative errno. */
int streams_sync(const char *data);

/* streams_superblock: the newest intact copy, of a log that may be in use; false: there is none. */
bool streams_superblock(const char *path, struct superblock *ret_sb);

/*
 * streams_can_change: a node may go on with `workers` workers though this log, *sb, is of another
 * number. Not on a device: it has no room for new logs. 0, or -EINVAL and *p.
 */
int streams_can_change(const char *path, const struct superblock *sb, uint64_t workers,
		       struct problem *p);

#endif
