/* SPDX-License-Identifier: Apache-2.0 */
/* `hosted set`, `hosted handover` and `hosted delete`. */
#include "mgmt/cairnctl/hosted/hosted.h"

#include "mgmt/cairnctl/hosted/name.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/change.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_event.h"
#include "mgmt/os/waiter.h"

#define EVICTION_MS 10000u /* without progress, after which nothing is left to evict */
#define SETTLE_MS   2500u  /* in which every node reports on a new port */
#define STANDBY_MS  5000u  /* for which a handover waits for a standby */

/* Returns the definition if it is still the one with this ID, or NULL. */
static struct hosted_definition *find_same(const struct hosted_catalog *catalog,
					   const struct hosted_definition *d)
{
	struct hosted_definition *now = hosted_catalog_find(catalog, d->name);

	return now && now->id == d->id && now->phase == HOSTED_READY ? now : NULL;
}

/* Waits for an owner record that `accepts`, and prints the database. */
static int await_owner(struct manager *m, const struct hosted_definition *d,
		       bool (*accepts)(const struct hosted_owner *o,
				       const struct hosted_definition *d))
{
	struct waiter waiter = waiter_start(m->wait_ms, WAITER_BACKOFF);
	struct hosted_owner owner;

	while (m->wait_ms != 0 && !(manager_read_owner(m, d->name, &owner) &&
				    owner.role == HOSTED_ROLE_OWNER && accepts(&owner, d)))
		if (!waiter_pause(&waiter))
			return output_fail(
				CTL_EXIT_FAILED, ERROR_HOSTED_WAIT_EXPIRED,
				"run cairnctl hosted status",
				"the change was stored, but no node has applied it to %s yet",
				d->name);
	return CTL_EXIT_OK;
}

/* ---- set ------------------------------------------------------------------------------------- */

static bool needs_more(const struct hosted_definition *next, const struct hosted_definition *old)
{
	return next->memory_bytes > old->memory_bytes ||
	       (old->has_short_log && !next->has_short_log);
}

static int apply_options(struct manager *m, struct hosted_catalog *catalog, void *definition)
{
	struct hosted_definition *d = find_same(catalog, definition);

	if (!d)
		return manager_fail_missing(m);
	const struct hosted_definition before = *d;
	int rc = check_read_options(m->call, d);

	/* Only release_space() reduces the reservation. */
	d->reserved_bytes = max_u64(d->reserved_bytes, before.reserved_bytes);
	d->reserved_keys = max_u64(d->reserved_keys, before.reserved_keys);
	if (!rc)
		rc = check_ports(catalog, d);
	return rc || !needs_more(d, &before) ? rc : check_capacity(m, catalog, d);
}

static int restore_definition(struct manager *m, struct hosted_catalog *catalog, void *definition)
{
	struct hosted_definition *d = find_same(catalog, definition);

	(void)m;
	if (d)
		*d = *(struct hosted_definition *)definition;
	return CTL_EXIT_OK;
}

/* A volatile policy might evict all keys that have a TTL, and still not reach the budget. */
static bool may_evict(const struct manager *m, const struct hosted_definition *d)
{
	const char *policy = hosted_eviction_name(d->eviction);

	return d->eviction != 0 && policy && (m->force || strstr(policy, "allkeys"));
}

/* The next snapshot must fit the smaller reservation. */
static int check_shrink(const struct manager *m, const struct hosted_definition *next)
{
	const json_t *database = manager_database(m->best, m->name);
	char used[MANAGER_SIZE_BYTES], budget[MANAGER_SIZE_BYTES];
	const char *role = ask_text(database, "role", "");
	uint64_t bytes = ask_number(database, "memory_bytes");

	if (strcmp(role, "owner") != 0 && strcmp(role, "standby") != 0 && !m->force)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_HOSTED_DOES_NOT_FIT,
				   "run cairnctl hosted status, or skip this check with --force",
				   "this node does not know how much memory %s uses", m->name);
	if (bytes <= next->memory_bytes || may_evict(m, next))
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_CONFLICT, ERROR_HOSTED_DOES_NOT_FIT,
			   next->eviction != 0
				   ? "pass --force, which may evict every key that has a TTL"
				   : "delete data from the database first",
			   "%s uses %s, which exceeds --memory %s", m->name,
			   manager_size((int64_t)bytes, used),
			   manager_size((int64_t)next->memory_bytes, budget));
}

