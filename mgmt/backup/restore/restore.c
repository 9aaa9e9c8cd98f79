/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/restore/restore.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "mgmt/backup/destination/source.h"
#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/backup/restore/restore_leases.h"
#include "mgmt/backup/restore/restore_space.h"
#include "mgmt/backup/restore/restore_stream.h"
#include "mgmt/common/error_id.h"
#include "mgmt/formats/kv_text.h"
#include "mgmt/kv/kv_scan.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/kv/kv_ttl.h"
#include "mgmt/kv/log/log_access.h"
#include "mgmt/kv/redis_users.h"
#include "mgmt/os/quote.h"
#include "replication/core/base.h"
#include "replication/core/expiry/lease_record.h"
#include "replication/core/time_units.h"

#define NAMED_MAX  10u
#define LISTED_MAX 1000u /* see count_data() */

#define FIX_CHOOSE                                                                                \
	"use --missing to add only what is absent, or --force to overwrite; --dry-run shows the " \
	"effect of either"

struct restore {
	const struct restore_options *options;
	struct feedback *feedback;
	struct kv_pipe pipe;
	struct backup_chain *chain;
	struct existing_keys existing; /* with --force */
	struct redis_users users;      /* of the cluster before the restore */
	struct backup_set streamed;    /* the versions restored from a pipe */
	struct cairn_bytes cancelled;  /* the key of a DELETED record that is still to be applied */
	struct restore_leftovers leftovers;
	struct restore_marker marker;
	struct restore_leases leases;
	struct restore_logs logs;
	struct restore_space space;
	struct cairn_sum earlier; /* what a direct load or an interrupted restore has written */
	uint64_t log_keys;	  /* restored, and not counted in `restored` */
	bool chain_ended;	  /* only the leases remain */
	struct backup_progress progress;
	uint64_t restored, bytes, newer, large, failed;
	uint64_t gone;		 /* conflicts in which the key to overwrite had disappeared */
	uint64_t expired, timed; /* keys skipped as expired, and keys restored with a TTL */
	uint32_t in_flight, group_bytes; /* group_bytes: the largest value that may be in flight */
	enum cairn_status worst;
	int error; /* an error in reading the backup */
	bool force, may_open;
	bool repeats; /* a key received a version no higher than the one in the backup */
};

/* ---- records --------------------------------------------------------------------------------- */

static void note_record(void *user, const struct backup_record *r)
{
	struct restore *re = user;

	restore_space_note(&re->space, r);
	restore_logs_note(&re->logs, r);
	if (re->options->preview)
		restore_preview_note(re->options->preview, r);
}

/*
 * A pipe cannot be read ahead. Its catalog precedes the data of the hosted databases, unless the
 * backup ran during transactions.
 */
static int check_piped_space(struct restore *re, const struct backup_record *r)
{
	restore_space_note(&re->space, r);
	int rc = restore_space_check(&re->space);

	re->space.catalog.count = 0;
	if (!rc)
		return CTL_EXIT_OK;
	re->logs.catalog.count = 0;
	feedback_note(re->feedback,
		      "the keys that the pipe has delivered so far remain in the cluster");
	return rc;
}

/*
 * A file's largest values come first, so a log may have been deleted long before its last key.
 * Returns whether the failed restore continues with the keys of logs.
 */
static bool continue_with_logs(struct restore *re)
{
	re->logs.failed = re->logs.verified && re->logs.count != 0;
	return re->logs.failed;
}

/*
 * Like backup_chain_next(), but skip disposable keys, which a stored backup may contain, and
 * set leases and the heads of logs aside.
 */
