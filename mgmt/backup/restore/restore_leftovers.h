/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore_leftovers.h: finds existing keys that have a value which the backup corrects. An
 * interrupted restore from a pipe leaves such keys, and they may be half of a transaction. A client
 * may also have written the same value, so the restore fails instead of overwriting them. That also
 * applies to a cluster that appears closed, because another node may already admit clients. Without
 * an interrupted restore (restore_marker.h), such a value is a client's and needs no report.
 */
#ifndef CAIRN_MGMT_KV_RESTORE_LEFTOVERS_H
#define CAIRN_MGMT_KV_RESTORE_LEFTOVERS_H

#include "mgmt/backup/file/chain.h"
#include "mgmt/backup/restore/existing_keys.h"
#include "mgmt/backup/restore/restore_marker.h"
#include "mgmt/kv/kv_pipe.h"

/* Initially zero. */
struct restore_leftovers {
	struct backup_set latest; /* each key's value in the records so far, or 0 */
	struct cancelled_value *cancelled;
};

/*
 * Note a piped record once it has been applied. To save memory, a key is tracked only from its
 * first `conflict` on. Returns 0 or a negative errno.
 */
int restore_leftovers_note(struct restore_leftovers *l, const struct backup_record *r,
			   bool conflict);

/* Note all records of a file. Returns 0 or a negative errno. */
int restore_leftovers_load(struct restore_leftovers *l, const struct backup_link *file);

/*
 * Read the corrected keys and report those that have a cancelled value. If such a key still has its
 * version in `replaceable`, which may be NULL, delete it instead. Nothing is reported if `marker`
 * is NULL. Returns an exit code.
 */
int restore_leftovers_check(const struct restore_leftovers *l, const struct kv_pipe *pipe,
			    const struct existing_keys *replaceable,
			    const struct restore_marker *marker);

/* Visit each cancelled value that restore_leftovers_check() looks for. */
void restore_leftovers_each(const struct restore_leftovers *l,
			    void (*visit)(void *context, const struct backup_record *r),
			    void *context);

void restore_leftovers_free(struct restore_leftovers *l);

#endif
