/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Prefetches the keys that the pipeline of a burst does not see. The cache misses of one lookup
 * depend on each other, but those of several keys can overlap.
 */
#ifndef CAIRN_DATAPLANE_SHARDS_PREFETCH_H
#define CAIRN_DATAPLANE_SHARDS_PREFETCH_H

#include "dataplane/shards/shards.h"

#define PREFETCH_KEYS 16u

/* Sets the hash and the likely entry of each message. */
void prefetch_messages(const struct store *store, struct keyed_message *list, uint32_t count);

/* Raft engine: prefetches for the next committed entries, and advances s->prefetched_index. */
void prefetch_committed(struct shards *s, uint16_t shard, uint64_t first_index);

#endif
