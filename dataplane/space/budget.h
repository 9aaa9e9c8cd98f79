/* SPDX-License-Identifier: Apache-2.0 */
/*
 * budget.h: how many updates a worker may admit while space is not low. These are pure functions of
 * the free space, which admission.c measures in every poll iteration.
 *
 * An update takes its space some time after it is admitted, and several nodes or shards admit
 * updates without knowing of each other's. Each therefore gets a share of the space, in which every
 * update counts as a new key of the largest size. One update is always allowed, so that none of
 * them starves. The reserve covers those.
 */
#ifndef CAIRN_DATAPLANE_SPACE_BUDGET_H
#define CAIRN_DATAPLANE_SPACE_BUDGET_H

#include "storage/record.h"

#define BUDGET_UNLIMITED UINT32_MAX

/* The store rounds a record up to its size class, which adds less than a sixth. */
#define BUDGET_SLOT_BYTES_MAX (RECORD_BYTES_MAX + RECORD_BYTES_MAX / 6)

/* The free space of the cluster's smallest node. Updates are counted at their largest size. */
struct budget_space {
	uint64_t free_keys;
	uint64_t reserve_keys;	     /* space is low if fewer keys than these are free */
	uint64_t store_updates;	     /* that fit in the store's memory */
	uint64_t log_updates;	     /* that fit in the log; at least 1 */
	uint64_t unpromised_updates; /* that leave committed transactions their space */

	/* Space that only hosted databases may use. */
	uint64_t held_keys, held_log_bytes;
	uint64_t unheld_store_bytes; /* the free memory that remains for other writers */
};

struct budget_hermes {
	uint32_t new_keys;	/* that this node may create until the next refresh */
	uint32_t in_flight_max; /* updates of any key */
};

static inline uint64_t budget_minus(uint64_t amount, uint64_t taken)
{
	return amount - min_u64(amount, taken);
}

/* Returns how many updates may be in flight in the whole cluster. */
static inline uint64_t budget_updates(const struct budget_space *space)
{
	uint64_t updates = space->log_updates;

	if (space->held_log_bytes != 0) {
		updates = budget_minus(updates, space->held_log_bytes / RECORD_BYTES_MAX);
		updates = min_u64(updates, space->unheld_store_bytes / BUDGET_SLOT_BYTES_MAX);
		updates = max_u64(updates, 1);
	}
	return min_u64(updates, space->unpromised_updates);
}

/* Updates in flight may use half of the reserve. The rest is for the updates of a full cluster. */
static inline uint64_t budget_key_slots(const struct budget_space *space)
{
	return budget_minus(space->free_keys, space->reserve_keys / 2 + space->held_keys);
}

/* Returns how many updates in flight may create a key, if `slots` keys are free for them. */
static inline uint64_t budget_new_keys(const struct budget_space *space, uint64_t slots)
{
	return min_u64(min_u64(slots, space->store_updates), budget_updates(space));
}

/*
 * With Hermes, every coordinator admits updates for the same stores. `in_flight` counts this node's
 * operations. A peer may still hold the `tombstones` that this node has collected recently.
 */
static inline struct budget_hermes budget_for_hermes(const struct budget_space *space,
						     uint64_t coordinators, uint64_t in_flight,
						     uint64_t tombstones)
{
	const uint64_t slots = budget_key_slots(space);
	/* That peer is not low on space, so the usable half of its reserve is certainly free. */
	const uint64_t uncertain_slots = budget_minus(slots, space->reserve_keys / 2);
	const uint64_t peer_slots = slots - min_u64(uncertain_slots, tombstones);
	const uint64_t key_share = budget_new_keys(space, peer_slots) / coordinators;
	const uint64_t update_share = max_u64(budget_updates(space) / coordinators, 1);

	return (struct budget_hermes) {
		.new_keys = (uint32_t)budget_minus(max_u64(key_share, 1), in_flight),
		.in_flight_max = (uint32_t)min_u64(update_share, UINT32_MAX),
	};
}

/*
 * With Raft, an entry creates its key only when it is applied. Returns how many unapplied entries a
 * worker's shards may have together. `entries_fit` is a further limit, or UINT64_MAX.
 */
static inline uint64_t budget_raft_entries(const struct budget_space *space, uint32_t shard_count,
					   uint64_t entries_fit)
{
	const uint64_t keys = budget_new_keys(space, budget_key_slots(space));
	const uint64_t entries = min_u64(keys, entries_fit);

	/* Other nodes may lead the other shards, and this node learns of their entries late. */
	return shard_count > 1 ? entries / 2 : entries;
}

/* Returns one shard's share of those entries, or BUDGET_UNLIMITED if its log cannot hold more. */
static inline uint32_t budget_raft_share(uint64_t entries, uint32_t shard_count,
					 uint32_t log_entries_max)
{
	const uint64_t share = entries / shard_count;

	return share >= log_entries_max ? BUDGET_UNLIMITED : (uint32_t)share;
}

/* Returns how many entries each shard may add, given the `unapplied` entries of all shards. */
static inline uint32_t budget_raft_spare(uint64_t entries, uint32_t shard_count, uint64_t unapplied)
{
	return (uint32_t)(budget_minus(entries, unapplied) / shard_count);
}

/*
 * Returns how many unapplied entries a shard may have: at most its share, and only as far as the
 * budget is unused. Other shards keep what they were granted when more was free.
 */
static inline uint32_t budget_for_raft_shard(uint32_t share, uint32_t spare, uint64_t unapplied)
{
	return (uint32_t)max_u64(min_u64(share, unapplied + spare), 1);
}

#endif