/* A busy cache hovers around its budget. A volatile policy evicts only keys that have a TTL. */
static int await_eviction(struct manager *m, const struct hosted_definition *next)
{
	struct waiter waiter = waiter_start(EVICTION_MS, WAITER_BACKOFF);
	uint64_t least = UINT64_MAX;
	char used[MANAGER_SIZE_BYTES];

	do {
		manager_refresh(m);
		const json_t *database = manager_database(m->best, m->name);
		const char *role = ask_text(database, "role", "");
		uint64_t bytes = ask_number(database, "memory_bytes");

		if (strcmp(role, "owner") != 0 && strcmp(role, "standby") != 0)
			continue;
		if (bytes <= next->memory_bytes + next->memory_bytes / 20)
			return CTL_EXIT_OK;
		if (bytes < least)
			waiter.end_ms = clock_now_ms() + EVICTION_MS;
		least = min_u64(least, bytes);
	} while (waiter_pause(&waiter));
	if (least == UINT64_MAX)
		return check_shrink(m, next);
	return output_fail(CTL_EXIT_CONFLICT, ERROR_HOSTED_DOES_NOT_FIT,
			   "delete data from the database, or use --eviction allkeys-lru",
			   "%s still uses %s after evicting what it could, so it keeps its budget",
			   m->name, manager_size((int64_t)least, used));
}

static int reduce_reservation(struct manager *m, struct hosted_catalog *catalog, void *definition)
{
	const struct hosted_definition *next = definition;
	struct hosted_definition *d = find_same(catalog, next);

	if (!d)
		return manager_fail_missing(m);
	if (d->memory_bytes == next->memory_bytes && d->has_short_log == next->has_short_log)
		hosted_set_memory(d, d->memory_bytes);
	return CTL_EXIT_OK;
}

/*
 * The stored snapshot and log may exceed a lowered budget until the owner has replaced them. If
 * other writers got the space earlier, none would be left for that next snapshot.
 */
static int release_space(struct manager *m, struct hosted_definition *next)
{
	struct waiter waiter = waiter_start(m->wait_ms, WAITER_BACKOFF);

	for (bool is_first = true;; is_first = false) {
		struct cairn_log_status log;
		int rc = manager_read_log(m, &log);

		if (rc)
			return rc;
		if (check_log_fits(&log, next))
			return manager_update(m, reduce_reservation, next);
		if (!waiter_pause(&waiter))
			return output_fail(
				CTL_EXIT_FAILED, ERROR_HOSTED_WAIT_EXPIRED,
				"check cairnctl hosted status, then run the command again",
				"the budget was lowered, but %s keeps its reserved space "
				"until it has stored a smaller snapshot",
				m->name);
		if (is_first)
			output_note("waiting for %s to store a smaller snapshot", m->name);
	}
}

static bool has_ports(const struct hosted_owner *o, const struct hosted_definition *d)
{
	return o->port == d->port && o->tls_port == d->tls_port;
}

static int check_free(const struct manager *m, uint16_t port, uint16_t old_port)
{
	const char *setting =
		ask_text(json_object_get(m->best, "taken_ports"), pool_text("%u", port), NULL);

	if (!setting || port == old_port)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_CONFLICT, ERROR_HOSTED_CONFLICT, "choose another port",
			   "%s already uses port %u on %s; nothing was changed", setting, port,
			   ask_text(m->best, "name", "this node"));
}

static const json_t *find_port_conflict(const json_t *database)
{
	const json_t *node;
	size_t i;

	json_array_foreach(json_object_get(database, "nodes"), i, node)
	{
		if (json_is_true(json_object_get(node, "port_in_use")) ||
		    json_is_true(json_object_get(node, "tls_port_in_use")))
			return node;
	}
	return NULL;
}

