/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_backup.c: `cairnctl backups export`. A scan lists the keys and linearizable reads fetch their
 * values, so the backup reflects every write acknowledged before it started. backup_txns.c takes
 * care of the keys that change meanwhile.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/backup/backup_directory.h"
#include "mgmt/backup/backup_logs.h"
#include "mgmt/backup/backup_txns.h"
#include "mgmt/backup/file/chain.h"
#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/backup/file/output.h"
#include "mgmt/backup/kv_backup.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/backup_file.h"
#include "mgmt/cli/user.h"
#include "mgmt/kv/kv_pipe.h"
#include "mgmt/kv/kv_record.h"
#include "mgmt/kv/kv_scan.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/kv/kv_ttl.h"
#include "replication/core/types.h"

#define WINDOW	  64u
#define WATCH_OPS 512u
#define RATE	  (16u << 20) /* bytes per second */
#define CREDIT_NS 2000000ull  /* burst allowance of the rate limit */
#define MARK_SEEN 1ull	      /* flag in a key's mark: the key still exists */

struct backup {
	struct kv_pipe pipe;
	struct cairn_scan *scan;
	enum cairn_status ended; /* the status that ended the scan */
	struct backup_log *log;	 /* whose keys are being scanned, or NULL */
	bool scans_logs;	 /* all of them, as ordinary keys */
	bool wants_cut, numbered;
	struct backup_writer file;
	struct backup_txns txns;
	struct kv_target watch_target;
	struct backup_progress progress;
	int error; /* the first error in writing the file */
	struct backup_set before;
	uint64_t base;	/* ID of the base; 0 for a full backup */
	uint64_t after; /* ID of the preceding backup, even if it is not the base */
	uint64_t rate;
	struct cairn_sum all; /* totals at the start */
	uint64_t copied, failed;
	enum cairn_status worst;
};

static struct backup_output output; /* static because the signal handler deletes the file */

/* ---- keys ------------------------------------------------------------------------------------ */

static void add(struct backup *b, const struct backup_record *r)
{
	b->copied += r->kind == BACKUP_VALUE;
	backup_txns_add(&b->txns, r);
	b->error = b->error ? b->error : b->txns.file_error;
}

/* A log's key counts as seen only now, because an abandoned copy leaves it out of the backup. */
static void add_of_log(struct backup *b, const struct backup_record *r)
{
	uint64_t *mark = b->base ? backup_set_find(&b->before, r->key, r->key_bytes) : NULL;

	if (mark)
		*mark |= MARK_SEEN;
	add(b, r);
}

static void flush_log(struct backup *b, struct backup_log *log)
{
	struct backup_record r;
	uint32_t flags;
	int rc = 0;

	while (!b->error && (rc = backup_spool_next(&log->spool, &r, &flags)) == 1)
		add_of_log(b, &r);
	b->error = rc < 0 ? rc : b->error;
}

static void add_scanned(struct backup *b, const struct backup_record *r)
{
	if (!b->log) {
		add(b, r);
	} else if (b->log->is_direct || !backup_spool_put(&b->log->spool, r, 0)) {
		flush_log(b, b->log);
		b->log->is_direct = true;
		add_of_log(b, r);
	}
}

/* If the base has the same value, write an UNCHANGED record and return true. */
static bool is_unchanged(struct backup *b, const struct cairn_found *f)
{
	const struct backup_record r = {
		.kind = BACKUP_UNCHANGED,
		.key_bytes = (uint16_t)f->key.bytes,
		.value_bytes = (uint32_t)f->value_bytes,
		.version = f->version.number,
		.writer = writer_make((uint8_t)f->version.node, f->version.incarnation),
		.value_crc = f->checksum,
		.key = f->key.data,
	};
	uint64_t *mark = b->base ? backup_set_find(&b->before, f->key.data, f->key.bytes) : NULL;
	bool same = mark && (*mark & ~MARK_SEEN) == backup_set_value(&b->before, &r);

	if (mark && !b->log)
		*mark |= MARK_SEEN;
	if (same)
		add_scanned(b, &r);
	return same;
}

