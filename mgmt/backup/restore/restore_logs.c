/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/restore/restore_logs.h"

#include <stdlib.h>
#include <sys/random.h>

#include "mgmt/backup/restore/log_end.h"
#include "mgmt/common/error_id.h"
#include "mgmt/hosted/service_names.h"
#include "mgmt/kv/kv_record.h"
#include "mgmt/kv/log/log_access.h"
#include "mgmt/os/clock.h"
#include "replication/core/space/hosted_space.h"

#define RETRY_MS 20u

struct restored_log {
	char name[CLOG_NAME_BYTES];
	bool prepared, skipped, marked, has_head, incomplete, published;
	bool is_wanted;		      /* the verified backup has its head */
	uint64_t stored, expected;    /* entries and chunks */
	uint64_t term;		      /* of the log that it replaces */
	struct cairn_version version; /* of the head that marks the restore */
	struct clog_head head;
};

static uint64_t random_history(void)
{
	uint64_t history;

	must(getrandom(&history, sizeof(history), 0) == sizeof(history));
	return history | 1;
}

/* Repeats an operation until it has a definite result. A repeated CAS may conflict with itself. */
static enum cairn_status call(const struct restore_logs *l, struct cairn_op op,
			      struct cairn_result *result)
{
	uint64_t start_ns = kv_record_now();

	op.server = l->pipe->target.server;
	for (;;) {
		enum cairn_status status = cairn_call(l->pipe->target.client, &op, result);

		if ((status != CAIRN_BUSY && status != CAIRN_NOT_SERVING &&
		     status != CAIRN_UNKNOWN && status != CAIRN_EVICTED) ||
		    kv_record_now() - start_ns > l->pipe->record_ns)
			return status;
		clock_sleep_ms(RETRY_MS);
	}
}

/* Replaces the head if it has log->version, and updates that. */
static enum cairn_status write_head(const struct restore_logs *l, struct restored_log *log,
				    const struct clog_head *head)
{
	uint8_t key[CLOG_KEY_BYTES];
	struct cairn_op op = {
		.kind = CAIRN_CAS,
		.key = { key, clog_key_write(log->name, (struct clog_key) { .kind = CLOG_KEY_HEAD },
					     key) },
		.value = { head, sizeof(*head) },
		.expected = log->version,
	};
	struct cairn_result result;
	enum cairn_status status = call(l, op, &result);
	struct clog_head found;

	op.kind = CAIRN_GET;
	if (status == CAIRN_CONFLICT && call(l, op, &result) == CAIRN_OK &&
	    clog_head_parse(result.value, result.value_bytes, &found) &&
	    found.history == head->history)
		status = CAIRN_OK;
	if (status == CAIRN_OK)
		log->version = result.version;
	return status;
}

static int fail_write(const struct restore_logs *l, const char *what, const char *name,
		      enum cairn_status status)
{
	return feedback_fail(l->pipe->target.feedback, kv_exit(status), ERROR_LOG_COPY_INCOMPLETE,
			     kv_fix(status,
				    "check cairnctl health, then run the restore again with "
				    "--missing"),
			     "%s '%s' was not restored: %s", what, name,
			     status == CAIRN_CONFLICT ? "another client changed it meanwhile"
						      : cairn_status_name(status));
}

static int open_log(const struct kv_pipe *pipe, const char *name, struct log_access *ret)
{
	*ret = (struct log_access) { pipe->target.client, name, pipe->record_ns,
				     .feedback = pipe->target.feedback };
	return log_access_open(ret, (struct cairn_log_options) { .from = CAIRN_LOG_FROM_NOWHERE },
			       CLOG_FOR_APPLICATION);
}

int restore_logs_exists(const struct kv_pipe *pipe, const char *name, bool *ret_exists)
{
	struct log_access a;
	int rc = open_log(pipe, name, &a);

	if (!rc)
		*ret_exists =
			cairn_log_status(a.log)->exists && !cairn_log_status(a.log)->restoring;
	log_access_close(&a);
	return rc;
}

/*
 * Deleting the old log fences its writer and frees its space. An application may then create the
 * log again before the restore can.
 */
