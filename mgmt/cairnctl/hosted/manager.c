/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/hosted/manager.h"

#include <inttypes.h>
#include <time.h>

#include "dataplane/client/core/log/clog_format.h"
#include "dataplane/client/handle/direct.h"
#include "mgmt/cli/ask.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_pipe.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/os/waiter.h"
#include "replication/core/time_units.h"

#define WAIT_NS	       (600 * NSEC_PER_SEC)
#define OPERATIONS_MAX 64u
#define STALL_MS       60000u /* without progress in the log */
#define ATTEMPTS_MAX   20u

const char *manager_size(int64_t bytes, char out[MANAGER_SIZE_BYTES])
{
	static const char *const units[] = { "KiB", "MiB", "GiB", "TiB" };
	double size = (double)max_i64(bytes, 0) / 1024;
	size_t unit = 0;

	for (; size >= 1024 && unit + 1 < ARRAY_LEN(units); unit++)
		size /= 1024;
	snprintf(out, MANAGER_SIZE_BYTES, size < 1 ? "%.1f%s" : "%.4g%s", size, units[unit]);
	return out;
}

int manager_fail_request(enum cairn_status status, const char *what)
{
	struct kv_reason reason = kv_reason_of(status);

	return output_fail(kv_exit(status), reason.id, kv_fix(status, reason.cure), "%s: %s", what,
			   reason.text);
}

int manager_fail_missing(const struct manager *m)
{
	if (hosted_catalog_find(&m->catalog, m->name))
		return output_fail(CTL_EXIT_CONFLICT, ERROR_HOSTED_NOT_FOUND,
				   "wait for that command, or run it again",
				   "the hosted database %s is being created or deleted", m->name);
	return output_fail(CTL_EXIT_NOT_FOUND, ERROR_HOSTED_NOT_FOUND, "run cairnctl hosted list",
			   "there is no hosted database %s", m->name);
}

/* ---- the daemons ----------------------------------------------------------------------------- */

void manager_refresh(struct manager *m)
{
	const json_t *answer;
	uint32_t answered;
	size_t i;

	json_decref(m->answers);
	m->answers = ask_all(m->sockets, CTL_PATH_HOSTED, &answered);
	m->best = NULL;
	json_array_foreach(m->answers, i, answer)
	{
		if (json_object_get(answer, "databases") &&
		    !json_is_true(json_object_get(m->best, "serves")))
			m->best = answer;
	}
}

int manager_open(struct manager *m, const struct ctl_call *call)
{
	return manager_open_named(m, call, call->argument_count > 0 ? call->argument[0] : NULL);
}

int manager_open_named(struct manager *m, const struct ctl_call *call, const char *name)
{
	uint64_t wait_ns = WAIT_NS;
	int rc = args_duration(call, "wait", (struct ctl_range) { 0, SEC_PER_DAY * NSEC_PER_SEC },
			       &wait_ns);

	*m = (struct manager) { .call = call,
				.name = name,
				.began_ms = clock_now_ms(),
				.wait_ms = wait_ns / NSEC_PER_MSEC,
				.force = args_option(call, "force") != NULL };
	if (!rc && m->name && !hosted_name_is_valid(m->name))
		rc = output_fail(
			CTL_EXIT_USAGE, ERROR_HOSTED_INVALID,
			"use up to 31 lowercase letters, digits, - and _, and start with a "
			"letter",
			"'%.80s' is not a valid name for a hosted database", m->name);
	if (!rc)
		rc = ask_sockets(call, &m->sockets);
	if (rc)
		return rc;
	manager_refresh(m);
	return m->best ? CTL_EXIT_OK : ask_fail_silent(m->call);
}

void manager_close(struct manager *m)
{
	cairn_close(m->target.client);
	json_decref(m->answers);
	json_decref(m->sockets);
}

const json_t *manager_database(const json_t *answer, const char *name)
{
	const json_t *database;
	size_t i;

	json_array_foreach(json_object_get(answer, "databases"), i, database)
	{
		if (strcmp(ask_text(database, "name", ""), name) == 0)
			return database;
	}
	return NULL;
}

/* Either side may not know a value that a later release has stored, and then has no text. */
static bool has_text(const json_t *database, const char *field, const char *text)
{
	return !text || strcmp(ask_text(database, field, text), text) == 0;
}

