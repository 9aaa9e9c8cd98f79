/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/take/backup_txns.h"

#include <inttypes.h>
#include <string.h>

#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_record.h"
#include "mgmt/kv/kv_scan.h"
#include "mgmt/kv/kv_ttl.h"
#include "mgmt/os/clock.h"
#include "replication/core/crc.h"
#include "replication/core/expiry/lease_record.h"
#include "replication/core/time_units.h"

#define WAIT_NS		NSEC_PER_SEC
#define UNPAUSED_ROUNDS 3u /* read most keys before transactions are paused */
#define CUT_ATTEMPTS	7u
#define REST_MS		50u
#define CUT_RESCANS	8u
#define EXTRA_NAMES	(1u << 20)
#define RESCANS_MAX	20u
#define SPOOL_SHARE	40u /* the scan spools while more than 1 byte in 40 is deferred */
/* A round that waits longer for the output stops pausing. */
#define BLOCKED_MAX_NS	(100 * NSEC_PER_MSEC)
#define EXACT_FLUSHES	8u /* later ones do not read the journal */
#define OVERFLOW_FACTOR 8u /* of the size of the data, at which the backup gives up */
#define OVERFLOW_EXTRA	(16u << 20)

#define NO_SNAPSHOT "so this backup " BACKUP_NO_SNAPSHOT
#define TOO_FAST    "keys changed faster than they could be read"
#define FIX_TMPDIR  "set TMPDIR to a directory with more free space"

/* ---- the output ------------------------------------------------------------------------------ */

/* A date that a restore would take for a lease's mark is postponed. */
static uint64_t expiry_of(uint64_t ttl_ms)
{
	uint64_t date_ms;

	if (ttl_ms == 0 || lease_is_mark(ttl_ms))
		return ttl_ms;
	date_ms = kv_ttl_now_ms() + ttl_ms;
	return lease_is_mark(date_ms) ? DEADLINE_MS_MAX : date_ms;
}

struct backup_record backup_txns_record(const struct cairn_event *state)
{
	return (struct backup_record) {
		.kind = BACKUP_VALUE,
		.key_bytes = (uint16_t)state->key.bytes,
		.value_bytes = (uint32_t)state->value.bytes,
		.version = state->version.number,
		.writer = writer_make((uint8_t)state->version.node, state->version.incarnation),
		.value_crc = crc32c(state->value.data, state->value.bytes),
		.expires_ms = expiry_of(state->ttl_ns / NSEC_PER_MSEC),
		.key = state->key.data,
		.value = state->value.data,
	};
}

static struct backup_record deletion_of(struct cairn_bytes key)
{
	return (struct backup_record) { .kind = BACKUP_DELETED,
					.key = key.data,
					.key_bytes = (uint16_t)key.bytes };
}

static bool is_copied_apart(const struct backup_txns *t, struct cairn_bytes key)
{
	return !t->is_cut && key_is_of_log(key);
}

static void write_record(struct backup_txns *t, const struct backup_record *r)
{
	if (!t->file_error)
		t->file_error = backup_add(t->file, r);
	backup_journal_note(&t->journal, r, true);
	t->watch.progress->bytes = t->file->written;
}

/* With `cancels`, the record is a correction of those that the output already has. */
static void write_final(struct backup_txns *t, const struct backup_record *r, bool cancels)
{
	const struct backup_record deletion =
		deletion_of((struct cairn_bytes) { r->key, r->key_bytes });

	t->file->end.corrected += cancels;
	if (cancels)
		write_record(t, &deletion);
	if (r->kind == BACKUP_VALUE)
		write_record(t, r);
}

/* A needless correction is harmless, but slows down a restore from a pipe. */
static bool find_written(struct backup_txns *t)
{
	struct backup_record r;
	bool written;

	if (t->flushes++ >= EXACT_FLUSHES)
		return false;
	backup_journal_rewind(&t->journal);
	while (backup_journal_next(&t->journal, &r, &written))
		if (written)
			backup_spool_note_written(&t->spool, &r);
	return !t->journal.error;
}

static int flush_spool(struct backup_txns *t, bool last)
{
	bool exact = t->spool.bytes != 0 && find_written(t);
	struct backup_record r;
	uint32_t flags;
	int rc = 0;

	if (last)
		backup_progress_step(t->watch.progress, "writing", t->spool.bytes);
	while (!t->file_error && (rc = backup_spool_next(&t->spool, &r, &flags)) == 1) {
		if (is_copied_apart(t, (struct cairn_bytes) { r.key, r.key_bytes }))
			continue;
		write_final(t, &r,
			    (flags & SPOOL_CORRECTION) && (!exact || (flags & SPOOL_WRITTEN)));
		if (last)
			t->watch.progress->done = t->spool.next;
	}
	if (rc >= 0)
		return CTL_EXIT_OK;
	return feedback_fail(t->feedback, CTL_EXIT_FAILED, ERROR_OUTPUT_UNWRITABLE,
			     "set TMPDIR to another directory",
			     "cannot read the backup's temporary file: %s", strerror(-rc));
}