static int prepare(const struct restore_logs *l, struct restored_log *log)
{
	const struct clog_head marker = { CLOG_MAGIC, CLOG_RESTORING, .history = random_history() };
	enum cairn_status status = CAIRN_CONFLICT;
	struct log_access a = { 0 };
	int rc = CTL_EXIT_OK;

	while (!rc && status == CAIRN_CONFLICT && !log->skipped) {
		rc = open_log(l->pipe, log->name, &a);
		const struct cairn_log_status *s = cairn_log_status(a.log);

		if (l->failed && !s->restoring)
			break;
		log->skipped = s->exists && !s->restoring && !l->force;
		log->term = max_u64(log->term, s->term);
		if (!rc && !log->skipped && s->exists)
			rc = log_access_delete(&a, true); /* write_head detects a newer log */
		if (!rc && !log->skipped)
			status = write_head(l, log, &marker);
		log_access_close(&a);
	}
	log_access_close(&a);
	log->prepared = true;
	log->marked = status == CAIRN_OK;
	if (!rc && log->skipped)
		feedback_note(l->pipe->target.feedback, "log '%s' exists and was not replaced",
			      log->name);
	return rc || log->marked || status == CAIRN_CONFLICT
		       ? rc
		       : fail_write(l, "log", log->name, status);
}

static struct restored_log *find(struct restore_logs *l, const char *name)
{
	for (size_t i = 0; i < l->count; i++) {
		size_t at = (l->recent + i) % l->count;

		if (strcmp(l->logs[at].name, name) == 0) {
			l->recent = at;
			return &l->logs[at];
		}
	}
	return NULL;
}

static struct restored_log *add(struct restore_logs *l, const char *name)
{
	struct restored_log *log;

	l->logs = reallocarray(l->logs, l->count + 1, sizeof(*l->logs));
	if (!l->logs)
		feedback_no_memory();
	log = &l->logs[l->count++];
	*log = (struct restored_log) { 0 };
	memcpy(log->name, name, strlen(name));
	return log;
}

static bool parse_head(const struct backup_record *r, struct clog_head *head)
{
	return clog_head_parse(r->value, r->value_bytes, head) && head->phase != CLOG_RESTORING;
}

/* A log that was deleted during the backup has no head, and must not replace another. */
void restore_logs_note(struct restore_logs *l, const struct backup_record *r)
{
	char name[CLOG_NAME_BYTES];
	struct clog_head head;
	struct clog_key key;

	if (!clog_key_parse((struct cairn_bytes) { r->key, r->key_bytes }, name, &key))
		return;
	struct restored_log *log = find(l, name);

	log = log ? log : add(l, name);
	log->is_wanted |= key.kind == CLOG_KEY_HEAD && parse_head(r, &head);
	log->expected += key.kind == CLOG_KEY_ENTRY || key.kind == CLOG_KEY_CHUNK;
}

static bool take_catalog(struct restore_logs *l, const struct backup_record *r)
{
	if (r->key_bytes != strlen(HOSTED_CATALOG_KEY) ||
	    memcmp(r->key, HOSTED_CATALOG_KEY, r->key_bytes) != 0)
		return false;
	if (r->kind != BACKUP_VALUE ||
	    !hosted_catalog_decode(r->value, r->value_bytes, &l->catalog))
		l->catalog.count = 0;
	return true;
}

bool restore_logs_take(struct restore_logs *l, const struct backup_record *r)
{
	char name[CLOG_NAME_BYTES];
	struct restored_log *log;
	struct clog_key key;

	if (!clog_key_parse((struct cairn_bytes) { r->key, r->key_bytes }, name, &key))
		return take_catalog(l, r);
	log = find(l, name);
	if (log && key.kind == CLOG_KEY_HEAD) /* a pipe may cancel it */
		log->has_head = false;
	if (r->kind != BACKUP_VALUE || key.kind == CLOG_KEY_PIN || key.kind == CLOG_KEY_OTHER)
		return true;
	if (l->verified && (!log || !log->is_wanted))
		return true;
	log = log ? log : add(l, name);
	if (!log->prepared && !l->exit_code)
		l->exit_code = prepare(l, log);
	if (key.kind == CLOG_KEY_HEAD)
		log->has_head = parse_head(r, &log->head);
	return key.kind == CLOG_KEY_HEAD || !log->marked || log->incomplete;
}

bool restore_logs_done(struct restore_logs *l, const struct kv_record *r, enum cairn_status status,
		       enum cairn_status *ret_status)
{
	const struct cairn_op put = { .kind = CAIRN_PUT,
				      .key = { r->key, r->key_bytes },
				      .value = kv_record_value(r, NULL) };
	char name[CLOG_NAME_BYTES];
	struct cairn_result result;
	struct clog_key key;
	uint64_t *unused;

