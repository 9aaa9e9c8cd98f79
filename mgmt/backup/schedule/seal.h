/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Encrypts backups and deltas into temporary files, by piping them through age. Plaintext still
 * reaches the disk, in a backup's spool and in the recorder's file of changes. Functions return an
 * exit code.
 */
#ifndef CAIRN_MGMT_BACKUP_SCHEDULE_SEAL_H
#define CAIRN_MGMT_BACKUP_SCHEDULE_SEAL_H

#include "mgmt/backup/file/merge.h"
#include "mgmt/backup/file/progress.h"
#include "mgmt/backup/schedule/origin.h"

struct backup_seal_options {
	const struct backup_origin *origin;
	const json_t *schedule; /* for its recipients and its rate */
	bool numbered;		/* as in backup_take_options */
	void (*show_progress)(const struct backup_progress *p, bool has_ended);
};

/* Takes a full backup with the description as of its cut, and fills in what its name needs. */
int backup_seal_full(const struct backup_seal_options *options, struct backup_file *ret_file,
		     int *ret_fd, struct feedback *o);

/* Encrypts finished changes as a delta. */
int backup_seal_delta(const json_t *schedule, const struct backup_head *head,
		      struct backup_merge *changes, int *ret_fd, struct feedback *o);

/* Adds the record with the origin's description. */
int backup_seal_describe(const struct backup_origin *origin, struct backup_writer *w,
			 struct feedback *o);

#endif
