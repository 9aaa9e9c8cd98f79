/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_import.c: `cairnctl kv import`. A record that cannot be stored is named, counted and skipped;
 * nothing is dropped in silence, and the exit code says whether everything was acknowledged.
 */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "mgmt/backup/file/key_set.h"
#include "mgmt/cli/user.h"
#include "mgmt/import/import_filter.h"
#include "mgmt/import/redis/redis_import.h"
#include "mgmt/import/redis/redis_url.h"
#include "mgmt/kv/kv_guard.h"
#include "mgmt/kv/kv_pipe.h"
#include "mgmt/kv/kv_print.h"
#include "mgmt/kv/kv_record.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/os/clock.h"

#define SILENCE_NS 10000000000ull

struct import {
	struct kv_pipe pipe;
	struct kv_source in;
	struct import_filter filter;
	struct backup_set unsure; /* the keys of which a write may still take effect */
	FILE *acked;
	uint64_t records, acknowledged, unknown, failed, large, malformed, header_like;
	enum cairn_status worst; /* last status of a failed record */
	bool no_space, acked_broken, is_dry_run;
};

static void name_malformed(struct import *im)
{
	char what[192];

	snprintf(what, sizeof(what), "expected %s", kv_source_wanted(&im->in));
	kv_pipe_name(++im->malformed, im->in.line, im->in.shown, what);
}

static void name_large(struct import *im)
{
	char what[96];

	snprintf(what, sizeof(what), "key %zu bytes (at most %u), value %zu bytes (at most %u)",
		 im->in.key.bytes, CAIRN_KEY_BYTES_MAX, im->in.value.bytes, CAIRN_LARGE_BYTES_MAX);
	kv_pipe_name(++im->large, im->in.line, im->in.key, what);
}

static void warn_of_columns(const struct kv_source *in)
{
	if (in->columns.count > 2)
		output_note("importing only columns %u (key) and %u (value) of %u",
			    in->columns.key + 1, in->columns.value + 1, in->columns.count);
	else if (in->columns.key == 1)
		output_note("following the header, column 2 is the key and column 1 is the value");
	if (in->header_padded)
		output_note(
			"warning: spaces after the separators are imported as part of the data");
}

/* wait_for_input: what was stored until then is on record by then. */
static bool wait_for_input(struct import *im)
{
	if (im->acked)
		fflush(im->acked);
	return kv_pipe_await(&im->pipe, im->in.reader.fd);
}

static bool import_next(void *user, struct kv_record *record)
{
	struct import *im = user;
	struct kv_source *in = &im->in;
	enum kv_taken taken;

	while (!kv_signal_caught() && (taken = kv_source_next(in)) != KV_TAKEN_END) {
		if (taken == KV_TAKEN_LATER)
			return wait_for_input(im);
		if (kv_signal_caught()) /* it may be half a record */
			break;
		if (im->records == 0 && !import_filter_accepts_table(&im->filter, in))
			break;
		if (++im->records == 1)
			warn_of_columns(in);
		if (taken == KV_TAKEN_MALFORMED) {
			name_malformed(im);
			continue;
		}
		if (taken == KV_TAKEN_LARGE) {
			kv_pipe_name(++im->large, in->line, in->shown,
				     "the record is too large; a value may have at most 1 MiB");
			continue;
		}
		if (in->format.kind == KV_KIND_CSV && kv_ambiguous_header(in->key, in->value))
			kv_pipe_name(++im->header_like, in->line, in->key,
				     "warning: looks like a header, but is imported as a record");
		if (in->key.bytes > CAIRN_KEY_BYTES_MAX ||
		    in->value.bytes > CAIRN_LARGE_BYTES_MAX) {
			name_large(im);
			continue;
		}
		if (kv_guard_covers(in->key)) {
			kv_pipe_name(++im->malformed, in->line, in->key,
				     "the key is reserved for the records of a log or lease");
			continue;
		}
		if (!import_filter_accepts(&im->filter, in) || im->is_dry_run)
			continue;
		if (!kv_record_set(record, in->line, in->key, in->value))
			output_no_memory();
		return true;
	}
	return false;
}

