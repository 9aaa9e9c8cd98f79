/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Checks R-VOTERS-DUE: a leader starts a due change of voters within a bounded time. Otherwise the
 * availability check would excuse the missing voter as a lack of quorum. Time counts only while the
 * leader runs and reaches the nodes concerned, so faults cannot cause a violation.
 */
#include "replication/membership/membership_priv.h"
#include "replication/raft/raft_priv.h"
#include "replication/raft_shard/raft_shard_priv.h"
#include "replication/replica_inspect.h"
#include "tests/sim/sim.h"

#define SHARD_ELECTIONS 2u  /* election timeouts in which a shard must add a tiebreaker */
#define VIEW_ELECTIONS	10u /* the view service may first transfer its leadership */

static bool can_configure(const struct raft *r)
{
	return raft_ready(r) && raft_settled(r) && !raft_configuring(r) &&
	       r->transfer_to == RAFT_NODE_NONE && raft_log_room(r, RAFT_CONF_BYTES);
}

/* Counts those of the nodes that are members, and learners with the whole log. */
static uint32_t count_ready(const struct replica *r, uint8_t nodes)
{
	const struct raft *raft = raft_shard_of(r)->raft;
	uint32_t count = 0;

	nodes &= raft_conf(raft)->learners & r->view.members;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		count += (nodes & sim_bit(n)) && raft_match(raft, n) >= raft_last(raft) &&
			 r->now_ns - raft_heard_ns(raft, n) < r->config.raft.election_ns;
	return count;
}

/* Return the nodes of which the shard's leader must add one, as a learner or as a voter. */
static uint8_t due_in_shard(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);
	const struct raft_conf *c = raft_conf(rs->raft);
	uint8_t due = r->view.may_vote & view_write_set(&r->view) & (uint8_t)~c->voters;
	uint8_t stale = rs->stale_disks | (raft_shard_is_stale(r) ? sim_bit(r->config.node) : 0);

	if (due == 0 || raft_bits(c->voters) % 2 != 0 || r->failed || rs->is_void ||
	    r->limits.old_view || (c->voters & ~(r->view.may_vote | r->view.witnesses)))
		return 0;
	/* A leader adds no voter if stale disks would still be a majority, but it adds learners. */
	if (2 * raft_bits(stale & c->voters) >
	    raft_bits(c->voters) + max_u32(1, count_ready(r, due & (uint8_t)~stale)))
		due &= (uint8_t)~c->learners;
	due &= shard_connectivity_heard(r) & (uint8_t)~rs->stale_disks;
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		bool responds = r->now_ns - raft_heard_ns(rs->raft, n) < r->config.raft.election_ns;

		if (n != r->config.node && (c->voters & sim_bit(n)) &&
		    (!responds || raft_match(rs->raft, n) == 0 || raft_only_votes(rs->raft, n)))
			return 0;
		if ((due & c->learners & sim_bit(n)) && !raft_can_promote(rs->raft, n))
			return 0;
	}
	return due;
}

/* Return the nodes that vote in every shard, according to this node's replicas. */
static uint8_t common_voters(struct sim *s, uint8_t node)
{
	uint8_t voters = UINT8_MAX;

	for (uint16_t shard = 0; shard < s->plan.shards; shard++) {
		struct replica *r = sim_node_replica(s, node, shard);

		voters &= r ? replica_status(r).raft_voters : 0;
	}
	return voters;
}

/* Return the nodes that all shards have added or removed, and the view service has not. */
static uint8_t due_in_view(struct sim *s, uint8_t leader, const struct membership *m)
{
	const struct raft_conf *c = raft_conf(m->raft);
	uint8_t ready = 0, leaving = 0, alive = 0, common;
	uint8_t in_use = membership_write_set(&m->agreed);

	if (m->failed || !m->health.progress || m->health.epoch < m->agreed.epoch)
		return 0;
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (m->agreed.node[n].flags & MEMBER_LEAVING)
			leaving |= sim_bit(n);
		if (!watch_alive(m, n))
			continue;
		alive |= sim_bit(n);
		in_use |= m->last[n].raft_nodes;
		if (!m->life[n].forgot && raft_match(m->raft, n) >= raft_commit(m->raft))
			ready |= sim_bit(n);
	}
	ready &= c->learners & (m->view.may_vote | m->view.witnesses) & (uint8_t)~leaving;
	leaving &= c->voters & (uint8_t)~in_use;
	if ((ready | leaving) == 0 || (c->voters & ~(alive | leaving)))
		return 0;
	common = common_voters(s, leader);
	return common & c->voters & ~c->witnesses ? (ready & common) | leaving : 0;
}

void sim_voters_check(struct sim *s, uint8_t node, uint32_t group, const struct raft *r,
		      struct sim_voters_wait *wait)
{
	const struct plan_service *timers = &s->plan.service;
	bool is_view = group == SIM_GROUP_VIEW;
	/* The view service makes one change at a time, so any new entry is progress. */
	uint64_t index = is_view ? raft_last(r) : raft_conf_index(r);
	uint64_t limit_ns = (is_view ? VIEW_ELECTIONS : SHARD_ELECTIONS) * timers->election_ns;
	uint8_t due = 0;

	if (sim_is_raft(s) && s->node[node].up && can_configure(r))
		due = is_view ? due_in_view(s, node, sim_node_service(s, node))
			      : due_in_shard(sim_node_replica(s, node, (uint16_t)(group - 1)));
	if (due == 0 || index != wait->index)
		wait->waited_ns = 0;
	else if (r->now_ns > wait->checked_ns) /* a pause counts as one heartbeat interval */
		wait->waited_ns += min_u64(r->now_ns - wait->checked_ns, timers->heartbeat_ns);
	wait->index = index;
	wait->checked_ns = r->now_ns;
	if (wait->waited_ns > limit_ns)
		sim_fail(s, FAILURE_STALL,
			 "R-VOTERS-DUE: group %u: leader %u keeps voters %02x; %s %02x", group,
			 node, raft_conf(r)->voters,
			 is_view ? "the shards have added or removed" : "eligible tiebreakers:",
			 due);
}
