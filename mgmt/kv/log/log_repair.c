/* SPDX-License-Identifier: Apache-2.0 */
/* Cuts off a damaged log. If a link between two segments is missing, a scan finds the earlier ones.
 */
#include <inttypes.h>

#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_scan.h"
#include "mgmt/kv/log/log_priv.h"
#include "mgmt/kv/log/log_segments.h"
#include "mgmt/os/waiter.h"
#include "replication/core/time_units.h"

#define RETRY_MS 20u

struct source {
	const struct log_access *access;
	enum cairn_status error; /* after which all keys appear to be absent */
	uint8_t value[CLOG_ENTRY_BYTES_MAX];
};

static struct cairn_bytes read_key(void *context, struct clog_key key)
{
	struct source *source = context;
	const struct log_access *a = source->access;
	uint8_t text[CLOG_KEY_BYTES];
	const struct cairn_bytes name = { text, clog_key_write(a->name, key, text) };
	struct waiter waiter = waiter_start(a->patience_ns / NSEC_PER_MSEC, RETRY_MS);
	struct cairn_result result;

	while (source->error == CAIRN_OK) {
		enum cairn_status status =
			cairn_read(a->client, name, source->value, sizeof(source->value), &result);

		if (status == CAIRN_OK)
			return (struct cairn_bytes) { source->value, result.value_bytes };
		if (status == CAIRN_NOT_FOUND)
			break;
		if (!waiter_pause(&waiter))
			source->error = status;
	}
	return (struct cairn_bytes) { 0 };
}

static int find_segments(const struct log_access *a, struct log_segments *segments)
{
	struct source *source = segments->context;
	struct cairn_bytes value = read_key(source, (struct clog_key) { .kind = CLOG_KEY_HEAD });
	struct cairn_scan *scan = log_access_scan(a->client, a->name, false);
	const struct cairn_found *found;
	enum cairn_status status;
	struct clog_head head;

	if (clog_head_parse(value.data, value.bytes, &head))
		segments->snapshot = head.snapshot;
	while ((status = kv_scan_next(scan, a->patience_ns, &found)) == CAIRN_OK) {
		char name[CLOG_NAME_BYTES];
		struct clog_key key;

		if (clog_key_parse(found->key, name, &key) && !log_segments_add(segments, key))
			output_no_memory();
	}
	cairn_scan_close(scan);
	if (status != CAIRN_NOT_FOUND)
		return kv_scan_fail(status);
	if (!log_segments_find(segments))
		output_no_memory();
	return source->error == CAIRN_OK ? CTL_EXIT_OK : kv_scan_fail(source->error);
}

/* Reads the log until it stops or has proved to be intact. */
static int read_all(struct log_access *a, const struct log_segments *segments)
{
	const struct cairn_log_options options = { .pin_ns = 10 * LOG_SILENCE_NS };
	const struct cairn_log_event *e;
	enum cairn_status status;
	int rc = log_access_open(a, options, CLOG_FOR_REPAIR);

	if (rc)
		return rc;
	if (segments->count != 0 &&
	    cairn_log_status(a->log)->snapshot_position != segments->snapshot.position)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_LOG_STOPPED, "run the command again",
				   "log '%s' got a new snapshot during the repair", a->name);
	direct_log_assume(a->log, segments->found, segments->count);
	do
		status = cairn_log_read(a->log, LOG_STEP_NS, &e);
	while (status == CAIRN_OK ? e->kind != CAIRN_LOG_EVENT_SYNCED
				  : status == CAIRN_NOT_FOUND && log_access_is_patient(a));
	return status == CAIRN_NOT_FOUND ? log_access_fail(a) : CTL_EXIT_OK;
}

static int report(const struct log_access *a)
{
	const struct cairn_log_status *s = cairn_log_status(a->log);

	if (s->stop == CAIRN_LOG_RUNNING)
		output_note("log '%s' is intact", a->name);
	else if (direct_log_is_repaired(a->log))
		output_note("log '%s' now ends at position %" PRIu64, a->name,
			    max_u64(s->committed, s->snapshot_position));
	else if (s->stop == CAIRN_LOG_DAMAGED)
		return output_fail(
			CTL_EXIT_FAILED, ERROR_LOG_STOPPED,
			"restore it from a backup, or delete it",
			"log '%s' cannot be repaired, because its snapshot is incomplete", a->name);
	else
		return log_access_fail(a);
	return CTL_EXIT_OK;
}

int log_repair(struct log_access *a, bool *ret_was_cut)
{
	struct source source = { .access = a };
	struct log_segments segments = { .read = read_key, .context = &source };
	int rc = read_all(a, &segments);

	if (!rc && cairn_log_status(a->log)->stop == CAIRN_LOG_DAMAGED) {
		rc = find_segments(a, &segments);
		rc = rc ? rc : read_all(a, &segments);
	}
	if (!rc)
		rc = report(a);
	if (!rc)
		*ret_was_cut = direct_log_is_repaired(a->log);
	log_access_close(a);
	log_segments_free(&segments);
	return rc;
}
