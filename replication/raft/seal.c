/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lets a leader commit when the log in memory is full. Raft commits entries of earlier terms only
 * through an entry of the current term (5.4.2), but space for that entry appears only after a
 * commit.
 *
 * A seal has the effect of that entry and takes no slot. A node that durably holds the leader's
 * entire log records the leader's term next to its vote. In elections its log then counts as ending
 * in that term at index 0: after every earlier term, and before every real entry of the term. Once
 * a quorum is sealed, every electable candidate holds the log, so the leader may commit all of it.
 */
#include "replication/raft/raft_priv.h"

void raft_seal(struct raft *r)
{
	r->hard_dirty |= r->sealed_term != r->term;
	r->sealed_term = r->term;
}

static bool is_sealed(const struct raft *r)
{
	return r->sealed_term == r->term && raft_hard_durable(r);
}

void raft_seal_settle(struct raft *r)
{
	if (r->last - r->base >= r->config.entries_max && r->commit < r->last &&
	    r->durable == r->last)
		raft_seal(r);
}

/* A witness is sealed under the same conditions under which it receives an entry. */
void raft_seal_request(const struct raft *r, struct raft_message *heartbeat)
{
	if (!r->noop_due || !is_sealed(r))
		return;
	heartbeat->flags |= RAFT_SEAL;
	heartbeat->index = r->last;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (raft_append_limit(r, n) == r->last)
			heartbeat->log_term |= raft_bit(n);
}

void raft_seal_on_request(struct raft *r, const struct raft_message *heartbeat)
{
	if ((heartbeat->log_term & raft_bit(r->config.node)) && heartbeat->index != 0 &&
	    min_u64(raft_acked(r), r->matched) >= heartbeat->index)
		raft_seal(r);
}

uint64_t raft_seal_committed(const struct raft *r)
{
	uint8_t sealed = r->sealed_peers;

	if (is_sealed(r) && raft_acked(r) == r->last)
		sealed |= raft_bit(r->config.node);
	return raft_conf_quorum(&r->conf, sealed) ? r->last : 0;
}
