/* SPDX-License-Identifier: Apache-2.0 */
/*
 * margin.h: stops Redis clients before the cluster is full, so that leases, locks and elections
 * still find space (docs/design/redis-gateway.md#the-margin).
 */
#ifndef CAIRN_MGMT_REDIS_STORE_MARGIN_H
#define CAIRN_MGMT_REDIS_STORE_MARGIN_H

#include "mgmt/redis/data/item.h"
#include "mgmt/redis/store/backend.h"

#define MARGIN_SHARE	20u /* the margin is this fraction of the quota */
#define MARGIN_PAUSE_NS (2ull * BACKEND_SPACE_NS)

/* The most that one write can add to the cluster. Initially zero. */
struct margin_claim {
	uint32_t keys, bytes;
	bool adds_data; /* more than a TTL or a counter's digits */
	bool is_granted;
};

/* Owned by the gateway's thread. Initially zero. */
struct margin {
	struct backend_space space;
	uint64_t sampled_ns, known_ns; /* the last sample, and the last one with figures */
	struct margin_sum {
		uint64_t keys, bytes;
	} pending,
		ended[3]; /* the claims that `space` may lack, and those of them that have ended */
};

enum margin_verdict {
	MARGIN_GRANTED,
	MARGIN_WAIT, /* try again after MARGIN_PAUSE_NS */
	MARGIN_REFUSED,
};

/* Adds a worker's figures to facts that started as zeros. Call it `times` times for that worker. */
static inline void margin_add_worker(struct backend_facts *facts, enum resource r, uint64_t used,
				     uint64_t left, uint64_t times)
{
	struct backend_space *least = &facts->space;
	uint64_t margin = (used + left) / MARGIN_SHARE;

	if (!(least->measured >> r & 1) ||
	    left + least->margin.of[r] < least->free.of[r] + margin) {
		least->free.of[r] = left;
		least->margin.of[r] = margin;
	}
	least->measured |= 1u << r;
	if (r != RESOURCE_MEMORY)
		return;
	facts->store_bytes += used / times;
	facts->store_bytes_limit += (used + left - margin) / times;
}

bool margin_is_reached(const struct backend_space *space);

/* Adds the write of a changed item to a claim. old_bytes is the size of its value, if it was read.
 */
void margin_add(struct margin_claim *c, const struct item *item, size_t name_bytes,
		size_t old_bytes);

/* Returns the claim of a write that may create a key. `bytes` includes the key's name. */
struct margin_claim margin_new_key(size_t bytes);

enum margin_verdict margin_request(struct margin *m, struct backend *b, uint64_t now_ns,
				   struct margin_claim *c);

/* Call this when the write has ended or was abandoned. It zeroes the claim, granted or not. */
void margin_release(struct margin *m, struct margin_claim *c);

#endif
