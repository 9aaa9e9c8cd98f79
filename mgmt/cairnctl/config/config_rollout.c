/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/config/config_rollout.h"

#include <string.h>

#include "mgmt/cairnctl/cluster/restart.h"
#include "mgmt/cairnctl/config/config_node.h"
#include "mgmt/cli/access_error.h"
#include "mgmt/cli/change.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/ssh.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/problem.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/os/waiter.h"
#include "mgmt/shared/shared_settings.h"
#include "replication/core/base.h"
#include "replication/core/types.h"

#define ANSWER_MS 3000u
#define GRACE_MS  10000u /* for a cluster that is about to become healthy */
#define REVERT_MS 90000u /* added to twice --wait: the longest a trial and its rollback take */
#define UNCHANGED "; nothing was changed"

struct target {
	const struct node_status *status; /* at the start; NULL if the node is not a target */
	const char *name, *socket;
	json_t *plan;	       /* the node's response to the validation */
	bool pending;	       /* it has changes that this command has not started yet */
	uint64_t unhealthy_ms; /* since when it has been seen unhealthy, or 0 */
};

struct rollout {
	struct restart restart; /* first, so that restart_with_settings can find the rest */
	const struct ctl_call *call;
	const struct config_rollout_hooks *as_root; /* see config_rollout_as_root, or NULL */
	bool has_lock;
	json_t *settings;
	json_t *tls;	 /* see config_rollout_tls, or NULL */
	uint32_t absent; /* bitmap of the nodes for which the cluster keeps the change */
	struct target node[NODES_MAX];
	uint32_t changed; /* number of nodes that have adopted the settings */
};

bool config_rollout_is_node(const struct node_status *status, const char *name)
{
	uint64_t id;

	if (!status->node.exists)
		return false;
	return strcmp(status->node.name, name) == 0 ||
	       (args_u64(name, &id) && id == status->node.id);
}

static bool needs(const struct target *t, const char *action)
{
	return strcmp(ask_text(t->plan, "action", ""), action) == 0;
}

static bool needs_restart(const struct target *t)
{
	return t->pending && needs(t, "restart");
}

static bool is_down(const struct target *t)
{
	return json_is_true(json_object_get(t->plan, "down"));
}

/* ---- choosing and locking the nodes ---- */

static int fail_unreachable(const char *name)
{
	return output_fail(CTL_EXIT_UNREACHABLE, ERROR_NODE_NOT_FOUND,
			   "start cairnd, list all machines with --hosts root@a,root@b,root@c, or "
			   "select one node with --node",
			   "cannot reach cairnd on %s" UNCHANGED, name);
}

static int choose_targets(struct rollout *o)
{
	struct restart *r = &o->restart;
	const char *only = args_option(o->call, "node");
	const struct node_status *own[NODES_MAX] = { 0 };
	uint32_t count = 0;

	STATUS_SET_FOREACH (status, r->answers) {
		const struct node_status **slot = &own[status->node.id % NODES_MAX];

		if (ask_is_outdated(status->json))
			return access_error_fail_outdated(status->socket, status->trouble);
		if (!status->node.exists && !r->plan && !only)
			return fail_unreachable(status->socket);
		if (!status->node.exists)
			continue;
		if (*slot)
			return output_fail(CTL_EXIT_USAGE, ERROR_NODE_AMBIGUOUS,
					   "list each machine of one cluster once with --hosts",
					   "%s and %s have the same node ID" UNCHANGED,
					   (*slot)->socket, status->socket);
		*slot = status;
	}
	for (uint64_t n = 0; n < NODES_MAX; n++) {
		const struct member_status *member = members_at(r->plan, n);

		if (r->plan && own[n] != restart_own_status(r, n))
			own[n] = NULL; /* it belongs to another cluster */
		if (json_is_null(json_array_get(o->settings, n)))
			own[n] = NULL;
		if (!only && member && !own[n])
			o->absent |= 1u << n;
		if (own[n])
			json_array_append_new(r->lock.sockets, json_string(own[n]->socket));
		if (!own[n] || (only ? !config_rollout_is_node(own[n], only) : r->plan && !member))
			continue;
		o->node[n] = (struct target) {
			.status = node_status_ref(own[n]),
			.name = own[n]->node.name,
			.socket = own[n]->socket,
		};
		count++;
	}
	if (count > 0)
		return CTL_EXIT_OK;
	if (only && r->plan && !members_find(r->plan, only))
		return members_fail(r->plan, only);
	return only ? fail_unreachable(only) : ask_fail_silent(o->call);
}

