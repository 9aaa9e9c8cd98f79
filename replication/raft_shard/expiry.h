/* SPDX-License-Identifier: Apache-2.0 */
/* expiry.h: keys whose deadline has passed. */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_EXPIRY_H
#define CAIRN_REPLICATION_RAFT_SHARD_EXPIRY_H
#include "replication/raft_shard/raft_shard_priv.h"

/* shard_expiry_due: e, which may be NULL, is to be deleted before anything is said of it. */
static inline bool shard_expiry_due(struct replica *r, const struct entry *e)
{
	return e && deadlines_passed(r, e) && shard_request_may_delete(r);
}

/*
 * shard_expiry_begin: the entry of an EDIT as it goes into the log: "in ten seconds" counts from
 * now, by the leader's clock. Were it from when its node was asked, a renewal that comes late would
 * shorten the lease of a newer one. NULL: not now.
 */
const uint8_t *shard_expiry_begin(struct replica *r, const uint8_t *data, uint32_t bytes);

/* shard_expiry_ask: for that deletion; it may get lost. At a leader this is a step of raft. */
void shard_expiry_ask(struct replica *r, const struct entry *e, struct actions *a);
/* shard_expiry_meets: the key has the deadline that this entry names; e may be NULL. */
bool shard_expiry_meets(const struct entry *e, const struct command *c);
/* shard_expiry_on: EVENT_EXPIRE. shard_expiry_apply: such an entry of the log. */
void shard_expiry_on(struct replica *r, const struct entry *e, struct actions *a);
void shard_expiry_apply(struct raft_shard *rs, const struct command *c, struct entry *e,
			uint64_t index);

#endif
