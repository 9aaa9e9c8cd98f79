/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore_stream.h: undoes the records that a piped backup cancels after they have been restored.
 * A key is deleted only while it has the version that this restore wrote.
 */
#ifndef CAIRN_MGMT_KV_RESTORE_STREAM_H
#define CAIRN_MGMT_KV_RESTORE_STREAM_H

#include "mgmt/backup/file/key_set.h"
#include "mgmt/kv/kv_pipe.h"

/* Remember the version that a write of this restore returned. Returns 0 or a negative errno. */
int restore_stream_note(struct backup_set *restored, const struct kv_record *r,
			struct cairn_version version);

/*
 * Delete the key. Returns CAIRN_OK, CAIRN_NOT_FOUND if it does not have a restored version, or an
 * error. No write of the key may be in flight.
 */
enum cairn_status restore_stream_cancel(struct backup_set *restored, const struct kv_pipe *pipe,
					struct cairn_bytes key, bool *ret_had_ttl);

/* Return whether the key is absent after restore_stream_cancel(). */
bool restore_stream_is_cancelled(const struct backup_set *restored, struct cairn_bytes key);

#endif