static int next_data(struct restore *re, struct backup_record *r)
{
	int rc;

	while ((rc = backup_chain_next(re->chain, r)) == 1) {
		if (key_is_disposable((struct cairn_bytes) { r->key, r->key_bytes }))
			continue;
		if (restore_logs_take(&re->logs, r)) {
			if (re->chain->piped && !re->logs.exit_code)
				re->logs.exit_code = check_piped_space(re, r);
			if (re->logs.exit_code && !continue_with_logs(re))
				return -ECANCELED;
			continue;
		}
		if (re->logs.failed &&
		    !key_is_of_log((struct cairn_bytes) { r->key, r->key_bytes }))
			continue;
		rc = restore_leases_take(&re->leases, r);
		if (rc != 1)
			return rc == 0 ? 1 : rc;
	}
	return rc;
}

/* Like next_data(), but skip expired keys. *ret_ttl_ms is the remaining TTL, or 0. */
static int next_unexpired(struct restore *re, struct backup_record *r, uint64_t *ret_ttl_ms)
{
	/* The clock of a freshly booted machine may still read 1970. */
	uint64_t now_ms = max_u64(kv_ttl_now_ms(), backup_chain_newest(re->chain)->head.begun_ms);
	int rc;

	while ((rc = next_data(re, r)) == 1 && r->expires_ms != 0 && r->expires_ms <= now_ms)
		re->expired++;
	*ret_ttl_ms = rc == 1 && r->expires_ms != 0 ? r->expires_ms - now_ms : 0;
	return rc;
}

/*
 * A node accepts a large value only while it has several times that much free space. For a full
 * store to fit again, large values must go first, and smaller ones must not overtake them.
 */
static bool must_wait_for_larger(struct restore *re)
{
	uint32_t bytes = backup_chain_peek_large(re->chain);

	if (re->in_flight == 0)
		re->group_bytes = bytes;
	return bytes < re->group_bytes - re->group_bytes / 32;
}

static bool apply_cancel(struct restore *re)
{
	const struct backup_record r = { .kind = BACKUP_DELETED,
					 .key = re->cancelled.data,
					 .key_bytes = (uint16_t)re->cancelled.bytes };
	bool had_ttl = false;
	enum cairn_status status =
		restore_stream_cancel(&re->streamed, &re->pipe, re->cancelled, &had_ttl);

	re->cancelled.bytes = 0;
	if (status == CAIRN_OK) {
		re->timed -= had_ttl && re->timed != 0;
		re->restored -= re->restored > re->timed;
	} else if (status != CAIRN_NOT_FOUND) {
		re->worst = status;
		re->failed++;
	}
	re->error = restore_leftovers_note(&re->leftovers, &r, false);
	return re->failed == 0 && re->error == 0;
}

/* A pipe may correct any record later, so the marker precedes the first write. */
static bool mark_unfinished(struct restore *re)
{
	enum cairn_status status =
		re->chain->piped ? restore_marker_set(&re->marker, &re->pipe) : CAIRN_OK;

	if (status == CAIRN_OK)
		return true;
	re->worst = status;
	re->failed++;
	return false;
}

static bool restore_next_lease(struct restore *re, struct kv_record *record)
{
	int rc;

	if (re->logs.failed)
		return false;
	re->chain_ended = true;
	do {
		if (re->in_flight != 0 && restore_leases_must_wait(&re->leases))
			return kv_pipe_await(&re->pipe, -1);
		rc = restore_leases_next(&re->leases, record);
	} while (rc == -EAGAIN);
	if (rc < 0)
		re->error = rc;
	re->in_flight += rc == 1;
	return rc == 1;
}

