/* SPDX-License-Identifier: Apache-2.0 */
/*
 * `cairnctl node add` and `node replace`. The new machine is prepared and started before the
 * membership changes. Its configuration and the member list show how far an earlier command got.
 *
 * A machine that has lost its disk is renewed instead. It keeps its configuration and node ID, so
 * the cluster must remove the old node first.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/cairnctl/config/config_rollout.h"
#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cairnctl/provision/admit.h"
#include "mgmt/cairnctl/provision/certificate.h"
#include "mgmt/cairnctl/provision/inherit.h"
#include "mgmt/cairnctl/provision/installer.h"
#include "mgmt/cairnctl/provision/network.h"
#include "mgmt/cairnctl/provision/plan.h"
#include "mgmt/cairnctl/provision/provision.h"
#include "mgmt/cairnctl/provision/publish.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cairnctl/provision/wipe.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/change.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/fit.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/ssh.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/waiter.h"

#define POLL_MS		500u
#define PURPOSE_ADD	"add a node"
#define PURPOSE_REPLACE "replace node " /* is followed by its ID, a comma and its name */

struct extend {
	const struct ctl_call *call;
	struct fleet_host model; /* an existing node, whose settings the new one copies */
	struct fleet_host host;
	const struct node_status *status; /* the model's latest */
	json_t *overrides;		  /* from --set */
	const char *old;		  /* the node to replace, as the user named it, or NULL */
	uint64_t old_node; /* NODES_MAX if there is none, or if it has been removed */
	uint64_t wait_ms;
	bool renews;
	const char *config; /* NULL when continuing an earlier command */
	json_t *files;	    /* that go with the configuration */
};

static const struct node_status *query_status(const struct fleet_host *host)
{
	struct process c = { 0 };

	if (hosts_run(host->name, (const char *[]) { "api", CTL_PATH_STATUS, NULL }, &c) !=
	    CTL_EXIT_OK)
		return pool_status(pool_keep(json_pack("{s:s}", "reason", c.errors)));
	return pool_status(pool_json(&c));
}

static const struct member_status *member_of(const struct extend *e, uint64_t node)
{
	return node < NODES_MAX ? members_at(e->status, node) : NULL;
}

/* ---- the existing cluster -------------------------------------------------------------------- */

/* Returns why the node that reported e->status cannot be the model, or NULL. */
static const char *unsuitable(const struct extend *e)
{
	uint64_t node = e->status->node.id;

	if (e->status->trouble)
		return e->status->trouble;
	if (!members_have_quorum(e->status))
		return "it cannot reach a majority";
	if (member_status_or_empty(member_of(e, node))->is_witness)
		return "it is a witness";
	if (e->old && members_find(e->status, e->old) == member_of(e, node))
		return "it is the node to replace";
	return NULL;
}

static int find_model(struct extend *e)
{
	const char *list = args_option(e->call, "hosts"), *reason = "";
	json_t *sockets = NULL;
	int rc;

	if (!list)
		list = chosen_cluster()->host;
	rc = list ? hosts_sockets(list, &sockets) : CTL_EXIT_OK;
	if (rc)
		return rc;
	pool_keep(sockets);
	for (size_t i = 0; reason && i < (list ? json_array_size(sockets) : 1); i++) {
		if (list)
			e->model.name = hosts_name(json_string_value(json_array_get(sockets, i)));
		e->status = query_status(&e->model);
		reason = unsuitable(e);
		if (reason)
			output_note("%s: skipped: %s", fleet_name(&e->model), reason);
	}
	if (reason)
		return output_fail(CTL_EXIT_UNREACHABLE, ERROR_HOST_UNSUITABLE,
				   "name a healthy data node, as in --hosts root@node0",
				   "cannot reach the cluster; nothing was changed");
	rc = fleet_inspect(&e->model, STEP_DATA_DEFAULT);
	if (!rc)
		plan_recall(&e->model);
	return rc;
}

