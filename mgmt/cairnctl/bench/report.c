/* SPDX-License-Identifier: Apache-2.0 */
/* `cairnctl bench report`: checks, the order of the measurements, cleanup and the files. */
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#include "mgmt/cairnctl/bench/bench.h"
#include "mgmt/cairnctl/bench/report_priv.h"
#include "mgmt/cli/change.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/cli/lab_file.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/version.h"
#include "mgmt/kv/kv_endpoints.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/os/file.h"

#define SCHEMA	     "cairn.bench-report/1"
#define RATE_MAX     50000000u
#define KEY_OVERHEAD 96u /* bounds a key's name and its header, in memory or in the log */

/* ---- options --------------------------------------------------------------------------------- */

static json_t *split(const char *list)
{
	json_t *words = pool_keep(json_array());

	while (list && *(list += strspn(list, ", \t\r\n"))) {
		size_t bytes = strcspn(list, ", \t\r\n");

		json_array_append_new(words, json_stringn_nocheck(list, bytes));
		list += bytes;
	}
	return words;
}

static int read_clients(struct report *r)
{
	const char *list = args_option(r->call, "clients"),
		   *device = args_option(r->call, "device");
	const json_t *hosts = split(list), *addresses = split(args_option(r->call, "addresses"));

	r->client_count = json_array_size(hosts);
	if (list && (r->client_count == 0 || r->client_count > REPORT_CLIENTS_MAX))
		return output_fail(
			CTL_EXIT_USAGE, ERROR_REPORT_USAGE, "pass a list such as root@a,local",
			"--clients '%s': expected 1 to %u machines", list, REPORT_CLIENTS_MAX);
	if ((device && !list) || json_array_size(addresses) != (device ? r->client_count : 0))
		return output_fail(CTL_EXIT_USAGE, ERROR_REPORT_USAGE,
				   "pass all three, or omit --device and --addresses",
				   "--device needs --clients, and one of --addresses for each");
	for (size_t i = 0; i < r->client_count; i++) {
		const char *host = json_string_value(json_array_get(hosts, i));

		r->clients[i].host.name = strcmp(host, "local") == 0 ? NULL : host;
		r->clients[i].address = json_string_value(json_array_get(addresses, i));
	}
	return CTL_EXIT_OK;
}

static int read_options(struct report *r)
{
	const struct ctl_call *c = r->call;

	if (args_number(c, "threads", (struct ctl_range) { 1, 16 }, &r->threads) ||
	    args_number(c, "keys", (struct ctl_range) { 100, 100000000 }, &r->keys) ||
	    args_bytes(c, "value", (struct ctl_range) { 8, 1 << 20 }, &r->value_bytes) ||
	    args_number(c, "secs", (struct ctl_range) { 1, 60 }, &r->secs) ||
	    args_number(c, "to", (struct ctl_range) { 100, RATE_MAX }, &r->to) ||
	    args_number(c, "from", (struct ctl_range) { 100, r->to }, &r->from))
		return CTL_EXIT_USAGE;
	r->from = min_u64(r->from, r->to);
	return read_clients(r);
}

/* ---- files ----------------------------------------------------------------------------------- */

static const char *time_text(const char *prefix, bool for_file)
{
	time_t now = time(NULL);
	char text[32];
	struct tm utc;

	strftime(text, sizeof(text), for_file ? "%Y%m%d-%H%M%S" : "%FT%TZ", gmtime_r(&now, &utc));
	return pool_text("%s%s", prefix, text);
}

/* Without a text, only checks that the file can be created. */
static int write_file(const char *name, const char *extension, const char *text)
{
	const char *path = pool_text("%s.%s", name, extension);
	int rc = file_replace(path, text ? text : "", (struct file_options) { .exclusive = true });

	if (rc < 0)
		return output_fail(CTL_EXIT_FAILED, ERROR_REPORT_USAGE,
				   "choose another name with --save", "cannot create '%s': %s",
				   path, strerror(-rc));
	if (!text)
		unlink(path);
	return CTL_EXIT_OK;
}

