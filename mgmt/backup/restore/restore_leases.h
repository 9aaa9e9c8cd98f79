/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Holds back the leases of a backup until all keys are restored, because a lease that ended earlier
 * would leave its keys behind. A backup has only their lists. Each gets a new timer first.
 *
 * The restore writes marks without L-LISTED. The cluster may have a newer list, a backup under load
 * may lack a name, and the restore may fail before the lists. restore_leases_settle repairs that.
 */
#ifndef CAIRN_MGMT_BACKUP_RESTORE_LEASES_H
#define CAIRN_MGMT_BACKUP_RESTORE_LEASES_H

#include "mgmt/backup/file/chain.h"
#include "mgmt/kv/kv_pipe.h"

struct restore_marked;

/* Zero-initialise it. */
struct restore_leases {
	struct backup_set index; /* by key: 1 + the position in `lists` */
	struct cairn_bytes *lists;
	uint64_t count;
	uint64_t next; /* counts the timers, and then the lists */
	struct restore_marked **marked;
	uint64_t marked_count;
	uint64_t removed; /* by restore_leases_settle */
};

/* Returns 1 if it has taken the record, 0 if the caller must write it, or -ENOMEM. */
int restore_leases_take(struct restore_leases *l, const struct backup_record *r);

/* Returns whether all records so far must be written before the next one. */
bool restore_leases_must_wait(const struct restore_leases *l);

/* Returns 1 and the next record to write, 0 at the end, -EAGAIN to be called again, or -ENOMEM. */
int restore_leases_next(struct restore_leases *l, struct kv_record *record);

/*
 * Call it after the last write, even if the restore has failed. Adds each of the backup's attached
 * keys that has its mark to the lease's list, or else deletes it. Returns the first error other
 * than an ended lease.
 */
enum cairn_status restore_leases_settle(struct restore_leases *l, const struct kv_pipe *pipe);

void restore_leases_free(struct restore_leases *l);

#endif