/* Refuses a host that could not do everything that the other nodes do. */
static int check_software(const struct extend *e)
{
	if (fleet_is_older(&e->host, e->status->cluster.version))
		return output_fail(
			CTL_EXIT_CONFLICT, ERROR_NODE_NOT_ADMITTED, "upgrade Cairn on that machine",
			"%s has release %s, but the cluster needs %s; nothing was changed",
			fleet_name(&e->host), ask_text(e->host.facts, "version", "?"),
			e->status->cluster.version);
	if (!e->host.witness && json_object_get(e->files, BACKUP_SCHEDULE_FILE) &&
	    json_is_false(json_object_get(e->host.facts, "has_backup_tools")))
		return output_fail(CTL_EXIT_CONFLICT, ERROR_NODE_NOT_ADMITTED,
				   "install age and rclone there, as on the other nodes",
				   "%s could not take the scheduled backups; nothing was changed",
				   fleet_name(&e->host));
	bool needs_server = !e->host.witness && json_array_size(e->status->hosted) != 0;
	bool lacks_server = json_is_false(json_object_get(e->host.facts, "has_server")) &&
			    !plan_text(e->host.settings, "hosted.server", "")[0];

	if (!needs_server || !lacks_server)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_CONFLICT, ERROR_NODE_NOT_ADMITTED,
			   "install Valkey or Redis there, as on the other nodes; with Cairn's "
			   "Debian package, valkey-tools or redis-tools suffices",
			   "%s has no server for the hosted databases; nothing was changed",
			   fleet_name(&e->host));
}

static int configure(struct extend *e)
{
	const char *path = args_option(e->call, "certificate");
	const struct certificate_paths paths = { .certificate = path };
	struct certificate_files own;
	uint64_t shards = e->status->shard_count;
	json_t *settings;
	int rc = fleet_files(&e->model, &e->files);

	if (!rc && path && !plan_text(e->model.settings, "redis.tls_cert", "")[0])
		return output_fail(CTL_EXIT_USAGE, ERROR_PLAN_INVALID,
				   "omit it, and run cairnctl cluster tls afterwards",
				   "--certificate was given, but the cluster does not use TLS");
	if (!rc && path && !(rc = certificate_read(paths, &own)))
		json_object_set_new(e->files, SHARED_CERTIFICATE, json_string(own.certificate));
	if (!rc)
		rc = inherit_settings(&e->model, &e->host, e->overrides, e->files, &settings);
	if (rc)
		return rc;
	plan_set_text(settings, "cluster.engine", e->status->cluster.engine);
	json_object_set_new(settings, "cluster.shards", json_sprintf("%" PRIu64, shards));
	rc = plan_configure(&e->host, settings, NULL, 0, &e->config);
	return rc ? rc : check_software(e);
}

/* ---- the plan -------------------------------------------------------------------------------- */

static bool has_new_address(const struct extend *e, const struct member_status *member)
{
	return member && strcmp(member->address, plan_ip(&e->host)) == 0;
}

static bool has_new_name(const struct extend *e, const struct member_status *member)
{
	return strcmp(member_status_or_empty(member)->name, plan_node_name(&e->host)) == 0;
}

/* A lost node that has the new node's address is removed before the new node is added. */
static bool is_removed_first(const struct extend *e, const struct member_status *member)
{
	return member == member_of(e, e->old_node) && has_new_address(e, member) &&
	       !member->is_heard;
}

static void choose_name(struct extend *e)
{
	const char *name = plan_name_after(&e->host);
	const struct member_status *other = name ? members_find(e->status, name) : NULL;

	if (other && !is_removed_first(e, other))
		name = pool_text("%.*s-%u", CONFIG_NAME_BYTES - 3, name, e->host.node);
	e->host.node_name = name;
}

/* Returns another node with the new node's name or address, or NODES_MAX. */
static uint64_t find_conflict(const struct extend *e)
{
	for (uint64_t node = 0; node < NODES_MAX; node++) {
		const struct member_status *member = member_of(e, node);

		if (node != e->host.node && !is_removed_first(e, member) &&
		    (has_new_name(e, member) || has_new_address(e, member)))
			return node;
	}
	return NODES_MAX;
}