static int save(const struct report *r, const char *name)
{
	const json_t *sweeps = json_object_get(r->result, "sweeps");
	char *json = json_dumps(r->result, JSON_INDENT(1) | JSON_REAL_PRECISION(9));
	int rc = write_file(name, "json", pool_text("%s\n", json));

	rc = rc ? rc : write_file(name, "html", report_html(r->result));
	if (r->call->format == CTL_JSON)
		puts(json);
	free(json);
	for (size_t i = 0; i < json_array_size(sweeps) && r->call->format != CTL_JSON; i++) {
		const json_t *sweep = json_array_get(sweeps, i);

		output_line("%s: sustained %.0f per second. %s", ask_text(sweep, "op", ""),
			    report_number(sweep, "sustained_rate"),
			    ask_text(json_object_get(sweep, "bottleneck"), "text", ""));
	}
	if (!rc)
		output_note("wrote %s.html and %s.json", name, name);
	return rc ? rc : output_flush();
}

/* ---- the cluster ----------------------------------------------------------------------------- */

static const char *cluster_id(const struct node_status *status)
{
	return node_status_text_or(status->cluster.id, "unknown");
}

static int check_nodes(const struct report *r)
{
	const char *state = node_status_text_or(r->status->cluster.state, "unknown");

	for (size_t i = 0; i < r->statuses->count; i++) {
		const struct node_status *status = r->statuses->node[i];
		const char *socket = status->socket, *trouble = status->trouble;

		if (trouble || strcmp(cluster_id(status), cluster_id(r->status)) != 0)
			return output_fail(CTL_EXIT_UNREACHABLE, ERROR_REPORT_NOT_READY,
					   "cairnctl status", "%s: %s",
					   hosts_name(socket) ? hosts_name(socket) : socket,
					   trouble ? trouble : "it is not a node of this cluster");
	}
	if (strcmp(state, CTL_CLUSTER_HEALTHY) != 0 && strcmp(state, CTL_CLUSTER_WARNINGS) != 0)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_REPORT_NOT_READY, "cairnctl health",
				   "the cluster is %s; nothing was measured", state);
	return CTL_EXIT_OK;
}

static const json_t *resource(const struct report *r, const char *name)
{
	return json_object_get(json_object_get(r->status->capacity, "resources"), name);
}

/* The benchmark must not fill the cluster, which would reject the writes of applications. */
static int check_space(const struct report *r)
{
	static const char *const names[] = { "keys", "memory", "log" };

	for (size_t i = 0; i < ARRAY_LEN(names); i++) {
		uint64_t needed = r->keys * (i == 0 ? 1 : r->value_bytes + KEY_OVERHEAD);

		if (resource(r, names[i]) &&
		    2 * needed > ask_number(resource(r, names[i]), "available"))
			return output_fail(CTL_EXIT_CONFLICT, ERROR_REPORT_NOT_READY,
					   "lower --keys or --value",
					   "%" PRIu64 " keys of %" PRIu64
					   " bytes need over half of the free capacity (%s)",
					   r->keys, r->value_bytes, names[i]);
	}
	return CTL_EXIT_OK;
}

static bool is_in_use(const struct report *r)
{
	bool is_known = false; /* a witness has no keys, whatever its cluster holds */

	for (size_t i = 0; i < r->statuses->count; i++) {
		const struct node_status *status = r->statuses->node[i];
		bool has_keys = status->store.keys != STATUS_UNKNOWN &&
				status->store.keys > status->store.tombstones;

		if (has_keys || status->redis.connections > 0)
			return true;
		is_known |= node_status_is(status, CTL_STATE_SERVING);
	}
	return !is_known;
}

