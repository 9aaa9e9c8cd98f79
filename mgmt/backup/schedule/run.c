/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/schedule/run.h"

#include <unistd.h>

#include "dataplane/client/include/cairn_lease.h"
#include "mgmt/backup/destination/policy.h"
#include "mgmt/backup/take/recording_client.h"
#include "mgmt/cli/ask.h"
#include "mgmt/common/backup_clock.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/clock.h"
#include "replication/core/time_units.h"

#define LOCK_NAME   ".redis/backups"
#define LOCK_TTL_NS (10 * NSEC_PER_SEC)

struct run {
	const struct backup_run_options *options;
	struct feedback *feedback;
	bool is_scheduled;
	struct backup_store store;
	struct cairn *client;	    /* NULL unless a continuous backup is checked */
	struct recording recording; /* as of just before the listing */
};

uint64_t backup_run_period_s(const json_t *schedule)
{
	return (max_u64(ask_number(schedule, "keep"), 1) - 1) * ask_number(schedule, "every_s");
}

static struct backup_policy *get_policy(const struct run *r, struct backup_policy *p)
{
	const json_t *schedule = r->options->schedule;

	*p = (struct backup_policy) { r->options->origin->cluster,
				      backup_clock_ms(),
				      ask_number(schedule, "every_s"),
				      ask_number(schedule, "at_s"),
				      ask_number(schedule, "requested_s"),
				      ask_number(schedule, "keep"),
				      r->options->period_s,
				      r->options->is_continuous };
	return p;
}

#define POLICY(r) get_policy(r, &(struct backup_policy) { 0 })

/* ---- checking -------------------------------------------------------------------------------- */

static const struct backup_file *base(const struct run *r)
{
	return backup_policy_base(&r->store.catalog, r->options->origin->cluster);
}

/* Returns whether the last base belongs to the recorders' history. */
static bool is_current(const struct run *r)
{
	return base(r) && base(r)->history == r->recording.history;
}

/* Returns whether its deltas also reach the recorders' last one. */
static bool holds(const struct run *r)
{
	return is_current(r) &&
	       backup_policy_reach(&r->store.catalog, base(r))->cut >= r->recording.stored;
}

/*
 * Chooses the segments after the last base. A sample is the last one and one at random, and each
 * of the others counts as one delta up to its successor. Legacy files need the legacy segment.
 */
static void choose_segments(struct run *r, bool is_thorough)
{
	struct backup_store *s = &r->store;
	const struct backup_file from = base(r) ? *base(r) : (struct backup_file) { 0 };
	const struct backup_file *last =
		backup_catalog_last(&s->catalog, r->options->origin->cluster);
	size_t first = 0, end = 0;

	for (size_t i = 0; i < s->segment_count; i++) {
		struct backup_segment *g = &s->segments[i];

		if (!last || g->cluster != last->cluster)
			continue;
		g->is_wanted = is_thorough && (g->history == 0 || from.history == 0);
		if (g->history != from.history || from.history == 0)
			continue;
		first = end == 0 || g->first <= from.cut ? i : first;
		end = i + 1;
	}
	size_t sample = first + clock_now_ns() / NSEC_PER_USEC % max_u64(end - first, 1);

	for (size_t i = first - (is_thorough && first != 0); i < end; i++) {
		struct backup_segment *g = &s->segments[i];

		g->is_wanted = is_thorough || i == sample || i + 1 == end;
		if (!g->is_wanted)
			backup_store_add(s, (struct backup_file) {
						    "", BACKUP_DELTA, .is_complete = true,
						    .cluster = g->cluster, .history = g->history,
						    .from = g->first, .cut = g[1].first });
	}
}

static bool has_legacy(const struct run *r)
{
	const struct backup_file *last =
		backup_catalog_last(&r->store.catalog, r->options->origin->cluster);

	for (size_t i = 0; i < r->store.catalog.count && !base(r); i++)
		if (last && r->store.catalog.files[i].is_legacy &&
		    r->store.catalog.files[i].cluster == last->cluster)
			return true;
	return last && last->is_legacy;
}

