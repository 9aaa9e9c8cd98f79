/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Opens the backup that a user names: files, a directory, a remote or a pipe. Functions that return
 * an int return an exit code, and report to the feedback.
 */
#ifndef CAIRN_MGMT_BACKUP_DESTINATION_SOURCE_H
#define CAIRN_MGMT_BACKUP_DESTINATION_SOURCE_H

#include "mgmt/backup/destination/plan.h"
#include "mgmt/backup/file/chain.h"
#include "mgmt/common/feedback.h"

/* Returns true for an encrypted file, a directory of encrypted backups, or REMOTE:PATH. */
bool backup_source_is_encrypted(const char *source);

/* Sets the time of a request whose now_ms is set. `text` may be NULL for the latest state. */
int backup_source_parse_time(const char *text, struct backup_request *r, struct feedback *o);

struct backup_fetched {
	int fd;		  /* of a decrypted full backup */
	uint64_t time_ms; /* that selects this state again; 0 if the source is a single file */
	bool is_broken;	  /* a file on the way is missing or damaged */
};

/*
 * Downloads and decrypts an encrypted source. A destination stands for the state that plan.h
 * chooses. A file stands for itself or, if the request is explicit, for itself and its deltas.
 */
int backup_source_fetch(const char *source, const struct backup_request *request,
			struct backup_fetched *ret, struct feedback *o);

/*
 * Opens a zeroed chain as backup_chain_open does, and warns of what is unusual about it. It refuses
 * a directory whose newest backup is unusable or is not a snapshot, or, unless `accepts_loss`, has
 * lost most keys.
 */
int backup_source_open(struct backup_chain *c, const char *const *names, uint32_t count, int fd,
		       bool accepts_loss, struct feedback *o);

/* Reports an error of the functions in chain.h. */
int backup_source_fail(const struct backup_chain *c, int error, struct feedback *o);

#endif