/* Changes the shared configuration through the node that supplied the plan. */
static int share(const struct node_status *plan, json_t *request)
{
	struct hosts_step call = { .host = hosts_name(plan->socket), .request = request };

	json_object_set_new(request, "cluster", json_string(plan->cluster.id));
	return hosts_step(&call, 1, "share");
}

/* The other nodes must validate the settings, so they must be a majority. */
static int check_absent(const struct rollout *o)
{
	must(o->absent != 0);
	const struct node_status *plan = o->restart.plan;
	const char *node = members_name(plan, (uint64_t)__builtin_ctz(o->absent)), *name;
	bool is_minority = 2 * (size_t)__builtin_popcount(o->absent) < plan->member_count;
	bool can_share = plan->shared.exists && args_option(o->call, "hosts");
	bool can_be_queued = o->tls || (is_minority && json_object_size(o->settings) > 0);
	json_t *value;

	if (!can_share || !can_be_queued)
		return fail_unreachable(node);
	json_object_foreach(o->settings, name, value)
	{
		if (!shared_settings_is_reloaded(name))
			return output_fail(CTL_EXIT_UNREACHABLE, ERROR_NODE_NOT_FOUND,
					   "start, replace or remove that node first",
					   "cannot reach cairnd on %s, and %s needs a rolling "
					   "restart" UNCHANGED,
					   node, name);
	}
	/* An empty request shows that this user can change the shared configuration. */
	return o->tls ? CTL_EXIT_OK : share(plan, pool_keep(json_object()));
}

static int queue_for_absent(const struct rollout *o)
{
	int rc = share(
		o->restart.plan,
		pool_keep(json_pack("{s:i, s:{s:O}}", "absent", (int)o->absent, "change",
				    o->tls ? "tls" : "settings", o->tls ? o->tls : o->settings)));

	for (uint32_t n = 0; n < NODES_MAX; n++)
		if (o->absent >> n & 1)
			output_note(
				"%s: %s", members_name(o->restart.plan, n),
				rc ? "unlike the other nodes, it may not get the settings"
				   : "not reached; it will fetch the settings from the cluster");
	return rc;
}

static int fail_interrupted(void)
{
	return output_fail(CTL_EXIT_FAILED, ERROR_ROLLOUT_STOPPED,
			   "run the command again to complete it", "interrupted by a signal");
}

static int take_lock(struct rollout *o)
{
	char error[HTTP_CLIENT_ERROR_BYTES];
	int rc = restart_lock_await(&o->restart.lock, error);

	if (kv_signal_caught())
		return fail_interrupted();
	if (rc == CTL_EXIT_CONFLICT)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_RESTART_REFUSED,
				   problem_default_cure(PROBLEM_RESTART_LOCKED),
				   "another rolling restart is in progress" UNCHANGED);
	if (rc)
		return output_fail(CTL_EXIT_FAILED, ERROR_RESTART_STOPPED,
				   "check that you can run cairnctl as an operator on every node",
				   "cannot take the restart lock: %s" UNCHANGED, error);
	o->has_lock = true;
	return CTL_EXIT_OK;
}

static int renew_lock(void *rollout)
{
	char error[HTTP_CLIENT_ERROR_BYTES];
	struct rollout *o = rollout;

	if (kv_signal_caught())
		return fail_interrupted();
	if (restart_lock_hold(&o->restart.lock, error) != CTL_EXIT_CONFLICT)
		return CTL_EXIT_OK;
	o->has_lock = false;
	return output_fail(CTL_EXIT_FAILED, ERROR_ROLLOUT_STOPPED,
			   "run the command again when it has ended",
			   "another rolling restart has taken over the lock");
}