const json_t *manager_current(const struct manager *m, const struct hosted_definition *d)
{
	const json_t *database = manager_database(m->best, d->name);
	char id[24], events[HOSTED_EVENTS_BYTES];

	snprintf(id, sizeof(id), "%016" PRIx64, d->id);
	return strcmp(ask_text(database, "id", ""), id) == 0 &&
			       ask_number(database, "memory_bytes_max") == d->memory_bytes &&
			       has_text(database, "log", d->has_short_log ? "short" : "long") &&
			       has_text(database, "eviction", hosted_eviction_name(d->eviction)) &&
			       has_text(database, "keyspace_events", hosted_events_text(d, events))
		       ? database
		       : NULL;
}

void manager_print_problems(const struct manager *m, const char *name)
{
	const json_t *answer;
	size_t i;

	json_array_foreach(m->answers, i, answer)
	{
		const json_t *problem = json_object_get(manager_database(answer, name), "problem");

		if (json_is_object(problem))
			output_note("%s: %s %s\n  fix: %s", ask_text(answer, "name", "-"),
				    ask_text(problem, CTL_FIELD_ID, "-"),
				    ask_text(problem, CTL_FIELD_TEXT, ""),
				    ask_text(problem, CTL_FIELD_CURE, "-"));
	}
}

/* ---- the catalog ----------------------------------------------------------------------------- */

static int connect_once(struct manager *m)
{
	int rc = m->target.client ? CTL_EXIT_OK : kv_connect(m->call, OPERATIONS_MAX, &m->target);

	/* A read-only cluster usually has an owner's heartbeat in flight, and accepts no change. */
	if (rc == CTL_EXIT_OK)
		direct_on_undecided(m->target.client, UNDECIDED_ACCEPT);
	return rc;
}

int manager_read_catalog(struct manager *m)
{
	uint8_t value[sizeof(m->catalog.database)];
	struct cairn_result result = { 0 };
	int rc = connect_once(m);

	if (rc)
		return rc;
	enum cairn_status status = cairn_read(m->target.client, cairn_text(HOSTED_CATALOG_KEY),
					      value, sizeof(value), &result);

	if (status == CAIRN_NOT_FOUND) {
		m->catalog.count = 0;
		return CTL_EXIT_OK;
	}
	if (status != CAIRN_OK && status != CAIRN_TOO_LARGE)
		return manager_fail_request(status, "cannot read the list of hosted databases");
	m->version = result.version;
	if (status == CAIRN_OK && result.value_bytes != 0 &&
	    hosted_catalog_decode(value, result.value_bytes, &m->catalog))
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_FAILED, ERROR_HOSTED_LIST_DAMAGED,
			   "run cairnctl kv del " HOSTED_CATALOG_KEY
			   ", then create the databases again; they keep their data",
			   "the key " HOSTED_CATALOG_KEY " is not a list of hosted databases");
}

int manager_read_definition(struct manager *m, struct hosted_definition *ret_definition)
{
	int rc = manager_read_catalog(m);
	const struct hosted_definition *d = hosted_catalog_find(&m->catalog, m->name);

	if (rc)
		return rc;
	if (!d || d->phase != HOSTED_READY)
		return manager_fail_missing(m);
	*ret_definition = *d;
	return CTL_EXIT_OK;
}

static enum cairn_status store(struct manager *m, const struct hosted_catalog *next)
{
	struct cairn_bytes key = cairn_text(HOSTED_CATALOG_KEY);
	struct cairn_bytes value = { next->database, (size_t)next->count * HOSTED_RECORD_BYTES };
	struct cairn *c = m->target.client;
	struct cairn_result result;

	if (next->count == m->catalog.count &&
	    memcmp(next->database, m->catalog.database, value.bytes) == 0)
		return CAIRN_OK;
	if (m->catalog.count == 0)
		return cairn_put_if_absent(c, key, value, &result);
	if (next->count == 0)
		return cairn_del_version(c, key, m->version, &result);
	return cairn_cas(c, key, m->version, value, &result);
}

