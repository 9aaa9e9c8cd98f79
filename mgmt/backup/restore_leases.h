/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Holds back the leases of a backup until all keys are restored, because a lease that ended earlier
 * would leave its keys behind. A backup has only their lists. Each gets a new timer first.
 */
#ifndef CAIRN_MGMT_BACKUP_RESTORE_LEASES_H
#define CAIRN_MGMT_BACKUP_RESTORE_LEASES_H

#include "mgmt/backup/file/chain.h"
#include "mgmt/kv/kv_pipe.h"

/* Zero-initialise it. */
struct restore_leases {
	struct backup_set index; /* by key: 1 + the position in `lists` */
	struct cairn_bytes *lists;
	uint64_t count;
	uint64_t next; /* counts the timers, and then the lists */
};

/* Returns 1 if it has taken the record, 0 if that is no lease, or -ENOMEM. */
int restore_leases_take(struct restore_leases *l, const struct backup_record *r);

/* Returns whether all records so far must be written before the next one. */
bool restore_leases_must_wait(const struct restore_leases *l);

/* Returns 1 and the next record to write, 0 at the end, -EAGAIN to be called again, or -ENOMEM. */
int restore_leases_next(struct restore_leases *l, struct kv_record *record);

void restore_leases_free(struct restore_leases *l);

#endif
