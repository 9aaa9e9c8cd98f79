/* SPDX-License-Identifier: Apache-2.0 */
/* `hosted list` and `hosted status`, and the result that the other commands print. */
#include "mgmt/cairnctl/hosted/hosted.h"

#include "mgmt/cairnctl/hosted/name.h"
#include "mgmt/cli/ask.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/waiter.h"

#define FAILED_MS 5000u /* a problem that lasts this long does not belong to a normal start */

static const char *const list_columns[] = { "NAME",	"STATE",    "OWNER", "ADDRESS",
					    "TLS_PORT", "STANDBYS", "KEYS",  "MEMORY",
					    "BUDGET",	"RESERVED", "POPS",  NULL };
static const char *const status_columns[] = { "NODE",	  "ROLE",    "SERVER",	 "KEYS",
					      "MEMORY",	  "CLIENTS", "LAG_MS",	 "LOG",
					      "SNAPSHOT", "PID",     "RESTARTS", NULL };

static bool has_role(const json_t *object, const char *role)
{
	return strcmp(ask_text(object, "role", ""), role) == 0;
}

/* Returns a node's own entry for the database, if its cairnd is on this machine. */
static const json_t *entry_of(const struct manager *m, const json_t *node, const char *name)
{
	const json_t *answer;
	size_t i;

	json_array_foreach(m->answers, i, answer)
	{
		if (json_equal(json_object_get(answer, CTL_FIELD_NODE), node))
			return manager_database(answer, name);
	}
	return NULL;
}

/* Reports from other machines are up to a second old, so the owner record takes precedence. */
static void add_owner(struct manager *m, json_t *database, bool is_expected)
{
	const char *name = ask_text(database, "name", "");
	bool was_known = json_is_integer(json_object_get(database, "owner"));
	bool is_live = is_expected || was_known;
	struct hosted_owner o;

	json_object_set_new(database, "host", json_null());
	if (!is_live || !manager_read_owner(m, name, &o) || o.role != HOSTED_ROLE_OWNER)
		return;
	json_t *standbys = json_array();

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (o.standbys >> n & 1)
			json_array_append_new(standbys, json_integer(n));
	json_object_set_new(database, "standbys", standbys);
	json_object_set_new(database, "owner", json_integer(o.node));
	json_object_set_new(database, "host", json_string(o.host));
	if (!was_known)
		json_object_set_new(database, "serving",
				    json_boolean(o.port != 0 || o.tls_port != 0));
}

/* Returns a new object: the definition, with what each node reports in "nodes". */
static json_t *describe(struct manager *m, const json_t *seen, bool is_expected)
{
	static const char *const shared[] = { "name",
					      "id",
					      "phase",
					      "address",
					      "port",
					      "tls_port",
					      "pops",
					      "eviction",
					      "keyspace_events",
					      "log",
					      "memory_bytes_max",
					      "reserved_bytes",
					      "reserved_keys",
					      "owner",
					      "serving",
					      "standbys",
					      "keys",
					      "memory_bytes",
					      "epoch" };
	static const char *const local[] = { "role",	      CTL_FIELD_HEALTHY, "pid",
					     "restarts",      "problem",	 "server",
					     "server_pid",    "skew_ms",	 "lag_ms",
					     "memory_bytes",  "resident_bytes",	 "keys",
					     "connections",   "log_bytes",	 "log_entries",
					     "snapshot_bytes" };
	json_t *database = json_object(), *nodes = json_array();
	const char *name = ask_text(seen, "name", "");
	const json_t *node;
	size_t i;

	for (size_t k = 0; k < ARRAY_LEN(shared); k++) {
		json_t *value = json_object_get(seen, shared[k]);

		json_object_set(database, shared[k], value ? value : json_null());
	}
	json_array_foreach(json_object_get(seen, "nodes"), i, node)
	{
		json_t *id = json_object_get(node, "node");
		const json_t *own = entry_of(m, id, name);
		json_t *o = json_pack("{s:O, s:O, s:O, s:O}", "node", id, "name",
				      json_object_get(node, "name"), "role",
				      json_object_get(node, "role"), "has_problem",
				      json_object_get(node, "has_problem"));

		for (size_t k = 0; k < ARRAY_LEN(local); k++)
			if (json_object_get(own, local[k]))
				json_object_set(o, local[k], json_object_get(own, local[k]));
		json_array_append_new(nodes, o);
	}
	json_object_set_new(database, "nodes", nodes);
	add_owner(m, database, is_expected);
	if (name_is_configured(m, name))
		output_note(
			"warning: the Sentinel name '%s' means the gateway, because it is in "
			"[redis] service_names; use 'hosted:%s' for the database",
			name, name);
	return database;
}