static int check_conflicts(const struct extend *e)
{
	uint64_t node = find_conflict(e);
	uint32_t exempt = 1u << e->host.node;
	const char *fix =
		"choose another with --address or, if that node is lost, use cairnctl node replace";

	if (has_new_name(e, member_of(e, node)))
		return output_fail(CTL_EXIT_CONFLICT, ERROR_COMMAND_EXISTS,
				   "choose another with --set node.name=NAME",
				   "node %" PRIu64 " already has the name %s; nothing was changed",
				   node, plan_node_name(&e->host));
	if (is_removed_first(e, member_of(e, e->old_node)))
		exempt |= 1u << e->old_node;
	else if (has_new_address(e, member_of(e, e->old_node)))
		fix = "stop that node, and retry once cairnctl status shows that it is down";
	return admit_address(e->status, exempt, plan_ip(&e->host), fix);
}

/* Returns true if an earlier command has left a plan for joining this cluster on the host. */
static bool has_earlier_plan(const struct extend *e)
{
	return json_is_true(json_object_get(e->host.facts, "join")) &&
	       strcmp(ask_text(e->host.facts, "cluster", ""), e->status->cluster.id) == 0;
}

static bool replaces_witness(const struct extend *e)
{
	return member_status_or_empty(member_of(e, e->old_node))->is_witness;
}

static const char *purpose_of(const struct extend *e)
{
	if (!e->old)
		return PURPOSE_ADD;
	if (e->old_node == NODES_MAX)
		return ask_text(e->host.facts, "purpose", NULL);
	return pool_text(PURPOSE_REPLACE "%" PRIu64 ", %s", e->old_node,
			 members_name(e->status, e->old_node));
}

static bool are_all_heard(const struct extend *e)
{
	for (uint64_t node = 0; node < NODES_MAX; node++)
		if (node != e->host.node && member_of(e, node) && !member_of(e, node)->is_heard)
			return false;
	return true;
}

/*
 * A node to replace that is not a member was either removed by an earlier command or misspelt. The
 * host tells which, unless it was prepared before release 0.7.0 or runs such a release.
 */
static int check_missing_node(const struct extend *e)
{
	const char *purpose = ask_text(e->host.facts, "purpose", NULL);
	const json_t *settings = json_object_get(e->host.facts, "settings");

	if (!e->old || members_find(e->status, e->old))
		return CTL_EXIT_OK;
	bool names_host =
		strcmp(e->old, plan_text(settings, "node.name", "")) == 0 ||
		strcmp(e->old, pool_text("%" PRIu64, ask_number(e->host.facts, "node"))) == 0;

	if (names_host)
		return CTL_EXIT_OK;
	if (!purpose && are_all_heard(e)) {
		output_note(
			"warning CAIRN-0604: the cluster has no node '%s', so no node is removed",
			e->old);
		return CTL_EXIT_OK;
	}
	if (!purpose || !string_starts_with(purpose, PURPOSE_REPLACE))
		return members_fail(e->status, e->old);
	const char *name = strrchr(purpose, ' ') + 1;

	if (strcmp(e->old, name) != 0 &&
	    strcmp(purpose, pool_text(PURPOSE_REPLACE "%s, %s", e->old, name)) != 0)
		return members_fail(e->status, e->old);
	output_note("node '%s' has already been removed", e->old);
	return CTL_EXIT_OK;
}

static int make_plan(struct extend *e)
{
	bool earlier = has_earlier_plan(e), removed = e->old && e->old_node == NODES_MAX;
	int rc;

	if (removed && !earlier)
		return members_fail(e->status, e->old);
	e->host.purpose = purpose_of(e);
	if (earlier)
		plan_recall(&e->host);
	/* The lowest free ID may be that of the old node, which the earlier command removed. */
	if (!earlier || member_of(e, e->host.node))
		e->host.node = (uint32_t)members_free(e->status);
	if (e->host.node == NODES_MAX)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_TOO_MANY_NODES,
				   "cairnctl node remove NODE",
				   "the cluster already has the maximum of %u nodes", NODES_MAX);
	if (!removed)
		e->host.witness = args_option(e->call, "witness") || replaces_witness(e);
	rc = network_choose_joining(e->call, &e->host, &e->model, e->status);
	if (rc)
		return rc;
	choose_name(e);
	rc = configure(e);
	if (!rc)
		rc = check_conflicts(e);
	return rc ? rc : network_check_firewall(&e->host, 1, &e->model);
}

