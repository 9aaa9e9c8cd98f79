/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnutil/salvage/plan.h"

#include "replication/core/splitmix.h"

uint64_t plan_new_id(uint64_t cluster, uint64_t disk_id)
{
	uint64_t z = splitmix(cluster ^ (disk_id + SPLITMIX_STEP));

	return z != 0 && z != cluster ? z : cluster + 1;
}

/* True if the node never learned of a view with members. */
static bool is_empty(const struct report *r)
{
	return !r->agreed || (r->state.members == 0 && r->state.epoch <= 1);
}

/* True if the nodes share a cluster ID but were bootstrapped separately. */
static bool is_split_brain(const struct report *a, const struct report *b)
{
	return !membership_follows(&a->state, &b->state) &&
	       !membership_follows(&b->state, &a->state);
}

static enum plan_verdict check(const struct report *reports, uint32_t i)
{
	const struct report *r = &reports[i], *first = &reports[0];

	if (r->damaged && r->generation == 0)
		return PLAN_DAMAGED; /* the superblock is unreadable */
	if (r->begun)
		return PLAN_IN_PROGRESS;
	if (r->before != first->before &&
	    (r->before == first->cluster || first->before == r->cluster))
		return PLAN_HALF_RECOVERED;
	if (r->cluster != first->cluster || r->engine != first->engine ||
	    r->shard_count != first->shard_count)
		return PLAN_FOREIGN;
	for (uint32_t other = 0; other < i; other++)
		if (reports[other].node == r->node)
			return PLAN_FOREIGN;
	if (r->witness)
		return PLAN_WITNESS;
	if (r->damaged)
		return PLAN_DAMAGED;
	if (is_empty(r))
		return PLAN_EMPTY;
	for (uint32_t other = 0; other < i; other++)
		if (is_split_brain(&reports[other], r))
			return PLAN_SPLIT_BRAIN;
	return PLAN_MADE;
}

/* True if the node ID now belongs to another disk, or this disk was removed. */
static bool is_replaced(const struct report *r, const struct membership_state *newest)
{
	const struct membership_node *node = &newest->node[r->node];

	if (node->disk_id == 0)
		return node->floor != 0 && r->incarnation <= node->floor;
	return node->disk_id != superblock_disk(r->disk_id);
}

/* Hashes the reports in node order, so that the order of the arguments does not matter. */
static void derive_cluster_id(const struct report *reports, uint32_t count, struct plan *plan)
{
	plan->cluster = reports[0].cluster;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		for (uint32_t i = 0; i < count; i++)
			if (reports[i].node == n)
				plan->cluster = plan_new_id(plan->cluster ^ reports[i].generation,
							    reports[i].disk_id);
}

static void choose_state(const struct report *reports, uint32_t count, struct plan *plan)
{
	const struct report *newest = &reports[0];

	for (uint32_t i = 0; i < count; i++) {
		const struct report *r = &reports[i];

		plan->nodes |= (uint8_t)(1u << r->node);
		plan->view_last = max_u64(plan->view_last, r->view_last);
		plan->view_term = max_u32(plan->view_term, r->view_term);
		if (r->state_term > newest->state_term ||
		    (r->state_term == newest->state_term && r->state_index > newest->state_index))
			newest = r;
	}
	plan->state = newest->state;
	plan->state.members |= membership_standbys(&newest->state); /* they missed no write */
	plan->conf = newest->conf;
	for (uint8_t n = 0; n < NODES_MAX && newest->conf.voters == 0; n++)
		plan->conf.voters |= (uint8_t)((newest->state.node[n].want != WANT_NONE) << n);
	for (uint32_t i = 0; i < count; i++) {
		struct membership_node *node = &plan->state.node[reports[i].node];

		node->incarnation = max_u32(node->incarnation, reports[i].incarnation);
		plan->voting |= (uint8_t)(!reports[i].forgot << reports[i].node);
		/* Hermes copies from any member, so a stale disk must not be one. */
		if (reports[i].forgot && reports[i].engine == ENGINE_HERMES)
			plan->state.members &= (uint8_t) ~(1u << reports[i].node);
	}
}

bool plan_ends_before(const struct report_shard *a, const struct report_shard *b)
{
	uint32_t a_term = max_u32(a->log_term, a->sealed_term);
	uint32_t b_term = max_u32(b->log_term, b->sealed_term);

	/* A seal commits the log like an entry of its term. */
	if (a_term != b_term && (a->sealed_term | b->sealed_term) != 0)
		return a_term < b_term;
	return a->log_term != b->log_term ? a->log_term < b->log_term : a->last < b->last;
}

/* Returns the nodes that support no candidate, because they have a key beyond the newest log. */
static uint8_t nodes_ahead(const struct report *reports, uint32_t count, uint16_t shard)
{
	const struct report_shard *best = &reports[0].shard[shard];
	uint8_t nodes = 0;

	for (uint32_t i = 0; i < count; i++)
		if (plan_ends_before(best, &reports[i].shard[shard]))
			best = &reports[i].shard[shard];
	for (uint32_t i = 0; i < count; i++)
		nodes |= (uint8_t)((reports[i].shard[shard].version > best->last)
				   << reports[i].node);
	return nodes;
}

/* Returns false if no node has a complete replica of the shard. */
static bool choose_shard_source(const struct report *reports, uint32_t count, uint16_t shard,
				struct plan *plan)
{
	const struct report *newest = NULL;
	uint8_t voting = plan->voting & (uint8_t)~nodes_ahead(reports, count, shard);
	bool seen = false;

	for (uint32_t i = 0; i < count; i++) {
		const struct report_shard *s = &reports[i].shard[shard];

		seen |= s->seen;
		plan->term[shard] = max_u32(plan->term[shard], s->term);
		if (!s->seen || s->copying)
			continue;
		if (!newest || plan_ends_before(&newest->shard[shard], s) ||
		    (!plan_ends_before(s, &newest->shard[shard]) && reports[i].node < newest->node))
			newest = &reports[i];
	}
	plan->newest[shard] = newest ? newest->node : RAFT_NODE_NONE;
	/* A drained or joining node may vote in the view service but not in this shard. */
	if (newest && newest->shard[shard].conf.voters != 0)
		plan->shard_lacks_quorum |= !raft_conf_quorum(&newest->shard[shard].conf, voting);
	return newest != NULL || !seen;
}

enum plan_verdict plan_make(const struct report *reports, uint32_t count, struct plan *ret_plan,
			    uint32_t *ret_at)
{
	struct plan plan = { 0 };
	enum plan_verdict verdict;

	for (uint32_t i = 0; i < count; i++) {
		*ret_at = i;
		verdict = check(reports, i);
		if (verdict != PLAN_MADE)
			return verdict;
	}
	derive_cluster_id(reports, count, &plan);
	choose_state(reports, count, &plan);
	for (uint32_t i = 0; i < count; i++) {
		*ret_at = i;
		if (is_replaced(&reports[i], &plan.state))
			return PLAN_REPLACED;
	}
	if ((plan.state.members & plan.nodes) == 0)
		return PLAN_OUTDATED;
	for (uint16_t s = 0; s < reports[0].shard_count && reports[0].engine == ENGINE_RAFT; s++) {
		*ret_at = s;
		if (!choose_shard_source(reports, count, s, &plan))
			return PLAN_PARTIAL_SHARD;
	}
	*ret_plan = plan;
	return PLAN_MADE;
}

bool plan_is_majority(const struct plan *plan)
{
	return raft_conf_quorum(&plan->conf, plan->voting) && !plan->shard_lacks_quorum;
}
