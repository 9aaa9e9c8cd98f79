/* SPDX-License-Identifier: Apache-2.0 */
/*
 * redis_target.h: compares batches of Redis keys with the cluster and writes those that differ.
 * Each write is conditional on the version that was compared. A write with an unknown outcome can
 * therefore be retried, and cannot overwrite a newer value if it takes effect late.
 */
#ifndef CAIRN_MGMT_KV_REDIS_TARGET_H
#define CAIRN_MGMT_KV_REDIS_TARGET_H

#include "mgmt/import/redis/redis_entry.h"
#include "mgmt/kv/kv_pipe.h"

struct redis_target {
	struct kv_pipe pipe; /* connected by the caller */
	int64_t started_ms;
	enum cairn_status failure; /* what stopped the import, or CAIRN_OK */
	int rc;			   /* the exit code of an error that has been printed */

	/* Private. */
	struct redis_entry *entries;
	size_t count, next;
	bool verifying;
};

/*
 * Both process the pending entries and update their status. They return false if the import must
 * stop, in which case the pipe must not be run again.
 */
bool redis_target_copy(struct redis_target *t, struct redis_entry *entries, size_t count);
bool redis_target_verify(struct redis_target *t, struct redis_entry *entries, size_t count);

/* Return by how much a correctly copied TTL may differ from the source's. */
int64_t redis_target_tolerance_ms(const struct redis_target *t, int64_t expires_ms);

/* Run the pipe with its current callbacks. Returns false if the import must stop. */
bool redis_target_run(struct redis_target *t, enum cairn_kind kind);

#endif
