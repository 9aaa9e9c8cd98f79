/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_restore.c: `cairnctl backups restore`. The whole chain is verified before the first write. A
 * piped backup is verified as it is read, unless it may replace a log.
 *
 * Clients may write during a restore. Each key is therefore written with a compare-and-set against
 * its state at the start of the restore, so that a client's newer value is never overwritten.
 */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/backup/backup_progress.h"
#include "mgmt/backup/existing_keys.h"
#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/backup/kv_backup.h"
#include "mgmt/backup/restore_leases.h"
#include "mgmt/backup/restore_leftovers.h"
#include "mgmt/backup/restore_logs.h"
#include "mgmt/backup/restore_marker.h"
#include "mgmt/backup/restore_plan.h"
#include "mgmt/backup/restore_select.h"
#include "mgmt/backup/restore_source.h"
#include "mgmt/backup/restore_space.h"
#include "mgmt/backup/restore_stream.h"
#include "mgmt/cli/ask.h"
#include "mgmt/formats/kv_text.h"
#include "mgmt/kv/kv_pipe.h"
#include "mgmt/kv/kv_scan.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/kv/kv_ttl.h"
#include "mgmt/kv/log/log_access.h"
#include "mgmt/kv/redis_users.h"
#include "replication/core/base.h"
#include "replication/core/expiry/lease_record.h"

#define WINDOW	   256u
#define NAMED_MAX  10u
#define LISTED_MAX 1000u /* see count_data() */

#define FIX_CHOOSE                                                                                \
	"use --missing to add only what is absent, or --force to overwrite; --dry-run shows the " \
	"effect of either"

struct restore {
	struct kv_pipe pipe;
	struct backup_chain chain;
	struct existing_keys existing; /* with --force */
	struct redis_users users;      /* of the cluster before the restore */
	struct backup_set streamed;    /* the versions restored from a pipe */
	struct backup_set lease_lists; /* for --dry-run */
	struct cairn_bytes cancelled;  /* the key of a DELETED record that is still to be applied */
	struct restore_leftovers leftovers;
	struct restore_marker marker;
	struct restore_leases leases;
	struct restore_logs logs;
	struct restore_space space;
	uint64_t log_keys; /* restored, and not counted in `restored` */
	bool chain_ended;  /* only the leases remain */
	struct backup_progress progress;
	uint64_t restored, bytes, newer, large, failed;
	uint64_t gone;		 /* conflicts in which the key to overwrite had disappeared */
	uint64_t expired, timed; /* keys skipped as expired, and keys restored with a TTL */
	uint32_t in_flight, group_bytes; /* group_bytes: the largest value that may be in flight */
	enum cairn_status worst;
	int error; /* an error in reading the backup */
	bool force;
	bool repeats; /* a key received a version no higher than the one in the backup */
};

/* ---- records --------------------------------------------------------------------------------- */

