/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/add_node.h"

#include <string.h>

#include "mgmt/cli/ask.h"
#include "mgmt/cli/change.h"
#include "mgmt/cli/members.h"
#include "replication/core/types.h"

static bool is_in(const struct change_goal *goal, const struct node_status *answer)
{
	const struct member_status *member = members_at(answer, goal->node);

	if (goal->other < NODES_MAX && members_at(answer, goal->other))
		return false;
	return member && members_node_settled(answer, goal->node) &&
	       (members_state_is(member, CTL_STATE_SERVING) ||
		members_state_is(member, CTL_NODE_VOTING) ||
		(members_state_is(member, CTL_NODE_LEARNER) && member->has_joined));
}

/* check_free: as far as is known here; a lost disk's number and address stay its node's. */
static int check_free(const struct node_status *answer, uint64_t node, const char *address)
{
	char cure[120];

	MEMBER_STATUS_FOREACH (member, answer) {
		bool same = strcmp(member->address, address) == 0;

		if (member->node != node && !same)
			continue;
		snprintf(cure, sizeof(cure),
			 "choose another one. If that node is permanently lost, first run: "
			 "cairnctl node remove %u",
			 (unsigned)member->node);
		return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0315", cure,
				   "the %s is already used by node %u (%s)",
				   same ? "address" : "ID", (unsigned)member->node, member->name);
	}
	return CTL_EXIT_OK;
}

int add_node(const struct ctl_call *call, const struct new_node *add)
{
	char arguments[ASK_PATH_BYTES], hint[480], replaces[24] = "";
	const struct node_status *answer;
	int rc = ask_cluster(call, &answer);

	if (rc)
		return rc;
	uint64_t node = add->node < NODES_MAX ? add->node : members_free(answer);
	if (members_find(answer, add->name))
		rc = output_fail(CTL_EXIT_CONFLICT, "CAIRN-0315",
				 "choose another name (see cairnctl node list). If that node is "
				 "permanently lost, first run: cairnctl node remove NODE",
				 "the cluster already has a node named '%s'", add->name);
	else if (node == NODES_MAX)
		rc = output_fail(CTL_EXIT_CONFLICT, "CAIRN-0607", "cairnctl node remove NODE",
				 "the cluster already has the maximum of %u nodes", NODES_MAX);
	else
		rc = check_free(answer, node, add->address);
	if (add->replaces >= 0)
		snprintf(replaces, sizeof(replaces), "&replaces=%d", add->replaces);
	snprintf(arguments, sizeof(arguments), "verb=add&node=%u&name=%s&address=%s&want=%s%s%s",
		 (unsigned)node, add->name, add->address, add->witness ? "witness" : "data",
		 add->learner ? "&learner=1" : "", replaces);
	snprintf(hint, sizeof(hint),
		 "node %u has not responded yet. If its machine is not set up, copy another node's "
		 "configuration and key file there, and set:\n"
		 "  [node] id = %u, name = \"%s\"%s; [net] device, address = \"%s/..\"\n"
		 "then run there: cairnctl cluster init --join --engine %s "
		 "--config " CTL_CONFIG_PACKAGED "; systemctl start cairn",
		 (unsigned)node, (unsigned)node, add->name, add->witness ? ", witness = true" : "",
		 add->address, node_status_text_or(answer->cluster.engine, "E"));
	if (!rc)
		rc = ask_command(call, answer, arguments);
	node_status_unref(answer);
	struct change_goal goal = { .node = node,
				    .reached = is_in,
				    .wanted = members_is_wanted,
				    .other = add->replaces >= 0 ? (uint64_t)add->replaces
								: NODES_MAX,
				    .needs_data = true,
				    .hint = hint };
	return rc ? rc : change_await(call, &goal);
}
