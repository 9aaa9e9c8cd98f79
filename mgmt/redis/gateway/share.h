/* SPDX-License-Identifier: Apache-2.0 */
/*
 * share.h: the part of the key space that a connection serves.
 *
 * The hash slots are divided into [redis] cluster_masters *shares*. Each cluster port serves one
 * share, the same one on every node and at all times, and behaves like a node of a Redis Cluster
 * that has those slots. The slot map (admin/slot_map.h) only recommends a node for each share. A
 * client that sends KEYS or FLUSHDB to each master of any map thus covers every key exactly once.
 *
 * The other listeners have a zeroed share, which contains every slot and all databases.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_SHARE_H
#define CAIRN_MGMT_REDIS_GATEWAY_SHARE_H

#include "mgmt/redis/resp/text.h"
#include "replication/core/slot.h"

#define SHARE_COUNT_MAX	 NODES_MAX
#define SHARE_CROSS_SLOT "CROSSSLOT Keys in request don't hash to the same slot"

struct request;

struct share {
	uint16_t first, end; /* its slots, excluding `end` */
	uint8_t index;
	uint8_t db; /* the database that the client knows as 0, unless its user has a home */
};

/* The boundaries are those that redis-cli --cluster create chooses. */
struct share share_make(uint32_t index, uint32_t count, uint8_t db);

static inline bool share_is_partial(const struct share *s)
{
	return s->end != 0;
}

static inline uint16_t share_slot_of(struct text key)
{
	return slot_of_key(key.data, (uint32_t)key.bytes);
}

static inline bool share_has_slot(const struct share *s, uint16_t slot)
{
	return slot >= s->first && slot < s->end;
}

static inline bool share_has_key(const struct share *s, struct text key)
{
	return !share_is_partial(s) || share_has_slot(s, share_slot_of(key));
}

/* Return the slot of the first key or sharded channel, or -1 if the request has none. */
int32_t share_request_slot(const struct request *r);

/* Check a request on a cluster port. Returns false with the error MOVED or CROSSSLOT. */
bool share_admits(struct request *r);

/* Return true if share_admits() has replied MOVED to the request. */
bool share_has_redirected(const struct request *r);

#endif
