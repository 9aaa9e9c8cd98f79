/* SPDX-License-Identifier: Apache-2.0 */
/* expiry.h: key expiry in the Raft engine. */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_EXPIRY_H
#define CAIRN_REPLICATION_RAFT_SHARD_EXPIRY_H
#include "replication/raft_shard/raft_shard_priv.h"

#define EXPIRY_CLIENT (UINT64_MAX - 1) /* in an EXPIRE entry, which has no session */

/* Whether the key must be deleted before a request may see it. `e` may be NULL. */
static inline bool shard_expiry_due(struct replica *r, const struct entry *e)
{
	return e && deadlines_passed(r, e) && shard_request_may_delete(r);
}

/*
 * Returns an EDIT entry with its TTL converted to an expiry time on the leader's clock, or NULL if
 * that clock is not ready. If the TTL counted from the request's arrival, a delayed renewal could
 * shorten a newer one.
 */
const uint8_t *shard_expiry_stamp(struct replica *r, const uint8_t *data, uint32_t bytes);

/* Call this before logging a data entry, which may have a TTL on a new clock. */
void shard_expiry_on_append(struct replica *r, const struct raft_entry *entry);

/* Proposes an EXPIRE entry, without retransmission. On the leader this steps the Raft core. */
void shard_expiry_propose(struct replica *r, const struct entry *e, struct actions *a);
/* Whether the key has the expiry time that the command names. `e` may be NULL. */
bool shard_expiry_matches(const struct entry *e, const struct command *c);
/* Handles EVENT_EXPIRE. */
void shard_expiry_on(struct replica *r, const struct entry *e, struct actions *a);

/* Applies a committed EXPIRE entry. */
void shard_expiry_apply(struct raft_shard *rs, const struct command *c, struct entry *e,
			uint64_t index);

#endif