/* An established connection may survive a change that makes the next login impossible. */
static void confirm(const struct rollout *o, const struct target *t)
{
	json_t *request = pool_keep(json_pack("{s:{}, s:b}", "settings", "confirm", true));
	const char *sharing = ssh_suspend_sharing();
	char error[HTTP_CLIENT_ERROR_BYTES];

	json_decref(config_node_post(o->call, t->socket, request, error));
	ssh_resume_sharing(sharing);
}

/* Waits until the node has no change on trial. Sets *ret_trial to its report, a new reference. */
static int await_trial(struct rollout *o, const struct target *t, json_t **ret_trial)
{
	struct waiter waiter = waiter_start(2 * o->restart.wait_ms + REVERT_MS, WAITER_BACKOFF);
	int rc = CTL_EXIT_OK;

	while (!rc) {
		char error[HTTP_CLIENT_ERROR_BYTES] = "a change is still on trial";
		json_t *body = NULL;
		long status;
		bool responded = http_client_request(t->socket, CTL_PATH_CONFIG, false, ANSWER_MS,
						     &status, &body, error) == 0;
		json_t *trial = json_incref(json_object_get(body, "trial"));

		json_decref(body);
		if (responded && !json_is_true(json_object_get(trial, "running"))) {
			*ret_trial = trial;
			return CTL_EXIT_OK;
		}
		if (json_is_true(json_object_get(trial, "unconfirmed")))
			confirm(o, t);
		json_decref(trial);
		if (!waiter_pause(&waiter))
			return output_fail(CTL_EXIT_UNKNOWN, ERROR_ROLLOUT_STOPPED,
					   "check cairnctl status, then run the command again",
					   "stopped at %s: %s", t->name, error);
		rc = renew_lock(o);
	}
	return rc;
}

/* ---- validation ---- */

static json_t *post_as_root(const struct target *t, json_t *request,
			    char error[HTTP_CLIENT_ERROR_BYTES])
{
	struct hosts_step host = { .host = hosts_name(t->socket),
				   .request = pool_keep(json_pack("{s:O}", "change", request)) };

	if (hosts_step(&host, 1, "configure") == CTL_EXIT_OK)
		return json_incref(json_object_get(host.response, "reply"));
	snprintf(error, HTTP_CLIENT_ERROR_BYTES, "see the error above");
	return NULL;
}

/* With `allow` NULL, the node only validates. */
static json_t *post(const struct rollout *o, const struct target *t, const char *allow,
		    char error[HTTP_CLIENT_ERROR_BYTES])
{
	json_t *settings =
		json_is_array(o->settings) ? json_array_get(o->settings, t - o->node) : o->settings;
	json_t *request = json_pack("{s:O, s:s*}", "settings", settings, "allow", allow), *body;
	uint64_t owner = 0;

	if (allow && args_u64(o->restart.lock.owner, &owner)) {
		json_object_set_new(request, "owner", json_integer((json_int_t)owner));
		json_object_set_new(request, "wait_ms",
				    json_integer((json_int_t)o->restart.wait_ms));
	}
	if (hosts_name(t->socket) && json_is_true(json_object_get(t->plan, "network")))
		json_object_set_new(request, "needs_confirmation", json_true());
	if (o->as_root && o->as_root->needs_trial)
		json_object_set_new(request, "needs_trial", json_true());
	body = o->as_root ? post_as_root(t, request, error)
			  : config_node_post(o->call, t->socket, request, error);
	json_decref(request);
	return body;
}

static int fail_refused(const struct target *t, const json_t *body, const char *outcome)
{
	const json_t *error = json_object_get(body, CTL_FIELD_ERROR);
	const char *id = ask_text(error, CTL_FIELD_ID, ERROR_API_REFUSED);
	enum ctl_exit code = strncmp(id, "CAIRN-00", 8) == 0 ? CTL_EXIT_USAGE : CTL_EXIT_CONFLICT;

	return output_fail(strcmp(id, ERROR_CONFIG_PRIVILEGED) == 0 ? CTL_EXIT_DENIED : code, id,
			   ask_text(error, CTL_FIELD_CURE, NULL), "%s: %s%s", t->name,
			   ask_text(error, CTL_FIELD_TEXT, "refused"), outcome);
}

