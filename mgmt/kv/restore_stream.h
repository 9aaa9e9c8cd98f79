/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore_stream.h: undoes the records that a piped backup cancels after they have been restored.
 * A key is deleted only while it has the restored value, so a client's newer value is kept.
 */
#ifndef CAIRN_MGMT_KV_RESTORE_STREAM_H
#define CAIRN_MGMT_KV_RESTORE_STREAM_H

#include "mgmt/backup/key_set.h"
#include "mgmt/kv/kv_pipe.h"

/* Return a fingerprint of the value, which is greater than 1. */
uint64_t restore_stream_mark(struct cairn_bytes value);

/*
 * Remember a restored value. If the write is not `certain`, it does not replace an earlier one.
 * Returns 0 or a negative errno.
 */
int restore_stream_note(struct backup_set *restored, const struct kv_record *r, bool certain);

/*
 * Delete the key. Returns CAIRN_OK, CAIRN_NOT_FOUND if it does not have a restored value, or an
 * error. No write of the key may be in flight.
 */
enum cairn_status restore_stream_cancel(struct backup_set *restored, const struct kv_pipe *pipe,
					struct cairn_bytes key, bool *ret_had_ttl);

/* Return whether the key is absent after restore_stream_cancel(). */
bool restore_stream_is_cancelled(const struct backup_set *restored, struct cairn_bytes key);

#endif
