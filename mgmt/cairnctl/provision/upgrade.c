/* SPDX-License-Identifier: Apache-2.0 */
/*
 * `cairnctl cluster upgrade`: a rolling restart that installs a release on each machine. The
 * machines themselves show how far an earlier command got.
 */
#include <string.h>

#include "mgmt/cairnctl/cluster/restart.h"
#include "mgmt/cairnctl/config/config_rollout.h"
#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cairnctl/provision/installer.h"
#include "mgmt/cairnctl/provision/provision.h"
#include "mgmt/cairnctl/provision/release_files.h"
#include "mgmt/cairnctl/provision/upgrade_floor.h"
#include "mgmt/cairnctl/provision/upgrade_report.h"
#include "mgmt/cli/change.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/os/waiter.h"

#define GRACE_MS 10000u /* for a cluster that is about to become healthy */
#define POLL_MS	 500u

struct upgrade {
	struct restart restart; /* first, so that install_in_turn can find the rest */
	const struct ctl_call *call;
	size_t count;

	/* In the order of restart.sockets. */
	struct installer machine[NODES_MAX];
	uint64_t node[NODES_MAX]; /* NODES_MAX if it is unknown */
	bool pending[NODES_MAX];
	bool resumed; /* some machine has the release already */
	json_t *report;
};

static const struct node_status *status_of(const struct upgrade *u, size_t i)
{
	return node_status_or_empty(i < u->restart.answers->count ? u->restart.answers->node[i]
								  : NULL);
}

static const struct member_status *member_of(const struct upgrade *u, size_t i)
{
	return members_at(u->restart.answers->best, u->node[i]);
}

/* ---- the plan -------------------------------------------------------------------------------- */

/* Only the context knows the node of a machine whose cairnd is down. */
static const json_t *context_entry(const char *host)
{
	const json_t *nodes = json_object_get(context_in_use(), "nodes");

	for (size_t k = 0; k < json_array_size(nodes); k++)
		if (strcmp(ask_text(json_array_get(nodes, k), "host", ""), host) == 0)
			return json_array_get(nodes, k);
	return NULL;
}

static bool is_selected(const struct upgrade *u, size_t i)
{
	const char *only = args_option(u->call, "node"), *host = u->machine[i].host.name;
	const json_t *entry = context_entry(host);

	return !only || strcmp(only, host) == 0 || config_rollout_is_node(status_of(u, i), only) ||
	       (entry && entry == context_node(context_in_use(), only));
}

static int inspect(struct upgrade *u, size_t i, const json_t *files)
{
	struct installer *m = &u->machine[i];
	const struct node_status *own = status_of(u, i);
	const json_t *entry = context_entry(m->host.name);
	const char *cluster = own->cluster.id;

	u->node[i] = entry ? ask_number(entry, "node") : NODES_MAX;
	if (own->node.exists)
		u->node[i] = own->node.id;
	if (cluster[0] && u->restart.plan && strcmp(cluster, u->restart.plan->cluster.id) != 0)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_HOST_IN_USE, "check the list of hosts",
				   "%s belongs to another cluster; nothing was changed",
				   m->host.name);
	int rc = upgrade_floor_check_host(m->host.name, status_of(u, i));

	if (rc || !is_selected(u, i))
		return rc;
	rc = installer_inspect(m, files);
	if (!rc)
		rc = upgrade_floor_check_plan(m, u->restart.plan);
	if (rc)
		return rc;
	u->pending[i] = m->state != INSTALLER_CURRENT;
	u->resumed |= m->state != INSTALLER_OUTDATED;
	if (args_option(u->call, "downgrade") || !installer_is_downgrade(m))
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_CONFLICT, ERROR_UPGRADE_UNSUITABLE,
			   "see docs/guides/upgrades.md, then pass --downgrade",
			   "%s has %s, which is newer than %s; nothing was changed", m->host.name,
			   m->from, m->to);
}

static void make_report(struct upgrade *u)
{
	uint32_t answered;
	const json_t *configs = pool_keep(ask_all(u->restart.sockets, CTL_PATH_CONFIG, &answered));

	u->report = pool_keep(json_array());
	for (size_t i = 0; i < u->count; i++) {
		const struct installer *m = &u->machine[i];
		const json_t *settings = json_object_get(json_array_get(configs, i), "settings");

		if (u->pending[i] && settings)
			upgrade_checks_run(&(struct upgrade_node) { .host = m->host.name,
								    .from = m->from,
								    .to = m->to,
								    .status = status_of(u, i),
								    .settings = settings,
								    .report = u->report });
	}
}

