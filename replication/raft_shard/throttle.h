/* SPDX-License-Identifier: Apache-2.0 */
/* throttle.h: limits a leader's commit rate so that the receiver of a snapshot can catch up. */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_THROTTLE_H
#define CAIRN_REPLICATION_RAFT_SHARD_THROTTLE_H

#include "replication/core/replica_common.h"

/* The passes of the current receiver, and the rate limit derived from them. */
struct throttle {
	uint8_t node;
	uint64_t start, start_ns;	 /* of the current pass; start is 0 without a receiver */
	uint64_t entries;		 /* applied during the previous pass, or 0 */
	uint64_t gap_ns;		 /* average time between commits; 0: not throttled */
	uint64_t due_ns;		 /* when the commit limit advances next */
	uint64_t since_ns, until_ns;	 /* start of the throttle; timeout of the pass */
	uint64_t cooldown_ns[NODES_MAX]; /* end of each node's cooldown */
	uint64_t waiting_ns[NODES_MAX];	 /* the node counts as waiting until then */
};

/* The node starts a pass and reports its applied index. */
void shard_throttle_on_pass(struct replica *r, uint8_t node, uint64_t applied);
/* The node has requested a pass but must wait for its turn. */
void shard_throttle_on_wait(struct replica *r, uint8_t node);
/* Whether the shard is throttled for a different node. */
bool shard_throttle_is_for_other(const struct replica *r, uint8_t node);
/* Whether the last throttle for this node is too recent for another one. */
bool shard_throttle_in_cooldown(const struct replica *r, uint8_t node);
/* Whether a new entry would wait too long for its commit at the current rate. */
bool shard_throttle_is_backlogged(const struct replica *r);
/* Called on every tick. Returns true if it stepped the Raft core. */
bool shard_throttle_tick(struct replica *r, struct actions *a);
uint64_t shard_throttle_deadline_ns(const struct replica *r);
/* The index after which the receiver still needs the log, or UINT64_MAX. */
uint64_t shard_throttle_retains(const struct replica *r);
/* Removes the rate limit, starts the cooldown and resets the pass statistics. */
void shard_throttle_end(struct replica *r);

#endif
