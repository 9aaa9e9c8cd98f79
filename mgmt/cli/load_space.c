/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/load_space.h"

#include "mgmt/common/worker_share.h"
#include "replication/core/transfer/pieces.h"
#include "storage/body.h"
#include "storage/record.h"

/* A node accepts a large value only while it has several times that much free space. */
#define SPARE_VALUES 4u
/* Covers an allocation's owner number and its rounding. */
#define SLOT_OVERHEAD_BYTES 16u

/* Unless the pool has small pages, neighbouring size classes differ by less than 25%. */
static uint64_t memory_of(uint64_t bytes, uint64_t allocations)
{
	return (bytes + allocations * SLOT_OVERHEAD_BYTES) * 5 / 4;
}

/* A value above VALUE_BYTES_MAX counts as a payload, which takes more space than an inline one. */
static struct space_amount space_of(const struct backup_record *r)
{
	const bool is_large = r->value_bytes > VALUE_BYTES_MAX;
	const uint32_t value_bytes = (is_large ? META_REFERENCE_BYTES : r->value_bytes) +
				     (r->expires_ms != 0 ? META_TIMED_BYTES : 0);
	const struct record update = { .key_bytes = r->key_bytes,
				       .value_bytes = (uint16_t)value_bytes };
	struct space_amount a = { {
		[RESOURCE_KEYS] = 1,
		[RESOURCE_MEMORY] = memory_of(r->key_bytes + value_bytes, 1),
		[RESOURCE_LOG] = record_bytes(&update),
	} };

	if (is_large) {
		a.of[RESOURCE_MEMORY] += memory_of(sizeof(struct body) + r->value_bytes,
						   1 + pieces_of(r->value_bytes));
		a.of[RESOURCE_LOG] += body_log_bytes(r->value_bytes);
	}
	return a;
}

void load_space_add(struct load_space *s, const struct backup_record *r)
{
	struct space_amount *sum = &s->slot[slot_of_key(r->key, r->key_bytes)];
	const struct space_amount added = space_of(r);

	for (enum resource i = 0; i < RESOURCE_COUNT; i++)
		sum->of[i] += added.of[i];
	s->value_bytes_max = max_u32(s->value_bytes_max, r->value_bytes);
}

static bool worker_fits(const struct load_space *s, const struct config *c, uint16_t worker)
{
	const uint16_t shards = (uint16_t)c->cluster_shards, workers = (uint16_t)c->cpu_workers;
	const struct quota_worker w = {
		.store = worker_share_store(c, shards, worker),
		.device_bytes = c->storage_wal_bytes,
		.shards = (uint16_t)worker_share_shards(shards, workers, worker),
		.shard_count = shards,
		.worker_count = workers,
	};
	const struct capacity capacity = quota_capacity(&w);
	const struct space_amount limit = quota_limit_of(capacity);
	const bool has_small_pages = w.store.blob_bytes < BLOB_SMALL_POOL_BYTES;

	if (has_small_pages || s->value_bytes_max > 1u << capacity.value_log2)
		return false;
	for (enum resource i = 0; i < RESOURCE_COUNT; i++) {
		uint64_t needed = i == RESOURCE_KEYS ? 0 : SPARE_VALUES * s->value_bytes_max;

		for (uint16_t slot = 0; slot < SLOT_COUNT; slot++)
			if (slot_shard(slot, shards) % workers == worker)
				needed += s->slot[slot].of[i];
		if (needed > limit.of[i] * w.shards / shards)
			return false;
	}
	return true;
}

bool load_space_fits(const struct load_space *s, const struct config *c)
{
	for (uint16_t worker = 0; worker < c->cpu_workers; worker++)
		if (!worker_fits(s, c, worker))
			return false;
	return true;
}
