/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Applies the cluster's quota to one worker (docs/design/quota.md). Admission control sees the
 * worker's store and log as if they were on the smallest data node, so whatever it admits fits
 * every node, including the absent ones.
 */
#ifndef CAIRN_DATAPLANE_SPACE_QUOTA_H
#define CAIRN_DATAPLANE_SPACE_QUOTA_H

#include "replication/core/space/capacity.h"
#include "storage/store.h"

#define QUOTA_RESERVE_PERMILLE 50u   /* the usual worker_config.space_low_permille */
#define QUOTA_PAGE_BYTES       8192u /* a multiple of every page size of the store */

struct shards;

/* The settings that determine a worker's capacity. */
struct quota_worker {
	struct store_config store;
	uint64_t device_bytes;	/* of its log */
	uint32_t segment_bytes; /* 0: the default for that size */
	uint16_t shards;	/* that it owns; 0 on a witness */
	uint16_t shard_count, worker_count;
};

/* Returns the capacity of a node on which every shard has as much space as at this worker. */
struct capacity quota_capacity(const struct quota_worker *w);

/* Returns the capacity of a node, given those that two of its workers imply. */
struct capacity quota_capacity_min(struct capacity a, struct capacity b);

/* Returns how much a node can hold before it refuses growth. */
struct space_amount quota_limit_of(struct capacity c);

/*
 * Sets the overdraft of a store that this many Raft shards share, each with entries_max entries in
 * memory. It holds what their leaders commit before they learn that the store is full.
 *
 * A leader has at most a quarter of entries_max in flight, and no more than fit the store. A full
 * follower may have acknowledged one such window without applying it, and then receives another.
 */
static inline void quota_add_overdraft(struct store_config *store, uint32_t shards,
				       uint32_t entries_max)
{
	uint64_t entries = shards > 1 ? 2ull * shards * (entries_max / 4) : 0;
	uint64_t keys = min_u64(entries, 2ull * store->keys_max);
	uint64_t bytes = min_u64(entries * ENTRY_BYTES_MAX, 2 * store->blob_bytes);

	store->overdraft_keys = (uint32_t)min_u64(keys, STORE_KEYS_MAX - store->keys_max);
	store->overdraft_bytes = round_up(bytes, QUOTA_PAGE_BYTES);
}

/* Uploaded and offered values take at most 1/4 of a store, and leave 1/8 of its reserve. */
#define QUOTA_TRANSFER_SHARE 4u
#define QUOTA_ENTRY_SHARE    8u

/* Owned by the worker. Amounts refer to the worker's shards. */
struct quota {
	struct capacity own;		  /* workers == 0 if the worker has no shards */
	struct capacity nodes[NODES_MAX]; /* of the other nodes that count */
	struct space_amount nominal;	  /* the size of this worker, without the overdraft */
	struct space_amount size;	  /* the same on the smallest node */
	struct space_amount extra;	  /* added to the usage: skew, and missing Raft entries */
	bool is_active;			  /* `size` or `extra` may change with the usage */
	uint8_t node[RESOURCE_COUNT];	  /* the smallest node */
	uint8_t smaller;		  /* bitmap of the nodes that may limit this worker */
	uint8_t limiting;		  /* the subset from which `size` was computed */
	/*
	 * Shards whose numbers are equal modulo the period share a worker on every node. If worker
	 * counts differ, this worker has several such groups, and its fullest one decides.
	 */
	uint16_t period;
};

void quota_init(struct shards *s);

/* Adopts the capacities of the nodes that count, with workers == 0 for all others. */
void quota_set_nodes(struct shards *s, const struct capacity nodes[NODES_MAX]);

/* Updates the quota from the usage. Call once per poll iteration if quota.is_active. */
void quota_refresh(struct shards *s);

/* Like store_usage and store_updates_left, but on the smallest node. */
struct store_usage quota_usage(const struct shards *s);
uint64_t quota_updates_left(const struct shards *s, const struct store_usage *u);

/* Like store_usage, but without the overdraft. */
struct store_usage quota_own_usage(const struct shards *s);

/* Refreshes the quota and worker_extra.quota. */
void quota_housekeep(struct shards *s);

#endif
