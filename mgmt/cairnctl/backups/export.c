/* SPDX-License-Identifier: Apache-2.0 */
/* `backups export`, which writes an unencrypted backup to a file or a pipe. */
#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <signal.h>
#include <unistd.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/backup/file/output.h"
#include "mgmt/backup/take/backup_take.h"
#include "mgmt/cairnctl/backups/backups_priv.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_signal.h"
#include "replication/core/time_units.h"

static struct backup_output output; /* static because the signal handler deletes the file */

static int fail_file(const char *path, int error)
{
	return output_fail(error == -EACCES ? CTL_EXIT_DENIED : CTL_EXIT_FAILED,
			   ERROR_OUTPUT_UNWRITABLE,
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
			       ? output_fail(CTL_EXIT_USAGE, ERROR_OUTPUT_UNWRITABLE, "add > FILE",
					     "refusing to write a binary backup to a terminal")
			       : CTL_EXIT_OK;
	}
	rc = create_partial(path);
	*ret_out = output.file;
	if (rc == -EEXIST)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_OUTPUT_EXISTS,
				   "choose a different file name",
				   "'%s' already exists and was not overwritten", output.path);
	if (rc == -EBUSY)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_OUTPUT_EXISTS,
				   "choose a different file name",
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
		return output_fail(CTL_EXIT_CONFLICT, ERROR_OUTPUT_EXISTS, "rename it",
				   "another process created '%s' in the meantime; the complete "
				   "backup was saved as '%s'",
				   path, output.path);
	return rc ? fail_file(path, rc) : CTL_EXIT_OK;
}

static void print_result(const struct backup_take_result *r)
{
	output_note("%" PRIu64 " keys copied, %" PRIu64 " unchanged, %" PRIu64
		    " deleted since; %" PRIu64 " MiB written",
		    r->copied, r->unchanged, r->deleted, (r->bytes + (1 << 19)) >> 20);
	if (r->reread != 0)
		output_note("%" PRIu64 " reads and %" PRIu64
			    " corrections for keys that changed during the backup",
			    r->reread, r->end.corrected);
	if (r->paused_ns != 0)
		output_note("writes were paused for %.1f ms", (double)r->paused_ns / NSEC_PER_MSEC);
	if (r->spool_bytes != 0)
		output_note(
			"the backup is larger than necessary, because the changed values did not "
			"fit in the %" PRIu64 " MiB of temporary space",
			r->spool_bytes >> 20);
}

static int export(struct backup_take_options o, const char *path, const char *since,
		  bool *ret_is_snapshot)
{
	struct backup_take_result result;
	char directory[PATH_MAX];
	int rc = open_file(path, &o.out);

	snprintf(directory, sizeof(directory), "%s", path);
	o.name = path;
	o.since = since;
	o.directory = output.file ? dirname(directory) : NULL;
	if (!rc)
		rc = backup_take(&o, &result);
	if (!rc && output.file)
		rc = keep_file(path);
	if (rc)
		return rc;
	print_result(&result);
	*ret_is_snapshot = result.end.label.is_snapshot;
	return CTL_EXIT_OK;
}

int backups_export(const struct ctl_call *call)
{
	struct kv_pipe pipe = { .window = BACKUP_TAKE_WINDOW, .record_ns = KV_BACKUP_PATIENCE_NS };
	uint64_t rate = BACKUP_TAKE_RATE;
	struct kv_target watch = { 0 };
	bool is_snapshot = false;
	int rc = args_bytes(call, "rate", (struct ctl_range) { 0, 1ull << 40 }, &rate);

	direct_set_role(WIRE_ROLE_SERVICE);
	if (!rc)
		rc = kv_pipe_options(&pipe, call);
	if (!rc)
		rc = kv_pipe_connect(&pipe, call);
	if (!rc)
		rc = kv_connect(call, BACKUP_TAKE_WATCH_OPS, &watch);
	const struct backup_take_options o = { pipe.target,
					       watch.client,
					       pipe.window,
					       pipe.record_ns,
					       rate,
					       .wants_cut = !args_option(call, "no-snapshot"),
					       .numbered = args_option(call, "numbered") &&
							   !call->read_only,
					       .show_progress = backups_show_progress };

	if (!rc)
		rc = export(o, call->argument[0], args_option(call, "since"), &is_snapshot);
	backup_output_close(&output);
	if (!rc && !call->read_only) /* resets the node's metric, which a viewer must not */
		ask_notify(call, pool_text(CTL_PATH_BACKUP "?cluster=%" PRIx64,
					   cairn_cluster(pipe.target.client)));
	cairn_close(watch.client);
	cairn_close(pipe.target.client);
	if (!rc && o.wants_cut && !is_snapshot)
		return output_fail(CTL_EXIT_WARNINGS, ERROR_BACKUP_NO_SNAPSHOT,
				   "repeat it under a lighter write load, or pass --no-snapshot",
				   "the backup was written, and " BACKUP_NO_SNAPSHOT);
	return rc;
}
