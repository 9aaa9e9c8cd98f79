/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/restore_marker.h"

#include <inttypes.h>
#include <time.h>

#include "mgmt/kv/kv_record.h"
#include "mgmt/kv/kv_signal.h"

#define RETRY_NS 20000000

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
		nanosleep(&(struct timespec) { .tv_nsec = RETRY_NS }, NULL);
	}
	m->version = r.version;
	return CAIRN_OK;
}

enum cairn_status restore_marker_find(struct restore_marker *m, const struct kv_pipe *pipe,
				      uint64_t backup_id)
{
	enum cairn_status status;

	snprintf(m->key, sizeof(m->key), ".redis/restore/%016" PRIx64, backup_id);
	status = call(m, pipe, CAIRN_GET);
	m->found = status == CAIRN_OK;
	return status == CAIRN_NOT_FOUND ? CAIRN_OK : status;
}

enum cairn_status restore_marker_set(struct restore_marker *m, const struct kv_pipe *pipe)
{
	enum cairn_status status = m->set ? CAIRN_OK : call(m, pipe, CAIRN_PUT);

	m->set = status == CAIRN_OK || status == CAIRN_DENIED;
	return m->set ? CAIRN_OK : status;
}

enum cairn_status restore_marker_clear(struct restore_marker *m, const struct kv_pipe *pipe)
{
	enum cairn_status status =
		m->version.number != 0 ? call(m, pipe, CAIRN_DEL_VERSION) : CAIRN_OK;

	return status == CAIRN_NOT_FOUND || status == CAIRN_CONFLICT ? CAIRN_OK : status;
}
