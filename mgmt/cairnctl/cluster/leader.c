/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/cluster/leader.h"

#include <string.h>

#include "mgmt/cli/ask.h"
#include "mgmt/cli/change.h"
#include "mgmt/cli/members.h"
#include "mgmt/os/clock.h"
#include "replication/core/types.h"

static bool leads(const struct change_goal *goal, const struct node_status *answer)
{
	uint64_t node = answer->cluster.leader;

	if (node == STATUS_UNKNOWN)
		return false;
	return goal->node < NODES_MAX ? node == goal->node : node != goal->other;
}

int leader_show(const struct ctl_call *call)
{
	static const char *const columns[] = { "GROUP", "LEADER", "ID", NULL };
	const struct node_status *answer;
	json_t *rows, *row;
	const struct member_status *member;
	char group[32];
	size_t i;
	int rc = ask_cluster(call, &answer);

	if (rc)
		return rc;
	if (call->format == CTL_JSON) {
		rc = output_json("cairn.leaders/1",
				 json_pack("{s:O, s:O, s:O*}", "view",
					   json_object_get(answer->cluster.json, "leader"), "term",
					   json_object_get(answer->cluster.json, "term"), "shards",
					   json_object_get(answer->json, "leaders")));
		node_status_unref(answer);
		return rc;
	}
	rows = json_array();
	for (i = 0; i <= answer->leader_count; i++) {
		uint64_t leader = i == 0 ? answer->cluster.leader : answer->leader[i - 1];

		snprintf(group, sizeof(group), i == 0 ? "view" : "shard %zu", i - 1);
		member = members_at(answer, leader);
		row = json_pack("{s:s, s:s}", "GROUP", group, "LEADER",
				member ? member->name : "none");
		if (member)
			json_object_set_new(row, "ID", json_integer((json_int_t)leader));
		json_array_append_new(rows, row);
	}
	output_rows(call->format, call->no_header, columns, rows);
	json_decref(rows);
	node_status_unref(answer);
	return output_flush();
}

int leader_transfer(const struct ctl_call *call)
{
	const char *text = call->argument_count ? call->argument[0] : args_option(call, "to");
	uint64_t started = clock_now_ms();
	char arguments[64], number[8] = "any";
	const struct member_status *member = NULL;
	const struct node_status *answer;
	int rc = change_options(call);

	if (!rc)
		rc = ask_cluster(call, &answer);
	if (rc)
		return rc;
	struct change_goal goal = { .node = NODES_MAX,
				    .reached = leads,
				    .repeat = arguments, /* a node that has just started declines */
				    .other = min_u64(answer->cluster.leader, NODES_MAX) };
	member = text ? members_find(answer, text) : NULL;
	if (text && !member)
		rc = members_fail(answer, text);
	if (member) {
		goal.node = member->node;
		snprintf(number, sizeof(number), "%u", (unsigned)goal.node);
	}
	snprintf(arguments, sizeof(arguments), "verb=transfer&node=%s", number);
	if (!rc)
		rc = ask_command(call, answer, arguments);
	node_status_unref(answer);
	if (!rc)
		rc = change_await(call, &goal);
	return rc ? rc : change_report(call, "transferred", started);
}