/* Returns how an option contradicts the host's recalled plan, or NULL. */
static const char *find_difference(const struct extend *e)
{
	if (args_option(e->call, "witness") && !e->host.witness)
		return "node.witness = false, not true";
	return plan_difference(e->call, &e->host, args_option(e->call, "address"), e->overrides);
}

/* Returns why a host that is not a member cannot join with its recalled plan, or NULL. */
static const char *find_obstacle(const struct extend *e)
{
	if (member_of(e, e->host.node) || find_conflict(e) < NODES_MAX)
		return "another node has its ID, name or address";
	if (strcmp(ask_text(e->host.facts, "fingerprint", ""),
		   ask_text(e->model.facts, "fingerprint", "")) != 0)
		return "the cluster's key file has changed";
	if (e->old_node < NODES_MAX && e->host.witness != replaces_witness(e))
		return "the node to replace has another role";
	return find_difference(e) ? pool_text("it has %s", find_difference(e)) : NULL;
}

static int inspect_host(struct extend *e)
{
	return fleet_inspect(&e->host, plan_text(e->overrides, "node.data", STEP_DATA_DEFAULT));
}

/* The node must stop before the next plan is made, because it holds its NIC, address and memory. */
static int plan_again(struct extend *e, const char *obstacle)
{
	int rc;

	output_note("%s: the earlier plan is out of date, because %s", fleet_name(&e->host),
		    obstacle);
	if (args_option(e->call, "dry-run")) {
		output_note(
			"without --dry-run, a new plan replaces this one if the logs are unused");
		return CTL_EXIT_OK;
	}
	rc = fleet_withdraw(&e->host);
	if (!rc)
		rc = inspect_host(e);
	return rc ? rc : make_plan(e);
}

/*
 * The node that an earlier command was to replace may have been removed since, and a new node may
 * have taken its ID and name. Nothing records which node was meant, so --yes no longer covers a
 * node that responds.
 */
static int check_old_node(const struct extend *e)
{
	if (!has_earlier_plan(e) || !args_option(e->call, "yes") ||
	    !member_status_or_empty(member_of(e, e->old_node))->is_heard)
		return CTL_EXIT_OK;
	return output_fail(
		CTL_EXIT_CONFLICT, ERROR_HOST_IN_USE,
		pool_text("continue with cairnctl node add %s; to replace '%s' anyway, run this "
			  "command on a terminal without --yes",
			  fleet_name(&e->host), e->old),
		"'%s' is running, and may have joined after the interrupted command that prepared "
		"%s; nothing was changed",
		e->old, fleet_name(&e->host));
}

/* Continues with a host that was prepared to join this cluster and has not been refused by it. */
static int recall_plan(struct extend *e)
{
	const struct node_status *own = query_status(&e->host);
	const struct member_status *member, *old = member_of(e, e->old_node);

	plan_recall(&e->host);
	member = member_of(e, e->host.node);
	bool added = has_new_address(e, member);
	bool was_refused =
		node_status_is(own, CTL_NODE_REMOVED) || node_status_is(own, CTL_NODE_OTHER);
	bool is_in_use = added ? e->host.node == e->old_node : members_have_quorum(own);

	if (!has_earlier_plan(e) || was_refused || is_in_use)
		return fleet_refuse(&e->host);
	int rc = added ? CTL_EXIT_OK : check_old_node(e);

	if (rc)
		return rc;
	if (!added && find_obstacle(e))
		return plan_again(e, find_obstacle(e));
	if (find_difference(e))
		return plan_refuse(&e->host, find_difference(e));
	bool old_stays = members_is_wanted(old) && !old->is_leaving;

	/* The cluster completes a replacement by itself, so this is a later node of that name. */
	if (member && old_stays && member->replaces != old->node)
		return output_fail(
			CTL_EXIT_CONFLICT, ERROR_HOST_IN_USE,
			pool_text("to remove the node anyway: cairnctl node remove %s", e->old),
			"%s is already in the cluster, and is not replacing '%s'; "
			"nothing was changed",
			fleet_name(&e->host), e->old);
	output_note("continuing with %s; the host keeps the settings that it has",
		    plan_node_name(&e->host));
	return check_conflicts(e);
}

