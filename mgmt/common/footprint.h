/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Computes the most memory that a node can use, with the functions that size its allocations.
 * A program that has no network port links dataplane/port/netdev_none.c for this.
 */
#ifndef CAIRN_MGMT_COMMON_FOOTPRINT_H
#define CAIRN_MGMT_COMMON_FOOTPRINT_H

#include "dataplane/base/config.h"
#include "mgmt/common/config.h"

/* Replicated sessions of a Raft shard. Every node and every salvage must use the same number. */
#define FOOTPRINT_SESSIONS 128u

/* All amounts are bytes. The gateway's connections and the hosted servers are not included. */
struct footprint {
	uint64_t stores;   /* keys, values and their indexes */
	uint64_t tables;   /* the workers' other memory, such as sessions and log buffers */
	uint64_t programs; /* frame buffers, statistics and the processes themselves */
	uint64_t daemons;  /* the part of `programs` that cairnd and the gateway take */
	uint64_t total;
};

struct footprint footprint_with(const struct config *c, uint64_t shards, bool is_raft);

/* If the settings omit the engine or the shard count, this assumes those of a new node. */
struct footprint footprint_of(const struct config *c);

/* Like footprint_of, but prefers what this machine's data directory was formatted with. */
struct footprint footprint_of_local(const struct config *c);

/* Returns the size of a worker's store, which has its shards' share of [memory]. */
struct store_config footprint_store(const struct config *c, const struct superblock *sb,
				    uint32_t worker);

/* Returns the sizes of the spill file and its cache, for a worker whose log has this size. */
static inline struct spill_config footprint_spill(const struct config *c, uint64_t log_bytes)
{
	uint64_t slots =
		c->storage_spill && !c->node_witness ? log_bytes / 2 / SPILL_SLOT_BYTES : 0;

	return (struct spill_config) { .slots = (uint32_t)slots, .buffers = SPILL_BUFFERS };
}

static inline uint64_t footprint_spill_bytes(const struct config *c, uint64_t log_bytes)
{
	return (uint64_t)footprint_spill(c, log_bytes).slots * SPILL_SLOT_BYTES;
}

/* Returns the size of a new node's logs and spill files. */
static inline uint64_t footprint_disk_bytes(const struct config *c)
{
	return (c->storage_wal_bytes + footprint_spill_bytes(c, c->storage_wal_bytes)) *
	       c->cpu_workers;
}

/* Returns the free space for a second set of logs, which replace damaged ones. */
static inline uint64_t footprint_spare_disk_bytes(const struct config *c)
{
	return c->storage_wal_bytes * c->cpu_workers;
}

/* Returns the disk space that a node should have. */
static inline uint64_t footprint_advised_disk_bytes(const struct config *c)
{
	return footprint_disk_bytes(c) + footprint_spare_disk_bytes(c);
}

/* Sets the sizes of a worker's tables and buffers. Add any new size here, so that it is counted. */
void footprint_set_tables(struct worker_config *w);

/* Returns the most memory that the gateway's threads together use for copies of large values. */
static inline uint64_t footprint_gateway_cache_bytes(const struct config *c)
{
	return c->redis_memory_bytes / 4;
}

#endif
