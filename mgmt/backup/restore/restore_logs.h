/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Restores each replicated log entirely or not at all (docs/design/backups.md). Before a log's
 * first key, its head is replaced by one that keeps all readers, writers and sweeps away. The real
 * head follows after all other keys, and the definitions of hosted databases after all heads.
 */
#ifndef CAIRN_MGMT_BACKUP_RESTORE_LOGS_H
#define CAIRN_MGMT_BACKUP_RESTORE_LOGS_H

#include "mgmt/backup/file/chain.h"
#include "mgmt/backup/file/key_set.h"
#include "mgmt/hosted/hosted_catalog.h"
#include "mgmt/kv/kv_pipe.h"

/* Set `pipe`, `force` and `verified`, and zero the rest. */
struct restore_logs {
	const struct kv_pipe *pipe;
	bool force;    /* replace existing logs */
	bool verified; /* restore_logs_note() sees all records before restore_logs_take() */
	bool failed;   /* set it after an error; only logs that are unusable anyway are written */
	struct restored_log *logs;
	size_t count, recent;
	struct hosted_catalog catalog; /* in the backup */
	int exit_code;		       /* of the first error, which has been reported */
	bool are_open;		       /* backup_head.has_open_logs */
	struct backup_set keys;	       /* of logs, that have been written */
};

/* Finds out whether the cluster has a log that only `force` replaces. Returns an exit code. */
int restore_logs_exists(const struct kv_pipe *pipe, const char *name, bool *ret_exists);

/* Takes account of a record while the backup is verified. */
void restore_logs_note(struct restore_logs *l, const struct backup_record *r);

/* Returns true if the caller must not write the record, because it is held back or skipped. */
bool restore_logs_take(struct restore_logs *l, const struct backup_record *r);

/*
 * Returns false unless the written key belongs to a log. Otherwise sets *ret_status, which is never
 * CONFLICT.
 */
bool restore_logs_done(struct restore_logs *l, const struct kv_record *r, enum cairn_status status,
		       enum cairn_status *ret_status);

/*
 * Publishes the logs whose keys were all stored, and names the others. Call it after a failure too,
 * with `has_ended` false. Returns an exit code.
 */
int restore_logs_finish(struct restore_logs *l, bool has_ended);
void restore_logs_free(struct restore_logs *l);

#endif