static bool is_own_successor(const struct extend *e, const struct member_status *old)
{
	if (!fleet_is_committed(&e->host) || !has_earlier_plan(e))
		return false;
	const char *host_name =
		plan_text(json_object_get(e->host.facts, "settings"), "node.name", "");

	return ask_number(e->host.facts, "node") == old->node && strcmp(old->name, e->old) == 0 &&
	       strcmp(host_name, e->old) == 0;
}

/* Returns whether the host is configured as the node to replace, which may be removed already. */
static bool is_old_machine(struct extend *e)
{
	const struct member_status *old = member_of(e, e->old_node);
	bool is_configured =
		fleet_state_is(&e->host, STEP_NO_LOGS) || fleet_state_is(&e->host, STEP_CONFIGURED);

	if (!e->old || !is_configured ||
	    strcmp(ask_text(e->host.facts, "cluster", ""), e->status->cluster.id) != 0)
		return false;
	plan_recall(&e->host);
	if (old)
		return e->host.node == e->old_node && has_new_address(e, old);
	return !member_of(e, e->host.node) && (strcmp(e->old, plan_node_name(&e->host)) == 0 ||
					       strcmp(e->old, pool_text("%u", e->host.node)) == 0);
}

static int plan_renewal(struct extend *e)
{
	const char *host = fleet_name(&e->host),
		   *unmounted = ask_text(e->host.facts, "unmounted", NULL);

	if (unmounted)
		return output_fail(
			CTL_EXIT_CONFLICT, ERROR_HOST_IN_USE,
			"mount the disk. If it has the node's log, run cairnctl node start "
			"instead",
			"%s: %s is in /etc/fstab, but is not mounted; nothing was changed", host,
			unmounted);
	if (find_difference(e))
		return plan_refuse(&e->host, find_difference(e));
	e->renews = true;
	output_note("%s keeps its configuration, and copies the data from the other nodes", host);
	return check_conflicts(e);
}

/* A damaged log may hold the last copy of some writes, so only an explicit wipe deletes it. */
static int refuse_old_log(const struct extend *e, const struct node_status *own)
{
	const char *host = fleet_name(&e->host);

	return output_fail(
		CTL_EXIT_CONFLICT, ERROR_HOST_IN_USE,
		pool_text("install an empty disk first. To delete the log instead, run: "
			  "cairnctl node remove %s; cairnctl node wipe %s; cairnctl node "
			  "add %s",
			  e->old, host, host),
		"%s is %s, and still has its log; nothing was changed", e->old, own->state);
}

static int inspect_and_plan(struct extend *e)
{
	int rc = find_model(e);

	if (!rc)
		rc = installer_supply(e->call, &e->host, 1);
	if (!rc)
		rc = inspect_host(e);
	if (rc)
		return rc;
	const struct member_status *old = e->old ? members_find(e->status, e->old) : NULL;

	e->old_node = old ? old->node : NODES_MAX;
	if (is_old_machine(e)) {
		const struct node_status *own = query_status(&e->host);

		if (fleet_state_is(&e->host, STEP_NO_LOGS) || node_status_is(own, CTL_NODE_OTHER))
			return plan_renewal(e);
		if (old && (node_status_is(own, CTL_STATE_FAILED) ||
			    node_status_is(own, CTL_STATE_DISK_FAILED)))
			return refuse_old_log(e, own);
	}
	/* An earlier command has replaced the node with one of the same name. */
	if (old && is_own_successor(e, old))
		e->old_node = NODES_MAX;
	if (fleet_state_is(&e->host, STEP_OCCUPIED) || fleet_state_is(&e->host, STEP_NO_LOGS))
		return fleet_refuse(&e->host);
	rc = has_earlier_plan(e) ? check_missing_node(e) : CTL_EXIT_OK;
	if (rc)
		return rc;
	if (fleet_is_committed(&e->host))
		return recall_plan(e);
	rc = check_old_node(e);
	return rc ? rc : make_plan(e);
}