/* Enforce --rate by delaying the next read in proportion to this record's size. */
static void pace(struct backup *b, uint64_t bytes)
{
	uint64_t now = kv_record_now();

	if (b->rate == 0 || (b->log && backup_log_is_urgent(b->log)))
		return;
	b->pipe.due_ns = max_u64(b->pipe.due_ns, now - CREDIT_NS) + bytes * 1000000000 / b->rate;
}

static bool backup_next_key(void *user, struct kv_record *record)
{
	struct backup *b = user;
	const struct cairn_found *found;

	while (!b->error) {
		b->ended = kv_scan_next(b->scan, b->pipe.record_ns, &found);
		if (b->ended != CAIRN_OK)
			return false;
		if (b->log ? !backup_log_wants(b->log, found)
			   : key_is_of_log(found->key) != b->scans_logs)
			continue;
		b->progress.done++;
		if (key_is_disposable(found->key) || is_unchanged(b, found))
			continue;
		if (!b->log && backup_txns_defer(&b->txns, found->key, found->value_bytes)) {
			b->copied++;
			continue;
		}
		pace(b, found->key.bytes + found->value_bytes);
		return kv_record_set(record, 0, found->key, (struct cairn_bytes) { 0 });
	}
	return false;
}

static bool backup_done_key(void *user, const struct kv_record *r,
			    const struct cairn_result *result)
{
	struct backup *b = user;
	struct cairn_bytes value = kv_record_value(r, result);

	if (result->status == CAIRN_NOT_FOUND) { /* deleted since the scan */
		uint64_t *mark = b->base ? backup_set_find(&b->before, r->key, r->key_bytes) : NULL;

		if (mark)
			*mark &= ~MARK_SEEN;
		if (b->log)
			b->log->vanished++;
		return true;
	}
	if (result->status != CAIRN_OK) {
		b->worst = result->status;
		b->failed++;
		return false;
	}
	struct backup_record record =
		backup_txns_record(&(struct cairn_event) { .key = { r->key, r->key_bytes },
							   .value = value,
							   .version = result->version,
							   .ttl_ns = (uint64_t)result->number });

	add_scanned(b, &record);
	return !b->error;
}

/* ---- the base of an incremental backup ------------------------------------------------------- */

/*
 * Read the base. The first call, with b->base still 0, loads its keys. The second call writes a
 * DELETED record for each key that the scan did not find.
 */
static int read_base(struct backup *b, const char *path, uint64_t *ret_cluster)
{
	struct backup_reader r = { 0 };
	int fd = open(path, O_RDONLY | O_CLOEXEC), rc = fd < 0 ? -errno : backup_open(&r, fd);
	struct backup_record record;
	uint64_t *mark;

	while (rc == 0 && (rc = backup_next(&r, &record)) == 1) {
		rc = 0;
		if (record.kind == BACKUP_DELETED)
			continue;
		if (b->base) {
			mark = backup_set_find(&b->before, record.key, record.key_bytes);
			if (mark && !(*mark & MARK_SEEN))
				add(b, &(struct backup_record) { .kind = BACKUP_DELETED,
								 .key = record.key,
								 .key_bytes = record.key_bytes });
		} else {
			rc = backup_set_add(&b->before, &record, &mark);
			if (rc == 0)
				*mark = backup_set_value(&b->before, &record);
		}
	}
	*ret_cluster = r.head.cluster;
	if (rc)
		rc = backup_file_fail(path, &r, rc);
	else
		b->base = r.head.id;
	backup_reader_free(&r);
	if (fd >= 0)
		close(fd);
	return rc;
}

/* An incremental backup cannot be restored if any of its bases is missing. */
static void warn_of_gap(const char *since)
{
	struct backup_chain c = { 0 };

	if (backup_chain_open(&c, &since, 1, -1) == -ENOLINK)
		output_note(
			"warning: the base of '%s' is not in the same directory; a restore will "
			"need it",
			c.path);
	backup_chain_close(&c);
}

