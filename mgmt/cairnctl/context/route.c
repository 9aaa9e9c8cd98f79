/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/context/route.h"

#include <string.h>

#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cairnctl/context/credentials.h"
#include "mgmt/cairnctl/context/target.h"
#include "mgmt/cairnctl/provision/wipe.h"
#include "mgmt/cairnctl/remote/remote.h"
#include "mgmt/cairnctl/remote/remote_scope.h"
#include "mgmt/cairnctl/remote/remote_serve.h"
#include "mgmt/cli/access_error.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/backup_argument.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_endpoints.h"
#include "mgmt/kv/kv_event.h"
#include "mgmt/os/clock.h"

/* ---- choosing a host ------------------------------------------------------------------------- */

/* Only the owner of a hosted database has the figures for its clients and its log. */
static bool knows_less_than_owner(const struct ctl_call *call, const struct node_status *status)
{
	const json_t *database;
	size_t i;

	if (!args_has_trait(call, CTL_ON_OWNER))
		return false;
	json_array_foreach(status->hosted, i, database)
	{
		const json_t *owner = json_object_get(database, "owner");

		if (strcmp(ask_text(database, "name", ""), call->argument[0]) == 0)
			return json_is_integer(owner) &&
			       (uint64_t)json_integer_value(owner) != status->node.id;
	}
	return false;
}

/* A command that removes or drains a node should not depend on that node. */
static bool is_good_choice(const struct ctl_call *call, const struct node_status *status)
{
	const struct member_status *own = members_at(status, status->node.id);

	if (!status->is_healthy || !members_state_is(own, CTL_STATE_SERVING))
		return false;
	bool names_member = args_has_trait(call, CTL_MEMBERSHIP) && call->argument_count > 0;

	return !names_member || members_find(status, call->argument[0]) != own;
}

static void note_unknown_members(const json_t *context, const struct node_status *status)
{
	MEMBER_STATUS_FOREACH (member, status) {
		if (!context_node(context, member->name))
			output_note(
				"warning: the context has no host for %s (%s); add it with: "
				"cairnctl "
				"context set %s HOST",
				member->name, member->address, ask_text(context, "name", ""));
	}
}

struct choice {
	const char *host;    /* NULL if no node of the cluster responds */
	const char *reasons; /* a line for each host that was skipped */
	bool has_foreign;    /* a host belongs to another cluster */
};

/* Prefers a serving node, and otherwise takes the first one that responds. */
static struct choice choose(const struct ctl_call *call, json_t *context, const json_t *nodes)
{
	struct choice choice = { .reasons = "" };

	nodes = pool_keep(json_deep_copy(nodes));
	for (size_t i = 0; i < json_array_size(nodes); i++) {
		const char *host = ask_text(json_array_get(nodes, i), "host", "");
		const struct node_status *status = context_query(host);
		const char *reason = status->trouble;

		if (context_is_foreign(context, status)) {
			reason = pool_text("it belongs to cluster %s", status->cluster.id);
			choice.has_foreign = true;
		}
		if (reason) {
			choice.reasons = pool_text("%s\n  %s: %s", choice.reasons, host, reason);
		} else if (is_good_choice(call, status)) {
			choice.host = host;
			if (knows_less_than_owner(call, status))
				continue;
			(void)context_update(context, host, status);
			note_unknown_members(context, status);
			break;
		} else if (!choice.host) {
			choice.host = host;
			if (status->is_healthy) /* such as a witness */
				(void)context_update(context, host, status);
		}
	}
	return choice;
}

static int fail_no_host(const json_t *context, struct choice choice)
{
	const char *cure = access_error_cure(choice.reasons);

	return output_fail(CTL_EXIT_UNREACHABLE, ERROR_CONTEXT_UNREACHABLE,
			   cure ? cure
				: "check a host with cairnctl --host HOST status, or see cairnctl "
				  "context list",
			   "cannot reach the cluster of the context '%s'; nothing was done%s",
			   ask_text(context, "name", ""), choice.reasons);
}

/* ---- running --------------------------------------------------------------------------------- */

static int run_on_one(struct ctl_call *call, json_t *context, const json_t *nodes)
{
	struct choice choice = choose(call, context, nodes);
	int rc;

	if (!choice.host)
		return fail_no_host(context, choice);
	if (credentials_are_issued(call))
		return credentials_run(call, context, choice.host);
	const json_t *leaving =
		args_has_trait(call, CTL_REMOVES_NODE)
			? pool_keep(json_deep_copy(context_node(context, call->argument[0])))
			: NULL;

	rc = remote_run(call, choice.host);
	if (!rc && args_has_trait(call, CTL_MEMBERSHIP) && call->command->effect == CTL_CHANGES)
		(void)choose(call, context, json_object_get(context, "nodes"));
	if (!rc && leaving)
		wipe_offer(call, ask_text(leaving, "host", ""), choice.host);
	return rc;
}

