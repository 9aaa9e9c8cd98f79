/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore_leftovers.h: finds existing keys that have a value which the backup corrects. An
 * interrupted restore from a pipe leaves such keys, and they may be half of a transaction. A client
 * may also have written the same value, so `restore --missing` fails instead of overwriting them.
 */
#ifndef CAIRN_MGMT_KV_RESTORE_LEFTOVERS_H
#define CAIRN_MGMT_KV_RESTORE_LEFTOVERS_H

#include "mgmt/backup/chain.h"
#include "mgmt/kv/kv_pipe.h"

/* Initially zero. */
struct restore_leftovers {
	struct backup_set latest; /* each key's value in the records so far, or 0 */
	struct cancelled_value *cancelled;
};

/* Note the next record, or all records of a file. Both return 0 or a negative errno. */
int restore_leftovers_note(struct restore_leftovers *l, const struct backup_record *r);
int restore_leftovers_load(struct restore_leftovers *l, const struct backup_link *file);

/*
 * Read the corrected keys and report those that have a cancelled value. In a cluster that is still
 * closed to clients, delete them instead. Returns an exit code.
 */
int restore_leftovers_check(const struct restore_leftovers *l, const struct kv_pipe *pipe);

void restore_leftovers_free(struct restore_leftovers *l);

#endif