static int check_fit(const struct extend *e)
{
	const struct config *config = plan_parsed(e->host.settings);
	const struct fit_sizes sizes = { config->memory_keys_max, config->memory_value_bytes,
					 config->storage_wal_bytes, config->cpu_workers };
	char base[ASK_PATH_BYTES];
	const char *path =
		pool_text("%s&spill=%d", fit_path(&sizes, base), config->storage_spill != 0);
	struct process c = { 0 };

	if (e->host.witness || (member_of(e, e->host.node) && !e->renews) ||
	    hosts_run(e->model.name, (const char *[]) { "api", path, NULL }, &c))
		return CTL_EXIT_OK;
	return fit_verdict(pool_json(&c), fleet_name(&e->host));
}

/* ---- the membership change ------------------------------------------------------------------- */

/* Runs a member command on the model, whose progress and errors the user sees. */
static int change(const struct extend *e, const char *const *words)
{
	struct process c = { .show_errors = true };
	int code = hosts_run(e->model.name, words, &c);

	if (code == CTL_EXIT_OK)
		return code;
	return output_fail(code <= CTL_EXIT_UNKNOWN ? (enum ctl_exit)code : CTL_EXIT_FAILED,
			   ERROR_NODES_NOT_IN_SERVICE,
			   "correct the cause shown above, then run the command again",
			   "the membership change for %s did not complete",
			   plan_node_name(&e->host));
}

static const char *wait_option(const struct extend *e)
{
	return pool_text("--wait=%" PRIu64 "ms", e->wait_ms);
}

static int remove_old(struct extend *e)
{
	const char *old = pool_text("%" PRIu64, e->old_node);

	e->old_node = NODES_MAX;
	return change(e, (const char *[]) { "node", "remove", old, "--yes", wait_option(e), NULL });
}

static int add_member(struct extend *e)
{
	const char *id = pool_text("--id=%u", e->host.node);
	const char *address = pool_text("--address=%s", plan_ip(&e->host));
	int rc = has_new_address(e, member_of(e, e->old_node)) ? remove_old(e) : CTL_EXIT_OK;

	if (rc)
		return rc;
	if (e->old_node == NODES_MAX)
		return change(e, (const char *[]) { "node", "register", plan_node_name(&e->host),
						    id, address, wait_option(e),
						    e->host.witness ? "--witness" : NULL, NULL });
	return change(e, (const char *[]) { "node", "register", plan_node_name(&e->host),
					    pool_text("--replaces=%" PRIu64, e->old_node), id,
					    address, wait_option(e), "--yes", NULL });
}

/* Only the new node's own status shows that it, and no other machine, serves under its ID. */
static int await_service(struct extend *e)
{
	for (struct waiter waiter = waiter_start(e->wait_ms, POLL_MS);;) {
		e->status = query_status(&e->host);
		const struct member_status *member = member_of(e, e->host.node);

		if ((members_state_is(member, CTL_STATE_SERVING) ||
		     members_state_is(member, CTL_NODE_VOTING)) &&
		    members_have_quorum(e->status) &&
		    members_node_settled(e->status, e->host.node) && !member_of(e, e->old_node))
			return CTL_EXIT_OK;
		if (!waiter_pause(&waiter))
			return output_fail(CTL_EXIT_FAILED, ERROR_NODES_NOT_IN_SERVICE,
					   "check cairnctl status, then run the command again",
					   "the change is not complete; %s is %s",
					   plan_node_name(&e->host),
					   node_status_text_or(e->status->state, ASK_UNREACHABLE));
	}
}

/* Completes a change that an earlier command committed. */
static int await_member(struct extend *e)
{
	output_note("waiting for %s to catch up", plan_node_name(&e->host));
	int rc = await_service(e);

	if (!rc && e->old && json_object_get(e->host.settings, "cluster.keys"))
		output_note(
			"to replace the secrets that the old node knew, run: cairnctl keys "
			"rotate --all");
	return rc;
}