static bool restore_next(void *user, struct kv_record *record)
{
	struct restore *re = user;
	struct backup_record r;
	uint64_t ttl_ms;
	int rc;

	if (re->chain_ended)
		return restore_next_lease(re, record);
	if (must_wait_for_larger(re))
		return kv_pipe_await(&re->pipe, -1);
	do {
		if (re->cancelled.bytes != 0 && re->in_flight != 0)
			return kv_pipe_await(&re->pipe, -1);
		if (re->cancelled.bytes != 0 && !apply_cancel(re))
			return false;
		rc = next_unexpired(re, &r, &ttl_ms);
		if (rc == 1 && r.kind == BACKUP_DELETED)
			re->cancelled = (struct cairn_bytes) { r.key, r.key_bytes };
	} while (re->cancelled.bytes != 0);
	if (rc == -EAGAIN)
		return kv_pipe_await(&re->pipe, re->chain->reader.fd);
	if (rc == 0)
		return restore_next_lease(re, record);
	if (rc < 0) {
		re->error = rc;
		return false;
	}
	if (!mark_unfinished(re))
		return false;
	if (!kv_record_set(record, r.version, (struct cairn_bytes) { r.key, r.key_bytes },
			   (struct cairn_bytes) { r.value, r.value_bytes })) {
		re->error = -ENOMEM;
		return false;
	}
	re->in_flight++;
	record->ttl_ns = min_u64(ttl_ms, CAIRN_TIME_MAX / NSEC_PER_MSEC) * NSEC_PER_MSEC;
	if (lease_is_mark(r.expires_ms))
		record->ttl_ns = r.expires_ms * NSEC_PER_MSEC;
	if (re->force && !restore_stream_is_cancelled(&re->streamed,
						      (struct cairn_bytes) { r.key, r.key_bytes }))
		record->expected = existing_keys_version(
			&re->existing, (struct cairn_bytes) { r.key, r.key_bytes });
	return true;
}

/*
 * A later record may correct this one. A conflict is normally with a client's value. After an
 * unfinished restore or an unknown attempt of this write, it may be with the uncorrected value.
 */
static int note_piped(struct restore *re, const struct kv_record *r,
		      const struct cairn_result *result)
{
	const struct backup_record record = { .kind = BACKUP_VALUE,
					      .key = r->key,
					      .key_bytes = (uint16_t)r->key_bytes,
					      .value = kv_record_value(r, NULL).data,
					      .value_bytes = r->value_bytes };
	bool suspect = result->status == CAIRN_CONFLICT &&
		       (restore_marker_suspects(&re->marker) || r->unsure);
	int rc = restore_leftovers_note(&re->leftovers, &record, suspect);

	if (!rc && result->status == CAIRN_OK)
		rc = restore_stream_note(&re->streamed, r, result->version);
	return rc;
}

static void name_large(struct restore *re, const struct kv_record *r)
{
	if (re->large++ < NAMED_MAX)
		feedback_note(re->feedback,
			      "'%s': the value (%u bytes) is too large for this cluster",
			      kv_text_show((struct cairn_bytes) { r->key, r->key_bytes }),
			      r->value_bytes);
}

static bool on_log_key(struct restore *re, const struct kv_record *r, enum cairn_status status)
{
	if (status == CAIRN_OK) {
		re->log_keys++;
		re->bytes += r->key_bytes + r->value_bytes;
	} else if (status == CAIRN_TOO_LARGE) {
		name_large(re, r);
	} else {
		re->worst = status;
		re->failed++;
	}
	return re->failed == 0 || continue_with_logs(re);
}

