/* SPDX-License-Identifier: Apache-2.0 */
/* Encrypts and uploads one delta in a child process, and repeats that until it succeeds. */
#ifndef CAIRN_MGMT_CAIRNCTL_BACKUPS_UPLOAD_H
#define CAIRN_MGMT_CAIRNCTL_BACKUPS_UPLOAD_H

#include "mgmt/cairnctl/backups/backups_priv.h"

/* Set the first group of fields, and zero the rest. */
struct upload {
	const char *config;
	uint64_t cluster;
	struct backup_delta delta;
	struct backup_merge changes; /* finished; the upload owns it */
	bool has_description;

	pid_t pid;
	int errors_fd;
	uint64_t due_ms; /* when to start the child, or to kill it if it is running */
	uint32_t failures;
	char error[BACKUP_STORE_ERROR_BYTES]; /* of the last attempt */
};

/* Returns true once the delta is at the schedule's destination. It does not block. */
bool upload_poll(struct upload *u, const json_t *schedule);

/* Ends any attempt, and zeroes the structure. */
void upload_close(struct upload *u);

#endif
