/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/members.h"

#include <stdlib.h>
#include <string.h>

#include "mgmt/cli/ask.h"
#include "replication/core/types.h"

const json_t *members_find(const json_t *answer, const char *text)
{
	const json_t *member, *members = json_object_get(answer, CTL_FIELD_MEMBERS);
	uint64_t number = NODES_MAX;
	size_t i;

	args_u64(text, &number);
	json_array_foreach((json_t *)members, i, member)
	{
		if (strcmp(ask_text(member, "name", ""), text) == 0 ||
		    (uint64_t)json_integer_value(json_object_get(member, "node")) == number)
			return member;
	}
	return NULL;
}

uint64_t members_number(const json_t *member)
{
	return (uint64_t)json_integer_value(json_object_get(member, "node"));
}

int members_fail(const json_t *answer, const char *text)
{
	char names[200] = "";
	const json_t *member;
	size_t i, n = 0;

	json_array_foreach(json_object_get(answer, CTL_FIELD_MEMBERS), i, member)
	{
		if (n < sizeof(names))
			n += (size_t)snprintf(names + n, sizeof(names) - n, "%s%s (%u)",
					      i ? ", " : "", ask_text(member, "name", "?"),
					      (unsigned)members_number(member));
	}
	return output_fail(CTL_EXIT_NOT_FOUND, "CAIRN-0604", "cairnctl node list",
			   "the cluster has no node '%s'; its nodes are %s", text, names);
}

const json_t *members_at(const json_t *answer, uint64_t node)
{
	const json_t *member;
	size_t i;

	json_array_foreach(json_object_get(answer, CTL_FIELD_MEMBERS), i, member)
	{
		if (members_number(member) == node)
			return member;
	}
	return NULL;
}

const json_t *members_own_status(const json_t *answers, uint64_t node)
{
	const char *cluster =
		ask_text(json_object_get(ask_best(answers), CTL_FIELD_CLUSTER), "id", NULL);

	for (size_t i = 0; i < json_array_size(answers); i++) {
		const json_t *answer = json_array_get(answers, i);
		const json_t *own = json_object_get(answer, CTL_FIELD_NODE);
		const char *id = ask_text(json_object_get(answer, CTL_FIELD_CLUSTER), "id", "");

		if (own && ask_number(own, "id") == node &&
		    (!cluster || strcmp(id, cluster) == 0) &&
		    !members_state_is(answer, CTL_NODE_REMOVED))
			return answer;
	}
	return NULL;
}

bool members_is_down(const json_t *own)
{
	static const char *const states[] = {
		CTL_STATE_STARTING, CTL_STATE_RECOVERING, CTL_STATE_STALLED,	 CTL_STATE_STOPPING,
		CTL_STATE_STOPPED,  CTL_STATE_FAILED,	  CTL_STATE_DISK_FAILED, CTL_NODE_REMOVED,
		CTL_NODE_OTHER,	    CTL_NODE_ENGINE,	  CTL_NODE_TWIN,	 CTL_NODE_APART,
		CTL_NODE_EVIDENCE,  CTL_NODE_MOVED,
	};

	for (size_t i = 0; i < ARRAY_LEN(states); i++)
		if (members_state_is(own, states[i]))
			return true;
	return false;
}

const char *members_name(const json_t *answer, uint64_t node)
{
	return ask_text(members_at(answer, node), "name", "?");
}

bool members_state_is(const json_t *member, const char *state)
{
	return strcmp(ask_text(member, CTL_FIELD_STATE, ""), state) == 0;
}

static bool is_pending(const json_t *member)
{
	return json_is_true(json_object_get(member, "pending"));
}

const char *members_display_role(const json_t *member)
{
	const char *role = ask_text(member, "role", "?");

	return is_pending(member) && strcmp(role, "out") == 0 ? "new" : role;
}

const char *members_display_state(const json_t *member)
{
	return is_pending(member) ? "PENDING" : ask_text(member, CTL_FIELD_STATE, "?");
}

uint64_t members_incarnation(const json_t *member)
{
	return strtoull(ask_text(member, "incarnation", "0"), NULL, 10);
}

bool members_settled(const json_t *answer)
{
	return !json_is_true(
		json_object_get(json_object_get(answer, CTL_FIELD_CLUSTER), "changing"));
}

bool members_node_settled(const json_t *answer, uint64_t node)
{
	bool removed = !members_at(answer, node);

	/* Any settled node shows that the view service has committed its voters. */
	for (uint64_t n = 0; n < NODES_MAX; n++)
		if ((n == node || removed) &&
		    json_is_false(json_object_get(members_at(answer, n), "changing")))
			return true;
	return false;
}

bool members_is_wanted(const json_t *member)
{
	return member && !members_state_is(member, CTL_NODE_LEAVING) &&
	       !json_is_true(json_object_get(member, "drained"));
}

uint64_t members_free(const json_t *answer)
{
	uint64_t node = 0;

	while (node < NODES_MAX && members_at(answer, node))
		node++;
	return node;
}

bool members_have_quorum(const json_t *answer)
{
	return json_is_true(json_object_get(json_object_get(answer, CTL_FIELD_CLUSTER), "quorum"));
}

bool members_has_warning(const json_t *answer, enum problem_id id)
{
	const json_t *warning;
	char code[16];
	size_t i;

	json_array_foreach(json_object_get(answer, CTL_FIELD_WARNINGS), i, warning)
	{
		if (strcmp(ask_text(warning, CTL_FIELD_ID, ""), problem_code(id, code)) == 0)
			return true;
	}
	return false;
}
