/* SPDX-License-Identifier: Apache-2.0 */
/*
 * `cairnctl cluster device`: binds the new NICs, and then rolls out the settings like `config set`,
 * so that each cairnd rolls back by itself. A second run works out the rest from the hosts.
 * The restart lock covers every step, because a concurrent command would release the new NICs.
 */
#include <inttypes.h>

#include "mgmt/cairnctl/config/config_rollout.h"
#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cairnctl/provision/admit.h"
#include "mgmt/cairnctl/provision/network.h"
#include "mgmt/cairnctl/provision/pinning.h"
#include "mgmt/cairnctl/provision/plan.h"
#include "mgmt/cairnctl/provision/provision.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/ssh.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/waiter.h"

#define POLL_MS 500u

struct move {
	const struct ctl_call *call;
	struct fleet_host hosts[NODES_MAX]; /* those that change, in the order of their IDs */
	size_t count;
	const struct node_status *status;
	json_t *overrides; /* of --set */
	json_t *changes;   /* an object for each node ID */
	uint64_t wait_ms;
	bool holds_devices;
};

/* Only a rescue moves a stopped node, because cairnd cannot roll that back. */
static bool is_rescue(const struct ctl_call *call)
{
	return args_option(call, "node") && strcmp(call->argument[0], NETWORK_UDP) == 0;
}

static int find_hosts(struct move *m)
{
	const char *only = args_option(m->call, "node"), *by_node[NODES_MAX] = { 0 };
	bool may_be_down = is_rescue(m->call);
	const json_t *known = context_in_use();
	struct status_set *statuses = pool_keep_statuses(status_set_new());
	struct fleet_host all[NODES_MAX];
	size_t count;
	int rc = fleet_of_option(m->call, all, &count);

	for (const struct fleet_host *h = all; !rc && h < all + count; h++) {
		const struct node_status *status = context_query(h->name);

		if (context_is_foreign(known, status))
			return output_fail(
				CTL_EXIT_CONFLICT, ERROR_CONTEXT_UNREACHABLE, "check the hosts",
				"%s belongs to another cluster; nothing was changed", h->name);
		if (!known && status->cluster.id[0])
			known = context_new("", status->cluster.id);
		if (status->trouble)
			output_note("%s: %s", h->name, status->trouble);
		else if (!only || config_rollout_is_node(status, only))
			by_node[status->node.id % NODES_MAX] =
				may_be_down || status->is_healthy ? h->name : NULL;
		status_set_add(statuses, status);
	}
	m->status = statuses->best;
	if (rc || !m->status)
		return rc ? rc : ask_fail_silent(m->call);
	if (only && !members_find(m->status, only))
		return members_fail(m->status, only);
	for (uint32_t n = 0; n < NODES_MAX; n++) {
		const struct member_status *member = members_at(m->status, n);

		json_array_append_new(m->changes, json_object());
		if (!member || (only && member != members_find(m->status, only)))
			continue;
		if (!by_node[n])
			return output_fail(
				CTL_EXIT_UNREACHABLE, ERROR_NODE_NOT_FOUND,
				"check cairnctl status and the list of hosts",
				"%s is unreachable or not in service; nothing was changed",
				members_name(m->status, n));
		m->hosts[m->count++] = (struct fleet_host) { .name = by_node[n], .node = n };
	}
	return CTL_EXIT_OK;
}

static int run_step(struct move *m, const char *step)
{
	for (struct fleet_host *h = m->hosts; h < m->hosts + m->count; h++)
		h->request = pool_keep(
			json_pack("{s:O}", "settings", json_array_get(m->changes, h->node)));
	return fleet_step(m->hosts, m->count, step);
}

