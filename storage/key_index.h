/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The hash index from keys to entries, with two buckets per cache line. A key goes in its home
 * bucket or, if that is full, in the next bucket with a free slot. Each bucket that it skips counts
 * the overflow, so a search can stop at the first bucket with a count of zero. A typical lookup
 * reads one index line, the entry, and the key in its blob.
 */
#ifndef CAIRN_STORAGE_KEY_INDEX_H
#define CAIRN_STORAGE_KEY_INDEX_H

#include "replication/core/entry.h"

#define KEY_BUCKET_SLOTS 6u

__extension__ typedef unsigned __int128 u128;

struct key_bucket {
	/*
	 * The low six bytes hold one tag per slot: 0 if empty, otherwise a byte of the hash that
	 * rules out most other keys. The top 16 bits are the overflow count.
	 */
	uint64_t head;
	uint32_t entry[KEY_BUCKET_SLOTS]; /* entry numbers */
};

_Static_assert(sizeof(struct key_bucket) == 32, "two to a cache line");

struct key_index {
	struct key_bucket *buckets;
	struct entry *entries; /* by number */
	uint64_t bucket_count;
};

/* Returns the size of the 64-byte-aligned memory that key_index_init needs. */
uint64_t key_index_size(uint32_t keys_max);
void key_index_init(struct key_index *x, void *mem, struct entry *entries, uint32_t keys_max);

/* Scales the hash as a fraction of 2^64, which works for any number of buckets. */
static inline struct key_bucket *key_index_home(const struct key_index *x, uint64_t hash)
{
	return &x->buckets[(uint64_t)((u128)hash * x->bucket_count >> 64)];
}

/* Prefetches and returns the first candidate in or near the home bucket, or returns NULL. */
struct entry *key_index_likely(const struct key_index *x, uint64_t hash);

/* Compares keys with overlapping word loads, which for most keys is cheaper than a call. */
static inline bool key_index_same(const uint8_t *a, const uint8_t *b, uint32_t n)
{
	if (n >= 8 && n <= 16)
		return load_u64(a) == load_u64(b) && load_u64(a + n - 8) == load_u64(b + n - 8);
	if (n < 4)
		return a[0] == b[0] && a[n / 2] == b[n / 2] && a[n - 1] == b[n - 1];
	if (n < 8)
		return load_u32(a) == load_u32(b) && load_u32(a + n - 4) == load_u32(b + n - 4);
	for (uint32_t i = 0; i + 8 < n; i += 8) {
		if (load_u64(a + i) != load_u64(b + i))
			return false;
	}
	return load_u64(a + n - 8) == load_u64(b + n - 8);
}

/* Returns whether the entry has this key. An unused entry has key_bytes 0 and never matches. */
static inline bool key_index_is_of(const struct entry *e, const uint8_t *key, uint32_t key_bytes)
{
	return e->key_bytes == key_bytes && key_index_same(e->blob, key, key_bytes);
}

/* Returns the key's entry, or NULL. */
struct entry *key_index_find(const struct key_index *x, uint64_t hash, const uint8_t *key,
			     uint32_t key_bytes);

/*
 * For a reader that races with the owner: stores the numbers of up to `max` entries that may have
 * this hash, and returns their count. It may miss the key, and the numbers are not validated.
 */
uint32_t key_index_candidates(const struct key_index *x, uint64_t hash, uint32_t *numbers,
			      uint32_t max);

/*
 * Like key_index_candidates, this may run in another process. Returns true if the search is
 * complete, and is_other accepts the unchecked entry number of every slot that has the hash's tag.
 */
typedef bool key_index_filter(const void *context, uint32_t number, uint64_t hash);
bool key_index_lacks(const struct key_index *x, uint64_t hash, key_index_filter *is_other,
		     const void *context);

/* Add an entry that is not indexed yet, or remove one that is. e->hash must be set. */
void key_index_add(struct key_index *x, const struct entry *e);
void key_index_remove(struct key_index *x, const struct entry *e);

#endif
