/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Limits the space that the only member gives to a shadow's offers (docs/internals/hermes.md,
 * Offers from shadows). The member cannot serve, and so cannot delete, until it has responded to
 * them all. Like updates in flight, offers that may be abandoned can use half of the reserve.
 */
#ifndef CAIRN_DATAPLANE_SHARDS_OFFERS_H
#define CAIRN_DATAPLANE_SHARDS_OFFERS_H

#include "dataplane/shards/shards.h"
#include "replication/replica_inspect.h"

/* Returns whether the message is an INV that a shadow has sent in its reconciliation pass. */
static inline bool offers_is_offer(const struct shards *s, const struct wire_header *h,
				   const struct wire_message *m)
{
	return m->type == WIRE_INV && (m->flags & WIRE_REPLAY) &&
	       (m->id & WIRE_OP_NONE) == WIRE_OP_NONE &&
	       (replica_view(s->base->replica[h->shard])->shadows >> h->from & 1);
}

/* Returns whether offers may add this number of keys and bytes to the store. */
static inline bool offers_fit(const struct shards *s, uint64_t keys, uint64_t bytes)
{
	struct store_usage u = store_usage(s->store);

	if (keys != 0 && u.keys_max - u.keys < keys + s->low_keys / 2)
		return false;
	return s->log->fill != LOG_OVERFULL &&
	       u.blob_bytes - u.blob_used + s->log->bodies->loose_bytes >= bytes + s->low_blob / 2;
}

#endif
