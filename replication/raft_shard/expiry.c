/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keys whose deadline has passed. Applying an entry looks at no clock: whoever finds such a key
 * asks for an entry that deletes this very version. It is no client's, and a second one does
 * nothing.
 */
#include "replication/raft_shard/expiry.h"
#include "replication/raft_shard/effects.h"

#define NO_CLIENT (UINT64_MAX - 1)

void shard_expiry_ask(struct replica *r, const struct entry *e, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct command c = { .type = WIRE_EXPIRE,
			     .key_bytes = e->key_bytes,
			     .expected = e->version,
			     .request_id = { NO_CLIENT, e->version },
			     .key = e->blob };
	uint32_t bytes = shard_apply_encode(rs->expiry, &c);

	if (raft_shard_leads(rs))
		shard_request_propose(r, c.request_id, false, rs->expiry, bytes, a);
	else
		shard_request_forward(r, rs->expiry, bytes, a);
}

/* The leader deletes what nobody asks for, and leaves half of what may be open to clients. */
void shard_expiry_on(struct replica *r, const struct entry *e, struct actions *a)
{
	if (raft_shard_leads(raft_shard_of(r)) && shard_expiry_due(r, e) &&
	    raft_shard_unapplied(r) < raft_shard_open_max(&r->config) / 2)
		shard_expiry_ask(r, e, a);
}

void shard_expiry_apply(struct raft_shard *rs, const struct command *c, struct entry *e,
			uint64_t index)
{
	bool deletes = rs->replay.first != 0 ? effects_replay_writes(rs, index)
					     : shard_apply_may_change(e, c);

	if (deletes)
		shard_apply_known(e, c, index, 0);
	else if (rs->started)
		effects_note_judged(rs, index, false);
	shard_read_wake(rs);
}
