/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A witness passes on entries that no reachable data node has. It must refuse its vote to a shorter
 * log, so without this the group would have no leader even if the missing entries hold no data.
 *
 * A witness that keeps rejecting a candidate whose log it could complete stands for election. As
 * leader it appends nothing, commits nothing and serves no reads. It replicates its log and resigns
 * in favour of the first data node that holds all of it.
 *
 * A void data node cannot serve as leader either, and relays its log in the same way.
 *
 * So does a shard's learner. It counts as a copy, so it may be the last node with the data of a
 * committed entry. It needs the votes of a quorum like any candidate, and its own does not count.
 * A learner of the view service may likewise be the last node with the entry that ends a joint
 * configuration. Without that entry, the voters need a majority of the outgoing voters too.
 *
 * An initial member that was formatted to join does not know the voters, and sends no pre-vote. A
 * shard's witness therefore also relays on a timeout if its log is uncompacted and has no data.
 */
#include "replication/raft/raft_priv.h"

/* Election timeouts that the witness leaves to the data nodes, and for which it leads at most. */
#define RELAY_ELECTIONS 4u

static bool is_data_learner(const struct raft *r)
{
	uint8_t stripped = r->config.strip ? r->conf.witnesses : 0;
	uint8_t learners = r->conf.learners & (uint8_t) ~(raft_voters(r) | stripped);

	return (learners & raft_bit(r->config.node)) && !r->is_void && r->stripped == 0;
}

/* A follower must already hold the log up to this index, because this node lacks the data. */
static uint64_t data_index(const struct raft *r)
{
	uint64_t index = r->last;

	if (r->is_void && r->stripped == 0)
		return r->base;
	if ((!r->config.strip && !r->is_void) || is_data_learner(r))
		return 0;
	while (index > r->base && raft_log_slot(r, index)->kind != RAFT_ENTRY_DATA)
		index--;
	/* The bootstrap snapshot (term 1) holds no data. */
	return index == r->base && r->base_term == 1 ? 0 : index;
}

static bool is_witness_with_whole_log(const struct raft *r)
{
	return r->config.strip && (raft_voters(r) & r->conf.witnesses & raft_bit(r->config.node)) &&
	       data_index(r) == 0;
}

void raft_relay_on_shorter_log(struct raft *r, const struct raft_message *pre_vote)
{
	uint8_t self = raft_voters(r) & raft_bit(r->config.node);
	uint64_t index;

	if (!r->config.relays || r->leader != RAFT_NODE_NONE || r->relay_ns != 0)
		return;
	if (self == 0 || !(r->is_void || (r->conf.witnesses & self)))
		return;
	index = data_index(r);
	/* A sealed candidate advertises index 0. */
	if (index == 0 || ((pre_vote->index >= index || pre_vote->index == 0) &&
			   pre_vote->log_term >= raft_log_term(r, index)))
		r->relay_ns = r->now_ns + RELAY_ELECTIONS * r->config.election_ns;
}

/* These nodes may get no pre-vote, so they go by the time without a leader. Others relay first. */
void raft_relay_on_timeout(struct raft *r)
{
	if (!r->config.relays || r->relay_ns != 0)
		return;
	if (!is_data_learner(r) && !is_witness_with_whole_log(r))
		return;
	r->relay_ns = r->now_ns + 2 * r->config.election_ns * RELAY_ELECTIONS;
	if (!is_data_learner(r))
		return;
	/* All voters may have restarted while this node kept running (cold_start.c). */
	r->cold = r->config.restart_wait_ns != 0;
	r->cold_outranked = false;
	r->cold_until_ns = 0;
}

bool raft_relay_is_due(const struct raft *r)
{
	return r->relay_ns != 0 && r->now_ns >= r->relay_ns;
}

void raft_relay_lead(struct raft *r)
{
	r->relay_ns = r->now_ns + RELAY_ELECTIONS * r->config.election_ns;
	r->relay_above = data_index(r);
}

/* If the witness is sealed, its successor needs a seal as well to obtain its vote. */
void raft_relay_settle(struct raft *r)
{
	bool sealed = r->sealed_term > raft_log_term(r, r->last);
	uint8_t best = raft_conf_best(r);
	bool done = best != RAFT_NODE_NONE && r->peers[best].match == r->last &&
		    (!sealed || (r->sealed_peers & raft_bit(best)));

	if (sealed && r->durable == r->last)
		raft_seal(r);
	/* A voter that lacks committed entries cannot lead, and its snapshot may take long. */
	if (is_data_learner(r) && best != RAFT_NODE_NONE && r->peers[best].match < r->commit)
		return;
	if (done || raft_relay_is_due(r))
		raft_election_resign(r);
}