static int show_plan(const struct upgrade *u)
{
	static const char *const columns[] = { "HOST", "FROM", "TO", "ACTION", NULL };
	json_t *rows = pool_keep(json_array()), *nodes = pool_keep(json_array());

	for (const struct installer *m = u->machine; m < u->machine + u->count; m++) {
		const char *action = m->state == INSTALLER_CURRENT ? "none" : "install";

		if (!m->to)
			continue;
		json_array_append_new(rows,
				      json_pack("{s:s, s:s, s:s, s:s}", "HOST", m->host.name,
						"FROM", m->from, "TO", m->to, "ACTION", action));
		json_array_append_new(nodes,
				      json_pack("{s:s, s:s, s:s, s:s}", "host", m->host.name,
						"from", m->from, "to", m->to, "action", action));
	}
	if (json_array_size(rows) == 0)
		return output_fail(CTL_EXIT_NOT_FOUND, ERROR_NODE_NOT_FOUND,
				   "give --node the name, ID or host of a node",
				   "no host has the node '%s'", args_option(u->call, "node"));
	if (u->call->format != CTL_JSON)
		output_rows(u->call->format, u->call->no_header, columns, rows);
	else if (args_option(u->call, "dry-run"))
		return output_json("cairn.upgrade-plan/1",
				   json_pack("{s:O, s:O}", "nodes", nodes, "breaks", u->report));
	int rc = output_flush();

	upgrade_report_print(u->report);
	return rc;
}

static int make_plan(struct upgrade *u)
{
	struct fleet_host hosts[NODES_MAX];
	json_t *files;
	int rc = release_files_read(u->call->argument, u->call->argument_count, &files);

	if (!rc)
		rc = fleet_of_option(u->call, hosts, &u->count);
	if (!rc)
		rc = restart_open(u->call, &u->restart);
	for (size_t i = 0; i < u->count && !rc; i++) {
		u->machine[i].host = hosts[i];
		rc = inspect(u, i, files);
	}
	if (rc)
		return rc;
	make_report(u);
	return show_plan(u);
}

/* ---- nodes that do not serve ----------------------------------------------------------------- */

/* A dataplane that keeps crashing is STARTING, and one without its cairnd may still serve. */
static bool is_down(const struct upgrade *u, size_t i)
{
	const struct node_status *own = status_of(u, i);
	bool has_stopped =
		node_status_is(own, CTL_STATE_FAILED) || node_status_is(own, CTL_STATE_STOPPED);

	return has_stopped ||
	       (!own->is_healthy && !member_status_or_empty(member_of(u, i))->is_heard);
}

/* A node that has read its logs runs, even if it waits for others that are still down. */
static bool has_started(const struct node_status *own)
{
	bool need_not_serve =
		node_status_is(own, CTL_NODE_DRAINED) || node_status_is(own, CTL_NODE_LEARNER);
	bool awaits_peers = node_status_is(own, CTL_STATE_WAITING) ||
			    node_status_is(own, CTL_NODE_JOINING) ||
			    node_status_is(own, CTL_NODE_OUT);

	return own->is_healthy || need_not_serve || awaits_peers;
}

static int install_now(struct upgrade *u, size_t i)
{
	struct installer_wait wait = { .timeout_ms = u->restart.wait_ms };
	int rc = installer_install(&u->machine[i], wait);

	u->pending[i] = false;
	for (struct waiter waiter = waiter_start(wait.timeout_ms, POLL_MS); !rc;) {
		restart_refresh(&u->restart);
		if (has_started(status_of(u, i)))
			break;
		if (node_status_is(status_of(u, i), CTL_STATE_FAILED) || kv_signal_caught() ||
		    !waiter_pause(&waiter))
			return output_fail(CTL_EXIT_FAILED, ERROR_UPGRADE_STOPPED,
					   "run cairnctl status to see the cause",
					   "stopped at %s, whose node is %s",
					   u->machine[i].host.name,
					   node_status_text_or(status_of(u, i)->state, "?"));
	}
	return rc;
}

/* The health check would otherwise prevent the repair of a node that an upgrade has stopped. */
static int repair(struct upgrade *u)
{
	int rc = CTL_EXIT_OK;

	restart_refresh(&u->restart);
	for (size_t i = 0; i < u->count && !rc; i++) {
		bool was_listed = member_of(u, i) != NULL;

		if (!u->pending[i] || !is_down(u, i) ||
		    (u->machine[i].state != INSTALLER_UNFINISHED && !args_option(u->call, "node")))
			continue;
		rc = installer_prepare(&u->machine[i]);
		if (!rc)
			rc = installer_stage(&u->machine[i], (struct installer_wait) { 0 });
		/* A node that may have returned during the upload must wait for its turn. */
		restart_refresh(&u->restart);
		if (!rc && is_down(u, i) && (member_of(u, i) || !was_listed))
			rc = install_now(u, i);
	}
	return rc;
}

/* ---- the rolling upgrade --------------------------------------------------------------------- */

