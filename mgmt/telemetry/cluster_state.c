/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/telemetry/cluster_state.h"

#include "mgmt/common/ctl_proto.h"

_Static_assert(SHARDS_MAX <= 64, "led_shards has one bit for each shard");

const char *cluster_state_name(enum cluster_state state)
{
	static const char *const names[] = {
		[CLUSTER_UNKNOWN] = CTL_CLUSTER_UNKNOWN,
		[CLUSTER_NO_QUORUM] = CTL_CLUSTER_NO_QUORUM,
		[CLUSTER_RECOVERING] = CTL_CLUSTER_RECOVERING,
		[CLUSTER_READ_ONLY] = CTL_CLUSTER_READ_ONLY,
		[CLUSTER_DEGRADED] = CTL_CLUSTER_DEGRADED,
		[CLUSTER_HEALTHY] = CTL_CLUSTER_HEALTHY,
		[CLUSTER_WARNINGS] = CTL_CLUSTER_WARNINGS,
		[CLUSTER_INCONSISTENT] = CTL_CLUSTER_INCONSISTENT,
		[CLUSTER_UNREACHABLE] = CTL_CLUSTER_UNREACHABLE,
	};

	must((size_t)state < ARRAY_LEN(names));
	return names[state];
}

bool cluster_state_is_available(enum cluster_state state)
{
	return state == CLUSTER_HEALTHY || state == CLUSTER_DEGRADED;
}

/* ---- the observations of one node ------------------------------------------------------------ */

enum cluster_state cluster_state_of_membership(const struct cluster_facts *facts)
{
	if (!facts->knows_cluster)
		return CLUSTER_UNKNOWN;
	if (!facts->has_quorum)
		return CLUSTER_NO_QUORUM;
	if (facts->is_restarting)
		return CLUSTER_RECOVERING;
	if (facts->awaits_nodes)
		return CLUSTER_NO_QUORUM;
	if (facts->lacks_copies)
		return CLUSTER_READ_ONLY;
	if (facts->lacks_nodes || facts->has_leaderless_shard)
		return CLUSTER_DEGRADED;
	return CLUSTER_HEALTHY;
}

enum cluster_state cluster_state_for_clients(const struct cluster_facts *facts)
{
	enum cluster_state state = cluster_state_of_membership(facts);
	bool allows_reads = cluster_state_is_available(state) || state == CLUSTER_READ_ONLY;

	/* A Raft shard needs its leader for reads, too. */
	if (allows_reads && facts->has_leaderless_shard)
		return CLUSTER_NO_QUORUM;
	if (!cluster_state_is_available(state))
		return state;
	if (facts->cannot_store)
		return CLUSTER_READ_ONLY;
	/* The rejected clients fail over, provided that there is another member. */
	if (facts->refuses_credentials)
		return facts->has_several_members ? CLUSTER_DEGRADED : CLUSTER_NO_QUORUM;
	return state;
}

/* ---- the reports of several nodes ------------------------------------------------------------ */

struct survey {
	const struct node_report *reports;
	size_t count;
	const struct node_report *best;
};

static bool is_in_service(enum node_state state)
{
	return state == NODE_SERVING || state == NODE_VOTING;
}

/* Returns the report of the cluster's node with this ID, or NULL. A removed node keeps its ID. */
static const struct node_report *find_report(const struct survey *s, uint8_t node)
{
	for (const struct node_report *r = s->reports; r < s->reports + s->count; r++)
		if (r->node == node && !r->is_of_other_cluster && r->state != NODE_REMOVED)
			return r;
	return NULL;
}

/* Returns the node that is closest to serving, or NULL if no node's state tells. */
static const struct node_report *find_most_advanced(const struct survey *s)
{
	static const enum node_state order[] = {
		NODE_SERVING,  NODE_RECOVERING, NODE_STARTING, NODE_WAITING,	 NODE_STALLED,
		NODE_STOPPING, NODE_STOPPED,	NODE_FAILED,   NODE_DISK_FAILED,
	};

	for (size_t rank = 0; rank < ARRAY_LEN(order); rank++)
		for (const struct node_report *r = s->reports; r < s->reports + s->count; r++)
			if (r->state == order[rank])
				return r;
	return NULL;
}

/*
 * Each node reports what its own clients can do. If one node serves them and another cannot,
 * clients fail over, and the cluster is degraded.
 */
static enum cluster_state merge_reports(const struct survey *s)
{
	const struct node_report *best = s->best;
	bool only_lacks_leader =
		best->cluster == CLUSTER_NO_QUORUM && best->has_quorum && best->shard_count != 0;