/* Load the base. If it belongs to another cluster, take a full backup instead. */
static int load_base(struct backup *b, const char *since)
{
	uint64_t cluster, here = cairn_cluster(b->pipe.target.client);
	int rc = backup_set_init(&b->before);

	if (rc)
		return output_fail(CTL_EXIT_FAILED, "CAIRN-0422", NULL, "%s", strerror(-rc));
	rc = read_base(b, since, &cluster);
	b->after = b->base;
	if (!rc && cluster != here) {
		b->base = 0;
		output_note("'%s' belongs to cluster %" PRIx64 ", not %" PRIx64
			    "; taking a full backup",
			    since, cluster, here);
	} else if (!rc) {
		warn_of_gap(since);
	}
	return rc;
}

/* ---- the file -------------------------------------------------------------------------------- */

static int fail_file(const char *path, int error)
{
	return output_fail(error == -EACCES ? CTL_EXIT_DENIED : CTL_EXIT_FAILED, "CAIRN-0432",
			   "specify a file in a writable directory with enough free space",
			   "'%s': %s", path, strerror(-error));
}

/* Signals are blocked until the handler that deletes the new file is installed. */
static int create_partial(const char *path)
{
	sigset_t all, previous;
	int rc;

	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, &previous);
	rc = backup_output_open(&output, path);
	if (!rc)
		kv_signal_discard(output.part);
	sigprocmask(SIG_SETMASK, &previous, NULL);
	return rc;
}

static int open_file(const char *path, FILE **ret_out)
{
	int rc;

	if (strcmp(path, "-") == 0) {
		*ret_out = stdout;
		return user_is_terminal(STDOUT_FILENO)
			       ? output_fail(CTL_EXIT_USAGE, "CAIRN-0432", "add > FILE",
					     "refusing to write a binary backup to a terminal")
			       : CTL_EXIT_OK;
	}
	rc = create_partial(path);
	*ret_out = output.file;
	if (rc == -EEXIST)
		return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0431", "choose a different file name",
				   "'%s' already exists and was not overwritten", output.path);
	if (rc == -EBUSY)
		return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0431", "choose a different file name",
				   "another backup is being written to '%s'", path);
	if (rc)
		return fail_file(path, rc);
	return CTL_EXIT_OK;
}

/* Give the complete backup its final name. */
static int keep_file(const char *path)
{
	int rc = fsync(fileno(output.file)) < 0 ? -errno : 0;

	if (rc)
		return fail_file(path, rc);
	kv_signal_release();
	rc = backup_output_keep(&output);
	if (rc == -EEXIST)
		return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0431", "rename it",
				   "another process created '%s' in the meantime; the complete "
				   "backup was saved as '%s'",
				   path, output.path);
	return rc ? fail_file(path, rc) : CTL_EXIT_OK;
}

static int verdict(const struct backup *b, const char *path)
{
	if (b->error)
		return fail_file(path, b->error);
	if (b->failed)
		return kv_scan_fail(b->worst);
	return b->ended == CAIRN_NOT_FOUND ? CTL_EXIT_OK : kv_scan_fail(b->ended);
}

static int try_log(struct backup *b, struct backup_log *log, const char *path)
{
	struct cairn_event head = { 0 };
	int rc = backup_log_begin(log);

	if (!rc && log->range) {
		cairn_scan_close(b->scan);
		b->scan = log_access_scan(b->pipe.target.client, log->access.name, b->base != 0);
		b->log = log;
		rc = kv_pipe_run(&b->pipe);
		b->log = NULL;
		rc = rc ? rc : verdict(b, path);
		rc = rc ? rc : backup_log_finish(log, &head);
	}
	if (head.key.bytes != 0) {
		const struct backup_record r = backup_txns_record(&head);

		flush_log(b, log);
		add_of_log(b, &r);
	}
	return rc;
}

static int copy_log(struct backup *b, const char *name, const char *path)
{
	for (uint32_t attempts = 0;; attempts++) {
		struct backup_log log = { .access = { b->pipe.target.client, name,
						      .patience_ns = b->pipe.record_ns },
					  .directory = b->txns.directory,
					  .attempts = attempts };
		int rc = try_log(b, &log, path);

		backup_log_free(&log);
		if (rc || !log.must_repeat)
			return rc;
	}
}

