/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/members.h"

#include <string.h>

#include "mgmt/cli/ask.h"
#include "replication/core/types.h"

const struct member_status *members_find(const struct node_status *answer, const char *text)
{
	uint64_t number = NODES_MAX;

	args_u64(text, &number);
	MEMBER_STATUS_FOREACH (member, answer)
		if (strcmp(member->name, text) == 0 || member->node == number)
			return member;
	return NULL;
}

int members_fail(const struct node_status *answer, const char *text)
{
	char names[200] = "";
	size_t n = 0;

	MEMBER_STATUS_FOREACH (member, answer) {
		if (n < sizeof(names))
			n += (size_t)snprintf(names + n, sizeof(names) - n, "%s%s (%u)",
					      n ? ", " : "", member->name, (unsigned)member->node);
	}
	return output_fail(CTL_EXIT_NOT_FOUND, "CAIRN-0604", "cairnctl node list",
			   "the cluster has no node '%s'; its nodes are %s", text, names);
}

const struct member_status *members_at(const struct node_status *answer, uint64_t node)
{
	MEMBER_STATUS_FOREACH (member, answer)
		if (member->node == node)
			return member;
	return NULL;
}

const struct node_status *members_own_status(const struct status_set *answers, uint64_t node)
{
	const char *cluster = node_status_or_empty(answers->best)->cluster.id;

	STATUS_SET_FOREACH (answer, answers)
		if (answer->node.exists && answer->node.id == node &&
		    (!cluster[0] || strcmp(answer->cluster.id, cluster) == 0) &&
		    !node_status_is(answer, CTL_NODE_REMOVED))
			return answer;
	return NULL;
}

bool members_is_down(const struct node_status *own)
{
	return own && members_state_is_down(own->state);
}

bool members_state_is_down(const char *state)
{
	static const char *const states[] = {
		CTL_STATE_STARTING, CTL_STATE_RECOVERING, CTL_STATE_STALLED,	 CTL_STATE_STOPPING,
		CTL_STATE_STOPPED,  CTL_STATE_FAILED,	  CTL_STATE_DISK_FAILED, CTL_NODE_REMOVED,
		CTL_NODE_OTHER,	    CTL_NODE_ENGINE,	  CTL_NODE_TWIN,	 CTL_NODE_APART,
		CTL_NODE_EVIDENCE,  CTL_NODE_MOVED,
	};

	for (size_t i = 0; i < ARRAY_LEN(states); i++)
		if (strcmp(state, states[i]) == 0)
			return true;
	return false;
}

const char *members_name(const struct node_status *answer, uint64_t node)
{
	return node_status_text_or(member_status_or_empty(members_at(answer, node))->name, "?");
}

bool members_state_is(const struct member_status *member, const char *state)
{
	return member && strcmp(member->state, state) == 0;
}

const char *members_display_role(const struct member_status *member)
{
	member = member_status_or_empty(member);
	return member->is_pending && member->is_out ? "new"
						    : node_status_text_or(member->role, "?");
}

const char *members_display_state(const struct member_status *member)
{
	member = member_status_or_empty(member);
	return member->is_pending ? "PENDING" : node_status_text_or(member->state, "?");
}

bool members_settled(const struct node_status *answer)
{
	return !answer || !answer->cluster.is_changing;
}

bool members_node_settled(const struct node_status *answer, uint64_t node)
{
	bool removed = !members_at(answer, node);

	/* Any settled node shows that the view service has committed its voters. */
	MEMBER_STATUS_FOREACH (member, answer)
		if ((member->node == node || removed) && !member->is_changing)
			return true;
	return false;
}

bool members_is_wanted(const struct member_status *member)
{
	return member && !members_state_is(member, CTL_NODE_LEAVING) && !member->is_drained;
}

uint64_t members_free(const struct node_status *answer)
{
	uint64_t node = 0;

	while (node < NODES_MAX && members_at(answer, node))
		node++;
	return node;
}

bool members_have_quorum(const struct node_status *answer)
{
	return answer && answer->cluster.has_quorum;
}