/* ---- the scan -------------------------------------------------------------------------------- */

bool backup_txns_defer(struct backup_txns *t, struct cairn_bytes key, uint64_t value_bytes)
{
	if (!backup_watch_has(&t->watch, key))
		return false;
	t->deferred_bytes += BACKUP_RECORD_HEAD + key.bytes + value_bytes;
	return true;
}

/* What the output has cannot be taken back, so values wait while many will need a correction. */
static bool should_spool(struct backup_txns *t)
{
	return t->deferred_bytes * SPOOL_SHARE > t->scanned_bytes + t->deferred_bytes ||
	       backup_watch_gaps(&t->watch) > t->gaps;
}

void backup_txns_add(struct backup_txns *t, const struct backup_record *r)
{
	bool is_value = r->kind == BACKUP_VALUE;

	if (is_copied_apart(t,
			    (struct cairn_bytes) { r->key, r->key_bytes })) { /* never corrected */
		t->file_error = t->file_error ? t->file_error : backup_add(t->file, r);
		t->watch.progress->bytes = t->file->written;
		return;
	}
	if (is_value &&
	    backup_txns_defer(t, (struct cairn_bytes) { r->key, r->key_bytes }, r->value_bytes))
		return;
	t->scanned_bytes += BACKUP_RECORD_HEAD + r->key_bytes + (is_value ? r->value_bytes : 0);
	if (is_value && should_spool(t) && backup_spool_put(&t->spool, r, 0))
		backup_journal_note(&t->journal, r, false);
	else
		write_record(t, r);
}

/* ---- gaps ------------------------------------------------------------------------------------ */

/* A key that the backup holds with two versions gets a mark that matches neither. */
static int load_journal(struct backup_txns *t, struct backup_set *held)
{
	int rc = backup_set_init(held);
	struct backup_record r;
	uint64_t *mark;
	bool written;

	backup_journal_rewind(&t->journal);
	while (!rc && backup_journal_next(&t->journal, &r, &written) &&
	       (rc = backup_set_add(held, &r, &mark)) == 0) {
		uint64_t value = r.version != 0 ? backup_set_value(held, &r) : 0;

		*mark = value == 0 || *mark == 0 || *mark == value ? value : 1;
	}
	return rc ? rc : t->journal.error;
}

/* Adds new and changed keys to the watch, and clears the marks of unchanged ones. */
static enum cairn_status find_changed(struct backup_txns *t, const struct backup_set *held)
{
	const struct cairn_found *f;
	enum cairn_status status;
	struct cairn_scan *scan;

	if (cairn_scan_open(t->client, &(struct cairn_scan_options) { 0 }, &scan) != 0)
		return CAIRN_BUSY;
	while ((status = kv_scan_next(scan, t->patience_ns, &f)) == CAIRN_OK) {
		struct backup_record r = { .version = f->version.number,
					   .writer = writer_make((uint8_t)f->version.node,
								 f->version.incarnation) };
		uint64_t *mark = backup_set_find(held, f->key.data, f->key.bytes);

		if (mark && *mark == backup_set_value(held, &r))
			*mark = 0;
		else if (!is_copied_apart(t, f->key) && !key_is_disposable(f->key))
			backup_watch_add(&t->watch, f->key);
	}
	cairn_scan_close(scan);
	return status;
}

/* The watch has missed changes. Add every key whose state differs from that in the backup to it. */
static int compare_all(struct backup_txns *t)
{
	struct backup_set held = { 0 };
	int rc = load_journal(t, &held);
	enum cairn_status status = rc ? CAIRN_OK : find_changed(t, &held);
	struct backup_record r;
	bool written;

	backup_journal_rewind(&t->journal);
	while (status == CAIRN_NOT_FOUND && backup_journal_next(&t->journal, &r, &written)) {
		const uint64_t *mark = backup_set_find(&held, r.key, r.key_bytes);

		if (!mark || *mark != 0)
			backup_watch_add(&t->watch, (struct cairn_bytes) { r.key, r.key_bytes });
	}
	backup_set_free(&held);
	if (rc || t->journal.error)
		return feedback_fail(t->feedback, CTL_EXIT_FAILED, ERROR_OUTPUT_UNWRITABLE,
				     FIX_TMPDIR ", then retry",
				     "cannot resume the backup from its temporary list of keys: %s",
				     strerror(rc ? -rc : -t->journal.error));
	return status == CAIRN_NOT_FOUND ? CTL_EXIT_OK : kv_scan_report(t->feedback, status);
}

