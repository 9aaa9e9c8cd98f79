/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/key_index.h"

#define ONES	     0x010101010101ull	   /* 1 in each slot's byte */
#define LOW	     0xffff7f7f7f7f7f7full /* all but the top bits of these bytes */
#define OVERFLOW_ONE (1ull << 48)
#define OVERFLOW_MAX 0xffffu

#define LIKELY_NEAR	4u /* buckets probed after home; 10% of keys overflow */
#define CANDIDATES_NEAR 32u

static uint64_t buckets_for(uint32_t keys_max)
{
	return ((uint64_t)keys_max + keys_max / 4 + KEY_BUCKET_SLOTS - 1) / KEY_BUCKET_SLOTS;
}

uint64_t key_index_size(uint32_t keys_max)
{
	return round_up(buckets_for(keys_max) * sizeof(struct key_bucket), 64);
}

void key_index_init(struct key_index *x, void *mem, struct entry *entries, uint32_t keys_max)
{
	*x = (struct key_index) { .buckets = mem,
				  .entries = entries,
				  .bucket_count = buckets_for(keys_max) };
	memset(mem, 0, key_index_size(keys_max));
}

static inline uint8_t tag_of(uint64_t hash)
{
	return (uint8_t)hash == 0 ? 1 : (uint8_t)hash;
}

/* Returns a mask with the top bit set in the byte of each slot that has this tag. */
static inline uint64_t slots_with(const struct key_bucket *b, uint8_t tag)
{
	uint64_t other = b->head ^ tag * ONES;

	return ~(((other & LOW) + LOW) | other | LOW);
}

/* Returns the first slot in such a mask. */
static inline uint32_t slot_of(uint64_t slots)
{
	return (uint32_t)__builtin_ctzll(slots) / 8;
}

static inline struct key_bucket *next(const struct key_index *x, struct key_bucket *b)
{
	return ++b == x->buckets + x->bucket_count ? x->buckets : b;
}

/* The slow path: checks every slot with a matching tag, starting at the home bucket. */
static __attribute__((noinline)) struct entry *search(const struct key_index *x, uint64_t hash,
						      const uint8_t *key, uint32_t key_bytes)
{
	struct key_bucket *b = key_index_home(x, hash);

	for (uint64_t i = 0; i < x->bucket_count; i++, b = next(x, b)) {
		uint64_t slots = slots_with(b, tag_of(hash));

		for (; slots != 0; slots &= slots - 1) {
			struct entry *e = &x->entries[b->entry[slot_of(slots)]];

			if (key_index_is_of(e, key, key_bytes))
				return e;
		}
		if (b->head < OVERFLOW_ONE)
			return NULL;
	}
	return NULL;
}

static inline struct entry *fetch(const struct key_index *x, const struct key_bucket *b,
				  uint64_t slots)
{
	uintptr_t number = b->entry[slot_of(slots)];
	struct entry *e = &x->entries[number];

	__builtin_prefetch(e);
	return e;
}

/* Looks for a candidate that has overflowed from bucket `b`. */
static __attribute__((noinline)) struct entry *likely_near(const struct key_index *x,
							   struct key_bucket *b, uint8_t tag)
{
	for (uint32_t i = 0; b->head >= OVERFLOW_ONE && i < LIKELY_NEAR; i++) {
		b = next(x, b);
		if (slots_with(b, tag) != 0)
			return fetch(x, b, slots_with(b, tag));
	}
	return NULL;
}

struct entry *key_index_likely(const struct key_index *x, uint64_t hash)
{
	struct key_bucket *b = key_index_home(x, hash);
	uint64_t slots = slots_with(b, tag_of(hash));

	return slots != 0 ? fetch(x, b, slots) : likely_near(x, b, tag_of(hash));
}

/* The fast path: the first matching tag in the home bucket is almost always the right one. */
struct entry *key_index_find(const struct key_index *x, uint64_t hash, const uint8_t *key,
			     uint32_t key_bytes)
{
	const struct key_bucket *b = key_index_home(x, hash);
	uint64_t slots = slots_with(b, tag_of(hash));

	if (slots == 0 && b->head < OVERFLOW_ONE)
		return NULL;
	if (slots != 0) {
		struct entry *e = &x->entries[b->entry[slot_of(slots)]];

		if (key_index_is_of(e, key, key_bytes))
			return e;
	}
	return search(x, hash, key, key_bytes);
}

uint32_t key_index_candidates(const struct key_index *x, uint64_t hash, uint32_t *numbers,
			      uint32_t max)
{
	struct key_bucket *b = key_index_home(x, hash);
	uint32_t count = 0;

	for (uint32_t i = 0; i < CANDIDATES_NEAR; i++, b = next(x, b)) {
		struct key_bucket tags = { .head = __atomic_load_n(&b->head, __ATOMIC_RELAXED) };
		uint64_t slots = slots_with(&tags, tag_of(hash));

		for (; slots != 0 && count < max; slots &= slots - 1)
			numbers[count++] =
				__atomic_load_n(&b->entry[slot_of(slots)], __ATOMIC_RELAXED);
		if (tags.head < OVERFLOW_ONE || count == max)
			break;
	}
	return count;
}

bool key_index_lacks(const struct key_index *x, uint64_t hash, key_index_filter *is_other,
		     const void *context)
{
	struct key_bucket *b = key_index_home(x, hash);

	for (uint32_t i = 0; i < CANDIDATES_NEAR; i++, b = next(x, b)) {
		struct key_bucket tags = { .head = __atomic_load_n(&b->head, __ATOMIC_RELAXED) };

		for (uint64_t slots = slots_with(&tags, tag_of(hash)); slots != 0;
		     slots &= slots - 1)
			if (!is_other(context,
				      __atomic_load_n(&b->entry[slot_of(slots)], __ATOMIC_RELAXED),
				      hash))
				return false;
		if (tags.head < OVERFLOW_ONE)
			return true;
	}
	return false;
}

void key_index_add(struct key_index *x, const struct entry *e)
{
	struct key_bucket *b = key_index_home(x, e->hash);
	uint32_t slot;

	while (slots_with(b, 0) == 0) {
		must(b->head / OVERFLOW_ONE < OVERFLOW_MAX);
		b->head += OVERFLOW_ONE;
		b = next(x, b);
	}
	slot = slot_of(slots_with(b, 0));
	b->head |= (uint64_t)tag_of(e->hash) << 8 * slot;
	b->entry[slot] = (uint32_t)(e - x->entries);
}

void key_index_remove(struct key_index *x, const struct entry *e)
{
	struct key_bucket *b = key_index_home(x, e->hash);
	uint32_t number = (uint32_t)(e - x->entries);

	for (;; b = next(x, b)) {
		uint64_t slots = slots_with(b, tag_of(e->hash));

		while (slots != 0 && b->entry[slot_of(slots)] != number)
			slots &= slots - 1;
		if (slots != 0) {
			b->head &= ~(0xffull << 8 * slot_of(slots));
			return;
		}
		must(b->head >= OVERFLOW_ONE);
		b->head -= OVERFLOW_ONE;
	}
}
