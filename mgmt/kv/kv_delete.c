/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_delete.c: `cairnctl kv del --prefix`. Each delete is conditional on the version that a first
 * pass has found, so no write is lost that follows the first delete.
 */
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/version_set.h"
#include "mgmt/formats/kv_text.h"
#include "mgmt/kv/kv_event.h"
#include "mgmt/kv/kv_guard.h"
#include "mgmt/kv/kv_pipe.h"
#include "mgmt/kv/kv_record.h"
#include "mgmt/kv/kv_scan.h"

#define WINDOW	    512u
#define PATIENCE_NS 30000000000ull
#define ANY_VERSION ((struct cairn_version) { 0 })

struct deletion {
	struct kv_pipe pipe;
	struct cairn_scan *scan;
	struct version_set listed; /* each key with its version, and with ANY_VERSION */
	enum cairn_status ended;   /* the status that ended the scan */
	uint64_t deleted, changed, unknown, failed;
	enum cairn_status worst;
};

/* Records the keys' versions, and opens d->scan for the second pass. */
static int list_versions(struct deletion *d, struct cairn_bytes prefix)
{
	const struct kv_range range = { .options.prefix = prefix };
	struct cairn_scan *scan = kv_range_open(d->pipe.target.client, &range);
	const struct cairn_found *found;
	enum cairn_status status;

	d->listed.seed = kv_record_now();
	while ((status = kv_scan_next(scan, d->pipe.record_ns, &found)) == CAIRN_OK) {
		if (!version_set_add(&d->listed, found->key, found->version) ||
		    !version_set_add(&d->listed, found->key, ANY_VERSION))
			output_no_memory();
	}
	cairn_scan_close(scan);
	if (status != CAIRN_NOT_FOUND)
		return kv_scan_fail(status);
	d->scan = kv_range_open(d->pipe.target.client, &range);
	return CTL_EXIT_OK;
}

/* Returns whether the key is newer than the first pass, and counts it if it existed then. */
static bool is_newer(struct deletion *d, const struct cairn_found *found)
{
	if (version_set_has(&d->listed, found->key, found->version))
		return false;
	d->changed += version_set_has(&d->listed, found->key, ANY_VERSION);
	return true;
}

static bool delete_next(void *user, struct kv_record *record)
{
	struct deletion *d = user;
	const struct cairn_found *found;

	do
		d->ended = kv_scan_next(d->scan, d->pipe.record_ns, &found);
	while (d->ended == CAIRN_OK && (kv_guard_covers(found->key) || is_newer(d, found)));
	if (d->ended != CAIRN_OK)
		return false;
	kv_record_set(record, 0, found->key, (struct cairn_bytes) { 0 });
	record->expected = found->version;
	return true;
}

static bool delete_done(void *user, const struct kv_record *r, const struct cairn_result *result)
{
	struct deletion *d = user;

	(void)r;
	if (result->status == CAIRN_OK) {
		d->deleted++;
	} else if (result->status == CAIRN_CONFLICT) { /* version 0 means already deleted */
		d->changed += result->version.number != 0;
	} else if (result->status == CAIRN_UNKNOWN || result->status == CAIRN_EVICTED) {
		d->unknown++;
	} else if (result->status != CAIRN_NOT_FOUND) {
		d->failed++;
		d->worst = result->status;
	}
	return d->failed == 0;
}

