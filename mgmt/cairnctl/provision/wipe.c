/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/wipe.h"

#include <string.h>
#include <unistd.h>

#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cairnctl/provision/plan.h"
#include "mgmt/cairnctl/provision/provision.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/change.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/clock.h"

int wipe_hosts(struct fleet_host *hosts, size_t count, const char *cluster)
{
	const json_t *kept;
	size_t i;

	for (size_t h = 0; h < count; h++) {
		output_note("%s: stopping the node and deleting its data", hosts[h].name);
		hosts[h].request = pool_keep(json_pack("{s:s}", "cluster", cluster));
	}
	int rc = fleet_step(hosts, count, "destroy");

	for (size_t h = 0; h < count; h++) {
		json_array_foreach(json_object_get(hosts[h].response, "devices"), i, kept)
		{
			output_note(
				"warning: %s: the device %s still holds a log; erase it yourself",
				hosts[h].name, json_string_value(kept));
		}
	}
	return rc;
}

/* A new node may have reused the ID. A copy of the cluster may have its ID but other members. */
static bool is_member(const struct fleet_host *host, const struct node_status *status)
{
	const struct member_status *member = members_at(status, host->node);
	const struct node_status *own = context_query(host->name);
	bool is_dismissed = node_status_is(own, CTL_NODE_REMOVED) ||
			    node_status_is(own, CTL_NODE_LEAVING) ||
			    node_status_is(own, CTL_NODE_OTHER);

	if (members_have_quorum(own) && members_at(own, host->node) && !is_dismissed)
		return true;
	return member && (!member->is_heard || strcmp(member->address, plan_ip(host)) == 0);
}

/* Succeeds only if the cluster no longer needs the host's data. */
static int check_removed(struct fleet_host *host, const struct node_status *status)
{
	const char *cluster = ask_text(host->facts, "cluster", "");

	if (!members_have_quorum(status))
		return output_fail(CTL_EXIT_UNREACHABLE, ERROR_WIPE_REFUSED,
				   "check cairnctl status",
				   "no majority confirms that %s was removed; nothing was changed",
				   host->name);
	if (strcmp(cluster, status->cluster.id) != 0)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_WIPE_REFUSED,
				   "check the host and the context",
				   "%s has no node of cluster %s; nothing was changed", host->name,
				   status->cluster.id);
	plan_recall(host);
	if (is_member(host, status))
		return output_fail(
			CTL_EXIT_CONFLICT, ERROR_WIPE_REFUSED,
			"remove its node first, with cairnctl node remove",
			"%s has the ID of the member %s; nothing was changed", host->name,
			node_status_text_or(
				member_status_or_empty(members_at(status, host->node))->name,
				plan_node_name(host)));
	return CTL_EXIT_OK;
}

void wipe_offer(const struct ctl_call *call, const char *host, const char *member)
{
	struct fleet_host removed = { .name = host };
	char line[16];

	output_note(
		"%s still has the node's data and secrets; to stop and wipe it, run: cairnctl node "
		"wipe %s",
		host, host);
	bool is_unattended = args_option(call, "yes") || args_option(call, "no-wait") ||
			     !user_is_terminal(STDIN_FILENO);

	if (is_unattended || context_query(host)->trouble)
		return;
	fprintf(stderr, "wipe it now? [y/N] ");
	if (!fgets(line, sizeof(line), stdin) || (line[0] != 'y' && line[0] != 'Y'))
		return;
	const struct node_status *status = context_query(member);

	if (!fleet_inspect(&removed, STEP_DATA_DEFAULT) && !check_removed(&removed, status) &&
	    !wipe_hosts(&removed, 1, status->cluster.id))
		output_note("%s: wiped", host);
}

int provision_wipe(const struct ctl_call *call)
{
	struct fleet_host host = { .name = call->argument[0] };
	uint64_t began_ms = clock_now_ms();
	const struct node_status *status = NULL;
	int rc = ask_cluster(call, &status);

	if (!rc)
		pool_keep_status(status);
	/* A lab that was made for a backup has the ID of the original cluster. */
	if (!rc && !args_option(call, "hosts"))
		return output_fail(CTL_EXIT_USAGE, ERROR_CONTEXT_INVALID,
				   "pass --context NAME or --hosts LIST",
				   "'node wipe' needs the host of a remaining node");
	if (!rc)
		rc = fleet_inspect(&host, STEP_DATA_DEFAULT);
	if (!rc && fleet_state_is(&host, STEP_BLANK))
		return change_report(call, "nothing to change", began_ms);
	if (!rc)
		rc = check_removed(&host, status);
	if (!rc)
		rc = change_confirm(
			call, status,
			pool_text("the data and secrets of the removed node on %s will be deleted",
				  host.name));
	if (!rc)
		rc = wipe_hosts(&host, 1, status->cluster.id);
	return rc ? rc : change_report(call, "wiped", began_ms);
}
