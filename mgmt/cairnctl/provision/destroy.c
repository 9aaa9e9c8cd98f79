/* SPDX-License-Identifier: Apache-2.0 */
/* `cairnctl cluster destroy`. The context is deleted last, so that the command can be repeated. */
#include <string.h>

#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cairnctl/provision/plan.h"
#include "mgmt/cairnctl/provision/provision.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cairnctl/provision/wipe.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/backup_promise.h"
#include "mgmt/cli/change.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/ssh.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/clock.h"

struct destroy {
	json_t *context;
	const char *name, *cluster;
	bool force;
	struct fleet_host hosts[NODES_MAX]; /* those that still have a node of the cluster */
	size_t count, unreachable;
	const char *list; /* a line for each of them */
};

static int add_host(struct destroy *d, const json_t *entry)
{
	struct fleet_host *host = &d->hosts[d->count];

	*host = (struct fleet_host) { .name = ask_text(entry, "host", "") };
	int rc = fleet_inspect(host, STEP_DATA_DEFAULT);

	if (rc && !d->force)
		return output_fail((enum ctl_exit)rc, ERROR_DESTROY_REFUSED,
				   "start that machine or, if it is gone for good, pass --force",
				   "cannot inspect %s; nothing was changed", host->name);
	if (rc) {
		d->unreachable++;
		output_note("warning: %s is skipped, and keeps any data and secrets", host->name);
	} else if (strcmp(ask_text(host->facts, "cluster", ""), d->cluster) != 0) {
		output_note("%s: skipped, because it has no node of this cluster", host->name);
	} else {
		plan_recall(host);
		d->list = pool_text("%s\n  %s at %s, on %s", d->list, ask_text(entry, "name", "?"),
				    plan_ip(host), host->name);
		d->count++;
	}
	return CTL_EXIT_OK;
}

/* A member that is missing from the context would keep all the data. */
static int check_complete(const struct destroy *d)
{
	for (size_t h = 0; h < d->count && !d->force; h++) {
		const struct node_status *status = context_query(d->hosts[h].name);

		MEMBER_STATUS_FOREACH (member, status) {
			if (context_node(d->context, member->name))
				continue;
			return output_fail(
				CTL_EXIT_CONFLICT, ERROR_DESTROY_REFUSED,
				pool_text("run cairnctl context set %s HOST, or pass --force",
					  d->name),
				"the context has no host for %s at %s; nothing was changed",
				member->name, member->address);
		}
	}
	return CTL_EXIT_OK;
}

static struct status_set *ask_hosts(const void *destroy)
{
	const struct destroy *d = destroy;
	struct status_set *answers = status_set_new();

	for (size_t h = 0; h < d->count; h++)
		status_set_add(answers, context_query(d->hosts[h].name));
	return answers;
}

/* Learns the hosts of the nodes that other administrators have added. */
static void refresh(json_t *context)
{
	const json_t *nodes = json_object_get(context, "nodes");

	for (size_t i = 0; i < json_array_size(nodes); i++) {
		const char *host = pool_text("%s", ask_text(json_array_get(nodes, i), "host", ""));
		const struct node_status *status = context_query(host);

		if (!context_is_foreign(context, status) && status->is_healthy) {
			(void)context_update(context, host, status);
			return;
		}
	}
}

int provision_destroy(const struct ctl_call *call)
{
	struct destroy d = { .name = call->argument[0],
			     .force = args_option(call, "force") != NULL,
			     .list = "" };
	uint64_t began_ms = clock_now_ms();
	int rc = context_load(d.name, &d.context);

	if (rc)
		return rc;
	context_use_ssh(d.context);
	ssh_share();
	refresh(d.context);
	d.cluster = ask_text(d.context, "cluster", "");
	const json_t *nodes = json_object_get(d.context, "nodes");

	for (size_t i = 0; i < json_array_size(nodes) && !rc; i++)
		rc = add_host(&d, json_array_get(nodes, i));
	if (d.unreachable == json_array_size(nodes))
		return output_fail(CTL_EXIT_UNREACHABLE, ERROR_DESTROY_REFUSED,
				   "if all machines are gone for good, run cairnctl context delete",
				   "no machine can be reached; nothing was changed");
	if (!rc)
		rc = check_complete(&d);
	if (context_current() && strcmp(context_current(), d.name) != 0)
		d.list = pool_text("%s\nthis is not the current context, which is '%s'", d.list,
				   context_current());
	if (!rc)
		rc = change_confirm_name(
			call, d.name,
			pool_text("all data of cluster %s will be deleted permanently%s", d.cluster,
				  d.list));
	if (!rc)
		backup_promise_settle_with(ask_hosts, &d);
	if (!rc)
		rc = wipe_hosts(d.hosts, d.count, d.cluster);
	if (!rc)
		rc = context_delete(d.name);
	return rc ? rc : change_report(call, "destroyed", began_ms);
}