	if (!clog_key_parse(put.key, name, &key))
		return false;
	/* A sweep of the old log may be about to delete the existing version. */
	*ret_status = status == CAIRN_CONFLICT ? call(l, put, &result) : status;
	struct restored_log *log = find(l, name);

	log->incomplete |= *ret_status != CAIRN_OK;
	log->stored++;
	if ((!l->keys.slots && backup_set_init(&l->keys) != 0) ||
	    backup_set_add(
		    &l->keys,
		    &(struct backup_record) { .key = r->key, .key_bytes = (uint16_t)r->key_bytes },
		    &unused) != 0)
		feedback_no_memory();
	return true;
}

struct tail {
	const struct restore_logs *logs;
	const char *name;
	enum cairn_status status;
	uint8_t value[CLOG_ENTRY_BYTES_MAX];
};

/* The cluster may still have later entries of the same writer, which must not count. */
static struct cairn_bytes load_entry(void *context, struct clog_key key)
{
	struct tail *t = context;
	const struct restore_logs *l = t->logs;
	uint8_t text[CLOG_KEY_BYTES];
	const struct cairn_bytes name = { text, clog_key_write(t->name, key, text) };
	uint64_t start_ns = kv_record_now();
	struct cairn_result result;

	if (!l->keys.slots || !backup_set_find(&l->keys, name.data, name.bytes))
		return (struct cairn_bytes) { 0 };
	for (;;) {
		t->status = cairn_read(l->pipe->target.client, name, t->value, sizeof(t->value),
				       &result);
		if ((t->status != CAIRN_BUSY && t->status != CAIRN_NOT_SERVING) ||
		    kv_record_now() - start_ns > l->pipe->record_ns)
			return (struct cairn_bytes) { t->value, t->status == CAIRN_OK
									? result.value_bytes
									: 0 };
		clock_sleep_ms(RETRY_MS);
	}
}

static int publish(const struct restore_logs *l, struct restored_log *log)
{
	struct tail tail = { l, log->name, .status = CAIRN_OK };
	struct clog_head *h = &log->head;
	enum cairn_status status;
	struct log_access a;
	int rc;

	if (!log->has_head) { /* it was deleted during the backup */
		rc = open_log(l->pipe, log->name, &a);
		rc = rc ? rc : log_access_delete(&a, false);
		log_access_close(&a);
		return rc;
	}
	h->history = random_history();
	h->term = max_u64(h->term, log->term);
	log_end_close(h, load_entry, &tail);
	status = tail.status != CAIRN_OK ? tail.status : write_head(l, log, h);
	if (status != CAIRN_OK)
		return fail_write(l, "log", log->name, status);
	log->published = true;
	feedback_note(l->pipe->target.feedback, "log '%s' restored", log->name);
	return CTL_EXIT_OK;
}

/* ---- hosted databases ------------------------------------------------------------------------ */

static bool has_free_ports(const struct hosted_catalog *c, const struct hosted_definition *d)
{
	for (const struct hosted_definition *o = c->database; o < c->database + c->count; o++)
		if (strcmp(o->name, d->name) != 0 &&
		    ((d->port != 0 && (d->port == o->port || d->port == o->tls_port)) ||
		     (d->tls_port != 0 && (d->tls_port == o->port || d->tls_port == o->tls_port))))
			return false;
	return true;
}

/* Returns the name of the log's hosted database, or NULL. */
static const char *database_of(const struct restored_log *log)
{
	size_t bytes = strlen(HOSTED_LOG_PREFIX);

	return strncmp(log->name, HOSTED_LOG_PREFIX, bytes) == 0 ? log->name + bytes : NULL;
}

/* Sentinel clients that looked the name up before the restore are using the gateway. */
static bool is_name_of_gateway(const struct restore_logs *l, const char *name)
{
	char value[SERVICE_NAMES_BYTES];
	struct service_names names;
	struct cairn_result result;
	enum cairn_status status = cairn_read(l->pipe->target.client, cairn_text(SERVICE_NAMES_KEY),
					      value, sizeof(value), &result);

	service_names_decode(value, status == CAIRN_OK ? result.value_bytes : 0, &names);
	return service_names_find(&names, name) == SERVICE_GATEWAY;
}

/* A definition follows its log. The cluster's other databases keep theirs. */
static void merge(const struct restore_logs *l, const struct restored_log *log,
		  struct hosted_catalog *c)
{
	const char *name = database_of(log);
	const struct hosted_definition *d = name ? hosted_catalog_find(&l->catalog, name) : NULL;
	struct hosted_definition *old = d ? hosted_catalog_find(c, name) : NULL;