/* Removes what udp: rejects. The workers stay pinned, which does no harm. */
static void drop_bypass_settings(const json_t *config, json_t *changes)
{
	static const char *const names[] = { "net.gateway", "net.vlan", "net.bond_device",
					     "net.bond_mode", "net.driver_args" };
	const json_t *peer;
	size_t i;

	for (i = 0; i < ARRAY_LEN(names); i++)
		json_object_set_new(changes, names[i], json_null());
	json_array_foreach(json_object_get(config, "peers"), i, peer)
	{
		json_object_set_new(changes,
				    pool_text("peer.%" PRIu64 ".device", ask_number(peer, "id")),
				    json_null());
	}
}

static void list_changes(const struct move *m, const struct fleet_host *h, bool moves)
{
	json_t *sockets = pool_keep(json_pack("[s]", pool_text("ssh:%s", h->name))), *unused;
	const struct config *c = plan_parsed(h->settings);
	const char *cores = c->cpu_cores.count != c->cpu_workers ? pinning_cores(h, c->cpu_workers)
								 : NULL,
		   *name;
	json_t *changes = json_array_get(m->changes, h->node);
	uint32_t answered;

	if (cores && (moves || json_object_get(m->overrides, "cpu.workers"))) {
		const char *io_core = pinning_io_core(h, c->cpu_workers);

		json_object_set_new(changes, "cpu.cores", json_string(cores));
		if ((io_core || c->cpu_io_core.count != 0) &&
		    !json_object_get(m->overrides, "cpu.io_core"))
			json_object_set_new(changes, "cpu.io_core",
					    io_core ? json_string(io_core) : json_null());
	}
	if (moves) {
		const json_t *config =
			json_array_get(pool_keep(ask_all(sockets, CTL_PATH_CONFIG, &answered)), 0);

		json_object_set_new(changes, "net.device", json_string(h->device));
		json_object_set_new(changes, "net.address", json_string(h->address));
		if (strcmp(h->device, NETWORK_UDP) == 0)
			drop_bypass_settings(config, changes);
		network_update_peers(m->status, members_at(m->status, h->node), plan_ip(h), config,
				     changes);
	}
	json_object_foreach(m->overrides, name, unused)
	{
		json_object_set_new(changes, name, json_string(plan_text(m->overrides, name, "")));
	}
}

/* The nodes move one at a time, so none can take an address that another has or will get. */
static int check_free(const struct move *m, const struct fleet_host *h)
{
	for (const struct fleet_host *other = m->hosts; other < h; other++)
		if (strcmp(plan_ip(other), plan_ip(h)) == 0)
			return output_fail(
				CTL_EXIT_CONFLICT, ERROR_COMMAND_EXISTS, "choose another address",
				"two nodes would have the address %s; nothing was changed",
				plan_ip(h));
	return admit_address(m->status, 1u << h->node, plan_ip(h), "choose another address");
}

static int plan_host(struct move *m, struct fleet_host *h, const char *address)
{
	int rc = fleet_inspect(h, STEP_DATA_DEFAULT);

	if (rc)
		return rc;
	plan_recall(h);
	const struct fleet_host old = *h;

	json_object_update(h->settings, m->overrides);
	rc = network_choose_moving(h, m->call->argument[0], address, m->status);
	if (!rc)
		list_changes(m, h,
			     strcmp(old.device, h->device) != 0 ||
				     strcmp(old.address, h->address) != 0);
	return rc ? rc : check_free(m, h);
}

static int plan(struct move *m)
{
	const char *list = args_option(m->call, "addresses");
	size_t given = 1;
	int rc = CTL_EXIT_OK;

	for (const char *at = list; at && *at; at++)
		given += *at == ',';
	if (list && given != m->count)
		return output_fail(CTL_EXIT_USAGE, ERROR_PLAN_INVALID,
				   "list one address per node, in the order of their IDs",
				   "--addresses has %zu addresses, but needs %zu", given, m->count);
	for (struct fleet_host *h = m->hosts; !rc && h < m->hosts + m->count; h++) {
		rc = plan_host(m, h,
			       list ? pool_text("%.*s", (int)strcspn(list, ","), list) : NULL);
		list = list ? strchrnul(list, ',') + 1 : NULL;
	}
	return rc;
}