static bool must_match(const char *name)
{
	static const char *const names[] = {
		"cluster.name",	      "timers.heartbeat_us", "timers.election_us",
		"timers.lease_us",    "timers.detect_us",    "timers.recover_ms",
		"timers.holddown_ms", "timers.slow_ms",	     "timers.slow_floor_us",
		"timers.slow_factor", "cluster.lossy_disks",
	};

	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		if (strcmp(name, names[i]) == 0)
			return true;
	return false;
}

static bool must_differ(const char *name)
{
	return strcmp(name, "node.name") == 0 || strcmp(name, "net.address") == 0;
}

/* A node that differs from the others, such as one that has just joined, may catch up alone. */
static bool is_in_effect_elsewhere(const struct rollout *o, const struct target *t,
				   const char *name)
{
	STATUS_SET_FOREACH (status, o->restart.answers) {
		const struct target other = { .socket = status->socket };
		char error[HTTP_CLIENT_ERROR_BYTES];

		if (o->as_root || status != restart_own_status(&o->restart, status->node.id) ||
		    status == t->status)
			continue;
		json_t *plan = post(o, &other, NULL, error);
		const json_t *changes = json_object_get(plan, "changes");
		bool has_value = changes && !json_object_get(changes, name);

		json_decref(plan);
		if (has_value)
			return true;
	}
	return false;
}

static int check_scope(const struct rollout *o, const struct target *t)
{
	bool one = args_option(o->call, "node") != NULL;
	const char *name;
	json_t *change;

	if (node_status_or_empty(o->restart.plan)->member_count < 2 &&
	    json_array_size(o->restart.sockets) < 2)
		return CTL_EXIT_OK;
	json_object_foreach(json_object_get(t->plan, "changes"), name, change)
	{
		/* Automatic timers follow the pinning, and may differ between nodes. */
		bool follows = strncmp(name, "timers.", 7) == 0 &&
			       !json_object_get(o->settings, name) &&
			       json_object_get(json_object_get(t->plan, "changes"), "cpu.cores");

		bool diverges = one && must_match(name) && !follows;

		if (diverges && !is_in_effect_elsewhere(o, t, name))
			return output_fail(CTL_EXIT_USAGE, ERROR_CONFIG_WRONG_SCOPE, "omit --node",
					   "%s would change from %s to %s only on %s, but must be "
					   "the same on every node" UNCHANGED,
					   name, ask_text(change, "from", "?"),
					   ask_text(change, "to", "?"), t->name);
		if (!one && json_is_string(json_object_get(o->settings, name)) && must_differ(name))
			return output_fail(CTL_EXIT_USAGE, ERROR_CONFIG_WRONG_SCOPE,
					   "select one node with --node",
					   "%s must be different on every node" UNCHANGED, name);
	}
	return CTL_EXIT_OK;
}

static int validate(struct rollout *o, struct target *t)
{
	char error[HTTP_CLIENT_ERROR_BYTES] = "";

	t->plan = post(o, t, NULL, error);
	if (!t->plan)
		return output_fail(CTL_EXIT_UNREACHABLE, ERROR_CONFIG_UNVALIDATED,
				   "check that you can run cairnctl on that node as an operator",
				   "cannot validate the settings on %s: %s" UNCHANGED, t->name,
				   error);
	if (json_object_get(t->plan, CTL_FIELD_ERROR))
		return fail_refused(t, t->plan, UNCHANGED);
	t->pending = !needs(t, "none");
	return check_scope(o, t);
}