	if (old && log->published) {
		struct hosted_definition next = *d;

		if (!has_free_ports(c, d)) {
			next.port = old->port;
			next.tls_port = old->tls_port;
		}
		*old = next;
	} else if (d && !old && (log->published || log->skipped) && c->count < HOSTED_MAX &&
		   has_free_ports(c, d) && !is_name_of_gateway(l, name)) {
		c->database[c->count++] = *d;
	}
}

static enum cairn_status update_catalog(const struct restore_logs *l, struct hosted_catalog *c)
{
	struct cairn_op op = { .kind = CAIRN_GET, .key = cairn_text(HOSTED_CATALOG_KEY) };
	struct cairn_result result;
	enum cairn_status status = call(l, op, &result);

	*c = (struct hosted_catalog) { 0 };
	if (status != CAIRN_OK && status != CAIRN_NOT_FOUND)
		return status;
	if (status == CAIRN_OK) {
		op.expected = result.version;
		hosted_catalog_decode(result.value, result.value_bytes, c);
	}
	const struct hosted_catalog before = *c;

	for (size_t i = 0; i < l->count; i++)
		merge(l, &l->logs[i], c);
	op.kind = CAIRN_CAS;
	op.value = (struct cairn_bytes) { c->database, (size_t)c->count * HOSTED_RECORD_BYTES };
	if (c->count == before.count && memcmp(c->database, before.database, op.value.bytes) == 0)
		return CAIRN_OK;
	return call(l, op, &result);
}

static int define_databases(const struct restore_logs *l)
{
	struct hosted_catalog c;
	enum cairn_status status;
	int rc = CTL_EXIT_OK;

	do
		status = update_catalog(l, &c);
	while (status == CAIRN_CONFLICT);
	if (status != CAIRN_OK)
		return fail_write(l, "key", HOSTED_CATALOG_KEY, status);
	for (const struct restored_log *log = l->logs; log < l->logs + l->count; log++) {
		const char *name = database_of(log);

		if (!name || !log->published || hosted_catalog_find(&c, name))
			continue;
		feedback_warn(l->pipe->target.feedback,
			      "the hosted database %s has data but no definition\n  fix: run "
			      "cairnctl hosted create %s, which keeps the data, or cairnctl hosted "
			      "delete",
			      name, name);
		if (is_name_of_gateway(l, name))
			feedback_note(
				l->pipe->target.feedback,
				"  Sentinel clients of that name are using the gateway; stop them, "
				"and add --take-name");
		if (!rc && hosted_catalog_find(&l->catalog, name))
			rc = CTL_EXIT_CONFLICT;
	}
	return !rc ? rc
		   : feedback_fail(
			     l->pipe->target.feedback, rc, ERROR_HOSTED_CONFLICT,
			     "see the warnings above",
			     "a restored database cannot start, because its name or port is in "
			     "use or "
			     "the cluster already has %u",
			     HOSTED_MAX);
}

/* ---- the end --------------------------------------------------------------------------------- */

/* A backup without open logs holds each key of a closed head's range once, and no others. */
static bool has_all_keys(const struct restore_logs *l, const struct restored_log *log)
{
	if (l->verified)
		return log->has_head && log->stored == log->expected;
	return !l->are_open && log->has_head && log->head.phase == CLOG_CLOSED &&
	       log->stored == clog_range_keys(&(struct clog_range) { .head = log->head });
}

int restore_logs_finish(struct restore_logs *l, bool has_ended)
{
	bool has_database = false;
	int rc = CTL_EXIT_OK;

	for (struct restored_log *log = l->logs; log < l->logs + l->count; log++) {
		bool is_complete = !log->incomplete && (has_ended || has_all_keys(l, log));
		int log_rc = log->marked && is_complete ? publish(l, log) : CTL_EXIT_OK;

		rc = rc ? rc : log_rc;
		if (log->marked && (log_rc || !is_complete))
			feedback_note(l->pipe->target.feedback,
				      "log '%s' is unusable until a restore completes it",
				      log->name);
		has_database |= database_of(log) && (log->published || log->skipped);
	}
	int define_rc = has_database ? define_databases(l) : CTL_EXIT_OK;

	rc = rc ? rc : define_rc;
	return l->exit_code ? l->exit_code : rc;
}

void restore_logs_free(struct restore_logs *l)
{
	backup_set_free(&l->keys);
	free(l->logs);
}
