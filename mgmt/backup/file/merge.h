/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A temporary file of changes, in which a key's last record supersedes its earlier ones. Functions
 * return 0 or a negative errno.
 */
#ifndef CAIRN_MGMT_BACKUP_FILE_MERGE_H
#define CAIRN_MGMT_BACKUP_FILE_MERGE_H

#include "mgmt/backup/file/key_set.h"

/* Zero-initialise it, and add records to `writer` between the first two calls. */
struct backup_merge {
	struct backup_writer writer; /* its `out` is NULL unless the file is open */
	struct backup_set last;	     /* by key: the position of its last record */
};

/* Takes ownership of an empty file. `fd` may be a negative errno, which is returned. */
int backup_merge_open(struct backup_merge *m, int fd);
int backup_merge_finish(struct backup_merge *m);

/* Fills `last`, which backup_merge_visit needs. */
int backup_merge_index(struct backup_merge *m);

/* Calls `visit` for the last record of each key, until it fails. */
typedef int backup_merge_visitor(void *context, const struct backup_record *r);
int backup_merge_visit(struct backup_merge *m, backup_merge_visitor *visit, void *context);

void backup_merge_close(struct backup_merge *m);

/* Verifies a delta from its start. `visit` may be NULL. */
int backup_merge_read(int fd, backup_merge_visitor *visit, void *context,
		      struct backup_head *ret_head);

#endif
