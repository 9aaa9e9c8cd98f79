/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Divides a node's [memory] settings among its workers. Every shard gets an equal part, so the
 * number of workers does not change how much the node can store.
 */
#ifndef CAIRN_MGMT_COMMON_WORKER_SHARE_H
#define CAIRN_MGMT_COMMON_WORKER_SHARE_H

#include "dataplane/space/quota.h"
#include "mgmt/common/config.h"

#define WORKER_RAFT_ENTRIES 8192u /* that each Raft shard keeps in memory */

/* Returns how many shards a worker owns. Worker 0 owns the most, and the last worker the fewest. */
static inline uint32_t worker_share_shards(uint32_t shard_count, uint32_t worker_count,
					   uint32_t worker)
{
	return (shard_count + worker_count - 1 - worker) / worker_count;
}

/* Returns the size of a worker's store on a data node. Requires cpu_workers <= shard_count. */
static inline struct store_config worker_share_store(const struct config *c, uint32_t shard_count,
						     uint32_t worker)
{
	uint64_t owned = worker_share_shards(shard_count, (uint32_t)c->cpu_workers, worker);
	uint64_t keys = (c->memory_keys_max * owned + shard_count - 1) / shard_count;

	return (struct store_config) { .keys_max = (uint32_t)min_u64(keys, STORE_KEYS_MAX),
				       .blob_bytes = c->memory_value_bytes * owned / shard_count };
}

/* Returns the least size of a worker's log if each shard is to keep its share of the old logs. */
static inline uint64_t worker_share_log(const uint64_t *old_bytes, uint32_t old_count,
					uint32_t shard_count, uint32_t worker_count,
					uint32_t worker)
{
	uint64_t bytes = 0;

	for (uint32_t shard = worker; shard < shard_count; shard += worker_count)
		bytes += old_bytes[shard % old_count] /
			 worker_share_shards(shard_count, old_count, shard % old_count);
	return round_up(bytes, BLOCK_BYTES);
}

#endif