static void set_size(json_t *row, const char *column, const json_t *object, const char *field)
{
	char text[MANAGER_SIZE_BYTES];

	if (json_is_integer(json_object_get(object, field)))
		json_object_set_new(
			row, column,
			json_string(manager_size((int64_t)ask_number(object, field), text)));
}

static bool is_serving(const json_t *database)
{
	return json_is_integer(json_object_get(database, "owner")) &&
	       json_is_true(json_object_get(database, "serving"));
}

static const char *state_of(const json_t *database)
{
	const char *phase = ask_text(database, "phase", "");

	if (strcmp(phase, "creating") == 0)
		return "CREATING";
	if (strcmp(phase, "deleting") == 0)
		return "DELETING";
	if (!json_is_integer(json_object_get(database, "owner")))
		return "NO_OWNER";
	return is_serving(database) ? "SERVING" : "NOT_LISTENING";
}

static json_t *list_row(const json_t *database)
{
	const char *host = ask_text(database, "address", ask_text(database, "host", NULL));
	const json_t *owner = json_object_get(database, "owner"), *node;
	unsigned port = (unsigned)ask_number(database, "port");
	json_t *row = json_pack("{s:O, s:O, s:O, s:i}", "NAME", json_object_get(database, "name"),
				"KEYS", json_object_get(database, "keys"), "POPS",
				json_object_get(database, "pops"), "STANDBYS",
				(int)json_array_size(json_object_get(database, "standbys")));
	size_t i;

	json_object_set_new(row, "STATE", json_string(state_of(database)));
	json_array_foreach(json_object_get(database, "nodes"), i, node)
	{
		if (json_equal(json_object_get(node, "node"), owner))
			json_object_set(row, "OWNER", json_object_get(node, "name"));
	}
	if (ask_number(database, "tls_port") != 0)
		json_object_set(row, "TLS_PORT", json_object_get(database, "tls_port"));
	json_object_set_new(row, "ADDRESS",
			    json_sprintf(host && strchr(host, ':') ? "[%s]:%u" : "%s:%u",
					 host ? host : "",
					 port ? port : (unsigned)ask_number(database, "tls_port")));
	set_size(row, "MEMORY", database, "memory_bytes");
	set_size(row, "BUDGET", database, "memory_bytes_max");
	set_size(row, "RESERVED", database, "reserved_bytes");
	return row;
}

static json_t *status_row(const json_t *node)
{
	static const char *const copied[][2] = {
		{ "NODE", "name" }, { "ROLE", "role" }, { "SERVER", "server" },
		{ "KEYS", "keys" }, { "PID", "pid" },	{ "RESTARTS", "restarts" }
	};
	json_t *row = json_object();

	for (size_t i = 0; i < ARRAY_LEN(copied); i++)
		json_object_set(row, copied[i][0], json_object_get(node, copied[i][1]));
	set_size(row, "MEMORY", node, "memory_bytes");
	if (has_role(node, "owner")) {
		json_object_set(row, "CLIENTS", json_object_get(node, "connections"));
		set_size(row, "LOG", node, "log_bytes");
		set_size(row, "SNAPSHOT", node, "snapshot_bytes");
	} else {
		json_object_set(row, "LAG_MS", json_object_get(node, "lag_ms"));
	}
	return row;
}

static int print_rows(const struct ctl_call *call, const char *const *columns, const json_t *items,
		      json_t *(*row_of)(const json_t *item))
{
	json_t *rows = json_array();
	const json_t *item;
	size_t i;

	json_array_foreach(items, i, item) json_array_append_new(rows, row_of(item));
	return output_table(call, columns, rows);
}

static json_t *summary_row(const json_t *database)
{
	json_t *row = list_row(database);

	json_object_set(row, "HOSTED", json_object_get(row, "NAME"));
	json_object_set(
		row, "PORT",
		json_object_get(database, ask_number(database, "port") ? "port" : "tls_port"));
	return row;
}

void hosted_print_summary(const struct ctl_call *call, const struct status_set *answers)
{
	static const char *const columns[] = { "HOSTED", "STATE",  "OWNER", "PORT",
					       "MEMORY", "BUDGET", NULL };
	const json_t *databases = node_status_or_empty(answers->best)->hosted;

	/* A witness has no catalog. */
	for (size_t i = 0; !databases && i < answers->count; i++)
		databases = answers->node[i]->hosted;
	if (!databases || call->format != CTL_TABLE || call->no_header)
		return;
	putchar('\n');
	(void)print_rows(call, columns, databases, summary_row);
}

/* Takes the reference. */
static int print_one(const struct manager *m, json_t *database)
{
	if (m->call->format == CTL_JSON)
		return output_json("cairn.hosted-status/1", database);
	json_t *list = json_pack("[o]", database);
	int rc = print_rows(m->call, list_columns, list, list_row);

	json_decref(list);
	return rc;
}

