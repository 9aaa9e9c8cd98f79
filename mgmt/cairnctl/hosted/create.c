/* SPDX-License-Identifier: Apache-2.0 */
/* `hosted create`. No host starts before the last step, so a failure can undo the earlier ones. */
#include "mgmt/cairnctl/hosted/hosted.h"

#include <errno.h>
#include <signal.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#include "mgmt/cairnctl/hosted/follow.h"
#include "mgmt/cairnctl/hosted/name.h"
#include "mgmt/cairnctl/hosted/source_settings.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/hosted/host/writers.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/os/clock.h"

/* ---- the catalog ----------------------------------------------------------------------------- */

static int fail_exists(const char *name)
{
	return output_fail(CTL_EXIT_CONFLICT, ERROR_HOSTED_CONFLICT,
			   "choose another name, or change the database with cairnctl hosted set",
			   "the hosted database %s already exists", name);
}

static int add_definition(struct manager *m, struct hosted_catalog *catalog, void *definition)
{
	const struct hosted_definition *d = definition,
				       *old = hosted_catalog_find(catalog, m->name);
	int rc;

	if (old)
		return old->id == d->id ? CTL_EXIT_OK : fail_exists(m->name);
	if (catalog->count == HOSTED_MAX)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_HOSTED_CONFLICT,
				   "delete a database, or let applications share one",
				   "a cluster can have at most %u hosted databases", HOSTED_MAX);
	rc = check_ports(catalog, d);
	if (!rc)
		rc = check_capacity(m, catalog, d);
	if (!rc)
		catalog->database[catalog->count++] = *d;
	return rc;
}

static int check_still_ours(const struct hosted_catalog *catalog, const struct hosted_definition *d)
{
	const struct hosted_definition *now = hosted_catalog_find(catalog, d->name);

	if (now && now->id == d->id && now->phase != HOSTED_DELETING)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_CONFLICT, ERROR_HOSTED_CONFLICT, "run cairnctl hosted list",
			   "another command has deleted or replaced the hosted database %s",
			   d->name);
}

static int mark_ready(struct manager *m, struct hosted_catalog *catalog, void *definition)
{
	int rc = check_still_ours(catalog, definition);

	if (!rc)
		hosted_catalog_find(catalog, m->name)->phase = HOSTED_READY;
	return rc;
}

/* ---- the log --------------------------------------------------------------------------------- */

static enum cairn_status claim(struct cairn_log *log)
{
	enum cairn_status status = cairn_log_claim(log, 0);
	uint64_t began_ms = clock_now_ms();
	const struct cairn_log_event *event;

	while (status == CAIRN_OK || manager_must_repeat(status, CAIRN_NOT_FOUND, began_ms)) {
		status = cairn_log_read(log, MANAGER_STEP_NS, &event);
		if (status == CAIRN_OK && event->kind == CAIRN_LOG_EVENT_WRITER)
			break;
	}
	return status;
}

static enum cairn_status write_all(struct cairn_log *log, struct cairn_bytes data)
{
	uint64_t began_ms = clock_now_ms();
	enum cairn_status status;

	do {
		size_t bytes = 0;

		status = cairn_log_snapshot_write(log, data, MANAGER_STEP_NS, &bytes);
		data = (struct cairn_bytes) { (const uint8_t *)data.data + bytes,
					      data.bytes - bytes };
	} while (manager_must_repeat(status, CAIRN_BUSY, began_ms));
	return status;
}

static int store_snapshot(struct cairn_log *log, const struct rdb_source *source)
{
	static uint8_t data[1 << 20];
	enum cairn_status status =
		cairn_log_snapshot_begin(log, cairn_log_status(log)->position, CAIRN_LOG_RESET);
	uint64_t at = 0;

	while (status == CAIRN_OK && at < source->bytes && !kv_signal_caught()) {
		ssize_t n = pread(source->fd, data, min_u64(sizeof(data), source->bytes - at),
				  (off_t)at);

		if (n <= 0)
			break;
		status = write_all(log, (struct cairn_bytes) { data, (size_t)n });
		at += (uint64_t)n;
	}
	if (status != CAIRN_OK || kv_signal_caught())
		return manager_fail_log(log, status);
	if (at < source->bytes || !rdb_source_is_unchanged(source))
		return output_fail(CTL_EXIT_FAILED, ERROR_HOSTED_SOURCE_UNUSABLE,
				   "load a copy of the file",
				   "the file changed or became unreadable after it was validated");
	uint64_t began_ms = clock_now_ms();

	do
		status = cairn_log_snapshot_publish(log, MANAGER_STEP_NS);
	while (manager_must_repeat(status, CAIRN_BUSY, began_ms));
	return status == CAIRN_OK ? CTL_EXIT_OK : manager_fail_log(log, status);
}