int manager_update(struct manager *m, manager_edit *edit, void *context)
{
	enum cairn_status status = CAIRN_CONFLICT;

	for (uint32_t i = 0; i < ATTEMPTS_MAX; i++) {
		int rc = manager_read_catalog(m);
		struct hosted_catalog next = m->catalog;

		if (!rc)
			rc = edit(m, &next, context);
		if (rc)
			return rc;
		status = store(m, &next);
		if (status == CAIRN_OK) {
			m->catalog = next;
			return CTL_EXIT_OK;
		}
		if (status != CAIRN_CONFLICT && status != CAIRN_NOT_FOUND &&
		    kv_exit(status) != CTL_EXIT_UNKNOWN)
			break;
	}
	return manager_fail_request(status, "cannot update the list of hosted databases");
}

bool manager_read_owner(struct manager *m, const char *name, struct hosted_owner *ret_owner)
{
	uint8_t value[4 * HOSTED_OWNER_BYTES];
	char key[HOSTED_TEXT_BYTES];
	struct cairn_result result;

	snprintf(key, sizeof(key), HOSTED_OWNER_KEY, name);
	return connect_once(m) == CTL_EXIT_OK &&
	       cairn_read(m->target.client, cairn_text(key), value, sizeof(value), &result) ==
		       CAIRN_OK &&
	       hosted_owner_decode(value, result.value_bytes, ret_owner);
}

/* ---- the log --------------------------------------------------------------------------------- */

bool manager_must_repeat(enum cairn_status status, enum cairn_status again, uint64_t progress_ms)
{
	return status == again && !kv_signal_caught() && clock_now_ms() - progress_ms < STALL_MS;
}

int manager_fail_log(struct cairn_log *log, enum cairn_status status)
{
	const struct cairn_log_status *now = cairn_log_status(log);

	if (kv_signal_caught())
		return CTL_EXIT_FAILED;
	if (now->stop != CAIRN_LOG_RUNNING)
		return output_fail(CTL_EXIT_FAILED, ERROR_HOSTED_SOURCE_UNUSABLE,
				   "run the command again", "cannot write the database's log: %s",
				   cairn_log_stop_text(now->stop));
	if (status == CAIRN_BUSY || status == CAIRN_NOT_FOUND)
		status = now->error != CAIRN_OK ? now->error : CAIRN_NOT_SERVING;
	return manager_fail_request(status, "cannot write the database's log");
}

int manager_open_log(struct manager *m, enum cairn_log_from from, struct cairn_log **ret_log)
{
	char name[HOSTED_TEXT_BYTES];
	const struct cairn_log_options options = { .name = hosted_log_name(m->name, name),
						   .instance = "cairnctl",
						   .application = HOSTED_APPLICATION,
						   .from = from,
						   .create = from != CAIRN_LOG_FROM_NOWHERE };
	uint64_t end_ms = clock_now_ms() + m->target.timeout_ns / NSEC_PER_MSEC;
	const struct cairn_log_event *event;
	struct cairn_log *log = NULL;
	enum cairn_status status = cairn_log_open(m->target.client, &options, &log);

	while (status == CAIRN_OK && !cairn_log_status(log)->known) {
		if (cairn_log_read(log, MANAGER_STEP_NS / 20, &event) == CAIRN_DENIED)
			status = CAIRN_DENIED;
		else if (clock_now_ms() >= end_ms)
			status = CAIRN_NOT_SERVING;
	}
	if (status == CAIRN_OK) {
		*ret_log = log;
		return CTL_EXIT_OK;
	}
	cairn_log_close(log);
	return manager_fail_request(status, "cannot open the database's log");
}

/* ---- removal --------------------------------------------------------------------------------- */

struct removal {
	uint64_t id;
	bool even_ready;
};

static int mark_deleting(struct manager *m, struct hosted_catalog *catalog, void *removal)
{
	struct hosted_definition *d = hosted_catalog_find(catalog, m->name);
	const struct removal *r = removal;

	if (d && d->id == r->id &&
	    (d->phase == HOSTED_CREATING || (d->phase == HOSTED_READY && r->even_ready))) {
		d->phase = HOSTED_DELETING;
		d->created_s = (uint64_t)time(NULL);
	}
	return CTL_EXIT_OK;
}

static int drop_definition(struct manager *m, struct hosted_catalog *catalog, void *id)
{
	struct hosted_definition *d = hosted_catalog_find(catalog, m->name);

	if (d && d->id == *(uint64_t *)id)
		memmove(d, d + 1, (size_t)(&catalog->database[--catalog->count] - d) * sizeof(*d));
	return CTL_EXIT_OK;
}

