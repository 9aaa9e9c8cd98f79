/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The updates that a nearly full cluster (SPACE_LOW) accepts besides deletes. They draw on the
 * reserve, which is the space that remains when ordinary writes are first refused.
 *
 * A node judges an update by its own copy of the key, which may change before the update runs. That
 * judgement is only policy. Overflow is prevented by the level that each node announces in HELLO,
 * and by replica_limits.reserve_updates.
 */
#ifndef CAIRN_REPLICATION_CORE_RESERVE_H
#define CAIRN_REPLICATION_CORE_RESERVE_H

#include "replication/core/edit.h"

/* What a node's reserve still allows. Each level includes the previous ones. */
enum reserve_level {
	RESERVE_NONE,	 /* also announced by releases before 0.2.0 */
	RESERVE_REPLACE, /* updates that do not enlarge a key, and changes to Redis users */
	RESERVE_TTL,	 /* adding a TTL, which takes META_TIMED_BYTES */
};

struct replica;

/* Returns this node's enum reserve_level. */
uint8_t reserve_level(const struct replica *r);

/* Returns whether a reachable peer is short of space for this shard. */
bool reserve_peer_is_low(const struct replica *r);

/*
 * Returns whether the request is of a kind that may use the reserve: it cannot create its key, or
 * it is a conditional update of .redis/users, so that an operator can lock out a client.
 */
bool reserve_is_candidate(const struct wire_message *m);

/* Returns whether the request is a candidate and every reachable node has some reserve left. */
bool reserve_is_open(const struct replica *r, const struct wire_message *m);

/* Like reserve_is_open, but also checks the effect on `e`, which is NULL for an absent key. */
bool reserve_admits(const struct replica *r, const struct wire_message *m, const struct entry *e);

#endif