/* The hosts come in any order, but the report lists the nodes by ID. */
static void sort_nodes(struct report *r)
{
	struct status_set *statuses = pool_keep_statuses(status_set_new());
	json_t *sockets = pool_keep(json_array());

	for (uint64_t id = 0; id < NODES_MAX; id++)
		for (size_t i = 0; i < r->statuses->count; i++) {
			if (r->statuses->node[i]->node.id % NODES_MAX != id)
				continue;
			json_array_append(sockets, json_array_get(r->sockets, i));
			status_set_add(statuses, r->statuses->node[i]);
		}
	r->sockets = sockets;
	r->statuses = statuses;
}

static int find_cluster(struct report *r)
{
	char lab[LAB_DIR_BYTES];
	int rc = lab_file_dir(r->call, lab);

	rc = rc ? rc : ask_sockets(r->call, &r->sockets);
	if (rc)
		return rc;
	r->statuses = pool_keep_statuses(ask_statuses(pool_keep(r->sockets)));
	sort_nodes(r);
	r->status = node_status_or_empty(r->statuses->best);
	r->admin.name = hosts_name(r->status->socket);
	r->is_lab = !args_option(r->call, "hosts") && lab_file_exists(lab);
	/* Child processes must find the same cluster. */
	chosen_cluster()->host = NULL;
	if (r->is_lab) {
		chosen_cluster()->lab = pool_text("%s", lab);
		chosen_cluster()->context = NULL;
	}
	rc = check_nodes(r);
	rc = rc ? rc : check_space(r);
	if (!rc && is_in_use(r))
		rc = change_confirm(r->call, r->status,
				    "the cluster is in use, and the benchmark will overload it");
	return rc;
}

/* ---- load generators ------------------------------------------------------------------------- */

static void use_nodes_as_clients(struct report *r)
{
	for (size_t i = 0; i < r->statuses->count && r->admin.name; i++) {
		const struct node_status *status = r->statuses->node[i];

		if (node_status_is(status, CTL_STATE_SERVING))
			r->clients[r->client_count++].host.name = hosts_name(status->socket);
	}
	if (r->client_count == 0)
		r->clients[r->client_count++].host = r->admin;
}

static const char *find_endpoints(const struct report *r)
{
	char lab[KV_ENDPOINTS_BYTES];
	const char *list = "";

	if (r->is_lab && !r->clients[0].address && kv_endpoints(r->call, lab) == CTL_EXIT_OK)
		return pool_text("%s", lab);
	MEMBER_STATUS_FOREACH (member, r->status)
		list = pool_text("%s%s%s:%" PRIu64, list, list[0] ? "," : "", member->address,
				 r->status->node.port);
	return list;
}

/* Other machines get a credential that permits only the benchmark's keys. */
static int admit_clients(struct report *r)
{
	const char *const words[] = { "client",	 "add",	  r->name, "--read", r->name,
				      "--write", r->name, "--out", "-",	     NULL };
	struct process c = { 0 };

	r->endpoints = find_endpoints(r);
	if (!r->status->auth.is_enabled)
		return CTL_EXIT_OK;
	int code = hosts_run(r->admin.name, words, &c);

	r->may_have_credential = true;
	r->credential = c.output[0] ? pool_text("%s\n", c.output) : NULL;
	return code == 0 ? CTL_EXIT_OK
			 : output_fail(CTL_EXIT_FAILED, ERROR_REPORT_FAILED, NULL,
				       "cannot create the credential '%s':\n%s", r->name, c.errors);
}

static int undo(const struct report *r, const char *const *words)
{
	const char *cure = "run: cairnctl";
	struct process c = { 0 };

	/* A node may have failed, and a write that is still in flight makes a deletion fail. */
	for (size_t i = 0, count = json_array_size(r->sockets); i <= count; i++) {
		const char *socket = json_string_value(json_array_get(r->sockets, i % count));
		int code = hosts_run(hosts_name(socket), words, &c);

		if (code == CTL_EXIT_OK || code == CTL_EXIT_NOT_FOUND)
			return CTL_EXIT_OK;
	}
	for (; *words; words++)
		cure = pool_text("%s %s", cure, *words);
	return output_fail(CTL_EXIT_FAILED, ERROR_REPORT_FAILED, cure, "cannot clean up:\n%s",
			   c.errors);
}