int show_result(struct manager *m)
{
	manager_refresh(m);
	const json_t *seen = manager_database(m->best, m->name);

	manager_print_problems(m, m->name);
	return seen ? print_one(m, describe(m, seen, m->wait_ms != 0)) : CTL_EXIT_OK;
}

/* Counts the nodes that are still starting, and those that serve or could. */
static void count_nodes(const json_t *database, uint32_t *ret_starting, uint32_t *ret_working)
{
	const json_t *node;
	size_t i;

	*ret_starting = *ret_working = 0;
	json_array_foreach(json_object_get(database, "nodes"), i, node)
	{
		bool works = has_role(node, "owner") || has_role(node, "standby");

		*ret_working += works;
		*ret_starting += !works && !has_role(node, "unknown") &&
				 !json_is_true(json_object_get(node, "has_problem"));
	}
}

static bool is_problem_reported(const struct manager *m, const char *name)
{
	for (size_t i = 0; i < json_array_size(m->answers); i++) {
		const json_t *database = manager_database(json_array_get(m->answers, i), name);

		if (json_is_object(json_object_get(database, "problem")))
			return true;
	}
	return false;
}

int show_when_ready(struct manager *m, const struct hosted_definition *d)
{
	struct waiter waiter = waiter_start(WAITER_FOREVER, WAITER_BACKOFF);
	uint64_t began_ms = waiter.started_ms, hopeful_ms = began_ms, owned_ms = 0;

	for (; m->wait_ms != 0; waiter_pause(&waiter)) {
		manager_refresh(m);
		const json_t *database = manager_current(m, d);
		bool is_known = strcmp(ask_text(database, "phase", ""), "ready") == 0;
		uint64_t now_ms = clock_now_ms();
		uint32_t starting, working;

		count_nodes(database, &starting, &working);
		if (is_known && json_is_integer(json_object_get(database, "owner")))
			owned_ms = owned_ms ? owned_ms : now_ms;
		else
			owned_ms = 0;
		/* A drained node never starts its host. */
		if (owned_ms && (starting == 0 || now_ms - owned_ms >= MANAGER_REPORT_MS))
			break;
		/* Slow nodes report nothing for a while, which does not mean that they failed. */
		if (!is_known || starting + working != 0 || !is_problem_reported(m, d->name))
			hopeful_ms = now_ms;
		if (owned_ms || (now_ms - began_ms < m->wait_ms && now_ms - hopeful_ms < FAILED_MS))
			continue;
		manager_print_problems(m, d->name);
		return output_fail(CTL_EXIT_FAILED, ERROR_HOSTED_WAIT_EXPIRED,
				   "run cairnctl health on the nodes to see the cause",
				   "the hosted database %s is defined, but no node serves it",
				   d->name);
	}
	return show_result(m);
}

static int list(struct manager *m)
{
	json_t *databases = json_array();
	const json_t *seen;
	size_t i;

	json_array_foreach(json_object_get(m->best, "databases"), i, seen)
		json_array_append_new(databases, describe(m, seen, false));
	if (m->call->format == CTL_JSON)
		return output_json("cairn.hosted-list/1",
				   json_pack("{s:o}", "databases", databases));
	int rc = print_rows(m->call, list_columns, databases, list_row);

	json_decref(databases);
	return rc;
}

static int status(struct manager *m)
{
	const json_t *seen = manager_database(m->best, m->name);
	int rc;

	if (!seen)
		return manager_fail_missing(m);
	json_t *database = describe(m, seen, false);
	bool serves = is_serving(database);

	if (m->call->format == CTL_JSON)
		rc = output_json("cairn.hosted-status/1", json_incref(database));
	else
		rc = m->call->format == CTL_TABLE ? print_one(m, json_incref(database))
						  : CTL_EXIT_OK;
	if (!rc && m->call->format == CTL_TABLE)
		putchar('\n');
	if (!rc && m->call->format != CTL_JSON)
		rc = print_rows(m->call, status_columns, json_object_get(database, "nodes"),
				status_row);
	json_decref(database);
	manager_print_problems(m, m->name);
	return rc || serves ? rc : CTL_EXIT_FAILED;
}

static int show(const struct ctl_call *call, int (*command)(struct manager *m))
{
	struct manager m;
	int rc = manager_open(&m, call);

	if (!rc && !json_is_true(json_object_get(m.best, "has_catalog")))
		rc = output_fail(
			CTL_EXIT_UNREACHABLE, ERROR_HOSTED_NODE_NOT_READY,
			"check cairnctl status, and run the command on a serving data node",
			"no node on this machine knows the hosted databases");
	if (!rc)
		rc = command(&m);
	manager_close(&m);
	return rc;
}

int hosted_command_list(const struct ctl_call *call)
{
	return show(call, list);
}

int hosted_command_status(const struct ctl_call *call)
{
	return show(call, status);
}
