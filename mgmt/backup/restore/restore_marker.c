/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/restore/restore_marker.h"

#include <inttypes.h>

#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/kv/kv_record.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/os/clock.h"

#define RETRY_MS 20u

/* All of the marker's operations may be repeated. */
static enum cairn_status call(struct restore_marker *m, const struct kv_pipe *pipe,
			      enum cairn_kind kind)
{
	const struct cairn_op op = {
		.kind = kind,
		.server = CAIRN_ANY_SERVER,
		.key = cairn_text(m->key),
		.value = cairn_text(kind == CAIRN_PUT ? "unfinished restore from a pipe" : ""),
		.expected = m->version,
	};
	uint64_t end_ns = kv_record_now() + pipe->record_ns;
	struct cairn_result r;

	while (cairn_call(pipe->target.client, &op, &r) != CAIRN_OK) {
		bool temporary = r.status == CAIRN_NOT_SERVING || r.status == CAIRN_BUSY ||
				 r.status == CAIRN_UNKNOWN || r.status == CAIRN_EVICTED;

		if (!temporary || kv_signal_caught() || kv_record_now() >= end_ns)
			return r.status;
		clock_sleep_ms(RETRY_MS);
	}
	m->version = r.version;
	return CAIRN_OK;
}

/* Tries to delete a version that the key does not have. */
static bool is_writable(const struct restore_marker *m, const struct kv_pipe *pipe)
{
	const struct cairn_version absent = { .number = UINT32_MAX, .node = 1, .incarnation = 1 };
	struct cairn_result r;
	enum cairn_status status =
		cairn_del_version(pipe->target.client, cairn_text(m->key), absent, &r);

	return status == CAIRN_NOT_FOUND || status == CAIRN_CONFLICT;
}

enum cairn_status restore_marker_find(struct restore_marker *m, const struct kv_pipe *pipe,
				      uint64_t backup_id)
{
	enum cairn_status status;

	snprintf(m->key, sizeof(m->key), RESTORE_MARKER_PREFIX "%016" PRIx64, backup_id);
	status = call(m, pipe, CAIRN_GET);
	m->found = status == CAIRN_OK;
	m->unwritable = status == CAIRN_NOT_FOUND && !is_writable(m, pipe);
	return status == CAIRN_NOT_FOUND ? CAIRN_OK : status;
}

enum cairn_status restore_marker_set(struct restore_marker *m, const struct kv_pipe *pipe)
{
	enum cairn_status status = m->set ? CAIRN_OK : call(m, pipe, CAIRN_PUT);
	bool refused = status == CAIRN_DENIED || status == CAIRN_NO_SPACE;

	if (refused && !m->found) {
		feedback_warn(pipe->target.feedback, "cannot write the marker key '%s': %s", m->key,
			      cairn_status_name(status));
		feedback_note(pipe->target.feedback,
			      "  fix: if this restore is interrupted, resume it with --force%s; "
			      "otherwise, half of a transaction may remain undetected",
			      status == CAIRN_DENIED ? " or with the same credential" : "");
	}
	m->set = status == CAIRN_OK || refused;
	return m->set ? CAIRN_OK : status;
}

enum cairn_status restore_marker_clear(struct restore_marker *m, const struct kv_pipe *pipe)
{
	enum cairn_status status =
		m->version.number != 0 ? call(m, pipe, CAIRN_DEL_VERSION) : CAIRN_OK;

	return status == CAIRN_NOT_FOUND || status == CAIRN_CONFLICT ? CAIRN_OK : status;
}