static bool restore_done(void *user, const struct kv_record *r, const struct cairn_result *result)
{
	struct restore *re = user;
	enum cairn_status status;

	re->in_flight--;
	if (lease_record_of(r->key, r->key_bytes) != LEASE_RECORD_NONE &&
	    (result->status == CAIRN_OK || result->status == CAIRN_CONFLICT))
		return true;
	re->progress.done = re->restored + re->log_keys + re->newer + re->expired;
	re->progress.bytes = re->bytes;
	backup_progress_show(&re->progress, false);
	if (restore_logs_done(&re->logs, r, result->status, &status))
		return on_log_key(re, r, status);
	if (re->chain->piped && note_piped(re, r, result) != 0) {
		re->error = -ENOMEM;
		return false;
	}
	if (redis_users_is_key((struct cairn_bytes) { r->key, r->key_bytes }) &&
	    (result->status == CAIRN_CONFLICT ||
	     (result->status == CAIRN_OK && r->expected.number != 0)))
		redis_users_warn(&re->users, kv_record_value(r, NULL), result->status == CAIRN_OK,
				 re->feedback);
	if (result->status == CAIRN_CONFLICT) {
		re->gone += r->expected.number != 0 && result->version.number == 0;
		re->newer++;
		return true;
	}
	if (result->status == CAIRN_TOO_LARGE) { /* continue, since other values may fit */
		name_large(re, r);
		return true;
	}
	if (result->status != CAIRN_OK) {
		re->worst = result->status;
		re->failed++;
		return continue_with_logs(re);
	}
	re->repeats |= result->version.number <= r->line; /* r->line holds the old version */
	re->restored++;
	re->timed += r->ttl_ns != 0;
	re->bytes += r->key_bytes + r->value_bytes;
	return true;
}

/* ---- cluster state --------------------------------------------------------------------------- */

static int note_existing(void *existing, const struct cairn_found *found)
{
	return existing_keys_add(existing, found);
}

/* Record the current versions, so that --force does not overwrite later writes. */
static int scan_existing(struct restore *re)
{
	if (existing_keys_init(&re->existing) != 0)
		feedback_no_memory();
	return restore_select_scan(re->options->selection, &re->pipe, false, note_existing,
				   &re->existing);
}

/*
 * Remove the disposable keys from a count of all keys. They come and go, so only a listing can show
 * that there are no others. A count of LISTED_MAX other keys or more is left unchanged.
 */
static int count_data(struct restore *re, uint64_t *keys)
{
	const struct cairn_found *found;
	struct cairn_scan *scan = NULL;
	enum cairn_status status = CAIRN_OK;
	uint64_t listed = 0;

	if (cairn_scan_open(re->pipe.target.client, &(struct cairn_scan_options) { 0 }, &scan) != 0)
		feedback_no_memory();
	while (listed < LISTED_MAX &&
	       (status = kv_scan_next(scan, re->pipe.record_ns, &found)) == CAIRN_OK)
		listed += !key_is_disposable(found->key);
	cairn_scan_close(scan);
	if (status == CAIRN_NOT_FOUND)
		*keys = listed;
	return status == CAIRN_OK || status == CAIRN_NOT_FOUND
		       ? CTL_EXIT_OK
		       : kv_scan_report(re->feedback, status);
}

/* Ordinary counts omit the keys of logs. */
int restore_count_logs(const struct kv_pipe *pipe, uint64_t *keys)
{
	struct log_summaries all = { 0 };
	enum cairn_status status =
		log_access_list(pipe->target.client, NULL, pipe->record_ns, &all);

	for (size_t i = 0; i < all.count; i++)
		*keys += all.logs[i].has_head ? all.logs[i].keys : 0;
	free(all.logs);
	return status == CAIRN_OK ? CTL_EXIT_OK : kv_scan_report(pipe->target.feedback, status);
}

/* Only what is selected has to be absent. */
static int check_selection(struct restore *re)
{
	const struct restore_selection *l = re->options->selection;
	char log[HOSTED_TEXT_BYTES];
	bool exists = false;
	int rc = scan_existing(re);

	redis_users_read(&re->users, re->pipe.target.client);
	re->force = re->options->force;
	re->logs = (struct restore_logs) { &re->pipe, re->force, .verified = true };
	re->space = (struct restore_space) { &re->pipe.target, re->options->sockets,
					     .force = re->force };
	if (!rc && re->force && re->options->missing)
		return feedback_fail(re->feedback, CTL_EXIT_USAGE, ERROR_CLUSTER_NOT_EMPTY,
				     FIX_CHOOSE, "--missing cannot be combined with --force");
	if (rc || re->force || re->options->missing)
		return rc;
	if (re->existing.keys.count != 0)
		return feedback_fail(re->feedback, CTL_EXIT_CONFLICT, ERROR_CLUSTER_NOT_EMPTY,
				     FIX_CHOOSE,
				     "the cluster already has %" PRIu64 " keys that match --prefix",
				     re->existing.keys.count);
	for (const struct restore_selector *s = l->all; s < l->all + l->count && !rc; s++) {
		if (s->is_hosted)
			rc = restore_logs_exists(&re->pipe, hosted_log_name(s->text, log), &exists);
		if (exists)
			return feedback_fail(re->feedback, CTL_EXIT_CONFLICT,
					     ERROR_CLUSTER_NOT_EMPTY, FIX_CHOOSE,
					     "the cluster already has the hosted database '%s'",
					     s->text);
	}
	return rc;
}