static int delete_keys(const struct report *r)
{
	return undo(r, (const char *[]) { "kv", "del", "--prefix", r->name, "--yes", NULL });
}

static int clean_up(const struct report *r)
{
	int revoked = r->may_have_credential
			      ? undo(r, (const char *[]) { "client", "remove", r->name, NULL })
			      : CTL_EXIT_OK;
	int deleted = delete_keys(r);

	return revoked ? revoked : deleted;
}

/* ---- the command ----------------------------------------------------------------------------- */

static void start_result(struct report *r)
{
	json_t *cluster = report_pick(r->status->cluster.json,
				      (const char *[]) { "engine", "nodes", "durability", NULL });
	const json_t *auth = r->status->auth.json;

	json_object_set_new(cluster, "shards", json_integer((json_int_t)r->status->shard_count));
	json_object_set(cluster, "authenticated", json_object_get(auth, "enabled"));
	json_object_set(cluster, "encrypted", json_object_get(auth, "encrypt"));
	json_object_set_new(cluster, "in_use", json_boolean(is_in_use(r)));
	r->result = pool_keep(json_pack(
		"{s:s, s:s, s:s, s:b, s:O, s:{s:I, s:I, s:I, s:I, s:I, s:b}, s:[]}", "schema",
		SCHEMA, "version", version_text, "started", time_text("", false), "complete", false,
		"cluster", cluster, "settings", "keys", (json_int_t)r->keys, "value_bytes",
		(json_int_t)r->value_bytes, "secs", (json_int_t)r->secs, "clients",
		(json_int_t)r->client_count, "threads", (json_int_t)r->threads, "on_nodes",
		r->is_lab || !args_option(r->call, "clients"), "sweeps"));
}

/* A node with its log on a block device knows its flush time only after some writes. */
static int measure(struct report *r)
{
	int rc = args_option(r->call, "clients") ? admit_clients(r) : CTL_EXIT_OK;

	rc = rc ? rc : report_measure_lone(r);
	report_qualify(r); /* even after a failure, which the findings may explain */
	rc = rc ? rc : report_sweep(r, "get");
	rc = rc ? rc : report_sweep(r, "put");
	if (report_has_gateway(r)) {
		rc = rc ? rc : delete_keys(r);
		rc = rc ? rc : report_measure_gateway(r);
	}
	json_object_set_new(r->result, "complete", json_boolean(rc == CTL_EXIT_OK));
	return rc;
}

int bench_report(const struct ctl_call *call)
{
	struct report r = { .call = call,
			    .threads = 1,
			    .keys = 10000,
			    .value_bytes = 64,
			    .secs = 2,
			    .from = 1000,
			    .to = RATE_MAX };
	const char *file = args_option(call, "save");
	uint64_t random;
	int rc = read_options(&r);

	file = file && file[0] ? file : time_text("cairn-bench-", true);
	rc = rc ? rc : write_file(file, "html", NULL);
	rc = rc ? rc : write_file(file, "json", NULL);
	rc = rc ? rc : find_cluster(&r);
	if (rc)
		return rc;
	if (r.client_count == 0)
		use_nodes_as_clients(&r);
	must(getrandom(&random, sizeof(random), 0) == sizeof(random));
	r.name = pool_text("bench-%012" PRIx64, random >> 16);
	start_result(&r);
	kv_signal_catch();
	(void)signal(SIGPIPE, SIG_IGN); /* a closed terminal must not prevent the cleanup */
	rc = measure(&r);
	int saved = save(&r, file), cleaned = clean_up(&r);

	rc = rc ? rc : saved;
	return rc ? rc : cleaned;
}
