/* SPDX-License-Identifier: Apache-2.0 */
/* throttle.h: a leader commits more slowly while a node could not finish its copy otherwise. */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_THROTTLE_H
#define CAIRN_REPLICATION_RAFT_SHARD_THROTTLE_H

#include "replication/core/replica_common.h"

/* throttle: the passes of the node that copies from this leader, and what clients pay for them. */
struct throttle {
	uint8_t node;
	uint64_t start, start_ns;     /* of its pass; start 0: nobody copies */
	uint64_t entries;	      /* applied during the pass before; 0: there was none */
	uint64_t gap_ns;	      /* from one commit to the next, on average; 0: no throttle */
	uint64_t due_ns;	      /* when more may be committed */
	uint64_t since_ns, until_ns;  /* of the throttle, unless another pass ends */
	uint64_t rest_ns[NODES_MAX];  /* no throttle for that node before */
	uint64_t waits_ns[NODES_MAX]; /* till then that node is taken to wait for its turn */
};

/* shard_throttle_on_pass: the node begins one, and says that it has applied up to `has`. */
void shard_throttle_on_pass(struct replica *r, uint8_t node, uint64_t has);
/* shard_throttle_on_wait: the node asks for a pass, and it is not its turn. */
void shard_throttle_on_wait(struct replica *r, uint8_t node);
/* shard_throttle_is_for_other: clients pay for another node than this one, which has to wait. */
bool shard_throttle_is_for_other(const struct replica *r, uint8_t node);
/* shard_throttle_rests: this node has had its throttle, and gets none for now. */
bool shard_throttle_rests(const struct replica *r, uint8_t node);
/* Whether a new entry would wait too long for its commit at the current rate. */
bool shard_throttle_is_backlogged(const struct replica *r);
/* shard_throttle_turn: with every tick; true: it took a step of raft. */
bool shard_throttle_turn(struct replica *r, struct actions *a);
uint64_t shard_throttle_deadline_ns(const struct replica *r);
/* shard_throttle_holds: the node has copied, and needs the log above this; UINT64_MAX: none. */
uint64_t shard_throttle_holds(const struct replica *r);
/* shard_throttle_end: commits are free again, and the passes so far forgotten. */
void shard_throttle_end(struct replica *r);

#endif