/* A cluster may mix NICs, so a driver's arguments are ignored only if no node uses the driver. */
static int check_drivers(const struct rollout *o)
{
	json_t *drivers = pool_keep(json_object()), *used;
	const char *name, *ignored = NULL;
	bool any_used = false;

	for (const struct target *t = o->node; t < o->node + NODES_MAX; t++) {
		/* A node that already has the value, or that runs an older release, may use it. */
		if (t->plan && !json_object_get(t->plan, "drivers"))
			any_used = true;
		json_object_foreach(json_object_get(t->plan, "drivers"), name, used)
		{
			if (json_is_true(used))
				any_used = true;
			if (!json_is_true(json_object_get(drivers, name)))
				json_object_set(drivers, name, used);
		}
	}
	json_object_foreach(drivers, name, used)
	{
		if (!json_is_true(used))
			ignored = ignored ? pool_text("%s, %s", ignored, name) : name;
	}
	if (ignored && !any_used && !args_option(o->call, "force"))
		return output_fail(
			CTL_EXIT_CONFLICT, ERROR_DRIVER_ARGS,
			"name the driver that cairnctl nic list shows for the device, or "
			"keep the value for a later device with --force",
			"net.driver_args would be ignored, because no node uses %s" UNCHANGED,
			ignored);
	if (ignored)
		output_note("warning CAIRN-0159: the changed nodes ignore the arguments for %s",
			    ignored);
	return CTL_EXIT_OK;
}

/* The setting is one list, so a user who gives one database an address may drop the others. */
static void warn_of_dropped_addresses(const struct rollout *o)
{
	const json_t *change = NULL;

	for (const struct target *t = o->node; t < o->node + NODES_MAX && !change; t++)
		change = json_object_get(json_object_get(t->plan, "changes"), "hosted.addresses");
	const char *at = ask_text(change, "from", ""), *next = ask_text(change, "to", "");

	while (strchr(next, '=') && *(at += strspn(at, "\", ")) != '\0') {
		int bytes = (int)strcspn(at, "\", "), name_bytes = (int)strcspn(at, "=");
		bool is_kept = false;

		for (const char *n = next; *(n += strspn(n, "\", ")); n += strcspn(n, "\", "))
			if (strncmp(n, at, (size_t)name_bytes + 1) == 0)
				is_kept = true;
		if (!is_kept)
			output_note(
				"warning: this removes the address %.*s; to keep it, list all "
				"addresses in hosted.addresses, separated by commas",
				bytes, at);
		at += bytes;
	}
}

static json_t *list_changes(const struct rollout *o)
{
	json_t *rows = json_array(), *change;
	const char *name;

	for (const struct target *t = o->node; t < o->node + NODES_MAX; t++) {
		json_object_foreach(json_object_get(t->plan, "changes"), name, change)
		{
			json_array_append_new(rows, json_pack("{s:s, s:s, s:s, s:s, s:s}", "NODE",
							      t->name, "SETTING", name, "FROM",
							      ask_text(change, "from", "?"), "TO",
							      ask_text(change, "to", "?"), "ACTION",
							      ask_text(t->plan, "action", "?")));
		}
	}
	return rows;
}

static int show_plan(const struct rollout *o)
{
	static const char *const columns[] = { "NODE", "SETTING", "FROM", "TO", "ACTION", NULL };
	json_t *rows = list_changes(o), *nodes = json_array();

	if (o->call->format != CTL_JSON && json_array_size(rows) > 0)
		output_rows(o->call->format, o->call->no_header, columns, rows);
	json_decref(rows);
	for (const struct target *t = o->node; t < o->node + NODES_MAX; t++)
		if (t->plan)
			json_array_append_new(
				nodes, json_pack("{s:s, s:O?, s:O?}", "name", t->name, "action",
						 json_object_get(t->plan, "action"), "changes",
						 json_object_get(t->plan, "changes")));
	if (o->call->format == CTL_JSON && args_option(o->call, "dry-run"))
		return output_json("cairn.config-plan/1", json_pack("{s:o}", "nodes", nodes));
	json_decref(nodes);
	return output_flush();
}

/* ---- changing the nodes ---- */

static int begin(struct rollout *o, struct target *t)
{
	must(t->plan); /* no node changes before it has validated the settings */
	char error[HTTP_CLIENT_ERROR_BYTES] = "";
	int rc = renew_lock(o);
	json_t *body = rc ? NULL : post(o, t, needs(t, "restart") ? "restart" : "reload", error);

	t->pending = false;
	if (!rc && !body)
		rc = output_fail(CTL_EXIT_UNKNOWN, ERROR_ROLLOUT_STOPPED, "run the command again",
				 "stopped at %s, which may or may not have the new settings: %s",
				 t->name, error);
	else if (json_object_get(body, CTL_FIELD_ERROR))
		rc = fail_refused(t, body, "");
	json_decref(body);
	return rc;
}

