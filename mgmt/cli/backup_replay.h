/* SPDX-License-Identifier: Apache-2.0 */
/* Applies a destination's deltas to a decrypted full backup, which yields another full backup. */
#ifndef CAIRN_MGMT_CLI_BACKUP_REPLAY_H
#define CAIRN_MGMT_CLI_BACKUP_REPLAY_H

#include "mgmt/cli/backup_store.h"

struct backup_replay {
	struct backup_store *store; /* with its deltas listed */
	uint64_t until_ms;
	int fd; /* the full backup; it is closed and replaced by the result */
	const struct backup_delta *at; /* its anchor, and afterwards the last delta applied */
	/* Results. */
	uint64_t applied;
	uint64_t keys;	/* as in struct backup_copy, if a delta was applied */
	bool is_broken; /* a delta is damaged, or is missing from the middle of the chain */
};

/* Stops before a missing or damaged delta, with a warning. Returns an exit code. */
int backup_replay(struct backup_replay *r);

#endif
