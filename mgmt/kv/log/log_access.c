/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/log/log_access.h"

#include <stdlib.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/common/error_id.h"
#include "mgmt/formats/kv_text.h"
#include "mgmt/kv/kv_record.h"
#include "mgmt/kv/kv_scan.h"

struct cairn_scan *log_access_scan(struct cairn *client, const char *name, bool checksums)
{
	struct cairn_scan_options options = { cairn_text(CLOG_PREFIX), .checksums = checksums };
	uint8_t prefix[CLOG_KEY_BYTES];
	struct cairn_scan *scan;

	if (name)
		options.prefix = (struct cairn_bytes) { prefix, clog_prefix_write(name, prefix) };
	if (cairn_scan_open(client, &options, &scan) != 0)
		output_no_memory();
	direct_scan_by_key(scan);
	return scan;
}

static struct log_summary *summary_of(struct log_summaries *all, const char *name)
{
	size_t low = 0, high = all->count;

	while (low < high) {
		size_t middle = (low + high) / 2;
		int order = strcmp(all->logs[middle].name, name);

		if (order == 0)
			return &all->logs[middle];
		if (order < 0)
			low = middle + 1;
		else
			high = middle;
	}
	all->logs = reallocarray(all->logs, all->count + 1, sizeof(*all->logs));
	if (!all->logs)
		output_no_memory();
	memmove(all->logs + low + 1, all->logs + low, (all->count++ - low) * sizeof(*all->logs));
	all->logs[low] = (struct log_summary) { 0 };
	memcpy(all->logs[low].name, name, strlen(name));
	return &all->logs[low];
}

enum cairn_status log_access_list(struct cairn *client, const char *name, uint64_t patience_ns,
				  struct log_summaries *ret)
{
	struct cairn_scan *scan = log_access_scan(client, name, false);
	const struct cairn_found *found;
	enum cairn_status status;

	while ((status = kv_scan_next(scan, patience_ns, &found)) == CAIRN_OK) {
		char own[CLOG_NAME_BYTES];
		struct log_summary *s;
		struct clog_key key;

		if (!clog_key_parse(found->key, own, &key) || key.kind == CLOG_KEY_PIN)
			continue;
		s = summary_of(ret, own);
		s->has_head |= key.kind == CLOG_KEY_HEAD;
		s->keys++;
		s->bytes += found->key.bytes + found->value_bytes;
	}
	cairn_scan_close(scan);
	return status == CAIRN_NOT_FOUND ? CAIRN_OK : status;
}

int log_access_check_name(const char *name)
{
	if (clog_name_is_valid(name))
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_USAGE, ERROR_LOG_NOT_FOUND,
			   "use 1 to 63 letters, digits and . _ - :",
			   "'%s' is not a valid log name", kv_text_show(cairn_text(name)));
}

static struct feedback *feedback_of(const struct log_access *a)
{
	return a->feedback ? a->feedback : output_feedback();
}

void log_access_close(struct log_access *a)
{
	cairn_log_close(a->log);
	a->log = NULL;
}

int log_access_open(struct log_access *a, struct cairn_log_options options,
		    enum clog_purpose purpose)
{
	log_access_close(a);
	options.name = a->name;
	if (direct_log_open(a->client, &options, purpose, &a->log) != CAIRN_OK)
		output_no_memory();
	a->stalled_ns = 0;
	a->checked_ns = kv_record_now();
	while (!cairn_log_status(a->log)->known) {
		if (cairn_log_status(a->log)->stop != CAIRN_LOG_RUNNING ||
		    !log_access_is_patient(a))
			return log_access_fail(a);
		direct_log_step(a->log, LOG_STEP_NS);
	}
	return CTL_EXIT_OK;
}

/* A suspension of this process counts as one step. */
bool log_access_is_patient(struct log_access *a)
{
	const struct cairn_log_status *s = cairn_log_status(a->log);
	uint64_t now_ns = kv_record_now();

	if (s->known && s->error == CAIRN_OK)
		a->stalled_ns = 0;
	else
		a->stalled_ns += min_u64(now_ns - a->checked_ns, 2 * LOG_STEP_NS);
	a->checked_ns = now_ns;
	return a->stalled_ns < a->patience_ns;
}

int log_access_delete(struct log_access *a, bool allow_newer)
{
	enum cairn_status status;

	do
		status = cairn_log_delete(a->log, LOG_STEP_NS);
	while (status == CAIRN_BUSY && log_access_is_patient(a));
	if (status == CAIRN_CONFLICT && !allow_newer)
		return feedback_fail(
			feedback_of(a), CTL_EXIT_CONFLICT, ERROR_LOG_STOPPED,
			"check it with cairnctl log info, then run the command again",
			"log '%s' was created or restored meanwhile and was not deleted", a->name);
	return status == CAIRN_OK || status == CAIRN_CONFLICT ? CTL_EXIT_OK : log_access_fail(a);
}

int log_access_fail(const struct log_access *a)
{
	static const char *const fixes[] = {
		[CAIRN_LOG_FENCED] = "check the log's end with cairnctl log tail before you retry",
		[CAIRN_LOG_TRIMMED] = "cairnctl log info shows the oldest position",
		[CAIRN_LOG_REPLACED] = "run the command again",
		[CAIRN_LOG_DAMAGED] = "run cairnctl log repair, or restore the log from a backup",
		[CAIRN_LOG_TOO_LARGE] = "run cairnctl health to find links with a small MTU",
	};
	const struct cairn_log_status *s = cairn_log_status(a->log);
	enum cairn_status status = s->stop == CAIRN_LOG_FORBIDDEN ? CAIRN_DENIED
				   : s->error != CAIRN_OK	  ? s->error
								  : CAIRN_NOT_SERVING;
	struct kv_reason r = kv_reason_of(status);

	if (status == CAIRN_NOT_SERVING || status == CAIRN_UNKNOWN)
		r = (struct kv_reason) { r.id, "no node responded in time", "cairnctl health" };
	if (s->stop == CAIRN_LOG_RUNNING || s->stop == CAIRN_LOG_FORBIDDEN)
		return feedback_fail(feedback_of(a), kv_exit(status), r.id, r.cure,
				     "log '%s': %s: %s", a->name, cairn_status_name(status),
				     r.text);
	return feedback_fail(feedback_of(a),
			     s->stop == CAIRN_LOG_DAMAGED ? CTL_EXIT_FAILED : CTL_EXIT_CONFLICT,
			     ERROR_LOG_STOPPED, s->stop < ARRAY_LEN(fixes) ? fixes[s->stop] : NULL,
			     "log '%s': %s", a->name, cairn_log_stop_text(s->stop));
}

int log_access_require(const struct log_access *a)
{
	const struct cairn_log_status *s = cairn_log_status(a->log);

	if (s->stop != CAIRN_LOG_RUNNING)
		return log_access_fail(a);
	if (s->restoring)
		return feedback_fail(feedback_of(a), CTL_EXIT_CONFLICT, ERROR_LOG_IN_USE,
				     "wait, or repeat the deletion, or the restore with --missing",
				     "log '%s' has not been restored or deleted completely",
				     a->name);
	if (s->exists)
		return CTL_EXIT_OK;
	return feedback_fail(feedback_of(a), CTL_EXIT_NOT_FOUND, ERROR_LOG_NOT_FOUND,
			     "cairnctl log list shows the logs", "there is no log '%s'", a->name);
}