static int finish(struct rollout *o, const struct target *t)
{
	json_t *trial = NULL;
	int rc = await_trial(o, t, &trial);
	const json_t *error = json_object_get(trial, CTL_FIELD_ERROR);
	const char *id = ask_text(error, CTL_FIELD_ID, "");

	if (error)
		rc = output_fail(CTL_EXIT_FAILED, id, ask_text(error, CTL_FIELD_CURE, NULL),
				 "%s %s: %s", t->name,
				 strcmp(id, ERROR_CONFIG_ROLLED_BACK) == 0 ? "rolled back"
									   : "could not roll back",
				 ask_text(error, CTL_FIELD_TEXT, "?"));
	else if (!rc && !json_is_true(json_object_get(trial, "started")))
		rc = output_fail(CTL_EXIT_UNKNOWN, ERROR_ROLLOUT_STOPPED, "run the command again",
				 "stopped at %s, whose cairnd restarted and may have rolled back",
				 t->name);
	if (!rc)
		o->changed++;
	json_decref(trial);
	return rc;
}

static int change_one(struct rollout *o, struct target *t)
{
	int rc = begin(o, t);

	return rc ? rc : finish(o, t);
}

static int restart_with_settings(struct restart *r, uint64_t node)
{
	struct rollout *o = (struct rollout *)r;

	return change_one(o, &o->node[node]);
}

static bool is_restarting(const struct node_status *status)
{
	return node_status_is(status, CTL_STATE_STOPPING) ||
	       node_status_is(status, CTL_STATE_STARTING) ||
	       node_status_is(status, CTL_STATE_RECOVERING);
}

/* Waits until a node that was down has read its log, so that a repeated failure is reported. */
static int await_start(struct rollout *o, const struct target *t)
{
	struct waiter waiter = waiter_start(o->restart.wait_ms, WAITER_BACKOFF);
	int rc = CTL_EXIT_OK;

	while (!rc) {
		const struct node_status *status = NULL;

		restart_refresh(&o->restart);
		STATUS_SET_FOREACH (answer, o->restart.answers) {
			if (strcmp(answer->socket, t->socket) == 0)
				status = answer;
		}
		const char *state =
			node_status_text_or(node_status_or_empty(status)->state, ASK_UNREACHABLE);
		bool starting = strcmp(state, ASK_UNREACHABLE) == 0 || is_restarting(status);

		if (node_status_is(status, CTL_STATE_FAILED) ||
		    (starting && !waiter_pause(&waiter)))
			return output_fail(CTL_EXIT_FAILED, ERROR_ROLLOUT_STOPPED,
					   "run cairnctl status to see the cause",
					   "%s has the new settings, but is still %s", t->name,
					   state);
		if (!starting)
			return CTL_EXIT_OK;
		rc = renew_lock(o);
	}
	return rc;
}

/* Nodes that are out of service may need each other to return, so they restart together. */
static int change_together(struct rollout *o, uint32_t nodes)
{
	int rc = CTL_EXIT_OK;

	for (uint32_t n = 0; !rc && n < NODES_MAX; n++) {
		if (!(nodes >> n & 1))
			continue;
		output_note("%s: not in service, changing it immediately", o->node[n].name);
		rc = begin(o, &o->node[n]);
	}
	for (uint32_t n = 0; !rc && n < NODES_MAX; n++)
		if (nodes >> n & 1)
			rc = finish(o, &o->node[n]);
	for (uint32_t n = 0; !rc && n < NODES_MAX; n++)
		if (nodes >> n & 1)
			rc = await_start(o, &o->node[n]);
	return rc;
}

static uint32_t to_restart(const struct rollout *o)
{
	uint32_t nodes = 0;

	for (uint32_t n = 0; n < NODES_MAX; n++)
		if (needs_restart(&o->node[n]))
			nodes |= 1u << n;
	return nodes;
}

