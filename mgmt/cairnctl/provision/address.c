/* SPDX-License-Identifier: Apache-2.0 */
/* `cairnctl node address`: changes a node's settings, and waits until the cluster has moved it.
 */
#include <arpa/inet.h>
#include <string.h>

#include "mgmt/cairnctl/config/config_rollout.h"
#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cairnctl/provision/admit.h"
#include "mgmt/cairnctl/provision/inherit.h"
#include "mgmt/cairnctl/provision/network.h"
#include "mgmt/cairnctl/provision/plan.h"
#include "mgmt/cairnctl/provision/provision.h"
#include "mgmt/cairnctl/provision/publish.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/waiter.h"

#define POLL_MS 500u

struct move {
	struct ctl_call call; /* with the node's new host and --node */
	const char *node, *ip;
	json_t *context; /* or NULL */
	const char *host;
	const struct node_status *status;  /* the node's own */
	const struct node_status *members; /* the best informed node's status */
};

static const char *without_prefix(const char *address)
{
	return pool_text("%.*s", (int)strcspn(address, "/"), address);
}

/* A host that SSH reaches at the node's own address moves with it. */
static const char *moved_host(const struct move *m, const char *host)
{
	const char *at = strrchr(host, '@'), *machine = at ? at + 1 : host;
	const json_t *entry = context_node(m->context, m->node);
	const char *endpoints = ask_text(m->context, "endpoints", "");
	struct in_addr unused;

	if (!entry || strcmp(ask_text(entry, "host", ""), host) != 0 ||
	    inet_pton(AF_INET, machine, &unused) != 1)
		return host;
	/* After an interruption, the endpoints may have the new address already. */
	if (!strstr(pool_text(",%s", endpoints), pool_text(",%s:", machine)) &&
	    !context_query(host)->trouble)
		return host;
	return pool_text("%.*s%s", (int)(machine - host), host, m->ip);
}

/* Queries the hosts, and keeps those that respond, each node once. */
static int find_node(struct move *m)
{
	static const struct ctl_option hosts_option = { .name = "hosts", .value = "LIST" };
	static const struct ctl_option node_option = { .name = "node", .value = "NODE" };
	struct status_set *statuses = pool_keep_statuses(status_set_new());
	const json_t *known = m->context; /* identifies the cluster */
	struct fleet_host hosts[NODES_MAX];
	const char *list = "";
	size_t count;
	int rc = fleet_of_option(&m->call, hosts, &count);

	for (size_t i = m->call.argument_count > 2 ? 0 : 1; !rc && i <= count; i++) {
		const char *host = i ? moved_host(m, hosts[i - 1].name) : m->call.argument[2];
		const struct node_status *status = context_query(host);
		bool is_node = config_rollout_is_node(status, m->node);

		/* A mistyped address may lead to another cluster's node of the same name. */
		if (context_is_foreign(known, status))
			return output_fail(CTL_EXIT_CONFLICT, ERROR_CONTEXT_UNREACHABLE,
					   "check the address and the hosts",
					   "%s belongs to another cluster; nothing was changed",
					   host);
		if (!known && status->cluster.id[0])
			known = context_new("", status->cluster.id);
		if (status->trouble)
			output_note("%s: %s", host, status->trouble);
		if (status->trouble || (is_node && m->host))
			continue;
		if (is_node) {
			m->host = host;
			m->status = status;
		}
		status_set_add(statuses, status);
		list = pool_text("%s%s%s", list, list[0] ? "," : "", host);
	}
	m->members = statuses->best;
	if (!rc && m->members && !members_find(m->members, m->node))
		return members_fail(m->members, m->node);
	if (!rc && !m->host)
		return output_fail(CTL_EXIT_UNREACHABLE, ERROR_NODE_NOT_FOUND,
				   "if SSH reaches the machine under a new name, add it after the "
				   "address, as in root@10.0.1.27",
				   "cannot reach cairnd on %s; nothing was changed", m->node);
	if (!rc)
		rc = args_add(&m->call, &hosts_option, list);
	return rc ? rc : args_add(&m->call, &node_option, m->node);
}

