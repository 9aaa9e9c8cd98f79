/* SPDX-License-Identifier: Apache-2.0 */
/* The part of a Raft shard's recovery that continues after the node has started. */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_RECOVER_H
#define CAIRN_REPLICATION_RAFT_SHARD_RECOVER_H

#include <stdbool.h>

struct replica;

/* Implements replica_applies_recovered (replica_tail.h). */
bool raft_shard_applies_recovered(const struct replica *r);

#endif