/* A gap in a sample may only seem so, for example after rival uploads. */
static int list(struct run *r)
{
	bool is_thorough = r->options->is_thorough;

	if (r->client)
		(void)recording_read(r->client, &r->recording, NULL);
	for (;; is_thorough = true) {
		int rc = backup_store_list(&r->store);

		if (rc || !r->client)
			return rc;
		is_thorough |= has_legacy(r);
		choose_segments(r, is_thorough);
		rc = backup_store_list_deltas(&r->store);
		if (rc || is_thorough || holds(r) || !is_current(r))
			return rc;
	}
}

static bool needs_repair(const struct run *r)
{
	return r->recording.history != 0 && !holds(r) &&
	       backup_policy_may_repair(&r->store.catalog, POLICY(r), r->recording.history);
}

/* A backup that is no snapshot guarantees only the writes before its start, which is not known. */
static void report(const struct run *r, bool is_busy)
{
	const struct backup_file *newest = backup_policy_newest(&r->store.catalog, POLICY(r));
	const struct backup_file *reach =
		base(r) ? backup_policy_reach(&r->store.catalog, base(r)) : NULL;
	bool is_snapshot = newest && !backup_file_is_no_snapshot(newest);
	json_t *state = json_pack(
		"{s:I, s:s*, s:o*, s:b}", "newest_s",
		(json_int_t)(!newest ? 0
				     : max_u64(newest->time_ms / MSEC_PER_SEC, newest->named_s)),
		"newest", newest ? newest->name : NULL, "snapshot",
		newest && !newest->is_legacy ? json_boolean(is_snapshot) : NULL, "busy",
		is_busy || (r->client && !holds(r)));

	if (r->client)
		json_object_update_new(
			state,
			json_pack("{s:I, s:I, s:b}", "restorable_ms",
				  (json_int_t)max_u64(reach ? reach->time_ms : 0,
						      is_snapshot ? newest->time_ms : 0),
				  "history", (json_int_t)(holds(r) ? r->recording.history : 0),
				  "broken", is_current(r) && !holds(r)));
	r->options->report(state);
	json_decref(state);
}

/* ---- taking ---------------------------------------------------------------------------------- */

static int confirm(const struct run *r, struct feedback *o)
{
	const struct backup_origin *origin = r->options->origin;

	return r->is_scheduled ? origin->confirm(origin->config, r->options->schedule, o)
			       : CTL_EXIT_OK;
}

/* The backup would count for a later request, whose recipients or writes it may lack. */
static bool is_superseded(const struct run *r, const struct backup_file *full)
{
	const json_t *used = r->options->schedule;
	json_t *now = r->is_scheduled ? backup_origin_schedule(r->options->origin->config) : NULL;
	bool differs = now && (!json_equal(json_object_get(now, "recipients"),
					   json_object_get(used, "recipients")) ||
			       (!full->is_snapshot &&
				ask_number(now, "requested_s") != ask_number(used, "requested_s")));

	json_decref(now);
	return differs;
}

static int store(struct run *r, struct backup_file *full, int fd, char name[BACKUP_NAME_BYTES])
{
	backup_catalog_place(&r->store.catalog, full);
	int rc = backup_store_put(&r->store, backup_file_name(full, name), fd);

	if (!rc)
		rc = list(r);
	for (size_t i = 0; i < r->store.catalog.count && !rc; i++)
		if (r->store.catalog.files[i].is_complete &&
		    strcmp(r->store.catalog.files[i].name, name) == 0)
			return CTL_EXIT_OK;
	return rc ? rc
		  : feedback_fail(r->feedback, CTL_EXIT_FAILED, ERROR_DESTINATION_FAILED,
				  "check the destination's space and permissions",
				  "'%s': the uploaded file is missing or has the wrong size",
				  r->store.location);
}

/* Only a state from the request's second or later fulfils it. Sets `name` if it stores one. */
static int take(struct run *r, char name[BACKUP_NAME_BYTES])
{
	const struct backup_run_options *o = r->options;
	uint64_t requested_ms = ask_number(o->schedule, "requested_s") * MSEC_PER_SEC,
		 now_ms = backup_clock_ms();
	struct backup_file full;
	int fd;

	if (requested_ms > now_ms && requested_ms <= now_ms + BACKUP_DATE_ERROR_MS)
		clock_sleep_ms(requested_ms - now_ms + 1);
	int rc = backup_seal_full(&(struct backup_seal_options) { o->origin, o->schedule,
								  o->is_continuous,
								  o->show_progress },
				  &full, &fd, r->feedback);

	if (rc)
		return rc;
	rc = is_superseded(r, &full) ? CTL_EXIT_OK : store(r, &full, fd, name);
	close(fd);
	return rc;
}

