/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore_marker.h: a key that shows that a restore from a pipe has started and not finished. Only
 * such a restore can leave uncorrected values behind (restore_leftovers.h). There is one key for
 * each backup, among the internal keys that Redis clients do not see.
 */
#ifndef CAIRN_MGMT_BACKUP_RESTORE_MARKER_H
#define CAIRN_MGMT_BACKUP_RESTORE_MARKER_H

#include "mgmt/kv/kv_pipe.h"

struct restore_marker {
	char key[40];
	bool found; /* an earlier restore has left it */
	/* The key may be absent only because this client, like an earlier one, cannot write it. */
	bool unwritable;
	bool set; /* restore_marker_set() has succeeded */
	struct cairn_version version;
};

static inline bool restore_marker_suspects(const struct restore_marker *m)
{
	return m->found || m->unwritable;
}

/* Each function waits for an unavailable cluster like the pipe, and returns CAIRN_OK or an error.
 */

/* Takes a zeroed marker, and looks for its key. */
enum cairn_status restore_marker_find(struct restore_marker *m, const struct kv_pipe *pipe,
				      uint64_t backup_id);

/* If the credential or a full store does not permit the key, warns and succeeds. */
enum cairn_status restore_marker_set(struct restore_marker *m, const struct kv_pipe *pipe);

/* Leaves the key if another restore has set it since. */
enum cairn_status restore_marker_clear(struct restore_marker *m, const struct kv_pipe *pipe);

#endif