static void note_record(void *user, const struct backup_record *r)
{
	struct restore *re = user;

	restore_space_note(&re->space, r);
	restore_logs_note(&re->logs, r);
	restore_plan_note(&re->lease_lists, r);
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
	output_note("the keys that the pipe has delivered so far remain in the cluster");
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
 * Like backup_chain_next(), but skip disposable keys, which backups before 0.3.0 contain, and
 * set leases and the heads of logs aside.
 */
static int next_data(struct restore *re, struct backup_record *r)
{
	int rc;

	while ((rc = backup_chain_next(&re->chain, r)) == 1) {
		if (key_is_disposable((struct cairn_bytes) { r->key, r->key_bytes }))
			continue;
		if (restore_logs_take(&re->logs, r)) {
			if (re->chain.piped && !re->logs.exit_code)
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
	uint64_t now_ms = max_u64(kv_ttl_now_ms(), backup_chain_newest(&re->chain)->head.begun_ms);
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
	uint32_t bytes = backup_chain_peek_large(&re->chain);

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
		re->chain.piped ? restore_marker_set(&re->marker, &re->pipe) : CAIRN_OK;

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
		return kv_pipe_await(&re->pipe, re->chain.reader.fd);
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
	record->ttl_ns = min_u64(ttl_ms, CAIRN_TIME_MAX / 1000000) * 1000000;
	if (lease_is_mark(r.expires_ms))
		record->ttl_ns = r.expires_ms * 1000000;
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
		output_note("'%s': the value (%u bytes) is too large for this cluster",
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
	backup_progress_show(&re->progress);
	if (restore_logs_done(&re->logs, r, result->status, &status))
		return on_log_key(re, r, status);
	if (re->chain.piped && note_piped(re, r, result) != 0) {
		re->error = -ENOMEM;
		return false;
	}
	if (redis_users_is_key((struct cairn_bytes) { r->key, r->key_bytes }) &&
	    (result->status == CAIRN_CONFLICT ||
	     (result->status == CAIRN_OK && r->expected.number != 0)))
		redis_users_warn(&re->users, kv_record_value(r, NULL), result->status == CAIRN_OK);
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
static int scan_existing(struct restore *re, const struct ctl_call *call)
{
	if (existing_keys_init(&re->existing) != 0)
		output_no_memory();
	return restore_select_scan(call, &re->pipe, note_existing, &re->existing);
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
	int rc = kv_scan_open(&re->pipe.target, NULL, &scan);

	if (rc)
		return rc;
	while (listed < LISTED_MAX &&
	       (status = kv_scan_next(scan, re->pipe.record_ns, &found)) == CAIRN_OK)
		listed += !key_is_disposable(found->key);
	cairn_scan_close(scan);
	if (status == CAIRN_NOT_FOUND)
		*keys = listed;
	return status == CAIRN_OK || status == CAIRN_NOT_FOUND ? CTL_EXIT_OK : kv_scan_fail(status);
}

/* Ordinary counts omit the keys of logs. */
static int count_logs(struct restore *re, uint64_t *keys)
{
	struct log_summaries all = { 0 };
	enum cairn_status status =
		log_access_list(re->pipe.target.client, NULL, re->pipe.record_ns, &all);

	for (size_t i = 0; i < all.count; i++)
		*keys += all.logs[i].has_head ? all.logs[i].keys : 0;
	free(all.logs);
	return status == CAIRN_OK ? CTL_EXIT_OK : kv_scan_fail(status);
}

/* Only what is selected has to be absent. */
static int check_selection(struct restore *re, const struct ctl_call *call)
{
	char log[HOSTED_TEXT_BYTES];
	bool exists = false;
	int rc = scan_existing(re, call);

	redis_users_read(&re->users, re->pipe.target.client);
	re->force = args_option(call, "force") != NULL;
	re->logs = (struct restore_logs) { &re->pipe, re->force, .verified = true };
	re->space = (struct restore_space) { call, re->pipe.target.client, .force = re->force };
	if (!rc && re->force && args_option(call, "missing"))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0434", FIX_CHOOSE,
				   "--missing cannot be combined with --force");
	if (rc || re->force || args_option(call, "missing"))
		return rc;
	if (re->existing.keys.count != 0)
		return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0434", FIX_CHOOSE,
				   "the cluster already has %" PRIu64 " keys that match --prefix",
				   re->existing.keys.count);
	for (unsigned i = 0; i < call->option_count && !rc; i++) {
		if (strcmp(call->option[i]->name, "hosted") == 0)
			rc = restore_logs_exists(&re->pipe, hosted_log_name(call->value[i], log),
						 &exists);
		if (exists)
			return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0434", FIX_CHOOSE,
					   "the cluster already has the hosted database '%s'",
					   call->value[i]);
	}
	return rc;
}

static int check_cluster(struct restore *re, const struct ctl_call *call)
{
	struct cairn_sum sum;
	enum cairn_status status = kv_scan_count(re->pipe.target.client, re->pipe.record_ns, &sum);

	if (status == CAIRN_OK)
		status = restore_marker_find(&re->marker, &re->pipe,
					     backup_chain_newest(&re->chain)->head.id);
	if (status != CAIRN_OK)
		return kv_scan_fail(status);
	int rc = sum.keys > 0 ? count_data(re, &sum.keys) : CTL_EXIT_OK;

	if (!rc)
		rc = count_logs(re, &sum.keys);
	if (rc)
		return rc;
	if (sum.keys > 0)
		redis_users_read(&re->users, re->pipe.target.client);
	re->force = sum.keys > 0 && args_option(call, "force");
	if (re->force && args_option(call, "missing")) {
		output_note("warning: --missing keeps existing keys, so --force has no effect");
		re->force = false;
	}
	re->logs = (struct restore_logs) { &re->pipe, re->force, .verified = !re->chain.piped };
	re->space = (struct restore_space) { call, re->pipe.target.client, re->force,
					     .is_empty = sum.keys == 0 && !re->chain.piped };
	if (re->force)
		return scan_existing(re, call);
	if (sum.keys == 0 || args_option(call, "missing"))
		return CTL_EXIT_OK;
	return output_fail(
		CTL_EXIT_CONFLICT, "CAIRN-0434",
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
	const struct backup_link *newest = backup_chain_newest(&re->chain);
	const struct backup_end *end = re->chain.piped ? &re->chain.reader.end : &newest->end;
	bool same = newest->head.cluster == cairn_cluster(re->pipe.target.client);

	if ((re->chain.piped || same) != ended || (same && !re->repeats) ||
	    cairn_versions_above(re->pipe.target.client) >= end->version_max)
		return;
	output_note(
		"warning: this cluster may reuse versions of the original cluster, so a version "
		"that a client remembers may match a different value");
	output_note(
		"  fix: if clients store versions, restore into a cluster created with cairnctl "
		"cluster init --for-backup %s",
		newest->path);
}

/* Query the local daemon, and check that it belongs to the cluster that --endpoints refers to. */
static int query_local_node(const struct restore *re, const struct ctl_call *call,
			    json_t **ret_answer)
{
	const char *id;
	int rc = ask_cluster(call, ret_answer);

	if (rc)
		return rc;
	id = ask_text(json_object_get(*ret_answer, CTL_FIELD_CLUSTER), "id", "");
	if (strtoull(id, NULL, 16) == cairn_cluster(re->pipe.target.client))
		return CTL_EXIT_OK;
	rc = output_fail(CTL_EXIT_UNREACHABLE, "CAIRN-0603", NULL,
			 "the local node belongs to another cluster, %s", id);
	json_decref(*ret_answer);
	return rc;
}

/* Detect a cluster that was recreated during the restore and lost the keys written before that. */
static int check_key_count(const struct restore *re)
{
	struct cairn_sum sum;
	enum cairn_status status = kv_scan_count(re->pipe.target.client, re->pipe.record_ns, &sum);

	if (status != CAIRN_OK)
		return kv_scan_fail(status);
	if (sum.keys >= re->restored - re->timed)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0436", "run the restore again with --missing",
			   "the cluster has lost keys during the restore; only %" PRIu64 " remain",
			   sum.keys);
}

/* Admit clients to a cluster that was created with --for-backup. */
static int open_cluster(const struct restore *re, const struct ctl_call *call)
{
	json_t *answer;
	int rc;

	if (!cairn_unrestored(re->pipe.target.client))
		return CTL_EXIT_OK;
	if (restore_select_is_partial(call)) {
		output_note(
			"the cluster stays closed to clients until you restore the rest with "
			"--missing, or run cairnctl cluster open");
		return CTL_EXIT_OK;
	}
	rc = check_key_count(re);
	if (!rc)
		rc = query_local_node(re, call, &answer);
	if (!rc) {
		rc = ask_command(call, answer, "verb=open");
		json_decref(answer);
	}
	if (rc)
		output_note(
			"the cluster is still closed to clients; run cairnctl cluster open on one "
			"of its nodes");
	return rc;
}

/* ---- the command ----------------------------------------------------------------------------- */

/* All records have been applied. */
static int conclude(struct restore *re, const struct ctl_call *call)
{
	enum cairn_status status;
	int rc = restore_leftovers_check(
		&re->leftovers, &re->pipe, re->force ? &re->existing : NULL,
		restore_marker_suspects(&re->marker) || re->chain.piped ? &re->marker : NULL);

	if (rc)
		return rc;
	status = restore_marker_clear(&re->marker, &re->pipe);
	if (status != CAIRN_OK)
		output_note(
			"warning: cannot delete the key '%s', which marks an unfinished restore: "
			"%s",
			re->marker.key, cairn_status_name(status));
	return open_cluster(re, call);
}

static int verdict(struct restore *re, const struct ctl_call *call)
{
	output_note("%" PRIu64 " keys restored, %" PRIu64 " MiB", re->restored + re->log_keys,
		    (re->bytes + (1 << 19)) >> 20);
	if (re->expired)
		output_note("%" PRIu64 " keys have expired and were skipped", re->expired);
	if (re->newer > re->gone)
		output_note("%" PRIu64
			    " keys have a newer or identical value and were not overwritten",
			    re->newer - re->gone);
	if (re->gone)
		output_note("%" PRIu64
			    " keys expired or were deleted during the restore; use --missing to "
			    "add them",
			    re->gone);
	if (kv_signal_caught())
		return output_fail(CTL_EXIT_FAILED, "CAIRN-0425",
				   re->force ? "run the restore again with --force, which also "
					       "overwrites writes made since this attempt"
					     : "run the restore again with --missing",
				   "interrupted by a signal; not all keys were restored");
	if (re->failed && re->worst == CAIRN_NO_SPACE)
		return output_fail(
			kv_exit(re->worst), "CAIRN-0436",
			"use nodes with more capacity. With unchanged settings, restore a full "
			"store from a local file into a cluster created with --for-backup",
			"not all keys were restored: NO_SPACE");
	if (re->failed)
		return output_fail(
			kv_exit(re->worst), "CAIRN-0436",
			kv_fix(re->worst,
			       re->force ? "check cairnctl health, then run the restore again with "
					   "--force, which also overwrites writes made since this "
					   "attempt"
					 : "check cairnctl health, then run the restore again with "
					   "--missing"),
			"not all keys were restored: %s", cairn_status_name(re->worst));
	if (re->error)
		return restore_source_fail(&re->chain, re->error);
	if (re->large)
		return output_fail(
			CTL_EXIT_FAILED, "CAIRN-0436",
			"increase the nodes' log size or memory, then run the restore again with "
			"--missing",
			"%" PRIu64
			" values are too large for this cluster; all others were restored",
			re->large);
	return conclude(re, call);
}

static int open_files(struct restore *re, const struct ctl_call *call)
{
	struct backup_chain *c = &re->chain;
	uint64_t log_keys = 0;
	int rc, fd;

	if (restore_select_is_partial(call)) {
		rc = restore_select_extract(call, &fd);
		if (rc)
			return rc;
		rc = backup_chain_open(c, call->argument, 1, fd);
		return rc ? restore_source_fail(c, rc) : CTL_EXIT_OK;
	}
	rc = args_option(call, "force") ? count_logs(re, &log_keys) : CTL_EXIT_OK;
	bool spool = log_keys != 0 || args_option(call, "spool") || args_option(call, "dry-run");

	return rc ? rc : restore_source_open(c, call->argument, call->argument_count, spool);
}

static void settle_leases(struct restore *re)
{
	enum cairn_status status = restore_leases_settle(&re->leases, &re->pipe);

	if (re->leases.removed)
		output_note("%" PRIu64
			    " keys were removed because their lease has ended, was not "
			    "restored or cannot take them",
			    re->leases.removed);
	if (status != CAIRN_OK && re->failed++ == 0)
		re->worst = status;
}

/* Inspect the cluster first, because clients may start writing while large files are verified. */
static int run(struct restore *re, const struct ctl_call *call)
{
	int rc = open_files(re, call);

	if (!rc)
		rc = restore_select_is_partial(call) ? check_selection(re, call)
						     : check_cluster(re, call);
	re->chain.largest_first = !re->chain.piped;
	re->chain.visit = note_record;
	re->chain.context = re;
	if (!rc)
		re->error = re->chain.piped ? backup_set_init(&re->streamed)
					    : backup_chain_check(&re->chain);
	if (!rc && !re->error && (restore_marker_suspects(&re->marker) || re->force) &&
	    !re->chain.piped && re->chain.count == 1)
		re->error = restore_leftovers_load(&re->leftovers, backup_chain_newest(&re->chain));
	if (re->error)
		rc = restore_source_fail(&re->chain, re->error);
	/* A closed cluster that has keys passed this check before an interruption. */
	if (!rc && (re->space.is_empty || !cairn_unrestored(re->pipe.target.client)))
		rc = restore_space_check(&re->space);
	if (rc)
		return rc;
	re->logs.are_open = backup_chain_newest(&re->chain)->head.has_open_logs;
	warn_of_versions(re, false);
	if (args_option(call, "dry-run"))
		return restore_plan_print(call, &re->chain, &re->logs, &re->lease_lists,
					  &re->leftovers);
	backup_progress_step(&re->progress, "restoring", re->chain.values);
	re->chain.reader.nonblocking = re->chain.piped;
	kv_signal_catch();
	rc = kv_pipe_run(&re->pipe);
	kv_signal_release();
	backup_progress_end(&re->progress);
	int logs_rc =
		restore_logs_finish(&re->logs, !rc && !re->failed && !re->error &&
						       !re->logs.failed && !kv_signal_caught());

	settle_leases(re);
	if (rc || logs_rc)
		return rc ? rc : logs_rc;
	warn_of_versions(re, true);
	return verdict(re, call);
}

int kv_restore(const struct ctl_call *call)
{
	static struct restore re;
	int rc;

	re.pipe = (struct kv_pipe) { .kind = CAIRN_CAS,
				     .window = WINDOW,
				     .retry_unknown = true,
				     .record_ns = KV_BACKUP_PATIENCE_NS,
				     .user = &re,
				     .next = restore_next,
				     .done = restore_done };
	rc = kv_pipe_options(&re.pipe, call);
	if (!rc)
		rc = kv_pipe_connect(&re.pipe, call);
	if (rc)
		return rc;
	cairn_restores(re.pipe.target.client);
	rc = run(&re, call);
	backup_chain_close(&re.chain);
	existing_keys_free(&re.existing);
	restore_leftovers_free(&re.leftovers);
	restore_leases_free(&re.leases);
	restore_logs_free(&re.logs);
	backup_set_free(&re.streamed);
	backup_set_free(&re.lease_lists);
	cairn_close(re.pipe.target.client);
	if (kv_signal_caught()) /* scripts expect termination by the signal */
		raise(kv_signal_caught());
	return rc;
}