/* Returns true if an attempt of an earlier record may still overwrite this one. */
static bool may_be_overwritten(struct import *im, const struct kv_record *r)
{
	const struct backup_record id = { .key = r->key, .key_bytes = (uint16_t)r->key_bytes };
	bool is_repeated =
		im->unsure.count != 0 && backup_set_find(&im->unsure, r->key, r->key_bytes);
	uint64_t *unused;

	if (r->unsure && backup_set_add(&im->unsure, &id, &unused) != 0)
		output_no_memory();
	return is_repeated;
}

static bool import_done(void *user, const struct kv_record *r, const struct cairn_result *result)
{
	struct import *im = user;
	struct cairn_bytes key = { r->key, r->key_bytes }, value = kv_record_value(r, NULL);

	if (may_be_overwritten(im, r) && result->status == CAIRN_OK) {
		kv_pipe_name(++im->unknown, r->line, key,
			     "UNKNOWN: an earlier line with this key may still take effect");
		return true;
	}
	if (result->status == CAIRN_UNKNOWN || result->status == CAIRN_EVICTED) {
		kv_pipe_name(++im->unknown, r->line, key,
			     result->status == CAIRN_UNKNOWN
				     ? "UNKNOWN: may or may not have been stored"
				     : "EVICTED: may or may not have been stored");
		return true;
	}
	if (result->status != CAIRN_OK) {
		im->worst = result->status;
		kv_pipe_name(++im->failed, r->line, key, cairn_status_name(result->status));
		im->no_space = im->no_space || result->status == CAIRN_NO_SPACE;
		return !im->no_space;
	}
	im->acknowledged++;
	if (!im->acked)
		return true;
	kv_print_record(im->acked, key, value, &result->version);
	im->acked_broken = im->acked_broken || ferror(im->acked);
	return !im->acked_broken;
}

static int report(const struct ctl_call *call, const struct import *im, uint64_t retries,
		  uint64_t ms)
{
	static const char *const columns[] = { "records", "acknowledged", "unknown",
					       "failed",  "too_large",	  "malformed",
					       "retries", "seconds",	  "per_second",
					       NULL };
	double seconds = (double)(ms ? ms : 1) / 1000;
	json_t *o = json_pack(
		"{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:f, s:I}", "records", (json_int_t)im->records,
		"acknowledged", (json_int_t)im->acknowledged, "unknown", (json_int_t)im->unknown,
		"failed", (json_int_t)im->failed, "too_large", (json_int_t)im->large, "malformed",
		(json_int_t)im->malformed, "retries", (json_int_t)retries, "seconds", seconds,
		"per_second", (json_int_t)((double)im->acknowledged / seconds));

	json_object_set_new(o, "skipped",
			    json_integer((json_int_t)import_filter_skipped(&im->filter)));
	return output_record(call, "cairn.import/1", columns, o);
}

static int verdict(const struct ctl_call *call, const struct import *im)
{
	if (im->acked_broken)
		return output_fail(CTL_EXIT_FAILED, "CAIRN-0417", "free some disk space",
				   "cannot write '%s'", args_option(call, "acked"));
	if (im->no_space)
		return output_fail(
			CTL_EXIT_FAILED, "CAIRN-0404",
			"run cairnctl health to see which, then add capacity or import less data",
			"a node's store or log is nearly full; stopped at line %" PRIu64,
			im->in.reader.lines);
	kv_pipe_tell_stop(&im->pipe, &im->in);
	if (im->unknown)
		return output_fail(
			CTL_EXIT_UNKNOWN, "CAIRN-0408",
			"import the same file again, or use --retry to retry automatically",
			"%" PRIu64 " records may or may not have been stored", im->unknown);
	if (im->in.reader.error && !kv_signal_caught())
		return kv_fail_read(call->argument[0], &im->in);
	if (kv_signal_caught())
		return output_fail(CTL_EXIT_FAILED, "CAIRN-0425", "import the same file again",
				   "interrupted by a signal after line %" PRIu64,
				   im->in.reader.lines);
	if (im->failed)
		return output_fail(im->acknowledged ? CTL_EXIT_FAILED : kv_exit(im->worst),
				   "CAIRN-0418",
				   kv_fix(im->worst, "check cairnctl health, then import again"),
				   "%" PRIu64 " records were not stored", im->failed);
	int rc = import_filter_verdict(&im->filter);

	if (im->malformed)
		return output_fail(CTL_EXIT_FAILED, "CAIRN-0419",
				   "correct those lines; see cairnctl help kv import",
				   "%" PRIu64 " lines are malformed and were skipped",
				   im->malformed);
	if (im->large && !args_option(call, "skip-large"))
		return output_fail(CTL_EXIT_FAILED, "CAIRN-0406",
				   "use --skip-large to skip them without an error",
				   "%" PRIu64 " records are too large and were skipped", im->large);
	return rc;
}

