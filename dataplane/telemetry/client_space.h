/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A worker's space as Redis gateways count it, without that of hosted databases.
 *
 * A gateway whose own node is down requests these figures from another node, with a tally
 * (WIRE_TALLY) of CLIENT_SPACE_PREFIX. For each shard, the response lists one key that consists of
 * u64s: the number of the worker's shards, and then `used` and `left` for each resource.
 */
#ifndef CAIRN_DATAPLANE_TELEMETRY_CLIENT_SPACE_H
#define CAIRN_DATAPLANE_TELEMETRY_CLIENT_SPACE_H

#include "dataplane/telemetry/stats.h"

#define CLIENT_SPACE_PREFIX	     ".redis/space"
#define CLIENT_SPACE_BYTES	     (8 + 16 * RESOURCE_COUNT)
#define CLIENT_SPACE_TOMBSTONE_BYTES 32u /* a low estimate */

struct client_space {
	uint64_t used, left;
};

/* `entries` includes tombstones. `reserved` is the worker's share of the hosted reservations. */
static inline struct client_space client_space_of(const struct worker_extra *worker,
						  uint64_t entries, enum resource r,
						  uint64_t reserved)
{
	const struct quota_stats *q = &worker->quota;
	const struct hosted_stats *h = &worker->hosted;
	uint64_t hosted = r == RESOURCE_KEYS ? h->used_keys : h->used_bytes, used = q->used.of[r];
	uint64_t tombstones = entries - min_u64(entries, q->used.of[RESOURCE_KEYS]);
	int64_t spare = r == RESOURCE_KEYS     ? h->spare_keys
			: r == RESOURCE_MEMORY ? h->spare_bytes
					       : h->spare_log_bytes;

	if (r == RESOURCE_MEMORY) {
		hosted -= min_u64(hosted, worker->spill.used_bytes);
		reserved -= min_u64(reserved, worker->spill.reserved_bytes);
	}
	/*
	 * Raft may keep tombstones until the cluster is full, so they count as free. Only when keys
	 * are short and none is reserved does it collect them before the margin.
	 */
	uint64_t collectable = r != RESOURCE_KEYS ? tombstones * CLIENT_SPACE_TOMBSTONE_BYTES
			       : reserved != 0	  ? tombstones
						  : 0;
	uint64_t all = collectable + (reserved == 0 ? q->limit.of[r] : (uint64_t)max_i64(spare, 0));
	uint64_t taken = reserved != 0 ? max_u64(reserved, hosted)
				       : used + (r == RESOURCE_KEYS ? tombstones : 0);

	return (struct client_space) { used - min_u64(used, hosted), all - min_u64(all, taken) };
}

#endif
