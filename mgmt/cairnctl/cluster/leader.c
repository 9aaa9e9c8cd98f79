/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/cluster/leader.h"

#include <string.h>

#include "mgmt/cli/ask.h"
#include "mgmt/cli/change.h"
#include "mgmt/cli/members.h"
#include "mgmt/os/clock.h"
#include "replication/core/types.h"

static bool leads(const struct change_goal *goal, const json_t *answer)
{
	const json_t *leader =
		json_object_get(json_object_get(answer, CTL_FIELD_CLUSTER), "leader");

	if (!json_is_integer(leader))
		return false;
	uint64_t node = (uint64_t)json_integer_value(leader);
	return goal->node < NODES_MAX ? node == goal->node : node != goal->other;
}

int leader_show(const struct ctl_call *call)
{
	static const char *const columns[] = { "GROUP", "LEADER", "ID", NULL };
	json_t *answer, *rows, *leaders, *id, *row;
	const json_t *member;
	char group[32];
	size_t i;
	int rc = ask_cluster(call, &answer);

	if (rc)
		return rc;
	id = json_object_get(json_object_get(answer, CTL_FIELD_CLUSTER), "leader");
	leaders = json_object_get(answer, "leaders");
	if (call->format == CTL_JSON) {
		rc = output_json(
			"cairn.leaders/1",
			json_pack(
				"{s:O, s:O, s:O*}", "view", id, "term",
				json_object_get(json_object_get(answer, CTL_FIELD_CLUSTER), "term"),
				"shards", leaders));
		json_decref(answer);
		return rc;
	}
	rows = json_array();
	for (i = 0; i <= json_array_size(leaders); i++) {
		const json_t *leader = i == 0 ? id : json_array_get(leaders, i - 1);

		snprintf(group, sizeof(group), i == 0 ? "view" : "shard %zu", i - 1);
		member = json_is_integer(leader)
				 ? members_at(answer, (uint64_t)json_integer_value(leader))
				 : NULL;
		row = json_pack("{s:s, s:s}", "GROUP", group, "LEADER",
				ask_text(member, "name", "none"));
		if (member)
			json_object_set(row, "ID", (json_t *)leader);
		json_array_append_new(rows, row);
	}
	output_rows(call->format, call->no_header, columns, rows);
	json_decref(rows);
	json_decref(answer);
	return output_flush();
}

int leader_transfer(const struct ctl_call *call)
{
	const char *text = call->argument_count ? call->argument[0] : args_option(call, "to");
	uint64_t started = clock_now_ms();
	char arguments[64], number[8] = "any";
	const json_t *member = NULL, *leader;
	json_t *answer;
	int rc = change_options(call);

	if (!rc)
		rc = ask_cluster(call, &answer);
	if (rc)
		return rc;
	leader = json_object_get(json_object_get(answer, CTL_FIELD_CLUSTER), "leader");
	struct change_goal goal = { .node = NODES_MAX,
				    .reached = leads,
				    .other = json_is_integer(leader)
						     ? (uint64_t)json_integer_value(leader)
						     : NODES_MAX };
	member = text ? members_find(answer, text) : NULL;
	if (text && !member)
		rc = members_fail(answer, text);
	if (member) {
		goal.node = members_number(member);
		snprintf(number, sizeof(number), "%u", (unsigned)goal.node);
	}
	snprintf(arguments, sizeof(arguments), "verb=transfer&node=%s", number);
	if (!rc)
		rc = ask_command(call, answer, arguments);
	json_decref(answer);
	if (!rc)
		rc = change_await(call, &goal);
	return rc ? rc : change_report(call, "transferred", started);
}
