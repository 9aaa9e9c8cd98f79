/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The part of a backup that a restore selects. It is extracted into a backup of its own, so no
 * later stage of the restore can touch anything else. Functions that return an int return an exit
 * code.
 */
#ifndef CAIRN_MGMT_BACKUP_RESTORE_RESTORE_SELECT_H
#define CAIRN_MGMT_BACKUP_RESTORE_RESTORE_SELECT_H

#include "mgmt/backup/file/chain.h"
#include "mgmt/kv/kv_pipe.h"

#define RESTORE_SELECTORS_MAX 24u

/* The prefix of a hosted database is that of its log. */
struct restore_selector {
	const char *text; /* as the user wrote it */
	bool is_hosted;
	size_t bytes;
	char prefix[CAIRN_KEY_BYTES_MAX];
};

/* It selects everything while it is all zeros. */
struct restore_selection {
	struct restore_selector all[RESTORE_SELECTORS_MAX];
	size_t count;
};

int restore_select_prefix(struct restore_selection *l, const char *text, struct cairn_bytes prefix,
			  struct feedback *o);
int restore_select_hosted(struct restore_selection *l, const char *name, struct feedback *o);

/*
 * Verifies an open chain, and writes the selection to a temporary file. Fails if a selector matches
 * nothing. Extracting from the result yields the same records.
 */
int restore_select_extract(const struct restore_selection *l, struct backup_chain *c, int *ret_fd,
			   struct feedback *o);

/*
 * Visits the cluster's keys under each prefix, or all keys without a selection. A key may be
 * visited twice. `visit` returns 0 or -ENOMEM.
 */
int restore_select_scan(const struct restore_selection *l, const struct kv_pipe *pipe,
			bool checksums,
			int (*visit)(void *context, const struct cairn_found *found),
			void *context);

#endif