/* New ports are on trial until the owner listens on them, and no node has reported a conflict. */
static int try_ports(struct manager *m, const struct hosted_definition *next)
{
	struct waiter waiter = waiter_start(max_u64(m->wait_ms, 2 * SETTLE_MS), WAITER_BACKOFF);
	uint64_t clear_ms = waiter.started_ms, blocked_ms = waiter.started_ms;
	const json_t *conflict;

	do {
		struct hosted_owner owner;
		bool listens = manager_read_owner(m, m->name, &owner) &&
			       owner.role == HOSTED_ROLE_OWNER && has_ports(&owner, next);

		manager_refresh(m);
		conflict = find_port_conflict(manager_database(m->best, m->name));
		*(conflict ? &blocked_ms : &clear_ms) = clock_now_ms();
		if (listens && clear_ms >= blocked_ms + SETTLE_MS)
			return CTL_EXIT_OK;
	} while (blocked_ms < clear_ms + SETTLE_MS && waiter_pause(&waiter));
	if (conflict)
		return check_node_ports(conflict, next);
	return output_fail(CTL_EXIT_FAILED, ERROR_HOSTED_WAIT_EXPIRED, "run cairnctl hosted status",
			   "no node has served %s on its new port in time", m->name);
}

/* Returns `rc`, the reason for the rollback, unless the rollback fails too. */
static int roll_back(struct manager *m, struct hosted_definition *old, bool has_moved, int rc)
{
	if (manager_update(m, restore_definition, old) != CTL_EXIT_OK ||
	    (has_moved && await_owner(m, old, has_ports) != CTL_EXIT_OK))
		return CTL_EXIT_FAILED;
	output_note("%s has its previous settings again", m->name);
	return rc;
}

static int set(struct manager *m)
{
	struct hosted_definition old, next;
	bool resizes = args_option(m->call, "memory") || args_option(m->call, "log");
	int rc = manager_read_definition(m, &old);

	if (rc)
		return rc;
	if (!resizes && !args_option(m->call, "pops") && !args_option(m->call, "port") &&
	    !args_option(m->call, "tls-port") && !args_option(m->call, "eviction") &&
	    !args_option(m->call, "keyspace-events"))
		return output_fail(CTL_EXIT_USAGE, ERROR_HOSTED_INVALID,
				   "pass --memory, --log, --pops, --eviction, --keyspace-events, "
				   "--port or --tls-port",
				   "nothing to change");
	next = old;
	rc = check_read_options(m->call, &next);
	bool grows = needs_more(&next, &old);
	bool moves = next.port != old.port || next.tls_port != old.tls_port;
	/* A database that does not serve has no working ports to return to. */
	bool is_on_trial =
		m->wait_ms != 0 &&
		json_is_true(json_object_get(manager_database(m->best, m->name), "serving"));

	rc = rc ? rc : check_free(m, next.port, old.port);
	rc = rc ? rc : check_free(m, next.tls_port, old.tls_port);
	if (!rc &&
	    (grows || next.tls_port != old.tls_port || next.has_short_log != old.has_short_log))
		rc = check_nodes(m, &next);
	if (!rc && next.memory_bytes < old.memory_bytes)
		rc = check_shrink(m, &next);
	if (!rc)
		rc = manager_update(m, apply_options, &old);
	if (rc)
		return rc;
	bool shrinks = resizes && next.reserved_bytes < old.reserved_bytes;

	if (grows)
		rc = check_reservation(m, &next);
	if (!rc && moves && is_on_trial)
		rc = try_ports(m, &next);
	if (!rc && shrinks && next.eviction != 0)
		rc = await_eviction(m, &next);
	if (rc)
		return roll_back(m, &old, moves && is_on_trial, rc);
	if (shrinks)
		rc = release_space(m, &next);
	if (!rc && moves)
		rc = await_owner(m, &next, has_ports);
	return rc ? rc : show_when_ready(m, &next);
}

int hosted_command_set(const struct ctl_call *call)
{
	return manager_run(call, set);
}

/* ---- handover -------------------------------------------------------------------------------- */

static int request_handover(struct manager *m, struct hosted_catalog *catalog, void *definition)
{
	const struct hosted_definition *request = definition;
	struct hosted_definition *d = find_same(catalog, request);

	if (!d)
		return manager_fail_missing(m);
	d->handover_instance = request->handover_instance;
	d->handover_node = request->handover_node;
	return CTL_EXIT_OK;
}

static int find_successor(const struct ctl_call *call, uint8_t *ret_node)
{
	const struct node_status *answer;
	int rc;

	*ret_node = HOSTED_ANY_NODE;
	if (call->argument_count < 2)
		return CTL_EXIT_OK;
	rc = ask_cluster(call, &answer);
	if (rc)
		return rc;
	const struct member_status *member = members_find(answer, call->argument[1]);

	if (member)
		*ret_node = (uint8_t)member->node;
	else
		rc = members_fail(answer, call->argument[1]);
	node_status_unref(answer);
	return rc;
}

