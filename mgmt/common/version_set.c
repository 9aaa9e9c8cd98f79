/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/version_set.h"

#include <stdlib.h>

#include "storage/store_layout.h"

#define TABLE_BITS 10u
#define SLOTS_MIN  4u

/* Open addressing, with 0 in the free slots. */
struct version_table {
	uint64_t *slots;
	uint32_t count, capacity;
};

static uint64_t fingerprint(const struct version_set *set, struct cairn_bytes name,
			    struct cairn_version v)
{
	const uint64_t k = set->seed;
	const struct store_layout keyed = { .hash_key = { k ^ 0x9e3779b97f4a7c15ull,
							  k ^ 0xbf58476d1ce4e5b9ull,
							  k ^ 0x94d049bb133111ebull } };
	const uint64_t words[] = { store_layout_hash(&keyed, name.data, (uint32_t)name.bytes),
				   v.number, v.node, v.incarnation };
	uint64_t hash = store_layout_hash(&keyed, (const uint8_t *)words, sizeof(words));

	return hash != 0 ? hash : 1;
}

/* Returns the slot that has the hash, or the free one in which it belongs. */
static uint64_t *slot_of(const struct version_table *t, uint64_t hash)
{
	uint64_t at = hash & (t->capacity - 1);

	while (t->slots[at] != 0 && t->slots[at] != hash)
		at = (at + 1) & (t->capacity - 1);
	return &t->slots[at];
}

static bool grow(struct version_table *t)
{
	struct version_table larger = { NULL, t->count, t->slots ? 2 * t->capacity : SLOTS_MIN };

	larger.slots = calloc(larger.capacity, sizeof(*larger.slots));
	if (!larger.slots)
		return false;
	for (uint32_t i = 0; t->slots && i < t->capacity; i++)
		if (t->slots[i] != 0)
			*slot_of(&larger, t->slots[i]) = t->slots[i];
	free(t->slots);
	*t = larger;
	return true;
}

bool version_set_add(struct version_set *set, struct cairn_bytes name, struct cairn_version version)
{
	uint64_t hash = fingerprint(set, name, version), *slot;
	struct version_table *t;

	if (!set->tables)
		set->tables = calloc(1u << TABLE_BITS, sizeof(*set->tables));
	if (!set->tables)
		return false;
	t = &set->tables[hash >> (64 - TABLE_BITS)];
	if (t->count >= 4ull * t->capacity / 5 && !grow(t))
		return false;
	slot = slot_of(t, hash);
	t->count += *slot == 0;
	set->count += *slot == 0;
	*slot = hash;
	return true;
}

bool version_set_has(const struct version_set *set, struct cairn_bytes name,
		     struct cairn_version version)
{
	uint64_t hash = fingerprint(set, name, version);
	const struct version_table *t =
		set->tables ? &set->tables[hash >> (64 - TABLE_BITS)] : NULL;

	return t && t->slots && *slot_of(t, hash) != 0;
}

void version_set_free(struct version_set *set)
{
	for (uint32_t i = 0; set->tables && i < 1u << TABLE_BITS; i++)
		free(set->tables[i].slots);
	free(set->tables);
}
