/* SPDX-License-Identifier: Apache-2.0 */
/* Applies a plan's deltas to its decrypted base, which yields another full backup. */
#ifndef CAIRN_MGMT_BACKUP_DESTINATION_REPLAY_H
#define CAIRN_MGMT_BACKUP_DESTINATION_REPLAY_H

#include "mgmt/backup/destination/plan.h"
#include "mgmt/backup/destination/store.h"
#include "mgmt/backup/file/merge.h"

/* Set the first three fields, and zero the rest. Functions return an exit code. */
struct backup_replay {
	struct backup_store *store;
	int fd;		       /* the base, which backup_replay_finish replaces with the result */
	struct backup_file at; /* the base, and afterwards the last delta that was applied */

	uint64_t keys; /* of the result, as in backup_writer; set if `at` is a delta */
	struct backup_merge changes;
	struct backup_head head; /* of the last delta */
	struct backup_writer out;
};

/*
 * Continues from `at`, which is r->at in the plan's catalogue, towards the plan's state. It stops
 * before a delta that it cannot use, and marks that as incomplete or unreadable.
 */
int backup_replay_apply(struct backup_replay *r, const struct backup_plan *plan,
			const struct backup_file *at);

int backup_replay_finish(struct backup_replay *r);

#endif
