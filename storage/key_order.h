/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The ordered index of a store: one crit-bit tree per shard, whose leaves are entry numbers
 * (docs/design/ranges.md). A new entry only joins the backlog. The owner links it into its tree
 * later, because that takes several cache misses. An entry that will soon be removed can be
 * deferred instead, and then costs nothing unless a search needs it. No operation can run out of
 * memory.
 *
 * Forks and compared keys are checked on use. Once `damage` is set, the trees no longer change and
 * searches return nothing, so check it after each search. The store's thread owns the index.
 */
#ifndef CAIRN_STORAGE_KEY_ORDER_H
#define CAIRN_STORAGE_KEY_ORDER_H

#include "replication/core/entry.h"

#define KEY_ORDER_BATCH 16u /* paths that are prefetched together */

struct store_layout;

struct key_fork {
	uint32_t child[2];
	uint32_t check; /* the position of the deciding bit, and a checksum of the fork */
};

enum key_list { KEY_BACKLOG, KEY_DEFERRED, KEY_LISTS };

/* The unlinked ones of 64 consecutive entries, by list. */
struct key_group {
	uint64_t unlinked[KEY_LISTS];
	uint32_t next[KEY_LISTS]; /* in the stack of groups that may have such entries */
	bool stacked[KEY_LISTS];
};

/* The common prefix of the deferred keys with one first byte. It is empty if there is none. */
struct key_stem {
	uint8_t bytes, data[31];
};

struct key_order {
	/* The store's arrays, which the caller sets before key_order_init. */
	const struct entry *entries;
	const uint8_t *shards;
	const struct store_layout *layout;

	uint32_t backlog, deferred; /* entries that are in no tree yet */
	const void *damage;	    /* the address of damaged memory, or NULL */
	uint64_t steps;		    /* forks visited since startup, as a measure of work */

	struct key_group *groups;
	uint32_t top_group[KEY_LISTS];
	struct key_fork *forks; /* the first SHARDS_MAX hold the roots */
	uint32_t forks_end, free_fork;
	struct key_stem stems[UINT8_MAX + 1];
};

/*
 * Selects the keys that share the first `prefix_bytes` of `bound`. A forward search starts at the
 * bound, and a reverse search below it. If the bound is only the prefix, both find all its keys.
 */
struct key_search {
	const uint8_t *bound;
	uint32_t bound_bytes, prefix_bytes;
	uint16_t shard;
	bool reverse;
};

/* Returns the size of the 64-byte-aligned memory that key_order_init needs. */
uint64_t key_order_size(uint32_t entries);
void key_order_init(struct key_order *o, void *mem, uint32_t entries);

/* Adds a new entry to the backlog. */
void key_order_add(struct key_order *o, uint32_t number);

static inline bool key_order_is_linked(const struct key_order *o, uint32_t number)
{
	const struct key_group *g = &o->groups[number / 64];

	return !((g->unlinked[KEY_BACKLOG] | g->unlinked[KEY_DEFERRED]) >> number % 64 & 1);
}

/* Links up to `max` entries, and fewer if their paths are unusually long. The backlog is first. */
void key_order_link(struct key_order *o, uint32_t max);

/* Like key_order_link for the backlog alone, but defers the entries that `defers` selects. */
typedef bool key_order_filter(const void *context, uint16_t shard, const struct entry *e);
void key_order_sift(struct key_order *o, uint32_t max, key_order_filter *defers,
		    const void *context);

/* Returns false only if no deferred key has this prefix. */
bool key_order_may_defer(const struct key_order *o, const uint8_t *prefix, uint32_t bytes);

/* Removes an entry, which must still have its key and shard. */
void key_order_remove(struct key_order *o, uint32_t number);

/* Loads the paths of up to KEY_ORDER_BATCH entries into the cache. */
void key_order_prefetch(const struct key_order *o, const uint32_t *numbers, uint32_t count);

/* Returns all of a shard's entries to the backlog, from which they are cheap to remove. */
void key_order_unlink_shard(struct key_order *o, uint16_t shard);

/* Stores the first `max` linked entries of a search in order. Returns fewer only at the end. */
uint32_t key_order_search(struct key_order *o, const struct key_search *search, uint32_t *numbers,
			  uint32_t max);

#endif