static int check_cluster(struct restore *re)
{
	struct cairn_sum sum;
	enum cairn_status status = kv_scan_count(re->pipe.target.client, re->pipe.record_ns, &sum);

	if (status == CAIRN_OK)
		status = restore_marker_find(&re->marker, &re->pipe,
					     backup_chain_newest(re->chain)->head.id);
	if (status != CAIRN_OK)
		return kv_scan_report(re->feedback, status);
	int rc = sum.keys > 0 ? count_data(re, &sum.keys) : CTL_EXIT_OK;

	if (!rc)
		rc = restore_count_logs(&re->pipe, &sum.keys);
	if (rc)
		return rc;
	if (sum.keys > 0 && re->options->missing && cairn_unrestored(re->pipe.target.client))
		re->earlier = sum;
	if (sum.keys > 0)
		redis_users_read(&re->users, re->pipe.target.client);
	re->force = sum.keys > 0 && re->options->force;
	if (re->force && re->options->missing) {
		feedback_warn(re->feedback,
			      "--missing keeps existing keys, so --force has no effect");
		re->force = false;
	}
	re->logs = (struct restore_logs) { &re->pipe, re->force, .verified = !re->chain->piped };
	re->space = (struct restore_space) { &re->pipe.target, re->options->sockets, re->force,
					     .is_empty = sum.keys == 0 && !re->chain->piped };
	if (re->force)
		return scan_existing(re);
	if (sum.keys == 0 || re->options->missing)
		return CTL_EXIT_OK;
	return feedback_fail(
		re->feedback, CTL_EXIT_CONFLICT, ERROR_CLUSTER_NOT_EMPTY,
		"use --missing to add only absent keys, or --force to overwrite existing keys; "
		"--dry-run shows the effect of either",
		"the cluster already has %" PRIu64 " keys%s", sum.keys,
		re->users.bytes ? ", including its list of Redis users" : "");
}

/*
 * Warn if this cluster may reissue versions that clients remember from the original one. This is
 * called before and after the restore. The answer is known only afterwards for a pipe, whose
 * trailer holds the highest version, and for a cluster with the same ID, which may or may not be
 * the original.
 */
static void warn_of_versions(const struct restore *re, bool ended)
{
	const struct backup_link *newest = backup_chain_newest(re->chain);
	const struct backup_end *end = re->chain->piped ? &re->chain->reader.end : &newest->end;
	bool same = newest->head.cluster == cairn_cluster(re->pipe.target.client);

	if ((re->chain->piped || same) != ended || (same && !re->repeats) ||
	    cairn_versions_above(re->pipe.target.client) >= end->version_max)
		return;
	feedback_warn(re->feedback,
		      "this cluster may reuse versions of the original cluster, so a version "
		      "that a client remembers may match a different value");
	feedback_note(
		re->feedback,
		"  fix: if clients store versions, restore into a cluster created with cairnctl "
		"cluster init --for-backup %s",
		QUOTE_WORD(newest->path));
}

