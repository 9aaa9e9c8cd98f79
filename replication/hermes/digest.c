/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/hermes/digest.h"

#include "replication/hermes/hermes_priv.h"

#define KEYS_PER_BUCKET 32u
#define BUCKETS_MAX	(1u << 18)
#define MARK_BIT	(1u << 31) /* distinguishes a mark from the number of a join's walk */

static uint64_t mix(uint64_t hash, uint64_t word)
{
	hash = (hash ^ word) * 0x9e3779b97f4a7c15ull;
	hash = (hash ^ hash >> 32) * 0xd6e8feb86659fd93ull;
	return hash ^ hash >> 32;
}

uint64_t digest_key_hash(const struct entry *e)
{
	uint64_t hash = mix(0, e->key_bytes);
	uint8_t last[8] = { 0 };
	uint32_t at = 0;

	for (; at + 8 <= e->key_bytes; at += 8)
		hash = mix(hash, load_u64(e->blob + at));
	memcpy(last, e->blob + at, e->key_bytes - at);
	return mix(hash, load_u64(last));
}

uint64_t digest_update_hash(const struct entry *e, uint64_t key_hash)
{
	return mix(mix(key_hash, e->version), e->writer);
}

uint64_t digest_fold(const uint64_t *sums, uint32_t count, uint32_t bucket, uint32_t buckets)
{
	uint64_t sum = 0;

	for (; bucket < count; bucket += buckets)
		sum += sums[bucket];
	return sum;
}

uint32_t digest_buckets_for(uint32_t keys)
{
	uint32_t buckets = COMPARE_BUCKETS;

	while (buckets < min_u32(keys / KEYS_PER_BUCKET, BUCKETS_MAX))
		buckets *= 2;
	return buckets;
}

void digest_start(struct digest *d)
{
	d->phase = DIGEST_HASHING;
	d->mark = (d->mark + 1) | MARK_BIT;
	d->cursor = d->keys = 0;
	memset(d->sums, 0, d->buckets * sizeof(*d->sums));
	memset(d->flags, 0, d->buckets);
}

void digest_on_walk(struct digest *d, const struct event *ev)
{
	for (uint32_t i = 0; i < ev->walk_count; i++)
		__builtin_prefetch(ev->walk[i]->blob);
	for (uint32_t i = 0; i < ev->walk_count; i++) {
		struct entry *e = ev->walk[i];
		uint64_t hash;

		if (!entry_exists(e) || e->persist_seq >= d->epoch_seq)
			continue;
		hash = digest_key_hash(e);
		d->sums[hash & (d->buckets - 1)] += digest_update_hash(e, hash);
		d->keys++;
		e->period = d->mark;
	}
	d->cursor = ev->walk_next;
	if (d->cursor == WALK_END)
		d->phase = DIGEST_READY;
}

APART void digest_remove(struct replica *r, struct entry *e)
{
	struct digest *d = &hermes_of(r)->digest;
	uint64_t hash;

	if (e->period != d->mark)
		return;
	hash = digest_key_hash(e);
	d->sums[hash & (d->buckets - 1)] -= digest_update_hash(e, hash);
	e->period = hermes_of(r)->periods.ended;
}