/* cairnd cannot validate a device that is not bound yet, so a dry run ends with the plan. */
static int show_plan(struct move *m)
{
	for (struct fleet_host *h = m->hosts; h < m->hosts + m->count; h++) {
		json_t *changes = json_array_get(m->changes, h->node), *value;
		const char *name;

		json_object_foreach(changes, name, value)
		{
			if (json_is_null(value))
				json_object_del(h->settings, name);
		}
		json_object_set(h->settings, "cpu.cores", json_object_get(changes, "cpu.cores"));
		if (json_is_string(value = json_object_get(changes, "cpu.io_core")))
			json_object_set(h->settings, "cpu.io_core", value);
		plan_set_text(h->settings, "net.device", h->device);
		plan_set_text(h->settings, "net.address", h->address);
	}
	json_t *report = plan_show(m->call, m->hosts, m->count);

	output_note("dry run: nothing was changed");
	return m->call->format == CTL_JSON ? output_json("cairn.plan/1", json_incref(report))
					   : output_flush();
}

static bool has_addresses(const struct move *m, const struct node_status *status)
{
	for (const struct fleet_host *h = m->hosts; h < m->hosts + m->count; h++)
		if (strcmp(member_status_or_empty(members_at(status, h->node))->address,
			   plan_ip(h)) != 0)
			return false;
	return true;
}

static int await_addresses(const struct move *m)
{
	json_t *context = context_in_use();
	const struct node_status *status;
	struct waiter waiter = waiter_start(m->wait_ms, POLL_MS);

	while (!has_addresses(m, status = context_query(m->hosts->name)))
		if (!waiter_pause(&waiter))
			return output_fail(CTL_EXIT_FAILED, ERROR_NODES_NOT_IN_SERVICE,
					   "check cairnctl status, then run the command again",
					   "the cluster has not adopted the nodes' new addresses");
	if (!has_addresses(m, m->status))
		output_note(
			"the nodes have new addresses; update CAIRN_ENDPOINTS of libcairn clients");
	if (!context)
		return CTL_EXIT_OK;
	int rc = context_update(context, m->hosts->name, status);

	context_try_endpoints(context);
	return rc ? rc : context_save(context);
}

static int check_device(const char *device)
{
	if (strcmp(device, NETWORK_BYPASS) == 0 || strcmp(device, NETWORK_UDP) == 0 ||
	    config_is_nic(device) || strncmp(device, "af_packet:", 10) == 0 ||
	    strncmp(device, "af_xdp:", 7) == 0)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_USAGE, ERROR_PLAN_INVALID,
			   "use bypass, udp: or a device such as pci:0000:03:00.0 or af_xdp:eth1",
			   "'%s' is not a device", device);
}

static int take_devices(void *move)
{
	struct move *m = move;
	int rc = find_hosts(m);

	/* An interrupted command may have left the spare NICs bound. */
	rc = rc ? rc : run_step(m, "release");
	rc = rc ? rc : plan(m);
	m->holds_devices = !rc;
	return rc ? rc : run_step(m, "take");
}

static int release_devices(void *move, int rc)
{
	struct move *m = move;
	int released = m->holds_devices ? run_step(m, "release") : CTL_EXIT_OK;

	rc = rc ? rc : await_addresses(m);
	return rc ? rc : released;
}

int provision_device(const struct ctl_call *call)
{
	struct move m = { .call = call,
			  .overrides = pool_keep(json_object()),
			  .changes = pool_keep(json_array()) };
	const struct config_rollout_hooks hooks = { take_devices, release_devices, &m,
						    !is_rescue(call) };
	int rc = plan_read_wait(call, &m.wait_ms);

	rc = rc ? rc : check_device(call->argument[0]);
	rc = rc ? rc : plan_read_overrides(call, m.overrides);
	if (rc)
		return rc;
	ssh_share();
	if (!args_option(call, "dry-run"))
		return config_rollout_as_root(call, m.changes, &hooks);
	rc = find_hosts(&m);
	rc = rc ? rc : plan(&m);
	return rc ? rc : show_plan(&m);
}