static bool is_unhealthy(const struct node_status *status)
{
	bool should_serve = !node_status_is(status, CTL_NODE_DRAINED) &&
			    !node_status_is(status, CTL_NODE_LEARNER);

	return status->node.exists && should_serve && !status->is_healthy;
}

/*
 * A node may be unhealthy only because it lacks the new settings, so waiting for it would be
 * futile. Returns the nodes that need a restart and have failed, or have not served for `grace_ms`.
 * A running node may still vote, so it is included only if the cluster does not depend on it.
 */
static uint32_t find_stuck(struct rollout *o, uint64_t grace_ms)
{
	const struct restart *r = &o->restart;
	uint32_t unhealthy = 0, failed = 0, overdue = 0;
	uint64_t now_ms = clock_now_ms();

	STATUS_SET_FOREACH (status, r->answers) {
		uint64_t n = status->node.id % NODES_MAX;

		if (!needs_restart(&o->node[n]) || strcmp(status->socket, o->node[n].socket) != 0)
			continue;
		unhealthy |= (uint32_t)is_unhealthy(status) << n;
		failed |= (uint32_t)node_status_is(status, CTL_STATE_FAILED) << n;
	}
	for (uint32_t n = 0; n < NODES_MAX; n++) {
		struct target *t = &o->node[n];

		if (!(unhealthy >> n & 1))
			t->unhealthy_ms = 0;
		else if (t->unhealthy_ms == 0)
			t->unhealthy_ms = now_ms;
		if (t->unhealthy_ms != 0 && now_ms - t->unhealthy_ms >= grace_ms)
			overdue |= 1u << n;
	}
	bool may_restart = r->force || args_option(o->call, "node") || restart_healthy_suffice(r);

	/* They may need each other to return, so the first that is overdue takes the rest along. */
	return overdue && may_restart ? unhealthy | failed : failed;
}

static int change_stuck(struct rollout *o, uint32_t nodes)
{
	struct restart *r = &o->restart;
	bool has_running = false;
	int rc = CTL_EXIT_OK;

	STATUS_SET_FOREACH (status, r->answers)
		has_running |= status->node.exists && (nodes >> status->node.id % NODES_MAX & 1) &&
			       !node_status_is(status, CTL_STATE_FAILED);
	if (has_running && !args_option(o->call, "node") && !restart_healthy_suffice(r))
		rc = change_confirm(o->call, r->plan,
				    "--force: all unhealthy nodes will restart together");
	r->nodes &= ~nodes;
	return rc ? rc : change_together(o, nodes);
}

static int repair_during_restarts(struct restart *r)
{
	struct rollout *o = (struct rollout *)r;

	return change_stuck(o, find_stuck(o, GRACE_MS));
}

/*
 * Waits for at most `ms`, and again after changing the nodes that are stuck. The caller checks the
 * outcome.
 */
static int await_health(struct rollout *o, uint64_t ms)
{
	char text[RESTART_TEXT_BYTES];
	struct waiter waiter = waiter_start(ms, WAITER_BACKOFF);
	int rc = CTL_EXIT_OK;

	for (bool has_time = true; !rc && to_restart(o);) {
		restart_refresh(&o->restart);
		if (restart_all_healthy(&o->restart, text))
			break;
		uint32_t stuck = find_stuck(o, has_time ? GRACE_MS : 0);

		if (!stuck && !has_time)
			break;
		if (stuck) {
			rc = change_stuck(o, stuck);
			waiter = waiter_start(max_u64(ms, GRACE_MS), WAITER_BACKOFF);
		}
		has_time = waiter_pause(&waiter);
		rc = rc ? rc : renew_lock(o);
	}
	return rc;
}

