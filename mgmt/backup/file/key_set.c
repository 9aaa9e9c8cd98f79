/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/file/key_set.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "replication/core/base.h"

#define SLOTS_INITIAL 1024u

__extension__ typedef unsigned __int128 u128;

/* Multiply, and fold the 128-bit product to 64 bits. */
static uint64_t mix(uint64_t a, uint64_t b)
{
	u128 product = (u128)a * b;

	return (uint64_t)product ^ (uint64_t)(product >> 64);
}

static uint64_t hash(uint64_t seed, const uint8_t *data, size_t bytes)
{
	uint64_t h = mix(seed ^ bytes, 0x9e3779b97f4a7c15ull);

	for (; bytes > 0; data += min_u64(bytes, 8), bytes -= min_u64(bytes, 8)) {
		uint8_t block[8] = { 0 };

		memcpy(block, data, min_u64(bytes, 8));
		h = mix(h ^ load_u64(block), seed | 1);
		h ^= h >> 29;
	}
	return mix(h, 0xbf58476d1ce4e5b9ull ^ seed);
}

int backup_set_init(struct backup_set *s)
{
	if (getrandom(s->seed, sizeof(s->seed), 0) != sizeof(s->seed))
		return -EIO;
	s->slots = calloc(SLOTS_INITIAL, sizeof(*s->slots));
	s->mask = SLOTS_INITIAL - 1;
	return s->slots ? 0 : -ENOMEM;
}

void backup_set_free(struct backup_set *s)
{
	free(s->slots);
	s->slots = NULL;
}

/* Return the key's slot, or the free slot where it would be inserted. */
static struct backup_set_slot *slot_of(const struct backup_set *s, const uint64_t key[2])
{
	uint64_t i = key[0] >> 1;

	for (;; i++) {
		struct backup_set_slot *p = &s->slots[i & s->mask];

		if (p->key[0] == 0 || (p->key[0] == key[0] && p->key[1] == key[1]))
			return p;
	}
}

static int grow(struct backup_set *s)
{
	struct backup_set larger = *s;

	larger.mask = 2 * s->mask + 1;
	larger.slots = calloc(larger.mask + 1, sizeof(*larger.slots));
	if (!larger.slots)
		return -ENOMEM;
	for (uint64_t i = 0; i <= s->mask; i++)
		if (s->slots[i].key[0] != 0)
			*slot_of(&larger, s->slots[i].key) = s->slots[i];
	free(s->slots);
	*s = larger;
	return 0;
}

static void key_hash(const struct backup_set *s, const void *key, size_t bytes, uint64_t ret[2])
{
	ret[0] = hash(s->seed[0], key, bytes) | 1;
	ret[1] = hash(s->seed[1], key, bytes);
}

int backup_set_add(struct backup_set *s, const struct backup_record *r, uint64_t **ret_mark)
{
	struct backup_set_slot *p;
	uint64_t key[2];

	if (s->count >= s->mask / 4 * 3 && grow(s) != 0)
		return -ENOMEM;
	key_hash(s, r->key, r->key_bytes, key);
	p = slot_of(s, key);
	s->count += p->key[0] == 0;
	p->key[0] = key[0];
	p->key[1] = key[1];
	*ret_mark = &p->mark;
	return 0;
}

uint64_t *backup_set_find(const struct backup_set *s, const void *key, size_t key_bytes)
{
	struct backup_set_slot *p;
	uint64_t hashed[2];

	key_hash(s, key, key_bytes, hashed);
	p = slot_of(s, hashed);
	return p->key[0] ? &p->mark : NULL;
}

uint64_t backup_set_value(const struct backup_set *s, const struct backup_record *r)
{
	uint8_t data[20];

	store_u64(data, r->version);
	store_u32(data + 8, r->writer);
	store_u32(data + 12, r->value_crc);
	store_u32(data + 16, r->value_bytes);
	return (hash(s->seed[0] ^ s->seed[1], data, sizeof(data)) | 2) & ~1ull;
}
