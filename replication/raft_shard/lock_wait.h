/* SPDX-License-Identifier: Apache-2.0 */
/* Requests of clients before 0.2.0 that wait for an unlock. */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_LOCK_WAIT_H
#define CAIRN_REPLICATION_RAFT_SHARD_LOCK_WAIT_H

#include "replication/raft_shard/raft_shard_priv.h"

/* entry.outcome after this replica has locked or released an absent key: see T-ABSENT. */
#define RAFT_SHARD_STAYED_ABSENT 2u

/* Returns whether the request may wait: its client predates 0.2.0, and a slot is free. */
bool lock_wait_start(struct replica *r, struct pending_request *k);
/* Notes that a lock has refused `c`. Its key then counts as contended for a while. */
void lock_wait_on_refusal(struct replica *r, const struct command *c);
bool lock_wait_is_contended(struct replica *r, const struct wire_message *m);
/* Predicts whether the update's key, whose entry is `e` or NULL, is locked at the log's end. */
bool lock_wait_is_locked(const struct raft_shard *rs, const struct entry *e,
			 const struct command *update);

#endif