static int run_on_named(struct ctl_call *call, json_t *context)
{
	const json_t *nodes = json_object_get(context, "nodes"), *node = json_array_get(nodes, 0);

	if (call->argument_count > 0)
		node = context_node(context, call->argument[0]);
	else if (json_array_size(nodes) > 1)
		return output_fail(
			CTL_EXIT_USAGE, ERROR_NODE_AMBIGUOUS, "specify a node name or --host",
			"the context '%s' has several nodes", ask_text(context, "name", ""));
	if (!node)
		return output_fail(CTL_EXIT_NOT_FOUND, ERROR_NODE_NOT_FOUND, "cairnctl node list",
				   "the context '%s' has no node '%s'",
				   ask_text(context, "name", ""), call->argument[0]);
	return run_on_one(call, context, pool_keep(json_pack("[O]", node)));
}

/* The machine of a dead member may have joined another cluster, which must not be changed. */
static const char *own_hosts(const json_t *context)
{
	json_t *sockets = NULL;
	const char *list = "";

	if (hosts_sockets(context_hosts(context), &sockets) != CTL_EXIT_OK)
		return list;
	const struct status_set *statuses = pool_keep_statuses(ask_statuses(pool_keep(sockets)));

	STATUS_SET_FOREACH (status, statuses) {
		const char *host = hosts_name(status->socket);

		if (context_is_foreign(context, status))
			output_note("warning: %s is skipped, because it belongs to cluster %s",
				    host, status->cluster.id);
		else
			list = pool_text("%s%s%s", list, list[0] ? "," : "", host);
	}
	return list;
}

/* These commands report unreachable hosts themselves. */
static int run_on_all(struct ctl_call *call, json_t *context)
{
	static const struct ctl_option hosts = { .name = "hosts", .value = "LIST" };
	struct choice choice = choose(call, context, json_object_get(context, "nodes"));

	if (!choice.host && choice.has_foreign)
		return fail_no_host(context, choice);
	int rc = args_add(call, &hosts,
			  call->command->effect == CTL_LOOKS ? context_hosts(context)
							     : own_hosts(context));

	context_set_in_use(context);
	return rc ? rc : call->command->run(call);
}

static int run_in_context(struct ctl_call *call, json_t *context, enum target_need need)
{
	struct chosen *c = chosen_cluster();
	bool is_direct = json_is_true(json_object_get(context, "direct")) || c->credential;
	json_t *sockets;

	if (need == NEED_ENDPOINTS && (is_direct || !remote_scope_is_possible(call))) {
		kv_endpoints_preset(ask_text(context, "endpoints", ""));
		kv_event_use_hosts(context_hosts(context));
		if (!c->credential)
			c->credential = context_credential(context);
		return call->command->run(call);
	}
	int rc = hosts_sockets(context_hosts(context), &sockets);

	if (rc)
		return rc;
	json_decref(sockets);
	if (need == NEED_ALL_HOSTS)
		return run_on_all(call, context);
	if (need == NEED_NAMED_HOST)
		return run_on_named(call, context);
	return run_on_one(call, context, json_object_get(context, "nodes"));
}

static int run_without_context(const struct ctl_call *call)
{
	const char *host = remote_host(call);

	return host ? remote_run(call, host) : call->command->run(call);
}

/* Returns the time by which the cluster dates its backups, if --until needs it. Otherwise 0. */
static uint64_t query_time(const struct ctl_call *call, const json_t *context)
{
	json_t *sockets = NULL;
	uint64_t now_ms = 0;

	if (!backup_argument_is_relative(call) || args_option(call, "from-backup") ||
	    args_option(call, "for-backup"))
		return 0;
	const char *hosts = context ? context_hosts(context) : remote_host(call);

	if (!hosts)
		sockets = ask_local_sockets(call);
	else if (hosts_sockets(hosts, &sockets) != CTL_EXIT_OK)
		return 0;
	uint64_t start_ms = clock_now_ms();
	const struct status_set *answers = pool_keep_statuses(ask_statuses(pool_keep(sockets)));

	for (size_t i = 0; i < answers->count && now_ms == 0; i++)
		now_ms = ask_number(answers->node[i]->backups, "now_ms");
	/* The result must not be later than the moment at which the user gave the command. */
	return now_ms != 0 ? now_ms - (clock_now_ms() - start_ms) : 0;
}

int route_run(struct ctl_call *call)
{
	struct target target;
	json_t *context = NULL;
	int rc = target_resolve(call, &target);

	if (rc)
		return rc;
	bool uses_context = target.source.kind == SOURCE_CONTEXT;

	/* With --host, a context supplies only the SSH command. */
	if (uses_context)
		rc = context_load(target.source.value, &context);
	else if (args_option(call, "host") && args_option(call, "context"))
		rc = context_load(args_option(call, "context"), &context);
	if (rc)
		return rc;
	context_use_ssh(context);
	rc = backup_argument_read_until(call, query_time(call, uses_context ? context : NULL));
	if (rc)
		return rc;
	if (args_has_trait(call, CTL_RESTORES) && backup_source_is_encrypted(call->argument[0]))
		backup_argument_request()->target = source_cluster(&target.source);
	rc = uses_context ? run_in_context(call, context, target.need) : run_without_context(call);
	return target_conclude(call, &target, rc);
}

static int resolve_received(const struct ctl_call *call)
{
	struct target unused;

	return target_resolve(call, &unused);
}

int route_serve(const struct ctl_call *call)
{
	return remote_serve(call, resolve_received);
}