/* Spares the listing of the deltas that certainly follow the boundary. */
static bool is_retained(const struct backup_catalog *c, const struct backup_file *boundary,
			const struct backup_segment *g)
{
	for (const struct backup_file *f = boundary; f < c->files + c->count; f++)
		if (f->history == g->history && g->history != 0)
			return g->first >= boundary->cut;
	return false;
}

static int prune(struct run *r)
{
	struct backup_store *s = &r->store;

	if (!backup_policy_mark_obsolete(&s->catalog, POLICY(r)))
		return CTL_EXIT_OK;
	int rc = backup_store_list(s);
	const struct backup_file *boundary =
		rc ? NULL : backup_policy_mark_obsolete(&s->catalog, POLICY(r));

	for (size_t i = 0; boundary && i < s->segment_count; i++)
		s->segments[i].is_wanted = s->segments[i].cluster == boundary->cluster &&
					   !is_retained(&s->catalog, boundary, &s->segments[i]);
	if (!boundary || (rc = backup_store_list_deltas(s)) != CTL_EXIT_OK ||
	    !backup_policy_mark_obsolete(&s->catalog, POLICY(r)))
		return rc;
	rc = confirm(r, r->feedback);
	return rc ? rc : backup_store_delete_obsolete(s);
}

int backup_run_take(const struct backup_run_options *options, char ret_path[PATH_MAX],
		    struct feedback *o)
{
	struct run r = { options, o, .store = backup_origin_store(options->schedule, false, o) };
	char name[BACKUP_NAME_BYTES];
	int rc = list(&r);

	if (!rc)
		rc = take(&r, name);
	if (!rc) {
		backup_store_path(&r.store, name, ret_path);
		rc = prune(&r);
	}
	backup_store_free(&r.store);
	return rc;
}

/* Without a majority's confirmation, only the deletions must wait. */
static int work(struct run *r)
{
	struct feedback unconfirmed = { 0 };
	char name[BACKUP_NAME_BYTES];
	int rc = list(r); /* the previous holder of the lock may have just finished */

	if (!rc && (backup_policy_is_due(&r->store.catalog, POLICY(r)) ||
		    (needs_repair(r) && recording_await(r->client) != 0)))
		rc = confirm(r, &unconfirmed) == CTL_EXIT_CONFLICT ? confirm(r, r->feedback)
								   : take(r, name);
	if (!rc)
		report(r, backup_policy_is_due(&r->store.catalog, POLICY(r)));
	int pruned = prune(r); /* the upload may have failed because the destination is full */

	return rc ? rc : pruned;
}

/* The lock only prevents duplicates, so the work proceeds without it in a full cluster. */
static int work_with_lock(struct run *r)
{
	const struct backup_origin *origin = r->options->origin;
	const struct kv_options options = { origin->endpoints, origin->credential, 0,
					    CAIRN_ANY_SERVER,  KV_TIMEOUT_NS,	   LOCK_TTL_NS };
	struct cairn_lock *lock = NULL;
	struct kv_target target;
	int rc = kv_open(&options, &target, r->feedback);

	if (rc)
		return rc;
	if (cairn_lock_acquire(target.session, cairn_text(LOCK_NAME),
			       cairn_text(origin->node->node_name), 0, &lock) == CAIRN_CONFLICT)
		report(r, true);
	else
		rc = work(r);
	cairn_lock_release(lock, 0);
	cairn_session_close(target.session);
	return rc;
}

int backup_run_check(const struct backup_run_options *options, struct feedback *o)
{
	struct run r = { options, o, true,
			 .store = backup_origin_store(options->schedule, true, o) };
	struct kv_target target = { 0 };
	int rc = options->is_continuous
			 ? backup_origin_connect(options->origin, 8, true, &target, o)
			 : CTL_EXIT_OK;

	r.client = target.client;
	if (!rc)
		rc = list(&r);
	if (!rc)
		report(&r, false);
	if (!rc && (backup_policy_is_due(&r.store.catalog, POLICY(&r)) || needs_repair(&r) ||
		    backup_policy_mark_obsolete(&r.store.catalog, POLICY(&r))))
		rc = work_with_lock(&r);
	cairn_close(r.client);
	backup_store_free(&r.store);
	return rc;
}