/* The cluster removes the old node first, and refuses if it cannot spare that node's disk. */
static int renew(struct extend *e)
{
	const char *keys = NULL, *cluster = e->status->cluster.id;
	int rc = change_confirm(
		e->call, e->status,
		pool_text("node '%s' will be removed, and join again with an empty disk", e->old));

	if (!rc)
		rc = fleet_keys(&e->model, &keys);
	if (rc)
		return rc;
	output_note("if this is interrupted, run: cairnctl node replace %s %s", e->old,
		    e->host.name);
	rc = e->old_node < NODES_MAX ? remove_old(e) : CTL_EXIT_OK;
	e->host.request = pool_keep(json_pack("{s:s, s:i, s:s, s:s*}", "cluster", cluster, "node",
					      (int)e->host.node, "state",
					      ask_text(e->host.facts, "state", ""), "keys", keys));
	if (!rc)
		rc = fleet_step(&e->host, 1, "renew");
	json_object_set_new(e->host.facts, "state", json_string(STEP_BEGUN));
	if (!rc)
		rc = fleet_apply(&e->host, 1, cluster);
	if (!rc)
		rc = add_member(e);
	return rc ? rc : await_service(e);
}

static int carry_out(struct extend *e)
{
	const char *keys = NULL;
	int rc = CTL_EXIT_OK;

	if (e->old_node < NODES_MAX)
		rc = change_confirm(
			e->call, e->status,
			pool_text(
				"node '%s' at %s will be removed permanently",
				members_name(e->status, e->old_node),
				node_status_text_or(
					member_status_or_empty(member_of(e, e->old_node))->address,
					"?")));
	if (!rc && e->config)
		rc = fleet_keys(&e->model, &keys);
	if (!rc && e->config)
		rc = fleet_stage(&e->host, e->config, keys, true);
	if (!rc && e->config)
		rc = fleet_put_files(&e->host, 1, e->status->cluster.id, e->files);
	if (!rc)
		rc = fleet_apply(&e->host, 1, e->status->cluster.id);
	if (rc)
		return rc;
	if (member_of(e, e->host.node))
		return await_member(e);
	rc = add_member(e);
	return rc ? rc : await_service(e);
}

/* ---- settings that change meanwhile ---------------------------------------------------------- */

/* A command that changes the settings holds the restart lock of every node that it has chosen. */
static void await_rollout(const struct extend *e)
{
	for (struct waiter waiter = waiter_start(e->wait_ms, POLL_MS);;) {
		struct process c = { 0 };

		if (hosts_run(e->model.name, (const char *[]) { "api", CTL_PATH_CONFIG, NULL },
			      &c) ||
		    !json_is_true(json_object_get(pool_json(&c), "locked")) ||
		    !waiter_pause(&waiter))
			return;
	}
}

/* A restart checks every node first, so it needs all known hosts, including the new one. */
static const char *list_hosts(const struct extend *e)
{
	const json_t *context = context_of_cluster(e->status->cluster.id);
	const char *given = args_option(e->call, "hosts");

	if (context)
		return context_hosts(context);
	if (!given)
		given = e->model.name ? e->model.name : e->host.name;
	bool has_new_host = strstr(pool_text(",%s,", given), pool_text(",%s,", e->host.name));

	return has_new_host ? given : pool_text("%s,%s", given, e->host.name);
}

/* Some settings are valid only together, so each command carries as many as it can. */
static int change_node(const struct extend *e, const char *verb, const json_t *settings)
{
	for (size_t next = 0; next < json_array_size(settings);) {
		const char *words[SSH_WORDS_MAX + 1] = { "config",
							 verb,
							 "--yes",
							 wait_option(e),
							 pool_text("--node=%u", e->host.node),
							 pool_text("--hosts=%s", list_hosts(e)) };
		struct process c = { .show_errors = true };
		const char *list = "";
		size_t count = 0;

		while (words[count])
			count++;
		for (; count < SSH_WORDS_MAX && next < json_array_size(settings); count++) {
			words[count] = json_string_value(json_array_get(settings, next++));
			list = pool_text("%s '%s'", list, words[count]);
		}
		output_note("%s: copying what has changed meanwhile:%s", fleet_name(&e->host),
			    list);
		if (hosts_run(NULL, words, &c))
			return output_fail(CTL_EXIT_FAILED, ERROR_NODES_NOT_IN_SERVICE,
					   pool_text("run: cairnctl config %s%s", verb, list),
					   "%s is in service, but still has the previous settings",
					   plan_node_name(&e->host));
	}
	return CTL_EXIT_OK;
}

