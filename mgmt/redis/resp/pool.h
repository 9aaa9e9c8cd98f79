/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pool.h: free lists for the short-lived memory of commands. Once a workload has warmed them up,
 * its requests, key queues and buffers need no heap allocation. A pool is not thread-safe.
 */
#ifndef CAIRN_MGMT_REDIS_RESP_POOL_H
#define CAIRN_MGMT_REDIS_RESP_POOL_H

#include <stdlib.h>

#include "replication/core/base.h"

/* Block sizes rise in fine steps up to POOL_COARSE, and in steps of that size afterwards. */
#define POOL_FINE      64u
#define POOL_COARSE    1024u
#define POOL_BLOCK_MAX 65536u
#define POOL_CLASSES   (POOL_COARSE / POOL_FINE + POOL_BLOCK_MAX / POOL_COARSE)
#define POOL_IDLE_MAX  (4u << 20) /* above this, all unused blocks return to the heap */

/* Reuse would hide memory errors from AddressSanitizer. */
#ifdef __SANITIZE_ADDRESS__
#define POOL_ENABLED false
#else
#define POOL_ENABLED true
#endif

/* A zeroed pool is empty. */
struct pool {
	void *unused[POOL_CLASSES]; /* linked through their first bytes */
	size_t idle_bytes;
	uint64_t allocations; /* blocks taken from the heap */
};

/* Free all unused blocks. The pool remains usable. */
void pool_clear(struct pool *p);

/* The slow path of pool_take(). Aborts if memory runs out. */
void *pool_allocate(struct pool *p, size_t bytes);

static inline bool pool_serves(const struct pool *p, size_t bytes)
{
	return POOL_ENABLED && p && bytes - 1 < POOL_BLOCK_MAX;
}

static inline size_t pool_block_bytes(size_t bytes)
{
	return ((bytes - 1) | (bytes <= POOL_COARSE ? POOL_FINE - 1 : POOL_COARSE - 1)) + 1;
}

static inline void **pool_list(struct pool *p, size_t bytes)
{
	return &p->unused[bytes <= POOL_COARSE
				  ? (bytes - 1) / POOL_FINE
				  : POOL_COARSE / POOL_FINE + (bytes - 1) / POOL_COARSE];
}

/* Return uninitialized memory, from the heap if p is NULL. pool_give() needs the same p and size.
 */
static inline void *pool_take(struct pool *p, size_t bytes)
{
	void **block = pool_serves(p, bytes) ? *pool_list(p, bytes) : NULL;

	if (!block)
		return pool_allocate(p, bytes);
	*pool_list(p, bytes) = *block;
	__builtin_prefetch(*block, 1);
	p->idle_bytes -= pool_block_bytes(bytes);
	return block;
}

static inline void pool_give(struct pool *p, void *block, size_t bytes)
{
	if (!pool_serves(p, bytes)) {
		free(block);
		return;
	}
	*(void **)block = *pool_list(p, bytes);
	*pool_list(p, bytes) = block;
	p->idle_bytes += pool_block_bytes(bytes);
	if (p->idle_bytes > POOL_IDLE_MAX)
		pool_clear(p);
}

#endif