/* An earlier command may have stopped because the release broke a gateway or hosted database. */
static bool upgraded_nodes_work(const struct upgrade *u, char text[RESTART_TEXT_BYTES])
{
	for (size_t i = 0; i < u->count && !u->restart.force; i++) {
		const json_t *hosted = status_of(u, i)->hosted;
		bool broken = status_of(u, i)->redis.is_unhealthy;

		for (size_t k = 0; k < json_array_size(hosted); k++)
			broken |= json_is_false(
				json_object_get(json_array_get(hosted, k), CTL_FIELD_HEALTHY));
		if (broken && u->machine[i].to && !u->pending[i] &&
		    members_is_wanted(member_of(u, i))) {
			snprintf(text, RESTART_TEXT_BYTES,
				 "%s has an unhealthy gateway or hosted database",
				 u->machine[i].host.name);
			return false;
		}
	}
	return true;
}

static int await_health(struct upgrade *u)
{
	struct waiter waiter = waiter_start(
		min_u64(u->restart.wait_ms, u->resumed ? WAITER_FOREVER : GRACE_MS), POLL_MS);
	char text[RESTART_TEXT_BYTES];

	waiter.interruptible = true;
	for (bool first = true;; first = false) {
		restart_refresh(&u->restart);
		if (restart_all_healthy(&u->restart, text) && upgraded_nodes_work(u, text))
			return CTL_EXIT_OK;
		if (!u->restart.plan)
			snprintf(text, sizeof(text), "no node responds");
		if (!waiter_pause(&waiter))
			return output_fail(
				CTL_EXIT_CONFLICT, ERROR_RESTART_REFUSED,
				"see cairnctl status; --node upgrades a node that is down",
				"%s; no further node was upgraded", text);
		if (first)
			output_note("waiting for the cluster: %s", text);
	}
}

static void renew_lock(void *lock)
{
	char error[HTTP_CLIENT_ERROR_BYTES];

	(void)restart_lock_hold(lock, error); /* the restart checks the lock before the next node */
}

static struct installer_wait holding_lock(struct restart *r)
{
	return (struct installer_wait) { r->wait_ms, renew_lock, &r->lock };
}

static size_t find_pending(const struct upgrade *u, uint64_t node)
{
	size_t i = 0;

	while (!u->pending[i] || u->node[i] != node)
		i++;
	return i;
}

static int stage_in_turn(struct restart *r, uint64_t node)
{
	const struct upgrade *u = (struct upgrade *)r;

	return installer_stage(&u->machine[find_pending(u, node)], holding_lock(r));
}

static int install_in_turn(struct restart *r, uint64_t node)
{
	struct upgrade *u = (struct upgrade *)r;
	size_t i = find_pending(u, node);

	u->pending[i] = false;
	return installer_install(&u->machine[i], holding_lock(r));
}

static int roll(struct upgrade *u)
{
	struct restart *r = &u->restart;
	int rc = await_health(u);

	r->prepare = stage_in_turn;
	r->act = install_in_turn;
	r->nodes = 0;
	r->waits_for_lock = true;
	for (size_t i = 0; i < u->count && !rc; i++) {
		if (!u->pending[i])
			continue;
		if (members_is_wanted(member_of(u, i)))
			r->nodes |= 1u << u->node[i];
		rc = installer_prepare(&u->machine[i]);
	}
	if (!rc)
		rc = restart_take_lock(r);
	if (!rc) {
		restart_refresh(r);
		rc = restart_check(u->call, r);
	}
	if (!rc)
		rc = restart_all(r);
	/* Drained nodes remain. They still vote, so they also restart one at a time. */
	for (size_t i = 0; i < u->count && !rc; i++) {
		if (!u->pending[i])
			continue;
		rc = installer_stage(&u->machine[i], holding_lock(r));
		if (!rc)
			rc = await_health(u);
		if (!rc)
			rc = install_now(u, i);
	}
	return rc;
}

static bool has_pending(const struct upgrade *u)
{
	return memchr(u->pending, true, u->count) != NULL;
}

int provision_upgrade(const struct ctl_call *call)
{
	static struct upgrade u;
	uint64_t began_ms = clock_now_ms();

	u.call = call;
	int rc = make_plan(&u);
	bool dry_run = args_option(call, "dry-run") != NULL, needed = has_pending(&u);

	if (!rc && !dry_run && upgrade_report_breaks(u.report))
		rc = change_confirm(call, u.restart.plan,
				    "the upgrade will break what is listed above");
	if (!rc && !dry_run)
		rc = repair(&u);
	if (!rc && !dry_run && has_pending(&u))
		rc = roll(&u);
	else if (!rc && !dry_run && !args_option(call, "node"))
		rc = await_health(&u);
	restart_close(&u.restart);
	if (rc || dry_run)
		return rc;
	return change_report(call, needed ? "upgraded" : "nothing to change", began_ms);
}
