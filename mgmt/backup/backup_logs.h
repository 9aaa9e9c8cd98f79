/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Selects the keys of one replicated log for a backup (docs/internals/backups.md). The log is
 * pinned at its latest snapshot, and the backup stores exactly the keys from there to the end, with
 * a head that has no writer. These keys never change, so the copy is consistent if none is missing.
 */
#ifndef CAIRN_MGMT_BACKUP_BACKUP_LOGS_H
#define CAIRN_MGMT_BACKUP_BACKUP_LOGS_H

#include "mgmt/kv/log/log_access.h"

/* Set access.client, access.name and access.patience_ns, and zero the rest. */
struct backup_log {
	struct log_access access;
	const struct clog_range *range; /* NULL if the log is not to be stored */
	uint8_t *listed;		/* a bitmap of the range's keys */
	uint64_t unlisted, vanished;
	struct cairn_version head_version;
	uint8_t head_key[CLOG_KEY_BYTES];
};

/* Both print any error and return an exit code. */
int backup_log_begin(struct backup_log *l);

/* Sets *ret_head, unless the log was deleted meanwhile. It is valid until backup_log_free(). */
int backup_log_finish(struct backup_log *l, struct cairn_event *ret_head);

/* Returns whether to store a key that the scan of the log's prefix has found. */
bool backup_log_wants(struct backup_log *l, const struct cairn_found *found);
void backup_log_free(struct backup_log *l);

#endif
