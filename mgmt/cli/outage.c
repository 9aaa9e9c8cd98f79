/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/outage.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cli/ask.h"
#include "mgmt/cli/backup_promise.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "replication/core/types.h"

/* Bitmaps of the nodes that are running. */
struct running {
	uint32_t voters, members, drained;
};

static struct running find_running(const struct status_set *answers)
{
	struct running r = { 0 };

	MEMBER_STATUS_FOREACH (member, answers->best) {
		uint64_t node = member->node % NODES_MAX;
		/* A node that has just stopped still counts as heard. */
		bool has_stopped = member->has_exited || members_state_is_down(member->state) ||
				   members_is_down(members_own_status(answers, node));

		if (!member->is_heard || has_stopped)
			continue;
		if (member->is_voter)
			r.voters |= 1u << node;
		if (member->is_data_member)
			r.members |= 1u << node;
		else if (members_state_is(member, CTL_NODE_DRAINED))
			r.drained |= r.voters & 1u << node;
	}
	return r;
}

static uint64_t count(uint32_t nodes)
{
	return (uint64_t)__builtin_popcount(nodes);
}

bool outage_follows(const struct status_set *answers, uint64_t node, enum outage_action action,
		    struct problem *p)
{
	const struct cluster_status *cluster = &node_status_or_empty(answers->best)->cluster;
	const char *name = members_name(answers->best, node);
	uint64_t voters = cluster->voters, copies = cluster->copies_min;
	struct running now = find_running(answers);
	uint32_t others = ~(1u << node % NODES_MAX);

	if (count(now.voters) <= voters / 2)
		return false;
	/* With the Raft engine, a drained node stores the writes in place of a stopped member. */
	if (action == OUTAGE_STOP && cluster->is_raft && count(now.members) >= copies)
		now.members |= now.drained;
	if (action == OUTAGE_REMOVE) {
		voters -= count(now.voters & ~others);
		copies = min_u64(copies, max_u64(cluster->members_wanted, 2) - 1);
	}
	if (action != OUTAGE_DRAIN && count(now.voters & others) <= voters / 2)
		problem_set(p, PROBLEM_OUTAGE,
			    "without %s, only %" PRIu64 " of %" PRIu64
			    " voters are running, so the "
			    "cluster loses its quorum and serves no requests",
			    name, count(now.voters & others), voters);
	else if (count(now.members) >= copies && count(now.members & others) < copies)
		problem_set(p, PROBLEM_OUTAGE,
			    "without %s, the cluster has %" PRIu64 " of the %" PRIu64
			    " members that copies_min requires, and accepts no writes",
			    name, count(now.members & others), copies);
	else
		return false;
	return true;
}

/* With --force, the command asks for the cluster's name instead. */
static bool is_confirmed(const struct ctl_call *call)
{
	char line[16];
	uint32_t unused;

	if (args_option(call, "yes") || args_option(call, "force") ||
	    !user_is_terminal(STDIN_FILENO) || !user_is_terminal(STDERR_FILENO))
		return true;
	fprintf(stderr, "continue? [y/N] ");
	user_open("-", &unused);
	return fgets(line, sizeof(line), stdin) && (line[0] == 'y' || line[0] == 'Y');
}

int outage_confirm(const struct ctl_call *call, const struct status_set *answers, uint64_t node,
		   enum outage_action action)
{
	struct problem p;
	char code[16];

	if (!outage_follows(answers, node, action, &p))
		return CTL_EXIT_OK;
	output_note("warning %s: %s", problem_code(p.id, code), p.text);
	if (!is_confirmed(call))
		return output_fail(CTL_EXIT_USAGE, ERROR_NOT_CONFIRMED, p.cure,
				   "not confirmed; nothing was changed");
	json_t *sockets = json_array();

	STATUS_SET_FOREACH (answer, answers)
		json_array_append_new(sockets, json_string(answer->socket));
	backup_promise_settle(sockets);
	json_decref(sockets);
	return CTL_EXIT_OK;
}