static int open_files(const struct ctl_call *call, struct import *im)
{
	const char *acked = args_option(call, "acked");
	int rc = kv_open_source(call->argument[0], "--format", args_option(call, "format"), false,
				&im->in);

	if (rc || im->in.format.rdb)
		return rc;
	rc = redis_import_reject_options(call);
	if (!rc)
		rc = import_filter_init(&im->filter, call);
	if (rc)
		return rc;
	im->acked = acked ? user_append(acked) : NULL;
	if (acked && !im->acked)
		return output_fail(errno == EACCES ? CTL_EXIT_DENIED : CTL_EXIT_FAILED,
				   "CAIRN-0417", "specify a file in a writable directory",
				   "'%s': %s", acked, strerror(errno));
	return CTL_EXIT_OK;
}

/* Reads all records without a cluster. */
static int check_only(const struct ctl_call *call, struct import *im)
{
	uint64_t started = clock_now_ms();

	im->is_dry_run = true;
	(void)import_next(im, NULL);
	output_note("dry run: nothing was imported");
	int rc = report(call, im, 0, clock_now_ms() - started), code = verdict(call, im);

	kv_close_source(&im->in);
	return code ? code : rc;
}

int kv_import(const struct ctl_call *call)
{
	static struct import im;
	struct kv_pipe *pipe = &im.pipe;
	uint64_t started;
	int rc, code;

	if (redis_url_is(call->argument[0]))
		return redis_import(call, NULL);
	*pipe = (struct kv_pipe) { .kind = CAIRN_PUT,
				   .window = KV_PIPE_WINDOW,
				   .retry_unknown = args_option(call, "retry") != NULL,
				   .record_ns = KV_PIPE_PATIENCE_NS,
				   .user = &im,
				   .next = import_next,
				   .done = import_done };
	rc = kv_pipe_options(pipe, call);
	if (!rc)
		rc = open_files(call, &im);
	if (!rc && im.in.format.rdb) {
		rc = redis_import(call, &im.in.reader);
		kv_close_source(&im.in);
		return rc;
	}
	if (!rc && args_option(call, "dry-run"))
		return check_only(call, &im);
	if (!rc)
		rc = kv_pipe_connect(pipe, call);
	if (!rc)
		rc = kv_record_open(call, &pipe->history);
	if (rc)
		return rc;
	if (backup_set_init(&im.unsure) != 0)
		output_no_memory();
	im.in.reader.brisk = true;
	pipe->silence_ns = args_option(call, "patience") ? pipe->record_ns : SILENCE_NS;
	kv_signal_catch();
	started = clock_now_ms();
	rc = kv_pipe_run(pipe);
	if (rc)
		return rc;
	if (im.acked && fclose(im.acked) != 0)
		im.acked_broken = true;
	cairn_close(pipe->target.client);
	backup_set_free(&im.unsure);
	rc = report(call, &im, pipe->retries, clock_now_ms() - started);
	code = kv_record_close(call, pipe->history, verdict(call, &im));
	kv_close_source(&im.in);
	return code ? code : rc;
}
