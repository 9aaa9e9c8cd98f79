/* SPDX-License-Identifier: Apache-2.0 */
/* Encrypts and uploads one delta in a child process, and repeats that until it succeeds. */
#ifndef CAIRN_MGMT_BACKUP_SCHEDULE_UPLOAD_H
#define CAIRN_MGMT_BACKUP_SCHEDULE_UPLOAD_H

#include "mgmt/backup/schedule/seal.h"
#include "mgmt/os/process.h"

#define UPLOAD_ERROR_BYTES 400u

/* Set the first group of fields, and zero the rest. */
struct upload {
	struct backup_file delta;    /* without its name and size */
	struct backup_merge changes; /* finished; the upload owns it */

	const json_t *schedule;
	struct process child;
	uint64_t due_ms; /* when to start the child */
	uint32_t failures;
	char error[UPLOAD_ERROR_BYTES]; /* of the last attempt */
};

/* Returns true once the delta is at the schedule's destination. It does not block. */
bool upload_poll(struct upload *u, const json_t *schedule);

/* Ends any attempt, and zeroes the structure. */
void upload_close(struct upload *u);

#endif
