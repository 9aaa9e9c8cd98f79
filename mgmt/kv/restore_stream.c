/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/restore_stream.h"

#include <time.h>

#include "mgmt/kv/kv_record.h"
#include "mgmt/kv/kv_signal.h"
#include "replication/core/crc.h"

#define MARK_CANCELLED 1ull
#define RETRY_NS       20000000

uint64_t restore_stream_mark(struct cairn_bytes value)
{
	return (uint64_t)(value.bytes + 1) << 32 | crc32c(value.data, value.bytes);
}

int restore_stream_note(struct backup_set *restored, const struct kv_record *r, bool certain)
{
	const struct backup_record name = { .key = r->key, .key_bytes = (uint16_t)r->key_bytes };
	uint64_t *mark;
	int rc = backup_set_add(restored, &name, &mark);

	if (!rc && (certain || *mark <= MARK_CANCELLED))
		*mark = restore_stream_mark(kv_record_value(r, NULL));
	return rc;
}

bool restore_stream_is_cancelled(const struct backup_set *restored, struct cairn_bytes key)
{
	const uint64_t *mark =
		restored->count != 0 ? backup_set_find(restored, key.data, key.bytes) : NULL;

	return mark && *mark == MARK_CANCELLED;
}

enum cairn_status restore_stream_cancel(struct backup_set *restored, const struct kv_pipe *pipe,
					struct cairn_bytes key, bool *ret_had_ttl)
{
	static uint8_t value[CAIRN_LARGE_BYTES_MAX];
	uint64_t *mark = backup_set_find(restored, key.data, key.bytes);
	uint64_t end_ns = kv_record_now() + pipe->record_ns;
	enum cairn_status outcome = CAIRN_NOT_FOUND;
	struct cairn_result r;

	while (mark && *mark != MARK_CANCELLED) {
		if (cairn_read(pipe->target.client, key, value, sizeof(value), &r) == CAIRN_OK) {
			if (*mark !=
			    restore_stream_mark((struct cairn_bytes) { value, r.value_bytes }))
				break;
			*ret_had_ttl = r.number != 0;
			outcome = CAIRN_OK;
			cairn_del_version(pipe->target.client, key, r.version, &r);
		}
		if (r.status == CAIRN_OK || r.status == CAIRN_NOT_FOUND)
			*mark = MARK_CANCELLED;
		else if (r.status == CAIRN_DENIED || kv_signal_caught() ||
			 kv_record_now() >= end_ns)
			return r.status;
		else
			nanosleep(&(struct timespec) { .tv_nsec = RETRY_NS }, NULL);
	}
	return outcome;
}
