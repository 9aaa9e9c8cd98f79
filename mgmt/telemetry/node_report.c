/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/telemetry/node_report.h"

#include <stdlib.h>
#include <string.h>

#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/problem.h"
#include "mgmt/telemetry/cluster_state.h"

static uint8_t node_id(uint64_t id)
{
	return id < NODES_MAX ? (uint8_t)id : NODES_MAX;
}

static enum node_state parse_node_state(const char *name)
{
	static const struct {
		const char *name;
		enum node_state state;
	} states[] = {
		{ CTL_STATE_SERVING, NODE_SERVING },
		{ CTL_NODE_VOTING, NODE_VOTING },
		{ CTL_NODE_JOINING, NODE_JOINING },
		{ CTL_STATE_RECOVERING, NODE_RECOVERING },
		{ CTL_STATE_STARTING, NODE_STARTING },
		{ CTL_STATE_WAITING, NODE_WAITING },
		{ CTL_STATE_STALLED, NODE_STALLED },
		{ CTL_STATE_STOPPING, NODE_STOPPING },
		{ CTL_STATE_STOPPED, NODE_STOPPED },
		{ CTL_STATE_FAILED, NODE_FAILED },
		{ CTL_STATE_DISK_FAILED, NODE_DISK_FAILED },
		{ CTL_NODE_REMOVED, NODE_REMOVED },
		{ CTL_NODE_OTHER, NODE_FOREIGN },
		{ CTL_NODE_ENGINE, NODE_FOREIGN },
		{ CTL_NODE_TWIN, NODE_FOREIGN },
		{ CTL_NODE_APART, NODE_FOREIGN },
	};

	if (!name[0])
		return NODE_SILENT;
	for (size_t i = 0; i < ARRAY_LEN(states); i++)
		if (strcmp(name, states[i].name) == 0)
			return states[i].state;
	return NODE_IDLE;
}

static enum cluster_state parse_cluster_state(const char *name)
{
	static const enum cluster_state reported[] = { CLUSTER_NO_QUORUM, CLUSTER_RECOVERING,
						       CLUSTER_READ_ONLY, CLUSTER_DEGRADED,
						       CLUSTER_HEALTHY };

	for (size_t i = 0; i < ARRAY_LEN(reported); i++)
		if (strcmp(name, cluster_state_name(reported[i])) == 0)
			return reported[i];
	return CLUSTER_UNKNOWN;
}

static bool is_full(const char *space)
{
	return space[0] && strcmp(space, "OK") != 0;
}

static struct member_report report_member(const struct member_status *member)
{
	struct member_report report = { .node = node_id(member->node),
					.role = MEMBER_ROLE_OTHER,
					.state = parse_node_state(member->state),
					.is_full = is_full(member->space) };

	if (member->is_data_member)
		report.role = MEMBER_ROLE_DATA;
	else if (member->is_witness)
		report.role = MEMBER_ROLE_WITNESS;
	return report;
}

/* With Raft, writes wait only for the log of a leader. Only a leader reports "lag". */
static bool is_log_stalled(const struct node_status *status)
{
	bool is_follower = status->has_leaders && !status->has_lag;

	return status->log.waits_ms != STATUS_UNKNOWN && !is_follower;
}

/* A holder cannot tell whether it is reachable, so only another node's report refutes a loss. */
static bool is_holder_heard(const struct status_set *statuses, const char *address)
{
	STATUS_SET_FOREACH (status, statuses) {
		for (size_t i = 0; i < status->address_count; i++) {
			const struct address_status *a = &status->address[i];
			bool is_remote =
				a->holder != STATUS_UNKNOWN && a->holder != status->node.id;

			if (is_remote && strcmp(a->address, address) == 0)
				return true;
		}
	}
	return false;
}

static bool lacks_service(const struct status_set *statuses, const struct node_status *status)
{
	for (size_t i = 0; i < status->address_count; i++)
		if (status->address[i].is_missing &&
		    !is_holder_heard(statuses, status->address[i].address))
			return true;
	return node_status_has_warning(status, PROBLEM_HOSTED_NO_OWNER);
}

static struct node_report report_node(const struct status_set *statuses,
				      const struct node_status *status)
{
	const char *id = status->cluster.id,
		   *best_id = node_status_or_empty(statuses->best)->cluster.id;
	struct node_report report = {
		.node = status->node.exists ? node_id(status->node.id) : NODES_MAX,
		.state = status->unreachable_reason ? NODE_SILENT : parse_node_state(status->state),
		.cluster = parse_cluster_state(status->cluster.state),
		.is_of_other_cluster = id[0] && best_id[0] && strcmp(id, best_id) != 0,
		.has_quorum = status->cluster.has_quorum,
		.is_full = is_full(status->store.space),
		.is_log_stalled = is_log_stalled(status),
		.has_warnings = json_array_size(status->warnings) != 0,
		.replicas_differ = node_status_has_warning(status, PROBLEM_REPLICAS_DIFFER),
		.keys_differ = node_status_has_warning(status, PROBLEM_KEYS_DIFFER),
		.lacks_service = lacks_service(statuses, status),
		.shard_count = (uint8_t)status->leader_count,
		.member_count = (uint8_t)status->member_count,
	};

	for (uint8_t shard = 0; shard < report.shard_count; shard++)
		if (status->leader[shard] != STATUS_UNKNOWN)
			report.led_shards |= 1ull << shard;
	for (uint8_t i = 0; i < report.member_count; i++)
		report.member[i] = report_member(&status->member[i]);
	return report;
}

const char *node_report_cluster_status(const struct status_set *statuses)
{
	struct node_report *reports = calloc(statuses->count + 1, sizeof(*reports));
	const struct node_report *best = NULL, *shown = NULL;

	must(reports != NULL);
	for (size_t i = 0; i < statuses->count; i++) {
		reports[i] = report_node(statuses, statuses->node[i]);
		if (statuses->node[i] == statuses->best)
			best = &reports[i];
	}
	enum cluster_state state = cluster_state_decide(reports, statuses->count, best, &shown);
	const char *word = state == CLUSTER_NOT_IN_SERVICE ? statuses->node[shown - reports]->state
							   : cluster_state_name(state);

	free(reports);
	return word && word[0] ? word : CTL_CLUSTER_UNKNOWN;
}