/* A host that still runs would report the missing log as damage, and write its records again. */
static void await_hosts(struct manager *m)
{
	for (struct waiter waiter = waiter_start(MANAGER_REPORT_MS, WAITER_BACKOFF);;) {
		manager_refresh(m);
		const json_t *database = manager_database(m->best, m->name), *node;
		bool runs = strcmp(ask_text(database, "phase", ""), "ready") == 0;
		size_t i;

		json_array_foreach(json_object_get(database, "nodes"), i, node)
		{
			const char *role = ask_text(node, "role", "");

			runs |= strcmp(role, "stopped") != 0 && strcmp(role, "unknown") != 0;
		}
		if (!runs || !waiter_pause(&waiter))
			return;
	}
}

static bool is_deleting(const struct manager *m, uint64_t id)
{
	const struct hosted_definition *d = hosted_catalog_find(&m->catalog, m->name);

	return d ? d->id == id && d->phase == HOSTED_DELETING : id == 0;
}

/* A host that exits while it renews its pin leaves the pin to expire. */
static enum cairn_status delete_pins(struct manager *m)
{
	char name[HOSTED_TEXT_BYTES];
	uint8_t text[CLOG_KEY_BYTES];
	struct cairn_result result;

	for (uint32_t number = 0; number < CAIRN_LOG_PINS_MAX; number++) {
		const struct clog_key pin = { CLOG_KEY_PIN, .number = number };
		struct cairn_bytes key = { text, clog_key_write(hosted_log_name(m->name, name), pin,
								text) };
		enum cairn_status status = cairn_get(m->target.client, key, &result);

		if (status == CAIRN_OK)
			status = cairn_del(m->target.client, key, &result);
		if (status != CAIRN_OK && status != CAIRN_NOT_FOUND)
			return status;
	}
	return CAIRN_OK;
}

static int delete_keys(struct manager *m, struct cairn_log *log, uint64_t id)
{
	enum cairn_status status;
	char key[HOSTED_TEXT_BYTES];
	struct cairn_result result;

	do {
		/* Another command may have finished the deletion and reused the name. */
		int rc = manager_read_catalog(m);

		if (rc || !is_deleting(m, id))
			return rc;
		status = cairn_log_delete(log, max_u64(m->wait_ms, 60000) * NSEC_PER_MSEC);
	} while (status == CAIRN_CONFLICT);
	if (status == CAIRN_OK)
		status = delete_pins(m);
	for (uint32_t n = 0; n <= NODES_MAX && (status == CAIRN_OK || status == CAIRN_NOT_FOUND);
	     n++) {
		if (n < NODES_MAX)
			snprintf(key, sizeof(key), HOSTED_STANDBY_KEY, m->name, n);
		else
			snprintf(key, sizeof(key), HOSTED_OWNER_KEY, m->name);
		status = cairn_del(m->target.client, cairn_text(key), &result);
	}
	if (status == CAIRN_OK || status == CAIRN_NOT_FOUND)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_FAILED, ERROR_HOSTED_NOT_FOUND,
			   "check cairnctl health, then run cairnctl hosted delete",
			   "the hosted database %s is only partly deleted: %s", m->name,
			   kv_reason_of(status).text);
}

int manager_remove(struct manager *m, uint64_t id, bool even_ready)
{
	struct cairn_log *log = NULL;
	int rc = manager_update(m, mark_deleting, &(struct removal) { id, even_ready });

	if (rc || !is_deleting(m, id))
		return rc;
	await_hosts(m);
	rc = manager_open_log(m, CAIRN_LOG_FROM_NOWHERE, &log);
	if (!rc)
		rc = delete_keys(m, log, id);
	cairn_log_close(log);
	return rc ? rc : manager_update(m, drop_definition, &id);
}

int manager_run(const struct ctl_call *call, int (*command)(struct manager *m))
{
	struct manager m;
	int rc = manager_open(&m, call);

	if (!rc)
		rc = command(&m);
	manager_close(&m);
	return rc;
}

int manager_read_log(struct manager *m, struct cairn_log_status *ret_status)
{
	struct cairn_log *log;
	int rc = manager_open_log(m, CAIRN_LOG_FROM_NOWHERE, &log);

	if (rc)
		return rc;
	*ret_status = *cairn_log_status(log);
	cairn_log_close(log);
	return CTL_EXIT_OK;
}