static int open_source(struct manager *m, const struct hosted_definition *d,
		       struct rdb_source *source)
{
	return rdb_source_open(source, m->call, ask_text(m->best, "server_program", NULL),
			       d->memory_bytes);
}

/* The reservation holds two snapshots, so the previous one must be gone before the next. */
static int trim(struct cairn_log *log)
{
	uint64_t began_ms = clock_now_ms();
	enum cairn_status status;

	do
		status = cairn_log_trim(log, CAIRN_LOG_IGNORE_PINS, MANAGER_STEP_NS);
	while (manager_must_repeat(status, CAIRN_BUSY, began_ms));
	return status == CAIRN_OK ? CTL_EXIT_OK : manager_fail_log(log, status);
}

/* No host runs yet that could take snapshots, so a full log is replaced by a new copy. */
static int follow(struct manager *m, const struct hosted_definition *d, struct cairn_log *log,
		  struct rdb_source *source)
{
	uint32_t unused;
	struct follow f = { m, d, log, source, .input = user_open("-", &unused) };
	int rc;

	while ((rc = follow_source(&f)) == CTL_EXIT_OK && !f.is_complete) {
		rdb_source_close(source);
		rc = open_source(m, d, source);
		rc = rc ? rc : store_snapshot(log, source);
		rc = rc ? rc : trim(log);
		if (rc)
			break;
	}
	return rc;
}

/* The hosts must know that another release may have written commands that they cannot apply. */
static void name_writer(struct cairn_log *log, const struct rdb_source *source)
{
	uint8_t note[WRITERS_NOTE_BYTES];
	struct writers writers = { 0 };

	writers_open(&writers, writers_release_of(source->release), 0);
	cairn_log_set_note(log, (struct cairn_bytes) { note, writers_encode(&writers, note) });
}

static int release(struct cairn_log *log)
{
	uint64_t began_ms = clock_now_ms();
	enum cairn_status status;

	do
		status = cairn_log_release(log, NULL, MANAGER_STEP_NS);
	while (manager_must_repeat(status, CAIRN_BUSY, began_ms));
	return status == CAIRN_OK ? CTL_EXIT_OK : manager_fail_log(log, status);
}

static int confirm_ours(struct manager *m, const struct hosted_definition *d)
{
	int rc = manager_read_catalog(m);

	return rc ? rc : check_still_ours(&m->catalog, d);
}

static int create_log(struct manager *m, const struct hosted_definition *d,
		      struct rdb_source *source, bool *ret_created)
{
	struct cairn_log *log;
	int rc = manager_open_log(m, CAIRN_LOG_FROM_SNAPSHOT, &log);

	if (rc)
		return rc;
	if (source && source->stream)
		name_writer(log, source);
	rc = confirm_ours(m, d);
	if (!rc) {
		enum cairn_status status = claim(log);

		*ret_created = status == CAIRN_OK && cairn_log_status(log)->term == 1;
		/* A command that replaces the database after this check also fences this writer. */
		rc = status == CAIRN_OK ? confirm_ours(m, d) : manager_fail_log(log, status);
	}
	if (!rc && source)
		rc = store_snapshot(log, source);
	if (!rc && source && source->stream)
		rc = follow(m, d, log, source);
	if (!rc)
		rc = release(log);
	cairn_log_close(log);
	return rc;
}

/* ---- the command ----------------------------------------------------------------------------- */

/* Removes what an interrupted command has left, and reads the status of any log that remains. */
static int clear_name(struct manager *m, struct cairn_log_status *ret_log)
{
	const struct hosted_definition *old = hosted_catalog_find(&m->catalog, m->name);
	struct cairn_log *log;
	int rc = CTL_EXIT_OK;

	if (old && old->phase == HOSTED_READY)
		return fail_exists(m->name);
	if (old) {
		output_note("removing the incomplete hosted database %s", m->name);
		rc = manager_remove(m, old->id, false);
	}
	if (!rc)
		rc = manager_open_log(m, CAIRN_LOG_FROM_NOWHERE, &log);
	if (rc)
		return rc;
	*ret_log = *cairn_log_status(log);
	cairn_log_close(log);
	return CTL_EXIT_OK;
}

/* A log without a definition remains if the catalog was deleted or replaced by a restore. */
static int adopt(struct manager *m, struct hosted_definition *d, const struct cairn_log_status *log)
{
	char stored[MANAGER_SIZE_BYTES], budget[MANAGER_SIZE_BYTES];

	if (args_option(m->call, "from"))
		return output_fail(
			CTL_EXIT_CONFLICT, ERROR_HOSTED_CONFLICT,
			"omit --from to use that data, or discard it with cairnctl hosted "
			"delete",
			"the cluster still holds the data of an earlier database %s", m->name);
	if (!check_log_fits(log, d))
		return output_fail(
			CTL_EXIT_CONFLICT, ERROR_HOSTED_DOES_NOT_FIT,
			"use a larger budget, which cairnctl hosted set can lower afterwards",
			"the earlier database %s has stored %s, which does not fit --memory %s",
			m->name,
			manager_size((int64_t)(log->snapshot_bytes + log->committed - log->trimmed),
				     stored),
			manager_size((int64_t)d->memory_bytes, budget));
	output_note("using the existing data of an earlier database %s", m->name);
	d->phase = HOSTED_READY;
	int rc = name_claim(m);

	return rc ? rc : manager_update(m, add_definition, d);
}

