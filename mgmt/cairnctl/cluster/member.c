/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/cluster/member.h"

#include <arpa/inet.h>
#include <string.h>

#include "mgmt/cairnctl/credentials/keys.h"
#include "mgmt/cairnctl/monitoring/status.h"
#include "mgmt/cli/add_node.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/change.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/outage.h"
#include "mgmt/common/config.h"
#include "mgmt/os/clock.h"
#include "replication/core/types.h"

static bool is_member(const struct change_goal *goal, const struct node_status *answer)
{
	return members_state_is(members_at(answer, goal->node), CTL_STATE_SERVING) &&
	       members_node_settled(answer, goal->node);
}

/* A witness never serves, and is never drained. */
static bool is_undrained(const struct change_goal *goal, const struct node_status *answer)
{
	return is_member(goal, answer) ||
	       member_status_or_empty(members_at(answer, goal->node))->is_witness;
}

/*
 * A member that is left out starts anew, and votes again only then: a second drain before that
 * could cost the majority.
 */
static bool is_drained(const struct change_goal *goal, const struct node_status *answer)
{
	const struct member_status *member = members_at(answer, goal->node);

	return member && member->is_out &&
	       (!goal->alive || (members_state_is(member, CTL_NODE_DRAINED) &&
				 member->incarnation > goal->incarnation));
}

static bool is_heard(const struct change_goal *goal, const struct node_status *answer)
{
	return member_status_or_empty(members_at(answer, goal->node))->is_heard;
}

static bool is_gone(const struct change_goal *goal, const struct node_status *answer)
{
	return !members_at(answer, goal->node) && members_node_settled(answer, goal->node);
}

static bool is_to_go_out(const struct member_status *member)
{
	return member && !members_state_is(member, CTL_NODE_LEAVING) && member->is_drained;
}

/* A node that is no longer listed counts too. */
static bool is_to_be_removed(const struct member_status *member)
{
	return !member || member->is_leaving;
}

/* ---- commands -------------------------------------------------------------------------------- */

struct change {
	const char *verb;
	bool (*reached)(const struct change_goal *goal, const struct node_status *answer);
	bool (*wanted)(const struct member_status *member);
	const char *danger; /* to confirm, with the name and address; NULL: harmless */
	const char *done;
};

/* refuse_change: what cannot be, said more clearly than the cluster's answer would. */
static int refuse_change(const struct change *change, const struct member_status *member)
{
	if (strcmp(change->verb, "drain") != 0 || !member->is_witness)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_USAGE, "CAIRN-0320",
			   "for maintenance, stop the witness while all data nodes are healthy. To "
			   "remove it permanently, run: cairnctl node remove NODE",
			   "'%s' is a witness: it holds no data and cannot be drained",
			   member->name);
}

/* Without --force, the view service refuses a change that would cause an outage. */
static int warn_of_outage(const struct ctl_call *call, const struct change *change,
			  const struct node_status *answer, const struct member_status *member)
{
	bool drains = strcmp(change->verb, "drain") == 0;
	const struct status_set *answers = status_set_of(answer);
	int rc = CTL_EXIT_OK;

	if (drains || strcmp(change->verb, "remove") == 0)
		rc = outage_confirm(call, answers, member->node,
				    drains ? OUTAGE_DRAIN : OUTAGE_REMOVE);
	status_set_free(answers);
	return rc;
}

/* A command about one node that exists. */
static int change_node(const struct ctl_call *call, const struct change *change)
{
	bool force = args_option(call, "force") != NULL;
	uint64_t started = clock_now_ms();
	char arguments[ASK_PATH_BYTES], what[160];
	const struct member_status *member;
	const struct node_status *answer;
	int rc = change_options(call);

	if (!rc)
		rc = ask_cluster(call, &answer);
	if (rc)
		return rc;
	member = members_find(answer, call->argument[0]);
	if (!member)
		rc = members_fail(answer, call->argument[0]);
	else
		rc = refuse_change(change, member);
	snprintf(what, sizeof(what), change->danger ? change->danger : "--force: '%s' at %s",
		 member ? member->name : "?", member ? member->address : "?");
	if (!rc && force)
		rc = warn_of_outage(call, change, answer, member);
	if (!rc && (change->danger || force))
		rc = change_confirm(call, answer, what);
	struct change_goal goal = { .node = member ? member->node : 0,
				    .reached = change->reached,
				    .wanted = change->wanted,
				    .other = NODES_MAX,
				    .alive = members_state_is(member, CTL_STATE_SERVING),
				    .incarnation = member ? member->incarnation : 0 };
	snprintf(arguments, sizeof(arguments), "verb=%s&node=%u%s", change->verb,
		 (unsigned)goal.node, force ? "&force=1" : "");
	if (!rc)
		rc = ask_command(call, answer, arguments);
	node_status_unref(answer);
	if (!rc)
		rc = change_await(call, &goal);
	return rc ? rc : change_report(call, change->done, started);
}

int member_promote(const struct ctl_call *call)
{
	return change_node(call, &(struct change) { "promote", is_member, members_is_wanted, NULL,
						    "promoted" });
}

int member_drain(const struct ctl_call *call)
{
	return change_node(call,
			   &(struct change) { "drain", is_drained, is_to_go_out, NULL, "drained" });
}

int member_undrain(const struct ctl_call *call)
{
	return change_node(call, &(struct change) { "undrain", is_undrained, members_is_wanted,
						    NULL, "a member again" });
}