/* Changes the nodes that are out of service, then checks that the others can restart safely. */
static int prepare_restarts(struct rollout *o)
{
	struct restart *r = &o->restart;
	uint32_t down = 0;
	bool starting = false;

	for (uint32_t n = 0; n < NODES_MAX; n++) {
		const struct target *t = &o->node[n];

		if (!needs_restart(t) || !is_down(t))
			continue;
		down |= 1u << n;
		/* A node that was stopped stays stopped, so there is nothing to wait for. */
		if (!node_status_is(t->status, CTL_STATE_STOPPED))
			starting = true;
	}
	int rc = change_together(o, down);

	if (!rc)
		rc = await_health(o, starting ? r->wait_ms : GRACE_MS);
	r->nodes = 0;
	for (uint32_t n = 0; n < NODES_MAX; n++)
		if (needs_restart(&o->node[n]) && members_is_wanted(members_at(r->plan, n)))
			r->nodes |= 1u << n;
	return rc || !to_restart(o) ? rc : restart_check(o->call, r);
}

static int change_all(struct rollout *o)
{
	int rc = prepare_restarts(o);

	o->restart.act = restart_with_settings;
	o->restart.repair = repair_during_restarts;
	if (!rc)
		rc = restart_all(&o->restart);
	for (uint32_t n = 0; !rc && n < NODES_MAX; n++) {
		struct target *t = &o->node[n];

		if (!t->pending)
			continue;
		if (!needs(t, "write"))
			output_note("%s: %s", t->name,
				    needs(t, "reload") ? "reloading" : "restarting");
		rc = change_one(o, t);
	}
	if (rc && o->changed > 0)
		output_note("%u node%s the new settings; cairnctl config get shows which",
			    o->changed, o->changed == 1 ? " keeps" : "s keep");
	/* A refusal tells a script that nothing has changed. */
	return rc == CTL_EXIT_CONFLICT && o->changed > 0 ? CTL_EXIT_FAILED : rc;
}

static int prepare(struct rollout *o, bool dry_run)
{
	int rc = restart_open(o->call, &o->restart);

	if (!rc)
		rc = choose_targets(o);
	if (!rc && o->absent)
		rc = check_absent(o);
	kv_signal_catch();
	if (!rc && !dry_run)
		rc = take_lock(o);
	/* An interrupted command may have left a trial running. */
	for (uint32_t n = 0; !rc && !dry_run && n < NODES_MAX; n++) {
		json_t *trial = NULL;

		if (o->node[n].status)
			rc = await_trial(o, &o->node[n], &trial);
		json_decref(trial);
	}
	if (!rc && o->as_root) {
		hosts_guard_steps(renew_lock, o);
		rc = o->as_root->before(o->as_root->context);
	}
	for (uint32_t n = 0; !rc && n < NODES_MAX; n++)
		if (o->node[n].status)
			rc = validate(o, &o->node[n]);
	if (!rc)
		rc = check_drivers(o);
	if (!rc)
		warn_of_dropped_addresses(o);
	return rc ? rc : show_plan(o);
}

static int roll_out(const struct ctl_call *call, json_t *settings, json_t *tls,
		    const struct config_rollout_hooks *as_root)
{
	struct rollout o = { .call = call, .settings = settings, .tls = tls, .as_root = as_root };
	bool dry_run = args_option(call, "dry-run") != NULL;
	uint64_t began_ms = clock_now_ms();
	int rc = prepare(&o, dry_run);

	if (!rc && !dry_run)
		rc = change_all(&o);
	if (!rc && !dry_run && o.absent)
		rc = queue_for_absent(&o);
	if (as_root && o.has_lock && !kv_signal_caught())
		rc = as_root->after(as_root->context, rc);
	hosts_guard_steps(NULL, NULL);
	for (uint32_t n = 0; n < NODES_MAX; n++) {
		node_status_unref(o.node[n].status);
		json_decref(o.node[n].plan);
	}
	restart_close(&o.restart);
	if (rc || dry_run || tls)
		return rc;
	return change_report(call, o.changed || o.absent ? "applied" : "nothing to change",
			     began_ms);
}

int config_rollout(const struct ctl_call *call, json_t *settings)
{
	return roll_out(call, settings, NULL, NULL);
}

int config_rollout_tls(const struct ctl_call *call, json_t *settings, json_t *tls)
{
	return roll_out(call, settings, tls, NULL);
}

int config_rollout_as_root(const struct ctl_call *call, json_t *settings,
			   const struct config_rollout_hooks *hooks)
{
	return roll_out(call, settings, NULL, hooks);
}
