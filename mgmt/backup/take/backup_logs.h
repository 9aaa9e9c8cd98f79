/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Selects the keys of one replicated log for a backup (docs/design/backups.md). The log is
 * pinned at its latest snapshot, and the backup stores exactly the keys from there to the end, with
 * a head that has no writer. These keys never change, so the copy is consistent if none is missing.
 * They pass through a spool, so that a slow output does not prolong the pin, and so that the copy
 * can start again if the writer has trimmed the log regardless.
 */
#ifndef CAIRN_MGMT_BACKUP_BACKUP_LOGS_H
#define CAIRN_MGMT_BACKUP_BACKUP_LOGS_H

#include "mgmt/backup/take/backup_spool.h"
#include "mgmt/kv/log/log_access.h"

/* Set the first four fields of `access` and the next two fields, and zero the rest. */
struct backup_log {
	struct log_access access;
	const char *directory; /* of the output, or NULL */
	uint32_t attempts;     /* that have failed before this one */

	struct backup_spool spool;
	bool is_direct; /* the spool has overflowed, so the output has some of the keys */
	bool must_repeat;
	const struct clog_range *range; /* NULL if the log is not to be stored */
	uint8_t *listed;		/* a bitmap of the range's keys */
	uint64_t unlisted, vanished;
	struct cairn_version head_version;
	struct clog_head head;
	uint8_t head_key[CLOG_KEY_BYTES];
};

/* Both report any error and return an exit code. */
int backup_log_begin(struct backup_log *l);

/*
 * Sets *ret_head, which is valid until backup_log_free(), unless the log was deleted meanwhile or
 * it sets must_repeat. It removes the pin.
 */
int backup_log_finish(struct backup_log *l, struct cairn_event *ret_head);

/* Returns whether to store a key that the scan of the log's prefix has found. */
bool backup_log_wants(struct backup_log *l, const struct cairn_found *found);

/* Returns true if the log has a newer snapshot, so that the pin costs its writer space. */
bool backup_log_is_urgent(const struct backup_log *l);
void backup_log_free(struct backup_log *l);

#endif
