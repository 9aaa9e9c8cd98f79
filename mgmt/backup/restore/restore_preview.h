/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out what a restore would change. */
#ifndef CAIRN_MGMT_BACKUP_RESTORE_RESTORE_PREVIEW_H
#define CAIRN_MGMT_BACKUP_RESTORE_RESTORE_PREVIEW_H

#include "mgmt/backup/restore/restore_leftovers.h"
#include "mgmt/backup/restore/restore_logs.h"
#include "mgmt/backup/restore/restore_select.h"

enum restore_action {
	RESTORE_ADD,
	RESTORE_OVERWRITE,
	RESTORE_DELETE,
	RESTORE_KEEP,
	RESTORE_IDENTICAL,
	RESTORE_EXPIRED,
	RESTORE_ACTIONS
};

/* Set `visit`, which may be NULL, and zero the rest. */
struct restore_preview {
	/* Receives each "key", "log" and "hosted" database, unless it is identical or expired. */
	void (*visit)(enum restore_action action, const char *kind, struct cairn_bytes name);
	uint64_t counts[RESTORE_ACTIONS];
	struct backup_set leases; /* the keys of the backup's lease lists */
};

/* Call it for each record while the chain is checked. */
void restore_preview_note(struct restore_preview *p, const struct backup_record *r);

/* Reads a checked chain. Returns an exit code. */
int restore_preview_run(struct restore_preview *p, const struct restore_selection *selection,
			struct backup_chain *c, const struct restore_logs *logs,
			const struct restore_leftovers *leftovers);

#endif