/* ---- rounds ---------------------------------------------------------------------------------- */

/* The spool is full. The backup can still finish if the output is faster than the transactions. */
static int overflow(struct backup_txns *t, const struct backup_record *r)
{
	uint64_t start_ns = kv_record_now(), start = t->file->written;
	int rc;

	backup_watch_pause(&t->watch, false);
	rc = flush_spool(t, false);
	if (rc)
		return rc;
	write_final(t, r, true);
	t->blocked_ns += kv_record_now() - start_ns;
	backup_watch_pause(&t->watch, t->pausing && t->blocked_ns < BLOCKED_MAX_NS);
	t->overflow_bytes += t->file->written - start;
	if (t->overflow_bytes <= OVERFLOW_FACTOR * t->data_bytes + OVERFLOW_EXTRA)
		return CTL_EXIT_OK;
	return feedback_fail(t->feedback, CTL_EXIT_FAILED, ERROR_OUTPUT_UNWRITABLE,
			     FIX_TMPDIR ", or use a faster destination",
			     "clients change values faster than the output accepts them, and "
			     "they do not fit in the %" PRIu64 " MiB of temporary space",
			     t->spool.bytes_max >> 20);
}

static int correct(struct backup_txns *t, const struct cairn_event *state)
{
	const struct backup_record deletion = deletion_of(state->key);
	const struct backup_record r =
		state->kind == CAIRN_EVENT_PUT ? backup_txns_record(state) : deletion;

	t->watch.progress->done = ++t->reread;
	if (!backup_spool_put(&t->spool, &r, SPOOL_CORRECTION))
		return overflow(t, &r);
	backup_journal_note(&t->journal, &deletion, false);
	if (r.kind == BACKUP_VALUE)
		backup_journal_note(&t->journal, &r, false);
	return CTL_EXIT_OK;
}

static int check_status(struct backup_txns *t, enum cairn_status status)
{
	return status == CAIRN_OK ? CTL_EXIT_OK : kv_scan_report(t->feedback, status);
}

struct gap_count {
	uint64_t check_ns;
	uint32_t gaps, seconds;
};

/* Each gap makes a round scan again, so a round of a cut watch that keeps having gaps never ends.
 */
static bool is_outrun(struct backup_txns *t, struct gap_count *c, uint64_t now_ns)
{
	if (!t->is_cut || now_ns < c->check_ns)
		return false;
	uint32_t gaps = backup_watch_gaps(&t->watch);

	*c = (struct gap_count) { now_ns + WAIT_NS, gaps, c->seconds + (gaps != c->gaps) };
	return c->seconds > CUT_RESCANS;
}

/* Collects corrections until the SYNCED event. Counting waits excludes time spent suspended. */
static int await_sync(struct backup_txns *t, struct watch_event *ret_synced)
{
	struct gap_count gaps = { 0 };
	int rc = CTL_EXIT_OK;

	for (uint64_t waited_ns = 0; !rc && !t->file_error;) {
		uint64_t start_ns = kv_record_now();
		const struct watch_event *e;

		if (is_outrun(t, &gaps, start_ns)) {
			backup_watch_close(&t->watch);
			break;
		}
		enum cairn_status status = backup_watch_next(&t->watch, WAIT_NS, &e);

		if (status == CAIRN_NOT_FOUND || status == CAIRN_NOT_SERVING) {
			waited_ns += min_u64(kv_record_now() - start_ns, WAIT_NS);
			if (waited_ns >= t->patience_ns)
				return kv_scan_report(t->feedback, CAIRN_NOT_SERVING);
		} else if (status != CAIRN_OK) {
			return check_status(t, status);
		} else if (e->event.kind == CAIRN_EVENT_SYNCED) {
			*ret_synced = *e;
			break;
		} else if (!key_is_disposable(e->event.key) && !is_copied_apart(t, e->event.key)) {
			rc = correct(t, &e->event);
			waited_ns = 0;
		}
	}
	return rc;
}

static int open_watch(struct backup_txns *t, bool for_cut)
{
	uint32_t names_max = (uint32_t)min_u64(2 * t->keys + EXTRA_NAMES, INT32_MAX);
	int rc = check_status(t, backup_watch_open(&t->watch, for_cut ? names_max : 0));
	struct watch_event synced = { 0 };

	t->is_cut = for_cut;
	if (!rc)
		rc = await_sync(t, &synced);
	t->gaps = synced.gaps;
	t->is_cut = for_cut && t->watch.watcher;
	return rc;
}