/* Show how many keys match and ask for confirmation. */
static int confirm(const struct ctl_call *call, struct cairn_bytes prefix,
		   const struct cairn_sum *sum)
{
	char line[8] = "";
	uint32_t unused;

	if (args_option(call, "yes") && prefix.bytes > 0)
		return CTL_EXIT_OK;
	if (prefix.bytes == 0 && !user_is_terminal(STDIN_FILENO))
		return output_fail(
			CTL_EXIT_USAGE, ERROR_NOT_CONFIRMED,
			"specify a prefix; deleting all keys requires confirmation on a terminal",
			"the prefix is empty and matches all %" PRIu64 " keys", sum->keys);
	if (!user_is_terminal(STDIN_FILENO))
		return output_fail(CTL_EXIT_USAGE, ERROR_NOT_CONFIRMED,
				   "add --yes to skip the confirmation",
				   "%" PRIu64
				   " keys begin with '%s'; cannot ask for confirmation because "
				   "standard input is not a terminal",
				   sum->keys, kv_text_show(prefix));
	fprintf(stderr, "%" PRIu64 " keys begin with '%s', with %" PRIu64 " bytes of values\n",
		sum->keys, kv_text_show(prefix), sum->value_bytes);
	fputs("type yes to delete them: ", stderr);
	user_open("-", &unused);
	if (fgets(line, sizeof(line), stdin) && strcmp(line, "yes\n") == 0)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_USAGE, ERROR_NOT_CONFIRMED, NULL,
			   "not confirmed; nothing was deleted");
}

static int report(const struct ctl_call *call, const struct deletion *d)
{
	static const char *const columns[] = { "deleted", "changed", "unknown", "failed", NULL };
	json_t *o = json_pack("{s:I, s:I, s:I, s:I}", columns[0], (json_int_t)d->deleted,
			      columns[1], (json_int_t)d->changed, columns[2],
			      (json_int_t)d->unknown, columns[3], (json_int_t)d->failed);

	return output_record(call, "cairn.del/1", columns, o);
}

static int verdict(const struct deletion *d)
{
	if (d->unknown)
		return output_fail(CTL_EXIT_UNKNOWN, ERROR_OUTCOME_UNKNOWN, "run the command again",
				   "%" PRIu64 " keys may or may not have been deleted", d->unknown);
	if (d->failed)
		return output_fail(d->deleted ? CTL_EXIT_FAILED : kv_exit(d->worst),
				   ERROR_DELETE_INCOMPLETE,
				   kv_fix(d->worst, "check cairnctl health, then retry"),
				   "not all keys were deleted: %s", cairn_status_name(d->worst));
	if (d->ended != CAIRN_NOT_FOUND)
		return kv_scan_fail(d->ended);
	if (d->changed)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_CONDITION_FAILED,
				   "run the command again to delete them too",
				   "%" PRIu64
				   " keys were modified concurrently and were not deleted",
				   d->changed);
	return CTL_EXIT_OK;
}

static int run(const struct ctl_call *call, struct deletion *d, const char *text)
{
	struct cairn *client = d->pipe.target.client;
	struct cairn_bytes prefix;
	struct cairn_sum sum;
	enum cairn_status status;
	int rc = kv_key(text, &prefix);

	if (!rc)
		rc = kv_guard(prefix);
	if (rc)
		return rc;
	status = cairn_count(client, prefix, &sum);
	if (status != CAIRN_OK)
		return kv_scan_fail(status);
	d->ended = CAIRN_NOT_FOUND;
	if (sum.keys > 0) {
		rc = confirm(call, prefix, &sum);
		if (!rc)
			rc = list_versions(d, prefix);
		if (!rc)
			rc = kv_record_open(call, &d->pipe.history);
		if (!rc)
			kv_event_record(call, client, "kv del --prefix", prefix);
		if (!rc)
			rc = kv_pipe_run(&d->pipe);
		if (rc)
			return rc;
	}
	rc = report(call, d);
	return kv_record_close(call, d->pipe.history, rc ? rc : verdict(d));
}

int kv_delete(const struct ctl_call *call, const char *prefix)
{
	static struct deletion d;
	int rc;

	d.pipe = (struct kv_pipe) { .kind = CAIRN_DEL_VERSION,
				    .window = WINDOW,
				    .retry_unknown = true,
				    .record_ns = PATIENCE_NS,
				    .user = &d,
				    .next = delete_next,
				    .done = delete_done };
	rc = kv_pipe_connect(&d.pipe, call);
	if (rc)
		return rc;
	rc = run(call, &d, prefix);
	cairn_scan_close(d.scan);
	version_set_free(&d.listed);
	cairn_close(d.pipe.target.client);
	return rc;
}