/* Detect a cluster that was recreated during the restore and lost the keys written before that. */
static int check_key_count(const struct restore *re)
{
	struct cairn_sum sum;
	enum cairn_status status = kv_scan_count(re->pipe.target.client, re->pipe.record_ns, &sum);

	if (status != CAIRN_OK)
		return kv_scan_report(re->feedback, status);
	if (sum.keys >= re->restored - re->timed)
		return CTL_EXIT_OK;
	return feedback_fail(
		re->feedback, CTL_EXIT_FAILED, ERROR_RESTORE_INCOMPLETE,
		"run the restore again with --missing",
		"the cluster has lost keys during the restore; only %" PRIu64 " remain", sum.keys);
}

/* ---- the end --------------------------------------------------------------------------------- */

/* All records have been applied. */
static int conclude(struct restore *re)
{
	enum cairn_status status;
	int rc = restore_leftovers_check(
		&re->leftovers, &re->pipe, re->force ? &re->existing : NULL,
		restore_marker_suspects(&re->marker) || re->chain->piped ? &re->marker : NULL);

	if (rc)
		return rc;
	status = restore_marker_clear(&re->marker, &re->pipe);
	if (status != CAIRN_OK)
		feedback_warn(re->feedback,
			      "cannot delete the key '%s', which marks an unfinished restore: "
			      "%s",
			      re->marker.key, cairn_status_name(status));
	if (!cairn_unrestored(re->pipe.target.client))
		return CTL_EXIT_OK;
	re->may_open = re->options->selection->count == 0;
	if (!re->may_open)
		feedback_note(re->feedback,
			      "the cluster stays closed to clients until you restore the rest with "
			      "--missing, or run cairnctl cluster open");
	return re->may_open ? check_key_count(re) : CTL_EXIT_OK;
}

static int verdict(struct restore *re)
{
	const uint64_t bytes = re->earlier.key_bytes + re->earlier.value_bytes + re->bytes;

	feedback_note(re->feedback, "%" PRIu64 " keys restored, %" PRIu64 " MiB",
		      re->earlier.keys + re->restored + re->log_keys, (bytes + (1 << 19)) >> 20);
	if (re->earlier.keys)
		feedback_note(re->feedback, "%" PRIu64 " of them were written by an earlier step",
			      re->earlier.keys);
	if (re->expired)
		feedback_note(re->feedback, "%" PRIu64 " keys have expired and were skipped",
			      re->expired);
	if (re->newer > re->gone)
		feedback_note(re->feedback,
			      "%" PRIu64
			      " keys have a newer or identical value and were not overwritten",
			      re->newer - re->gone);
	if (re->gone)
		feedback_note(re->feedback,
			      "%" PRIu64
			      " keys expired or were deleted during the restore; use --missing to "
			      "add them",
			      re->gone);
	if (kv_signal_caught())
		return feedback_fail(re->feedback, CTL_EXIT_FAILED, ERROR_INTERRUPTED,
				     re->force ? "run the restore again with --force, which also "
						 "overwrites writes made since this attempt"
					       : "run the restore again with --missing",
				     "interrupted by a signal; not all keys were restored");
	if (re->failed && re->worst == CAIRN_NO_SPACE)
		return feedback_fail(
			re->feedback, kv_exit(re->worst), ERROR_RESTORE_INCOMPLETE,
			"use nodes with more capacity. With unchanged settings, restore a full "
			"store from a local file into a cluster created with --for-backup",
			"not all keys were restored: NO_SPACE");
	if (re->failed)
		return feedback_fail(
			re->feedback, kv_exit(re->worst), ERROR_RESTORE_INCOMPLETE,
			kv_fix(re->worst,
			       re->force ? "check cairnctl health, then run the restore again with "
					   "--force, which also overwrites writes made since this "
					   "attempt"
					 : "check cairnctl health, then run the restore again with "
					   "--missing"),
			"not all keys were restored: %s", cairn_status_name(re->worst));
	if (re->error)
		return backup_source_fail(re->chain, re->error, re->feedback);
	if (re->large)
		return feedback_fail(
			re->feedback, CTL_EXIT_FAILED, ERROR_RESTORE_INCOMPLETE,
			"increase the nodes' log size or memory, then run the restore again with "
			"--missing",
			"%" PRIu64
			" values are too large for this cluster; all others were restored",
			re->large);
	return conclude(re);
}

