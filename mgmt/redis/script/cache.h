/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cache.h: the compiled scripts of a process, by SHA-1. All functions but cache_init() and
 * cache_free() are thread-safe.
 *
 * Scripts from EVAL and from SCRIPT LOAD have separate LRU lists and size limits, so a client that
 * generates scripts cannot evict those that applications have loaded.
 */
#ifndef CAIRN_MGMT_REDIS_SCRIPT_CACHE_H
#define CAIRN_MGMT_REDIS_SCRIPT_CACHE_H

#include <pthread.h>

#include "mgmt/redis/resp/list.h"
#include "mgmt/redis/script/script.h"

#define CACHE_BYTES_MAX (16u << 20) /* per origin */

enum cache_origin { CACHE_EVAL, CACHE_LOAD, CACHE_ORIGINS };

struct cache {
	pthread_mutex_t lock;
	struct table by_sha;
	struct list by_use[CACHE_ORIGINS]; /* least recently used first */
	size_t bytes[CACHE_ORIGINS];
	uint64_t generation, generation_ns;
};

struct cache_usage {
	size_t count, bytes;
};

/* The seed must be secret. */
void cache_init(struct cache *c, uint64_t seed);
void cache_free(struct cache *c);

/* Return a new reference to the script, or NULL. */
struct script *cache_find(struct cache *c, const struct script_sha *sha);

/* Add a script, or promote it to CACHE_LOAD. The cache takes its own reference. */
void cache_add(struct cache *c, struct script *s, enum cache_origin origin);

/* Like cache_add(), but only in place of a cached script with the same digest. */
void cache_replace(struct cache *c, struct script *s);

/*
 * The generation identifies the cluster's last SCRIPT FLUSH. cache_set_generation() empties the
 * cache if it has changed. asked_ns is when the read started, which orders reports from threads.
 */
uint64_t cache_generation(struct cache *c);
void cache_set_generation(struct cache *c, uint64_t generation, uint64_t asked_ns);

/* Add a loaded script, unless the cache has that script or is in another generation. */
void cache_offer(struct cache *c, struct script *s, uint64_t generation);

void cache_clear(struct cache *c);
struct cache_usage cache_usage(struct cache *c);

#endif