/* `config set` does not reach a node that was not a member when that command began. */
static int follow_model(const struct extend *e)
{
	json_t *set = pool_keep(json_array()), *unset = pool_keep(json_array()), *value;
	struct fleet_host model = { .name = e->model.name };
	const char *name;

	if (!e->config)
		return CTL_EXIT_OK;
	await_rollout(e);
	if (fleet_inspect(&model, STEP_DATA_DEFAULT) != CTL_EXIT_OK) {
		output_note(
			"warning: %s is in service, but may lack settings that have changed "
			"meanwhile; compare them with cairnctl config get",
			plan_node_name(&e->host));
		return CTL_EXIT_OK;
	}
	json_t *changes = inherit_changes(&e->model, json_object_get(model.facts, "settings"),
					  &e->host, e->overrides);

	json_object_foreach(changes, name, value)
	{
		if (json_is_string(value))
			json_array_append_new(
				set, json_sprintf("%s=%s", name, json_string_value(value)));
		else
			json_array_append_new(unset, json_string(name));
	}
	int rc = change_node(e, "set", set);

	return rc ? rc : change_node(e, "unset", unset);
}

/* ---- the command ----------------------------------------------------------------------------- */

static void update_context(const struct extend *e)
{
	json_t *context = context_of_cluster(e->status->cluster.id);

	if (context)
		(void)context_update(context, e->host.name, e->status);
}

static int extend(const struct ctl_call *call, const char *old, const char *host)
{
	struct extend e = {
		.call = call, .old = old, .host.name = host, .overrides = pool_keep(json_object())
	};
	json_t *report;
	int rc = plan_read_wait(call, &e.wait_ms);

	if (!rc)
		rc = plan_read_overrides(call, e.overrides);
	if (rc)
		return rc;
	ssh_share();
	rc = inspect_and_plan(&e);
	if (!rc)
		rc = check_fit(&e);
	if (rc)
		return rc;
	report = plan_show(call, &e.host, 1);
	if (args_option(call, "dry-run")) {
		output_note("dry run: nothing was changed");
	} else {
		const json_t *leaving = e.old_node < NODES_MAX && context_in_use()
						? context_node(context_in_use(), old)
						: NULL;
		const char *old_host = pool_text("%s", ask_text(leaving, "host", host));

		rc = e.renews ? renew(&e) : carry_out(&e);
		if (rc)
			return rc;
		publish_hosts(&e.host, 1);
		update_context(&e);
		rc = follow_model(&e);
		if (rc)
			return rc;
		output_note("%s is in service as node %u at %s:%s", plan_node_name(&e.host),
			    e.host.node, plan_ip(&e.host),
			    plan_text(e.host.settings, "net.port", "7400"));
		if (!e.renews && strcmp(old_host, host) != 0)
			wipe_offer(call, old_host, host);
	}
	return call->format == CTL_JSON ? output_json("cairn.plan/1", json_incref(report))
					: output_flush();
}

int provision_add(const struct ctl_call *call)
{
	return extend(call, NULL, call->argument[0]);
}

/* Returns the host on which the node runs, according to the context or to --hosts, or NULL. */
static const char *find_host(const struct ctl_call *call, const char *node)
{
	const char *host = ask_text(context_node(context_in_use(), node), "host", NULL);
	struct fleet_host hosts[NODES_MAX];
	size_t count = 0;

	if (!host && args_option(call, "hosts"))
		(void)fleet_of_option(call, hosts, &count);
	for (size_t i = 0; !host && i < count; i++)
		if (config_rollout_is_node(context_query(hosts[i].name), node))
			host = hosts[i].name;
	return host ? pool_text("%s", host) : NULL;
}

int provision_replace(const struct ctl_call *call)
{
	const char *old = call->argument[0];
	const char *host = call->argument_count > 1 ? call->argument[1] : find_host(call, old);

	if (!host)
		return output_fail(
			CTL_EXIT_USAGE, ERROR_CONTEXT_INVALID,
			pool_text("name its machine, as in: cairnctl node replace %s root@%s", old,
				  old),
			"neither a context nor --hosts has the host of node '%s'", old);
	return extend(call, old, host);
}