/* Listing the logs after the scan finds those of all hosted databases that the scan has seen. */
static int copy_logs(struct backup *b, const char *path)
{
	struct log_summaries all = { 0 };
	enum cairn_status status =
		log_access_list(b->pipe.target.client, NULL, b->pipe.record_ns, &all);
	int rc = status == CAIRN_OK ? CTL_EXIT_OK : kv_scan_fail(status);

	for (size_t i = 0; i < all.count && !rc; i++)
		if (all.logs[i].has_head)
			rc = copy_log(b, all.logs[i].name, path);
	free(all.logs);
	return rc;
}

/* Logs change fastest, and a piped restore needs the hosted databases' definitions before them. */
static int scan_logs(struct backup *b, const char *path)
{
	cairn_scan_close(b->scan);
	b->scan = log_access_scan(b->pipe.target.client, NULL, b->base != 0);
	b->scans_logs = true;
	int rc = kv_pipe_run(&b->pipe);

	return rc ? rc : verdict(b, path);
}

static int take_cut(struct backup *b, const char *path)
{
	int rc = backup_txns_cut(&b->txns);

	b->error = b->txns.file_error;
	return rc || b->error || b->txns.is_cut ? rc : copy_logs(b, path);
}

static int finish(struct backup *b, const char *path, const char *since)
{
	struct backup_end scanned;
	uint64_t cluster;
	int rc;

	rc = verdict(b, path);
	if (!rc)
		rc = b->txns.is_cut ? scan_logs(b, path) : copy_logs(b, path);
	if (!rc && b->base)
		rc = read_base(b, since, &cluster);
	scanned = b->file.end;
	if (!rc && !b->error && b->txns.is_cut)
		rc = take_cut(b, path);
	if (!rc && !b->error) {
		rc = backup_txns_finish(&b->txns);
		b->error = b->txns.file_error;
	}
	if (!rc && !b->error)
		b->error =
			backup_finish(&b->file, b->txns.is_cut ? b->txns.cut_ms : kv_ttl_now_ms());
	backup_watch_stop(&b->txns.watch);
	if (!rc && b->error)
		rc = fail_file(path, b->error);
	if (!rc && output.file)
		rc = keep_file(path);
	if (!rc)
		output_note("%" PRIu64 " keys copied, %" PRIu64 " unchanged, %" PRIu64
			    " deleted since; %" PRIu64 " MiB written",
			    b->copied, scanned.unchanged, scanned.deleted,
			    (b->file.written + (1 << 19)) >> 20);
	if (!rc && b->txns.reread != 0)
		output_note("%" PRIu64 " reads and %" PRIu64
			    " corrections for keys that changed during the backup",
			    b->txns.reread, b->file.end.corrected);
	if (!rc && b->txns.paused_ns != 0)
		output_note("writes were paused for %.1f ms", (double)b->txns.paused_ns / 1e6);
	if (!rc && b->txns.overflow_bytes != 0)
		output_note(
			"the backup is larger than necessary, because the changed values did not "
			"fit in the %" PRIu64 " MiB of temporary space",
			b->txns.spool.bytes_max >> 20);
	return rc;
}

/* ---- the command ----------------------------------------------------------------------------- */

static int begin(struct backup *b, const char *path, FILE *out)
{
	const struct cairn_scan_options options = { .checksums = b->base != 0 };
	struct backup_head head = { .cluster = cairn_cluster(b->pipe.target.client),
				    .base = b->base,
				    .begun_ms = kv_ttl_now_ms(),
				    .after = b->after,
				    .has_open_logs = b->wants_cut };
	static char directory[PATH_MAX];
	int rc;

	if (getrandom(&head.id, sizeof(head.id), 0) != sizeof(head.id))
		return fail_file(path, -EIO);
	head.id |= 1; /* 0 is reserved */
	rc = cairn_scan_open(b->pipe.target.client, &options, &b->scan);
	if (!rc)
		rc = backup_begin(&b->file, out, &head);
	if (rc)
		return fail_file(path, rc);
	snprintf(directory, sizeof(directory), "%s", path);
	backup_progress_step(&b->progress, "copying", b->all.keys);
	b->txns = (struct backup_txns) {
		.client = b->pipe.target.client,
		.watch = { .client = b->watch_target.client, .progress = &b->progress },
		.file = &b->file,
		.directory = output.file ? dirname(directory) : NULL,
		.data_bytes =
			b->all.keys * BACKUP_RECORD_HEAD + b->all.key_bytes + b->all.value_bytes,
		.keys = b->all.keys,
		.patience_ns = b->pipe.record_ns,
		.wants_cut = b->wants_cut,
		.numbered = b->numbered,
	};
	rc = backup_txns_begin(&b->txns);
	return rc ? rc : kv_pipe_run(&b->pipe);
}