int member_remove(const struct ctl_call *call)
{
	static const struct change removal = { "remove", is_gone, is_to_be_removed,
					       "node '%s' at %s will be removed permanently",
					       "removed" };
	int rc = change_node(call, &removal);

	return rc ? rc : keys_offer_rotation(call);
}

/* check_address: text is one that a node can have. name: of where it was given. */
static int check_address(const char *name, const char *text)
{
	struct in_addr ip;

	if (inet_pton(AF_INET, text, &ip) != 1)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0608", "use an address such as 10.77.0.4",
				   "%s '%s' is not an IPv4 address", name, text);
	if (!config_ip_is_host(ntohl(ip.s_addr)))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0608", "use the node's [net] address",
				   "%s '%s' is not a host address", name, text);
	return CTL_EXIT_OK;
}

static int read_add(const struct ctl_call *call, const char *name, struct new_node *add)
{
	int rc = change_options(call);

	if (rc)
		return rc;
	*add = (struct new_node) { .name = name, .node = NODES_MAX, .replaces = -1 };
	rc = args_number(call, "id", (struct ctl_range) { 0, NODES_MAX - 1 }, &add->node);
	add->address = args_option(call, "address");
	add->witness = args_option(call, "witness") != NULL;
	add->learner = args_option(call, "learner") != NULL;
	if (rc)
		return rc;
	if (!add->address)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0608", "add --address ADDRESS",
				   "no address was specified for node '%s'", name);
	rc = check_address("--address", add->address);
	if (rc)
		return rc;
	if (!*name || !config_name_ok(name))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0608",
				   "use 1 to 15 letters, digits, '-', '_' or '.', including at "
				   "least one non-digit",
				   "'%s' is not a valid node name", name);
	return CTL_EXIT_OK;
}

static int replace(const struct ctl_call *call, const char *old, const char *name)
{
	uint64_t started = clock_now_ms();
	struct new_node add;
	const struct member_status *member;
	char what[160];
	const struct node_status *answer;
	int rc = read_add(call, name, &add);

	if (!rc && (add.learner || add.witness))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0608", "omit --learner and --witness",
				   "with --replaces, the new node takes the role of '%s'", old);
	if (!rc)
		rc = ask_cluster(call, &answer);
	if (rc)
		return rc;
	member = members_find(answer, old);
	if (!member)
		rc = members_fail(answer, old);
	snprintf(what, sizeof(what),
		 "node '%s' at %s will be removed permanently once '%s' is a member",
		 member ? member->name : "?", member ? member->address : "?", name);
	if (!rc)
		rc = change_confirm(call, answer, what);
	add.replaces = member ? (int)member->node : -1;
	add.witness |= member && member->is_witness;
	node_status_unref(answer);
	if (!rc)
		rc = add_node(call, &add);
	if (!rc)
		rc = change_report(call, "replaced", started);
	return rc ? rc : keys_offer_rotation(call);
}

int member_add(const struct ctl_call *call)
{
	uint64_t started = clock_now_ms();
	struct new_node add;

	if (args_option(call, "replaces"))
		return replace(call, args_option(call, "replaces"), call->argument[0]);
	int rc = read_add(call, call->argument[0], &add);

	if (!rc)
		rc = add_node(call, &add);
	return rc ? rc : change_report(call, "added", started);
}

/* refuse_address: it is heard, so that is where it is. */
static int refuse_address(const struct member_status *member, const char *address)
{
	const char *now = member->address;

	if (!member->is_heard || strcmp(now, address) == 0)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0315",
			   "to move the node, run cairnctl node address, or change its [net] "
			   "address and restart it",
			   "node %u (%s) is responding at %s, not at %s", (unsigned)member->node,
			   member->name, now, address);
}

int member_address(const struct ctl_call *call)
{
	const char *address = call->argument[1];
	uint64_t started = clock_now_ms();
	char arguments[ASK_PATH_BYTES];
	const struct member_status *member;
	const struct node_status *answer;
	int rc = check_address("ADDRESS", address);

	if (!rc)
		rc = change_options(call);
	if (!rc)
		rc = ask_cluster(call, &answer);
	if (rc)
		return rc;
	member = members_find(answer, call->argument[0]);
	rc = member ? refuse_address(member, address) : members_fail(answer, call->argument[0]);
	struct change_goal goal = { .node = member ? member->node : 0,
				    .reached = is_heard,
				    .other = NODES_MAX };
	snprintf(arguments, sizeof(arguments), "verb=address&node=%u&address=%s",
		 (unsigned)goal.node, address);
	if (!rc)
		rc = ask_command(call, answer, arguments);
	node_status_unref(answer);
	if (!rc)
		rc = change_await(call, &goal);
	return rc ? rc : change_report(call, "found there", started);
}

int member_list(const struct ctl_call *call)
{
	static const char *const columns[] = { "NODE",	"ID",	       "ROLE",	  "STATE", "HEARD",
					       "EPOCH", "INCARNATION", "ADDRESS", NULL };
	const struct node_status *answer;
	const struct status_set *one;
	int rc = ask_cluster(call, &answer);

	if (rc)
		return rc;
	if (call->format == CTL_JSON) {
		rc = output_json("cairn.members/1",
				 json_pack("{s:O}", CTL_FIELD_MEMBERS,
					   json_object_get(answer->json, CTL_FIELD_MEMBERS)));
	} else {
		one = status_set_of(answer);
		rc = output_table(call, columns, status_rows(one));
		status_set_free(one);
	}
	node_status_unref(answer);
	return rc;
}
