/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps a named client's UNLOCK from ending another client's lock (T-OWNER). Its entry has no space
 * for the owner, so the check has two parts. The node that receives the request compares the owner
 * with its applied state, whose index the entry carries. The leader then proposes the entry only if
 * no later entry can have locked the key with the same short ID.
 */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_LOCK_OWNER_H
#define CAIRN_REPLICATION_RAFT_SHARD_LOCK_OWNER_H

#include "replication/core/step.h"

struct raft_shard;

/* The leader's filter for that search. It covers the entries of `term` after index `from`. */
struct lock_edits {
	uint64_t from;
	uint32_t term;
	uint64_t latest[1024]; /* by key hash: the index of the latest EDIT */
};

/* Returns whether the request is an UNLOCK that names an owner, but may end another's lock. */
bool lock_owner_differs(const struct raft_shard *rs, const struct event *ev);

/* Takes each command that the leader is about to propose. Returns false if it must not yet. */
bool lock_owner_admits(struct raft_shard *rs, const uint8_t *data, uint32_t bytes);

#endif