static bool is_successor(const struct hosted_owner *o, const struct hosted_definition *d)
{
	return o->instance != d->handover_instance;
}

static bool has_standby(const struct manager *m, const struct hosted_owner *o, uint8_t node)
{
	return m->force || o->node == node ||
	       (o->standbys & (node == HOSTED_ANY_NODE ? 0xff : 1 << node));
}

/* The record trails a takeover and a standby's start, and a burst of writes delays a standby. */
static int await_standby(struct manager *m, uint8_t node, struct hosted_owner *ret_owner)
{
	struct waiter waiter = waiter_start(min_u64(m->wait_ms, STANDBY_MS), WAITER_BACKOFF);
	bool serves;

	do {
		serves = manager_read_owner(m, m->name, ret_owner) &&
			 ret_owner->role == HOSTED_ROLE_OWNER;
		if (serves && has_standby(m, ret_owner, node))
			return CTL_EXIT_OK;
	} while (waiter_pause(&waiter));
	if (!serves)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_HOSTED_WAIT_EXPIRED,
				   "run cairnctl hosted status",
				   "no node serves the hosted database %s", m->name);
	return output_fail(CTL_EXIT_CONFLICT, ERROR_HOSTED_WAIT_EXPIRED,
			   "run cairnctl hosted status, or accept an outage with --force",
			   "%s is %sready to take over %s",
			   node == HOSTED_ANY_NODE ? "no standby" : m->call->argument[1],
			   node == HOSTED_ANY_NODE ? "" : "not ", m->name);
}

static int handover(struct manager *m)
{
	struct hosted_definition d;
	struct hosted_owner owner;
	int rc = manager_read_definition(m, &d);

	if (!rc)
		rc = find_successor(m->call, &d.handover_node);
	if (!rc)
		rc = await_standby(m, d.handover_node, &owner);
	if (rc)
		return rc;
	if (owner.node == d.handover_node)
		return show_result(m);
	d.handover_instance = owner.instance;
	rc = manager_update(m, request_handover, &d);
	if (!rc)
		rc = await_owner(m, &d, is_successor);
	if (!rc && m->wait_ms != 0 && d.handover_node != HOSTED_ANY_NODE &&
	    manager_read_owner(m, m->name, &owner) && owner.node != d.handover_node)
		return output_fail(CTL_EXIT_FAILED, ERROR_HOSTED_WAIT_EXPIRED,
				   "run cairnctl hosted status",
				   "node %u took over %s instead of %s", owner.node, m->name,
				   m->call->argument[1]);
	return rc ? rc : show_result(m);
}

int hosted_command_handover(const struct ctl_call *call)
{
	return manager_run(call, handover);
}

/* ---- delete ---------------------------------------------------------------------------------- */

/* Succeeds if the name has a log although it has no definition. */
static int find_log(struct manager *m)
{
	struct cairn_log_status log;
	int rc = manager_read_log(m, &log);

	return rc || log.exists ? rc : manager_fail_missing(m);
}

static int delete_database(struct manager *m)
{
	int rc = manager_read_catalog(m);
	const struct hosted_definition *d = hosted_catalog_find(&m->catalog, m->name);
	uint64_t id = d ? d->id : 0;
	const struct node_status *answer = NULL;
	char what[96];

	if (!rc && !d)
		rc = find_log(m);
	if (!rc)
		rc = ask_cluster(m->call, &answer);
	snprintf(what, sizeof(what), "delete the hosted database %s and all its data", m->name);
	if (!rc)
		rc = change_confirm(m->call, answer, what);
	node_status_unref(answer);
	if (!rc)
		kv_event_record(m->call, m->target.client, "hosted delete", cairn_text(m->name));
	/* The name may be unrecorded, for example after a restore. */
	if (!rc && d && d->phase == HOSTED_READY)
		name_assign(m, SERVICE_HOSTED);
	if (!rc)
		rc = manager_remove(m, id, true);
	return rc ? rc : change_report(m->call, "deleted", m->began_ms);
}

int hosted_command_delete(const struct ctl_call *call)
{
	return manager_run(call, delete_database);
}