	for (uint8_t node = 0; node < NODES_MAX; node++) {
		const struct node_report *own = find_report(s, node);

		if (!own || own->state != NODE_SERVING)
			continue;
		if (only_lacks_leader && cluster_state_is_available(own->cluster))
			return CLUSTER_DEGRADED;
		if (best->cluster == CLUSTER_HEALTHY && own->keys_differ)
			return CLUSTER_DEGRADED;
	}
	return best->cluster;
}

/*
 * A node that is out of service can still tell that the whole cluster is down. A node that the
 * cluster does not accept cannot tell even that.
 */
static bool speaks_for_cluster(const struct node_report *report)
{
	if (report->state == NODE_REMOVED || report->state == NODE_FOREIGN)
		return false;
	return is_in_service(report->state) || report->cluster == CLUSTER_NO_QUORUM ||
	       report->cluster == CLUSTER_RECOVERING;
}

/*
 * Returns whether no queried node can reach the leader of some Raft shard. A data node remains
 * SERVING during an election. A witness may briefly follow no leader, so witnesses alone prove
 * nothing.
 */
static bool has_unserved_shard(const struct survey *s)
{
	bool only_witnesses = true;
	uint64_t led = 0;

	for (const struct node_report *r = s->reports; r < s->reports + s->count; r++) {
		if (r->state == NODE_SERVING)
			return false;
		if (r->state != NODE_VOTING)
			only_witnesses = false;
		led |= r->led_shards;
	}
	for (uint8_t shard = 0; shard < s->best->shard_count; shard++)
		if (!(led >> shard & 1))
			return !only_witnesses;
	return false;
}

/* Every member rejects writes if one cannot store them. A member knows its own space best. */
static bool has_member_that_cannot_store(const struct survey *s)
{
	for (uint8_t i = 0; i < s->best->member_count; i++) {
		const struct member_report *member = &s->best->member[i];
		const struct node_report *own = find_report(s, member->node);
		enum node_state state = own ? own->state : member->state;
		bool receives_writes = member->role == MEMBER_ROLE_DATA &&
				       (state == NODE_SERVING || state == NODE_JOINING);
		bool cannot_store = own ? own->is_full || own->is_log_stalled : member->is_full;

		if (receives_writes && cannot_store)
			return true;
	}
	return false;
}

/* A member knows that it is out of service before its peers notice. */
static bool has_idle_member(const struct survey *s)
{
	for (uint8_t i = 0; i < s->best->member_count; i++) {
		const struct member_report *member = &s->best->member[i];
		const struct node_report *own = find_report(s, member->node);

		if (own && member->role != MEMBER_ROLE_OTHER && !is_in_service(own->state))
			return true;
	}
	return false;
}

static bool all_members_responded(const struct survey *s)
{
	for (uint8_t i = 0; i < s->best->member_count; i++)
		if (!find_report(s, s->best->member[i].node))
			return false;
	return s->best->member_count != 0;
}

static enum cluster_state judge_available(const struct survey *s, enum cluster_state state)
{
	bool lacks_service = false, needs_attention = false;

	if (has_unserved_shard(s))
		return CLUSTER_NO_QUORUM;
	if (has_member_that_cannot_store(s))
		return CLUSTER_READ_ONLY;
	for (const struct node_report *r = s->reports; r < s->reports + s->count; r++) {
		/* If every member responded, a silent address belongs to a removed node. */
		bool is_missed = r->state == NODE_SILENT && !all_members_responded(s);

		if (r->replicas_differ)
			return CLUSTER_INCONSISTENT;
		if (r->lacks_service)
			lacks_service = true;
		if (r->has_warnings || r->is_of_other_cluster || is_missed)
			needs_attention = true;
	}
	if (state == CLUSTER_DEGRADED || lacks_service || has_idle_member(s))
		return CLUSTER_DEGRADED;
	return needs_attention ? CLUSTER_WARNINGS : CLUSTER_HEALTHY;
}

enum cluster_state cluster_state_decide(const struct node_report *reports, size_t count,
					const struct node_report *best,
					const struct node_report **ret_shown)
{
	const struct survey survey = { .reports = reports, .count = count, .best = best };

	if (!best) {
		*ret_shown = find_most_advanced(&survey);
		return *ret_shown ? CLUSTER_NOT_IN_SERVICE : CLUSTER_UNREACHABLE;
	}
	must(best >= reports && best < reports + count);
	*ret_shown = best;
	if (count == 1 && !speaks_for_cluster(best))
		return CLUSTER_NOT_IN_SERVICE;
	enum cluster_state state = merge_reports(&survey);

	return cluster_state_is_available(state) ? judge_available(&survey, state) : state;
}