int backup_txns_begin(struct backup_txns *t)
{
	int rc = backup_spool_open(&t->spool, t->directory, 2 * t->data_bytes);

	if (!rc)
		rc = backup_watch_start(&t->watch);
	if (rc)
		return feedback_fail(t->feedback, CTL_EXIT_FAILED, ERROR_OUT_OF_MEMORY, NULL, "%s",
				     strerror(-rc));
	backup_journal_open(&t->journal, backup_spool_temporary(&t->spool));
	rc = open_watch(t, t->wants_cut);
	if (rc || t->is_cut || !t->wants_cut)
		return rc;
	feedback_warn(t->feedback, TOO_FAST ", " NO_SNAPSHOT);
	return open_watch(t, false);
}

/* The logs are consistent only as part of a cut, so their records are cancelled. */
static int abandon_cut(struct backup_txns *t)
{
	struct backup_record r;
	bool written;

	feedback_warn(t->feedback, TOO_FAST ", " NO_SNAPSHOT);
	backup_watch_close(&t->watch);
	t->is_cut = false;
	t->gaps = 0; /* the new watch starts with a gap */
	t->overflow_bytes = 0;
	backup_journal_rewind(&t->journal);
	while (!t->file_error && backup_journal_next(&t->journal, &r, &written)) {
		const struct cairn_bytes key = { r.key, r.key_bytes };
		const struct backup_record deletion = deletion_of(key);

		if (!written || !key_is_of_log(key))
			continue;
		t->file->end.corrected++;
		t->file_error = backup_add(t->file, &deletion);
	}
	return check_status(t, backup_watch_open(&t->watch, 0));
}

int backup_txns_cut(struct backup_txns *t)
{
	uint32_t failures = 0, rescans = 0;
	int rc = CTL_EXIT_OK;

	backup_progress_step(t->watch.progress, "catching up", 0);
	while (!rc && t->cut_ms == 0) {
		struct watch_event synced = { 0 };

		if (failures == CUT_ATTEMPTS || rescans == CUT_RESCANS ||
		    t->overflow_bytes > t->data_bytes + OVERFLOW_EXTRA)
			return abandon_cut(t);
		t->pausing = failures != 0;
		t->blocked_ns = 0;
		backup_watch_cut(&t->watch,
				 (struct watch_cut_options) { t->gaps, t->numbered, t->pausing });
		rc = await_sync(t, &synced);
		if (rc || t->file_error)
			return rc;
		if (!t->watch.watcher)
			return abandon_cut(t);
		const struct watch_cut_result result = backup_watch_cut_result(&t->watch);

		t->paused_ns += result.paused_ns;
		t->numbered &= result.counter == STATUS_OK;
		if (synced.quiet) {
			t->cut = result.number;
			t->cut_ms = kv_ttl_now_ms();
		} else if (synced.gaps != t->gaps) {
			t->gaps = synced.gaps;
			rescans++;
			rc = compare_all(t);
		} else {
			failures++;
			if (result.paused_ns != 0) /* lets the heartbeats of logs through */
				clock_sleep_ms(REST_MS);
		}
	}
	return rc;
}

/* Runs rounds until one is quiet and no gap has occurred since the last scan. */
static int converge(struct backup_txns *t)
{
	uint64_t spent_ns = 0;
	uint32_t round = 0, rescans = 0;

	while (!t->file_error && spent_ns < t->patience_ns && rescans <= RESCANS_MAX) {
		uint64_t start_ns = kv_record_now();
		struct watch_event synced = { 0 };
		int rc;

		t->pausing = round++ >= UNPAUSED_ROUNDS;
		t->blocked_ns = 0;
		backup_watch_drain(&t->watch, t->pausing);
		rc = await_sync(t, &synced);
		if (rc || (synced.quiet && synced.gaps == t->gaps))
			return rc;
		if (synced.quiet) {
			t->gaps = synced.gaps;
			round = 0;
			rescans++;
			rc = compare_all(t);
		}
		if (rc)
			return rc;
		spent_ns += min_u64(kv_record_now() - start_ns, WAIT_NS);
	}
	return t->file_error
		       ? CTL_EXIT_OK
		       : feedback_fail(t->feedback, kv_exit(CAIRN_BUSY), ERROR_SCAN_INCOMPLETE,
				       "run the backup on a node, or under less load",
				       "transactions changed keys faster than the backup could "
				       "copy them");
}

int backup_txns_finish(struct backup_txns *t)
{
	int rc;

	backup_progress_step(t->watch.progress, "catching up", 0);
	rc = t->is_cut ? CTL_EXIT_OK : converge(t);
	backup_watch_close(&t->watch);
	if (!rc && backup_watch_cluster(&t->watch) != cairn_cluster(t->client))
		rc = kv_scan_report(t->feedback, CAIRN_CONFLICT);
	return rc ? rc : flush_spool(t, true);
}

void backup_txns_free(struct backup_txns *t)
{
	backup_watch_stop(&t->watch);
	backup_journal_close(&t->journal);
	backup_spool_close(&t->spool);
}