static void settle_leases(struct restore *re)
{
	enum cairn_status status = restore_leases_settle(&re->leases, &re->pipe);

	if (re->leases.removed)
		feedback_note(re->feedback,
			      "%" PRIu64
			      " keys were removed because their lease has ended, was not "
			      "restored or cannot take them",
			      re->leases.removed);
	if (status != CAIRN_OK && re->failed++ == 0)
		re->worst = status;
}

/* Inspect the cluster first, because clients may start writing while large files are verified. */
static int run(struct restore *re)
{
	int rc = re->options->selection->count != 0 ? check_selection(re) : check_cluster(re);

	re->chain->largest_first = !re->chain->piped;
	re->chain->visit = note_record;
	re->chain->context = re;
	if (!rc)
		re->error = re->chain->piped ? backup_set_init(&re->streamed)
					     : backup_chain_check(re->chain);
	if (!rc && !re->error && (restore_marker_suspects(&re->marker) || re->force) &&
	    !re->chain->piped && re->chain->count == 1)
		re->error = restore_leftovers_load(&re->leftovers, backup_chain_newest(re->chain));
	if (re->error)
		rc = backup_source_fail(re->chain, re->error, re->feedback);
	/* A closed cluster that has keys passed this check before an interruption. */
	if (!rc && (re->space.is_empty || !cairn_unrestored(re->pipe.target.client)))
		rc = restore_space_check(&re->space);
	if (rc)
		return rc;
	re->logs.are_open = backup_chain_newest(re->chain)->head.has_open_logs;
	warn_of_versions(re, false);
	if (re->options->preview)
		return restore_preview_run(re->options->preview, re->options->selection, re->chain,
					   &re->logs, &re->leftovers);
	backup_progress_step(&re->progress, "restoring", re->chain->values);
	re->chain->reader.nonblocking = re->chain->piped;
	kv_signal_catch();
	rc = kv_pipe_run(&re->pipe);
	kv_signal_release();
	backup_progress_show(&re->progress, true);
	int logs_rc =
		restore_logs_finish(&re->logs, !rc && !re->failed && !re->error &&
						       !re->logs.failed && !kv_signal_caught());

	settle_leases(re);
	if (rc || logs_rc)
		return rc ? rc : logs_rc;
	warn_of_versions(re, true);
	if (re->chain->piped && re->logs.are_open && re->chain->reader.end.label.exists &&
	    !re->chain->reader.end.label.is_snapshot)
		feedback_warn(re->feedback, "this backup " BACKUP_NO_SNAPSHOT);
	return verdict(re);
}

int restore_run(const struct restore_options *options, bool *ret_may_open)
{
	struct restore *re = calloc(1, sizeof(*re));

	if (!re)
		feedback_no_memory();
	re->options = options;
	re->feedback = options->pipe.target.feedback;
	re->chain = options->chain;
	re->progress.show = options->show_progress;
	re->pipe = options->pipe;
	re->pipe.kind = CAIRN_CAS;
	re->pipe.retry_unknown = true;
	re->pipe.user = re;
	re->pipe.next = restore_next;
	re->pipe.done = restore_done;
	int rc = run(re);

	*ret_may_open = !rc && re->may_open;
	re->chain->context = NULL;
	existing_keys_free(&re->existing);
	restore_leftovers_free(&re->leftovers);
	restore_leases_free(&re->leases);
	restore_logs_free(&re->logs);
	backup_set_free(&re->streamed);
	free(re);
	return rc;
}
