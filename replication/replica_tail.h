/* SPDX-License-Identifier: Apache-2.0 */
/* The part of a replica's recovery that continues after the node has started. */
#ifndef CAIRN_REPLICATION_REPLICA_TAIL_H
#define CAIRN_REPLICATION_REPLICA_TAIL_H

#include <stdbool.h>

struct replica;

/*
 * Raft only: returns whether the pending STEP_APPLY is for an entry that recovery read from the log
 * but did not replay. The node may have applied that entry before it restarted. An entry that has
 * replaced a truncated one does not count.
 */
bool replica_applies_recovered(const struct replica *r);

#endif