/* Write one backup to `out`. */
static int run(struct backup *b, const char *path, const char *since, FILE *out)
{
	enum cairn_status status = kv_scan_count(b->pipe.target.client, b->pipe.record_ns, &b->all);
	int rc = status == CAIRN_OK ? CTL_EXIT_OK : kv_scan_fail(status);

	if (!rc && since)
		rc = load_base(b, since);
	if (!rc)
		rc = begin(b, path, out);
	if (!rc)
		rc = finish(b, path, since);
	cairn_scan_close(b->scan);
	backup_txns_free(&b->txns);
	backup_writer_free(&b->file);
	backup_set_free(&b->before);
	return rc;
}

static int run_scheduled(struct backup *b, const struct ctl_call *call, uint64_t keep)
{
	static char path[PATH_MAX], since[PATH_MAX];
	const char *directory = call->argument[0];
	FILE *out = NULL;
	int rc;

	if (args_option(call, "since") || strcmp(directory, "-") == 0)
		return output_fail(
			CTL_EXIT_USAGE, "CAIRN-0438",
			"use cairnctl backups export --keep N DIRECTORY, which chooses the base "
			"automatically",
			"--keep requires a directory and cannot be combined with --since");
	rc = backup_directory_next(directory, path, since);
	if (!rc)
		rc = open_file(path, &out);
	if (!rc)
		rc = run(b, path, *since ? since : NULL, out);
	if (rc)
		return rc;
	puts(path);
	rc = output_flush();
	return rc ? rc : backup_directory_prune(directory, path, keep);
}

/* Reset the local node's backup age metric. */
static void report_success(const struct backup *b, const struct ctl_call *call)
{
	char path[ASK_PATH_BYTES];

	snprintf(path, sizeof(path), CTL_PATH_BACKUP "?cluster=%" PRIx64,
		 cairn_cluster(b->pipe.target.client));
	ask_notify(call, path);
}

int kv_backup(const struct ctl_call *call)
{
	static struct backup b;
	const char *path = call->argument[0];
	uint64_t keep = 0;
	FILE *out;
	int rc;

	b.pipe = (struct kv_pipe) { .kind = CAIRN_GET,
				    .window = WINDOW,
				    .record_ns = KV_BACKUP_PATIENCE_NS,
				    .user = &b,
				    .next = backup_next_key,
				    .done = backup_done_key };
	b.rate = RATE;
	b.wants_cut = !args_option(call, "no-snapshot");
	b.numbered = args_option(call, "numbered") && !call->read_only;
	rc = args_bytes(call, "rate", (struct ctl_range) { 0, 1ull << 40 }, &b.rate);
	if (!rc)
		rc = args_number(call, "keep", (struct ctl_range) { 1, 10000 }, &keep);
	if (!rc)
		rc = kv_pipe_options(&b.pipe, call);
	if (!rc)
		rc = kv_pipe_connect(&b.pipe, call);
	if (rc)
		return rc;
	direct_for_backup(b.pipe.target.client);
	rc = kv_connect(call, WATCH_OPS, &b.watch_target);
	if (!rc)
		direct_for_backup(b.watch_target.client);
	if (!rc && keep) {
		rc = run_scheduled(&b, call, keep);
	} else if (!rc) {
		rc = open_file(path, &out);
		if (!rc)
			rc = run(&b, path, args_option(call, "since"), out);
	}
	backup_output_close(&output);
	if (!rc && !call->read_only) /* a viewer must not be able to silence the alert */
		report_success(&b, call);
	cairn_close(b.watch_target.client);
	cairn_close(b.pipe.target.client);
	return rc;
}