static int change_settings(const struct move *m)
{
	json_t *sockets = pool_keep(json_pack("[s]", pool_text("ssh:%s", m->host))), *value;
	json_t *settings = pool_keep(json_object());
	uint32_t answered;
	const json_t *config =
		json_array_get(pool_keep(ask_all(sockets, CTL_PATH_CONFIG, &answered)), 0);
	json_t *current = json_object_get(config, "settings");
	const char *address = ask_text(current, "net.address", ""), *old = without_prefix(address);
	const char *given = m->call.argument[1], *name;

	if (!current)
		return output_fail(CTL_EXIT_UNREACHABLE, ERROR_NODE_NOT_FOUND,
				   "run the command again",
				   "cannot read the settings of %s; nothing was changed", m->node);
	json_object_set_new(
		settings, "net.address",
		json_sprintf("%s%s", given, strchr(given, '/') ? "" : address + strlen(old)));
	json_object_foreach(current, name, value)
	{
		const char *text = ask_text(current, name, "");

		if (inherit_names_machine(name) && old[0] && strcspn(text, ":") == strlen(old) &&
		    strncmp(text, old, strlen(old)) == 0)
			json_object_set_new(settings, name,
					    json_sprintf("%s%s", m->ip, text + strlen(old)));
	}
	network_update_peers(m->members, members_find(m->members, m->node), m->ip, config,
			     settings);
	return config_rollout(&m->call, settings);
}

static int await_move(struct move *m, uint64_t wait_ms)
{
	for (struct waiter waiter = waiter_start(wait_ms, POLL_MS);;) {
		const struct node_status *status = context_query(m->host);
		const struct member_status *member = members_find(status, m->node);

		if (members_have_quorum(status) && member && strcmp(member->address, m->ip) == 0) {
			output_note("%s is at %s; update the endpoints of its clients", m->node,
				    m->ip);
			publish_hosts(&(struct fleet_host) { .name = m->host,
							     .node = (uint32_t)member->node },
				      1);
			return m->context ? context_update(m->context, m->host, status)
					  : CTL_EXIT_OK;
		}
		if (node_status_is(status, CTL_STATE_STOPPED))
			return output_fail(
				CTL_EXIT_FAILED, ERROR_NODES_NOT_IN_SERVICE,
				pool_text("run 'cairnctl node start %s', then repeat this command",
					  m->node),
				"%s is stopped, so the cluster cannot adopt its new address %s",
				m->node, m->ip);
		if (!waiter_pause(&waiter))
			return output_fail(
				CTL_EXIT_FAILED, ERROR_NODES_NOT_IN_SERVICE,
				"check cairnctl status, then run the command again",
				"%s has the address %s, but the cluster has not adopted it",
				m->node, m->ip);
	}
}

int provision_address(const struct ctl_call *call)
{
	static struct move m;
	struct in_addr unused;
	uint64_t wait_ms;
	int rc = plan_read_wait(call, &wait_ms);

	m = (struct move) { .call = *call,
			    .node = call->argument[0],
			    .ip = without_prefix(call->argument[1]),
			    .context = context_in_use() };
	if (!rc && inet_pton(AF_INET, m.ip, &unused) != 1)
		return output_fail(CTL_EXIT_USAGE, ERROR_PLAN_INVALID,
				   "use an address such as 10.0.1.27",
				   "'%s' is not an IPv4 address", call->argument[1]);
	if (!rc)
		rc = find_node(&m);
	uint64_t id = member_status_or_empty(members_find(m.members, m.node))->node;

	if (!rc)
		rc = admit_address(m.members, 1u << id % NODES_MAX, m.ip, "choose another address");
	if (!rc)
		rc = change_settings(&m);
	return rc || args_option(call, "dry-run") ? rc : await_move(&m, wait_ms);
}
