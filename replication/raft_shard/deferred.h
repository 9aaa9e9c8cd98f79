/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Forwarded updates for which the leader's log had no capacity. The leader's own clients retry
 * sooner than a follower does, and would otherwise take every entry that becomes available. The
 * queue gets every second such entry. If no other update claims the entry in between, the queued
 * updates proceed without waiting again.
 *
 * An update in the queue is equivalent to a frame that the network has delayed. It can be dropped
 * at any time, because the follower repeats it.
 */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_DEFERRED_H
#define CAIRN_REPLICATION_RAFT_SHARD_DEFERRED_H

#include "replication/core/raft_types.h"
#include "replication/core/replica_common.h"

#define DEFERRED_UPDATES_MAX 16u

struct deferred_update {
	struct request_id request_id;
	uint64_t expires_ns;
	uint32_t bytes;
	uint8_t data[RAFT_ENTRY_BYTES_MAX];
};

struct deferred_queue {
	uint32_t first, count;
	uint32_t unopposed;	/* how many of the oldest updates no longer wait for their turn */
	uint64_t served_index;	/* the latest log entry that came from this queue */
	uint64_t yield_ends_ns; /* until when an available entry is left to others; 0: none is */
	struct deferred_update update[DEFERRED_UPDATES_MAX];
};

/* Appends the update, unless the queue is full or already contains it. */
void deferred_add(struct replica *r, struct request_id request_id, const uint8_t *data,
		  uint32_t bytes);

/* Returns the oldest update, or NULL if there is none. */
const struct deferred_update *deferred_oldest(const struct replica *r);

/* Returns whether the next entry is the queue's, provided that it has an update. */
bool deferred_has_turn(const struct replica *r);

/* Times the others' turn. `may_proceed` says whether the log has capacity for the oldest update. */
void deferred_tick(struct replica *r, bool may_proceed);

/* Removes the oldest update. Its data stays valid until the next deferred_add. */
void deferred_remove(struct replica *r);

void deferred_remove_expired(struct replica *r);

#endif
