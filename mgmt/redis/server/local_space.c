/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/server/local_space.h"

#include "dataplane/telemetry/client_space.h"
#include "mgmt/redis/store/margin.h"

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
			struct client_space u = client_space_of(extra, stats->worker[w].store_keys,
								r, reserved.of[r] * own / shards);

			margin_add_worker(facts, r, u.used, u.left, 1);
		}
	}
}
