/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/telemetry/node_report.h"

#include <stdlib.h>
#include <string.h>

#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/problem.h"
#include "mgmt/telemetry/cluster_state.h"

static json_t *get_nested(const json_t *object, const char *group, const char *field)
{
	return json_object_get(json_object_get(object, group), field);
}

static bool is_text(const json_t *value, const char *text)
{
	return json_is_string(value) && strcmp(json_string_value(value), text) == 0;
}

static uint8_t parse_node_id(const json_t *value)
{
	json_int_t id = json_is_integer(value) ? json_integer_value(value) : -1;

	return id >= 0 && id < NODES_MAX ? (uint8_t)id : NODES_MAX;
}

static enum node_state parse_node_state(const json_t *object)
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
	const json_t *name = json_object_get(object, CTL_FIELD_STATE);

	if (!json_is_string(name) || json_object_get(object, "reason"))
		return NODE_SILENT;
	for (size_t i = 0; i < ARRAY_LEN(states); i++)
		if (is_text(name, states[i].name))
			return states[i].state;
	return NODE_IDLE;
}

static enum cluster_state parse_cluster_state(const json_t *name)
{
	static const enum cluster_state reported[] = { CLUSTER_NO_QUORUM, CLUSTER_RECOVERING,
						       CLUSTER_READ_ONLY, CLUSTER_DEGRADED,
						       CLUSTER_HEALTHY };

	for (size_t i = 0; i < ARRAY_LEN(reported); i++)
		if (is_text(name, cluster_state_name(reported[i])))
			return reported[i];
	return CLUSTER_UNKNOWN;
}

static bool parse_is_full(const json_t *object)
{
	const json_t *space = json_object_get(object, "space");

	return json_is_string(space) && !is_text(space, "OK");
}

static struct member_report parse_member(const json_t *member)
{
	const json_t *role = json_object_get(member, "role");
	struct member_report report = { .node = parse_node_id(json_object_get(member, "node")),
					.role = MEMBER_ROLE_OTHER,
					.state = parse_node_state(member),
					.is_full = parse_is_full(member) };

	if (is_text(role, "member"))
		report.role = MEMBER_ROLE_DATA;
	else if (is_text(role, "witness"))
		report.role = MEMBER_ROLE_WITNESS;
	return report;
}

static bool has_warning(const json_t *response, enum problem_id id)
{
	const json_t *warnings = json_object_get(response, CTL_FIELD_WARNINGS);
	char code[16];

	problem_code(id, code);
	for (size_t i = 0; i < json_array_size(warnings); i++)
		if (is_text(json_object_get(json_array_get(warnings, i), CTL_FIELD_ID), code))
			return true;
	return false;
}

/* With Raft, writes wait only for the log of a leader. Only a leader reports "lag". */
static bool parse_is_log_stalled(const json_t *response)
{
	bool is_follower =
		json_object_get(response, "leaders") && !json_object_get(response, "lag");

	return json_is_integer(get_nested(response, CTL_FIELD_LOG, "waits_ms")) && !is_follower;
}

/* A holder cannot tell whether it is reachable, so only another node's report refutes a loss. */
static bool is_holder_heard(const json_t *responses, const json_t *address)
{
	for (size_t i = 0; i < json_array_size(responses); i++) {
		const json_t *response = json_array_get(responses, i);
		const json_t *self = get_nested(response, CTL_FIELD_NODE, "id");
		const json_t *entries = json_object_get(response, "addresses");

		for (size_t k = 0; k < json_array_size(entries); k++) {
			const json_t *entry = json_array_get(entries, k);
			const json_t *holder = json_object_get(entry, "holder");
			bool is_remote = json_is_integer(holder) && !json_equal(holder, self);

			if (is_remote && json_equal(json_object_get(entry, "address"), address))
				return true;
		}
	}
	return false;
}

static bool parse_lacks_service(const json_t *responses, const json_t *response)
{
	const json_t *entries = json_object_get(response, "addresses");

	for (size_t i = 0; i < json_array_size(entries); i++) {
		const json_t *entry = json_array_get(entries, i);

		if (json_is_true(json_object_get(entry, "missing")) &&
		    !is_holder_heard(responses, json_object_get(entry, "address")))
			return true;
	}
	return has_warning(response, PROBLEM_HOSTED_NO_OWNER);
}

static struct node_report parse_report(const json_t *responses, const json_t *response,
				       const json_t *best)
{
	const json_t *cluster = json_object_get(response, CTL_FIELD_CLUSTER);
	const json_t *id = json_object_get(cluster, "id");
	const json_t *best_id = get_nested(best, CTL_FIELD_CLUSTER, "id");
	const json_t *leaders = json_object_get(response, "leaders");
	const json_t *members = json_object_get(response, CTL_FIELD_MEMBERS);
	struct node_report report = {
		.node = parse_node_id(get_nested(response, CTL_FIELD_NODE, "id")),
		.state = parse_node_state(response),
		.cluster = parse_cluster_state(json_object_get(cluster, CTL_FIELD_STATE)),
		.is_of_other_cluster = id && best_id && !json_equal(id, best_id),
		.has_quorum = json_is_true(json_object_get(cluster, "quorum")),
		.is_full = parse_is_full(json_object_get(response, CTL_FIELD_STORE)),
		.is_log_stalled = parse_is_log_stalled(response),
		.has_warnings = json_array_size(json_object_get(response, CTL_FIELD_WARNINGS)) != 0,
		.replicas_differ = has_warning(response, PROBLEM_REPLICAS_DIFFER),
		.keys_differ = has_warning(response, PROBLEM_KEYS_DIFFER),
		.lacks_service = parse_lacks_service(responses, response),
		.shard_count = (uint8_t)min_u64(json_array_size(leaders), SHARDS_MAX),
		.member_count = (uint8_t)min_u64(json_array_size(members), NODES_MAX),
	};

	for (uint8_t shard = 0; shard < report.shard_count; shard++)
		if (json_is_integer(json_array_get(leaders, shard)))
			report.led_shards |= 1ull << shard;
	for (uint8_t i = 0; i < report.member_count; i++)
		report.member[i] = parse_member(json_array_get(members, i));
	return report;
}

const char *node_report_cluster_status(const json_t *responses, const json_t *best)
{
	size_t count = json_array_size(responses);
	struct node_report *reports = calloc(count + 1, sizeof(*reports));
	const struct node_report *best_report = NULL, *shown = NULL;
	const char *word = NULL;

	must(reports != NULL);
	for (size_t i = 0; i < count; i++) {
		reports[i] = parse_report(responses, json_array_get(responses, i), best);
		if (json_array_get(responses, i) == best)
			best_report = &reports[i];
	}
	enum cluster_state state = cluster_state_decide(reports, count, best_report, &shown);

	if (state == CLUSTER_NOT_IN_SERVICE) {
		const json_t *response = json_array_get(responses, (size_t)(shown - reports));

		word = json_string_value(json_object_get(response, CTL_FIELD_STATE));
	} else {
		word = cluster_state_name(state);
	}
	free(reports);
	return word ? word : CTL_CLUSTER_UNKNOWN;
}
