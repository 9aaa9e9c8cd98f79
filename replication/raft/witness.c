/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides when a leader lets witnesses stand in for data nodes (docs/design/raft.md, Partial
 * partitions). A witness stores no data, so a data node that lacks an entry which a witness has
 * acknowledged can neither win an election nor get that entry from the witness.
 */
#include "replication/raft/raft_priv.h"

/* A follower that has not responded for this many heartbeats is unreachable. */
#define UNREACHABLE_HEARTBEATS 4u

/*
 * A follower that responds, but acknowledges no entry for this many election timeouts, is stuck. It
 * may lack the space for a snapshot, which only committed deletes can change.
 */
#define STUCK_ELECTIONS 10u

/* If the anchor has failed, its successor is known within this many election timeouts. */
#define ANCHOR_ELECTIONS 3u

/* A node that is elected again after stepping down this often is the only one that can lead. */
#define VAIN_STEP_DOWNS_MAX 3u

void raft_set_stalled_disks(struct raft *r, uint8_t nodes)
{
	r->stalled_disks = nodes;
}

void raft_set_anchors(struct raft *r, uint8_t nodes)
{
	r->anchors = nodes;
}

void raft_set_cut_off(struct raft *r, bool is_cut_off)
{
	r->is_cut_off = is_cut_off;
}

/* Returns this leader, and the data nodes that respond to it. */
static uint8_t reachable_data_nodes(const struct raft *r)
{
	uint64_t recent_ns = UNREACHABLE_HEARTBEATS * r->config.heartbeat_ns + r->idle_ns;
	uint8_t nodes = raft_bit(r->config.node);

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (r->now_ns - r->peers[n].acked_ns <= recent_ns)
			nodes |= raft_bit(n);
	return nodes & (uint8_t)~r->conf.witnesses;
}

static bool stores_entries(const struct raft *r, uint8_t follower)
{
	const struct raft_peer *p = &r->peers[follower];
	bool is_stuck = r->now_ns - p->progress_ns > STUCK_ELECTIONS * r->config.election_ns;

	return !is_stuck && !raft_peer_only_votes(p) && !(r->stalled_disks & raft_bit(follower));
}

static bool data_nodes_suffice(const struct raft *r, uint8_t reachable)
{
	uint8_t working = reachable;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (n != r->config.node && !stores_entries(r, n))
			working &= (uint8_t)~raft_bit(n);
	return raft_conf_quorum(&r->conf, working);
}

/*
 * A leader that has not committed anything yet cannot tell which logs the others have. It assumes
 * that they could lead, unless it has stepped down for them in vain.
 */
static bool could_lead_instead(const struct raft *r, uint8_t node)
{
	bool has_given_up = r->vain_step_downs >= VAIN_STEP_DOWNS_MAX;

	return r->ready ? r->peers[node].match >= r->commit : !has_given_up;
}

/*
 * If the leader reaches no anchor, returns an unreachable data node that could lead instead.
 * Otherwise returns RAFT_NODE_NONE.
 */
static uint8_t awaited_successor(const struct raft *r, uint8_t reachable)
{
	uint8_t candidates = r->conf.voters & (uint8_t) ~(r->conf.witnesses | reachable);

	/* A node that only relays its log resigns soon anyway. */
	if ((reachable & r->anchors) != 0 || r->relay_ns != 0)
		return RAFT_NODE_NONE;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if ((candidates & raft_bit(n)) && could_lead_instead(r, n))
			return n;
	return RAFT_NODE_NONE;
}

bool raft_witness_stands_in(const struct raft *r)
{
	uint8_t reachable = reachable_data_nodes(r);

	must_dbg(r->role == RAFT_LEADER);
	return !data_nodes_suffice(r, reachable) &&
	       awaited_successor(r, reachable) == RAFT_NODE_NONE;
}

void raft_witness_tick(struct raft *r)
{
	uint64_t timeout_ns = ANCHOR_ELECTIONS * r->config.election_ns + r->patience_ns;
	uint8_t reachable, successor;

	if (r->leader < NODES_MAX && (r->anchors & raft_bit(r->leader)))
		r->vain_step_downs = 0;
	if (r->role != RAFT_LEADER)
		return;
	reachable = reachable_data_nodes(r);
	if (data_nodes_suffice(r, reachable))
		return;
	successor = awaited_successor(r, reachable);
	if (successor == RAFT_NODE_NONE || r->now_ns - r->peers[successor].acked_ns < timeout_ns)
		return;
	/* A transfer cannot reach the successor. It is standing already, and gets a head start. */
	if (r->vain_step_downs < VAIN_STEP_DOWNS_MAX)
		r->vain_step_downs++;
	raft_election_step_down(r);
	raft_election_rearm(r, 2 * r->config.election_ns);
}
