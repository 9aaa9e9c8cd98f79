/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps the leaders of shards that share a store from overfilling it together
 * (docs/design/quota.md, Raft shards that share a store). A leader may lag arbitrarily far in
 * the other shards, so it cannot rely on its own store alone.
 */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_SHARING_H
#define CAIRN_REPLICATION_RAFT_SHARD_SHARING_H

#include "replication/core/raft_types.h"
#include "replication/core/space/capacity.h"

struct replica;

struct sharing {
	/* The newest charge of the shard that a leader has announced, and its log index then. */
	struct space_amount charge;
	uint64_t index;
	uint8_t full; /* bitmap of the peers that have marked an ACK since their last HELLO */
};

/* See replica_exchange_charge. */
struct space_amount sharing_exchange(struct replica *r, struct space_amount local);

/* Every node repeats the announcement in its HELLOs, because the leaders may be disconnected. */
void sharing_fill_hello(const struct replica *r, uint8_t *value);
void sharing_on_hello(struct replica *r, uint8_t from, const uint8_t *value);

/*
 * A full node marks its acknowledgements, so that a leader cannot commit more than one window of
 * entries without learning of the shortage. Call sharing_mark only while this node is full.
 */
void sharing_mark(const struct replica *r, struct raft_message *m);
void sharing_on_message(struct replica *r, uint8_t from, const struct raft_message *m);

/* Returns whether growth must wait for the HELLO of a peer that has marked an acknowledgement. */
bool sharing_awaits_hello(const struct replica *r);

#endif
