/* SPDX-License-Identifier: Apache-2.0 */
/* Load the state that a later step will touch into the cache. These functions change nothing. */
#ifndef CAIRN_REPLICATION_REPLICA_PREFETCH_H
#define CAIRN_REPLICATION_REPLICA_PREFETCH_H

#include "replication/core/entry.h"
#include "replication/core/wire/wire.h"

struct replica;

/* For an update of this entry, which may be unused or belong to another shard. */
void replica_prefetch_update(const struct replica *r, const struct entry *e);

/* For a list of ACKs (replication/core/wire/list.h). */
void replica_prefetch_acks(const struct replica *r, struct wire_message acks);

#endif
