/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/publish.h"

#include <string.h>

#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cairnctl/context/shared_hosts.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/waiter.h"
#include "mgmt/shared/shared_config.h"

#define POLL_MS	 200u
#define APPLY_MS 15000u

static uint32_t id_of(const struct node_status *status)
{
	return (uint32_t)status->node.id % NODES_MAX;
}

/* Returns the names of the members in the bitmap. */
static const char *names_of(const struct node_status *status, uint32_t nodes)
{
	const char *list = "";

	for (uint32_t node = 0; node < NODES_MAX; node++)
		if ((nodes >> node & 1) && members_at(status, node))
			list = pool_text("%s%s%s", list, list[0] ? ", " : "",
					 members_name(status, node));
	return list;
}

static int keep_host(struct publish *p, struct fleet_host found, const struct node_status *status,
		     bool is_shared)
{
	const char *host = found.name, *cluster = status->cluster.id;

	if (p->status && cluster[0] && strcmp(cluster, p->status->cluster.id) != 0)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_CONTEXT_UNREACHABLE,
				   "correct the context or --hosts",
				   "%s belongs to another cluster, %s; nothing was changed", host,
				   cluster);
	if (is_shared && !members_have_quorum(status)) {
		output_note("%s: skipped: %s", host,
			    status->trouble ? status->trouble : "it cannot reach a majority");
	} else if (!is_shared || status->shared.exists) {
		found.node = id_of(status);
		p->hosts[p->count++] = found;
		json_array_append_new(p->sockets, json_string(status->socket));
	}
	return CTL_EXIT_OK;
}

int publish_open(const struct ctl_call *call, struct publish *p)
{
	int rc = publish_find(call, p);

	return rc ? rc : publish_select(p);
}

int publish_find(const struct ctl_call *call, struct publish *p)
{
	int rc = fleet_of_option(call, p->hosts, &p->count);

	if (!rc && (rc = hosts_sockets(args_option(call, "hosts"), &p->sockets)) == CTL_EXIT_OK)
		pool_keep(p->sockets);
	return rc;
}

int publish_select(struct publish *p)
{
	uint32_t reached = 0;
	const struct status_set *statuses = pool_keep_statuses(ask_statuses(p->sockets));
	bool is_shared = false;
	int rc = CTL_EXIT_OK;

	p->count = 0;
	p->sockets = pool_keep(json_array());
	p->status = statuses->best;
	STATUS_SET_FOREACH (status, statuses) {
		is_shared |= status->shared.exists;
		reached |= status->trouble ? 0 : 1u << id_of(status);
	}
	for (size_t i = 0; i < statuses->count && !rc; i++)
		rc = keep_host(p, p->hosts[i], statuses->node[i], is_shared);
	if (!rc && p->count == 0)
		return output_fail(
			CTL_EXIT_UNREACHABLE, ERROR_SHARED_NO_QUORUM,
			"start a majority of the nodes",
			"no host can reach a majority of the cluster; nothing was changed");
	if (!rc && !is_shared && context_in_use() && names_of(p->status, ~reached)[0])
		return output_fail(CTL_EXIT_UNREACHABLE, ERROR_SHARED_NO_QUORUM,
				   "start that node, or add its host with cairnctl context set",
				   "cannot reach %s, which catches up only with authentication; "
				   "nothing was changed",
				   names_of(p->status, ~reached));
	return rc;
}

/* Returns the bitmap of the nodes that have written the files of this revision or a later one. */
static uint32_t await_revision(const struct publish *p, uint64_t revision)
{
	uint32_t done = 0;

	for (struct waiter waiter = waiter_start(APPLY_MS, POLL_MS); waiter_pause(&waiter);) {
		const struct status_set *statuses = pool_keep_statuses(ask_statuses(p->sockets));

		STATUS_SET_FOREACH (status, statuses) {
			if (status->shared.revision >= revision)
				done |= 1u << id_of(status);
		}
		if ((size_t)__builtin_popcount(done) >= statuses->answered)
			break;
	}
	return done;
}

int publish_change(struct publish *p, const char *step, json_t *request, const char *what)
{
	uint64_t revision = 0;
	uint32_t done = 0;
	int rc = CTL_EXIT_OK;

	/* A node that returns no revision has changed only its own file. */
	for (size_t i = 0; i < p->count && !rc && revision == 0; i++) {
		p->hosts[i].request = request;
		rc = fleet_step(&p->hosts[i], 1, step);
		revision = ask_number(p->hosts[i].response, "revision");
		done |= rc ? 0 : 1u << p->hosts[i].node;
	}
	if (revision != 0)
		done = await_revision(p, revision);
	const char *have = names_of(p->status, done), *lack = names_of(p->status, ~done);

	if (what && have[0])
		output_note("%s is in effect on %s", what, have);
	if (what && lack[0] && revision != 0)
		output_note(
			"%s is stored in the cluster, and not yet confirmed by %s, which will "
			"catch up automatically",
			what, lack);
	else if (what && lack[0] && have[0])
		output_note("warning: %s has not reached %s", what, lack);
	return rc;
}

void publish_hosts(const struct fleet_host *hosts, size_t count)
{
	const struct node_status *status = context_query(hosts->name);
	const char *names[NODES_MAX] = { 0 };

	for (size_t i = 0; i < count; i++)
		names[hosts[i].node % NODES_MAX] = hosts[i].name;
	if (status->shared.exists && !shared_hosts_record(hosts->name, status, names, true))
		output_note(
			"warning: the cluster has not recorded the host; other administrators may "
			"need cairnctl context set");
}
