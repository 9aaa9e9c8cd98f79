/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/restore/restore_stream.h"

#include "mgmt/kv/kv_record.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/os/clock.h"

#define MARK_CANCELLED 1ull
#define RETRY_MS       20u

/* A hash, so that a version fits the set's mark. It is never 0 or MARK_CANCELLED. */
static uint64_t mark_of(const struct backup_set *restored, struct cairn_version version)
{
	const struct backup_record r = { .version = version.number,
					 .writer = version.incarnation << 8 | version.node };

	return backup_set_value(restored, &r);
}

int restore_stream_note(struct backup_set *restored, const struct kv_record *r,
			struct cairn_version version)
{
	const struct backup_record name = { .key = r->key, .key_bytes = (uint16_t)r->key_bytes };
	uint64_t *mark;
	int rc = backup_set_add(restored, &name, &mark);

	if (!rc)
		*mark = mark_of(restored, version);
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
	enum cairn_status feedback = CAIRN_NOT_FOUND;
	struct cairn_result r;

	while (mark && *mark != MARK_CANCELLED) {
		if (cairn_read(pipe->target.client, key, value, sizeof(value), &r) == CAIRN_OK) {
			if (*mark != mark_of(restored, r.version))
				break;
			*ret_had_ttl = r.number != 0;
			feedback = CAIRN_OK;
			cairn_del_version(pipe->target.client, key, r.version, &r);
		}
		if (r.status == CAIRN_OK || r.status == CAIRN_NOT_FOUND)
			*mark = MARK_CANCELLED;
		else if (r.status == CAIRN_DENIED || kv_signal_caught() ||
			 kv_record_now() >= end_ns)
			return r.status;
		else
			clock_sleep_ms(RETRY_MS);
	}
	return feedback;
}
