/* SPDX-License-Identifier: Apache-2.0 */
/*
 * quarantine.h: damaged logs that a node has replaced with empty ones. A quarantined log may hold
 * the last copy of an acknowledged write, so it is never overwritten. It stays in the data
 * directory as stream-<i>.wal.damaged, or as stream-<i>.wal.damaged.<n> if that name is taken.
 */
#ifndef CAIRN_MGMT_COMMON_QUARANTINE_H
#define CAIRN_MGMT_COMMON_QUARANTINE_H

#include "mgmt/common/streams.h"

/*
 * quarantine_add: durably preserves the log at `path`, which stays in place. A file gets a second
 * name. Of a block device, or a symbolic link, the part in use is copied to a sparse file. The
 * caller holds the lock of the data directory. Returns 0 or a negative errno.
 */
int quarantine_add(const char *data, const char *path, char ret_name[STREAMS_PATH_BYTES]);

/* Like quarantine_add, but as `name`. Does nothing if that exists. The caller syncs its directory.
 */
int quarantine_add_as(const char *path, const char *name);

/*
 * quarantine_next: replaces `path`, initially "", with the next quarantined log in name order.
 * Returns false if there is none.
 */
bool quarantine_next(const char *data, char path[STREAMS_PATH_BYTES]);

/*
 * quarantine_is_replaced_by: whether the log with superblock *sb was created to replace this one.
 * It is false after a reformat or an unsafe recovery, which may have left the data behind.
 */
bool quarantine_is_replaced_by(const char *path, const struct superblock *sb);

#endif
