/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/server/local_space.h"

#include "mgmt/redis/store/margin.h"

#define TOMBSTONE_BYTES 32u /* a low estimate */

static uint64_t minus(uint64_t a, uint64_t b)
{
	return a - min_u64(a, b);
}

static struct space_amount amount_of(uint64_t keys, uint64_t bytes)
{
	return (struct space_amount) {
		{ [RESOURCE_KEYS] = keys, [RESOURCE_MEMORY] = bytes, [RESOURCE_LOG] = bytes }
	};
}

/* Returns the reservations of all hosted databases. One worker has the catalog. */
static struct space_amount reserved_on_node(const struct stats_region *stats, uint32_t workers)
{
	uint64_t keys = 0, bytes = 0;

	for (uint32_t w = 0; w < workers; w++) {
		const struct hosted_stats *h = &stats->extra[w].stats.hosted;
		size_t end = min_u64(h->catalog_bytes, sizeof(h->catalog));

		for (size_t at = 0; at < end; at += HOSTED_RECORD_BYTES) {
			bytes += load_u64(h->catalog + at);
			keys += load_u64(h->catalog + at + 8);
		}
	}
	return amount_of(keys, bytes);
}

struct usage {
	uint64_t used, left, margin;
};

/* `reserved` is this worker's share of the reservations. */
static struct usage usage_of(const struct stats_region *stats, uint32_t worker, enum resource r,
			     uint64_t reserved)
{
	const struct quota_stats *q = &stats->extra[worker].stats.quota;
	const struct hosted_stats *h = &stats->extra[worker].stats.hosted;
	uint64_t hosted = amount_of(h->used_keys, h->used_bytes).of[r], used = q->used.of[r];
	uint64_t tombstones = minus(stats->worker[worker].store_keys, q->used.of[RESOURCE_KEYS]);
	int64_t spare = r == RESOURCE_KEYS     ? h->spare_keys
			: r == RESOURCE_MEMORY ? h->spare_bytes
					       : h->spare_log_bytes;
	struct usage u = { .used = minus(used, hosted) };

	/*
	 * Raft may keep tombstones until the cluster is full, so they count as free. Only when keys
	 * are short and none is reserved does it collect them before the margin.
	 */
	uint64_t collectable = r != RESOURCE_KEYS ? tombstones * TOMBSTONE_BYTES
			       : reserved != 0	  ? tombstones
						  : 0;

	if (r == RESOURCE_KEYS)
		used += tombstones;
	if (reserved == 0)
		u.left = minus(q->limit.of[r] + collectable, used);
	else
		u.left =
			minus((uint64_t)max_i64(spare, 0) + collectable, max_u64(reserved, hosted));
	u.margin = (u.used + u.left) / MARGIN_SHARE;
	return u;
}

void local_space_measure(const struct stats_region *stats, uint32_t gateways,
			 struct backend_facts *facts)
{
	uint32_t shards = stats->shard_count;
	uint32_t workers = min_u32(min_u32(stats->worker_count, shards), WORKERS_MAX);
	struct space_amount reserved = reserved_on_node(stats, workers);
	struct backend_space *least = &facts->space;

	least->gateways = workers != 0 ? gateways : 0;
	for (uint32_t w = 0; w < workers; w++) {
		const struct worker_extra *extra = &stats->extra[w].stats;
		uint64_t own = (shards - w + workers - 1) / workers;

		facts->keys += minus(stats->worker[w].store_keys,
				     stats->worker[w].store_tombstones + extra->hosted.used_keys);
		if (extra->quota.limit.of[RESOURCE_KEYS] == 0) /* a witness, or still starting */
			least->gateways = 0;
		for (enum resource r = 0; r < RESOURCE_COUNT; r++) {
			struct usage u = usage_of(stats, w, r, reserved.of[r] * own / shards);

			if (w == 0 || u.left + least->margin.of[r] < least->free.of[r] + u.margin) {
				least->free.of[r] = u.left;
				least->margin.of[r] = u.margin;
			}
			if (r != RESOURCE_MEMORY)
				continue;
			facts->store_bytes += u.used;
			facts->store_bytes_limit += u.used + u.left - u.margin;
		}
	}
}