static int build(struct manager *m, struct hosted_definition *d, struct rdb_source *source)
{
	int rc = manager_update(m, add_definition, d);
	bool has_created_log = false;

	if (rc)
		return rc;
	rc = check_reservation(m, d);
	if (!rc)
		rc = name_claim(m);
	if (!rc)
		rc = create_log(m, d, source, &has_created_log);
	if (!rc && kv_signal_caught())
		rc = CTL_EXIT_FAILED;
	if (!rc) {
		rc = manager_update(m, mark_ready, d);
		/* After another failure it may still take effect, and clients may store data. */
		if (rc != CTL_EXIT_CONFLICT)
			return rc;
	}
	/* A command that deleted the definition may have finished before the log existed. */
	if (!manager_remove(m, d->id, false) && has_created_log && rc == CTL_EXIT_CONFLICT)
		(void)manager_remove(m, 0, false);
	if (args_option(m->call, "take-name") && !hosted_catalog_find(&m->catalog, m->name))
		name_assign(m, SERVICE_GATEWAY);
	return rc;
}

static int load_and_build(struct manager *m, struct hosted_definition *d,
			  struct redis_activity *ret_copied)
{
	struct hosted_catalog trial = m->catalog;
	struct rdb_source source;
	int rc;

	if (!args_option(m->call, "from"))
		return build(m, d, NULL);
	rc = add_definition(m, &trial, d); /* before a long download */
	if (!rc)
		rc = source_settings_adopt(m->call, d);
	if (rc)
		return rc;
	rc = open_source(m, d, &source);
	manager_refresh(m);
	if (!rc)
		rc = build(m, d, &source);
	*ret_copied = source.copied;
	rdb_source_close(&source);
	return rc;
}

static int check_source(const struct manager *m, const struct redis_activity *copied)
{
	enum redis_activity_verdict verdict = REDIS_ACTIVITY_UNKNOWN;
	struct redis_activity now;

	if (copied->taken_ms == 0)
		return CTL_EXIT_OK;
	if (rdb_source_read_activity(m->call, true, &now) == CTL_EXIT_OK)
		verdict = redis_activity_between(copied, &now);
	if (verdict == REDIS_ACTIVITY_UNKNOWN)
		return output_fail(CTL_EXIT_WARNINGS, ERROR_SOURCE_CHANGING,
				   "use the database if all clients had stopped; otherwise delete "
				   "it, and create "
				   "it again with --follow",
				   "%s was created, but the source may have later writes, because "
				   "it has saved, "
				   "restarted, failed over or stopped responding since the copy",
				   m->name);
	if (verdict != REDIS_ACTIVITY_WRITTEN)
		return CTL_EXIT_OK;
	return output_fail(
		CTL_EXIT_WARNINGS, ERROR_SOURCE_CHANGING,
		"if those writes matter, stop the client, delete the database and create it again",
		"%s was created, but a client has written to the source since the copy", m->name);
}

static int create(struct manager *m)
{
	struct hosted_definition d = { .phase = HOSTED_CREATING,
				       .created_s = (uint64_t)time(NULL) };
	struct cairn_log_status log = { 0 };
	struct redis_activity copied = { 0 };
	int rc = check_read_options(m->call, &d);

	snprintf(d.name, sizeof(d.name), "%s", m->name);
	while (d.id == 0)
		must(getrandom(&d.id, sizeof(d.id), 0) >= 0 || errno == EINTR);
	if (!rc)
		rc = rdb_source_check_options(m->call);
	if (!rc)
		rc = check_nodes(m, &d);
	if (!rc)
		rc = manager_read_catalog(m);
	if (!rc)
		rc = clear_name(m, &log);
	if (!rc)
		rc = name_check(m);
	if (rc)
		return rc;
	signal(SIGPIPE, SIG_IGN);
	kv_signal_catch();
	rc = log.exists ? adopt(m, &d, &log) : load_and_build(m, &d, &copied);
	kv_signal_release();
	if (rc && kv_signal_caught())
		return output_fail(CTL_EXIT_FAILED, ERROR_INTERRUPTED, "run the command again",
				   "interrupted by a signal; the database was not created");
	if (!rc)
		rc = show_when_ready(m, &d);
	return rc ? rc : check_source(m, &copied);
}

int hosted_command_create(const struct ctl_call *call)
{
	return manager_run(call, create);
}
