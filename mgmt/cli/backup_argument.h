/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Opens the backup that a command line names. A process has one encrypted source, which is fetched
 * once. Functions that return an int return an exit code, and have printed any error.
 */
#ifndef CAIRN_MGMT_CLI_BACKUP_ARGUMENT_H
#define CAIRN_MGMT_CLI_BACKUP_ARGUMENT_H

#include "mgmt/backup/destination/source.h"
#include "mgmt/backup/file/needs.h"
#include "mgmt/cli/args.h"

/* Returns true if --until depends on the time at which it is read. */
bool backup_argument_is_relative(const struct ctl_call *call);

/* Applies --until, if the call has it. now_ms is the cluster's time, or 0 if that is unknown. */
int backup_argument_read_until(const struct ctl_call *call, uint64_t now_ms);

/* The request for the source, which a command may restrict first, and the result. */
struct backup_request *backup_argument_request(void);
const struct backup_fetched *backup_argument_fetched(void);

/* Discards what was fetched, so that the source is read again as of this time. */
void backup_argument_rewind(uint64_t until_ms);

/* Opens the decrypted backup at its start. */
int backup_argument_decrypt(const char *source, int *ret_fd);

/*
 * Opens a zeroed chain from files, a directory, a remote or a pipe. With `spool`, a pipe is copied
 * to a temporary file. Close the chain after a failure too.
 */
int backup_argument_open(struct backup_chain *c, const char *const *names, uint32_t count,
			 bool spool);

/* What a new cluster needs from the backup that --for-backup names. It is zero without that. */
struct backup_heritage {
	uint64_t cluster;
	uint64_t versions_above;
	const json_t *description; /* of step_describe; NULL unless the backup is encrypted */
};

int backup_argument_for(const struct ctl_call *call, struct backup_heritage *ret);

/* Returns the version above which a cluster for this backup must start, or 0 if there is none. */
uint64_t backup_argument_floor(const struct backup_head *head, const struct backup_end *end);

/* Measures a backup. The result is zero for a pipe, and for a chain whose bases are missing. */
void backup_argument_needs(const char *source, struct backup_needs *ret_needs);

#endif
