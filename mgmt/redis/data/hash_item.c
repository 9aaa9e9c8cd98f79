/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/data/hash_item.h"

#include "mgmt/redis/data/field_index.h"
#include "replication/core/splitmix.h"

#define SCANS_MAX	   8u	/* an index costs about as much as this many scans */
#define INDEXED_BYTES_MIN  512u /* a shorter hash is scanned as fast as an index is searched */
#define ORDERED_FIELDS_MAX 512u /* Redis keeps the order of fields only in small hashes */
#define PROBES_MAX	   64u
#define LENGTH_BYTES	   sizeof(uint32_t)

/* Estimated speeds, for item.work. */
#define SCANNED_BYTES_PER_NS 2u
#define MOVED_BYTES_PER_NS   8u

static const struct field_index *index_of(struct item *i)
{
	const struct field_index *x = i->own_fields ? i->own_fields : i->fields;

	if (!x)
		i->work += item_value(i).bytes / SCANNED_BYTES_PER_NS;
	return x;
}

bool hash_item_find(struct item *i, uint64_t seed, struct text name, struct text *ret_value)
{
	const struct text hash = item_value(i);
	const struct field_index *x = index_of(i);

	if (!x && hash.bytes >= INDEXED_BYTES_MIN && ++i->scans > SCANS_MAX)
		x = i->own_fields = field_index_build(hash, seed);
	return field_find(x, hash, name, ret_value);
}

uint32_t hash_item_count(struct item *i)
{
	const struct field_index *x = index_of(i);

	return x ? x->count : field_count(item_value(i));
}

struct text hash_item_pick(struct item *i, uint64_t seed)
{
	const struct field_index *x = index_of(i);
	struct text rest = item_value(i), name, value;

	for (uint32_t n = 0; x && n < PROBES_MAX; n++) {
		uint32_t slot = x->slot[splitmix_next(&seed) % x->slot_count];

		if (slot != 0)
			return text_from(rest, slot - 1);
	}
	for (uint64_t n = splitmix_next(&seed) % field_count(rest); n > 0; n--)
		field_take(&rest, &name, &value);
	return rest;
}

/* Like item_splice(), but the item keeps its index and its number of scans. */
static uint8_t *splice(struct item *i, size_t at, size_t removed, size_t added)
{
	struct field_index *x = i->own_fields;
	const uint32_t scans = i->scans;
	const size_t bytes = item_value(i).bytes;

	i->own_fields = NULL;
	uint8_t *place = item_splice(i, ITEM_HASH, at, removed, added);

	i->own_fields = x;
	i->scans = scans;
	if (added == removed || at + removed == bytes)
		return place;
	i->work += bytes / MOVED_BYTES_PER_NS;
	if (x)
		field_index_shift(x, at, (ptrdiff_t)added - (ptrdiff_t)removed);
	return place;
}

static uint8_t *store_part(uint8_t *to, struct text part)
{
	store_u32(to, (uint32_t)part.bytes);
	return mempcpy(to + LENGTH_BYTES, part.data, part.bytes);
}

/* Returns the offset of the length that precedes a name or a value. */
static size_t offset_of(struct item *i, struct text part)
{
	return (size_t)(part.data - item_value(i).data) - LENGTH_BYTES;
}

bool hash_item_put(struct item *i, uint64_t seed, struct text name, struct text value)
{
	struct text old;

	if (hash_item_find(i, seed, name, &old)) {
		store_part(splice(i, offset_of(i, old), LENGTH_BYTES + old.bytes,
				  LENGTH_BYTES + value.bytes),
			   value);
		return false;
	}
	const size_t end = item_value(i).bytes;
	uint8_t *place = splice(i, end, 0, 2 * LENGTH_BYTES + name.bytes + value.bytes);

	store_part(store_part(place, name), value);
	if (i->own_fields)
		i->own_fields = field_index_add(i->own_fields, i->value, end);
	return true;
}

/* Moves the last field into a gap of its size, which leaves all other fields in place. */
static bool fill_gap(struct item *i, size_t at, size_t bytes)
{
	const size_t last = i->value.bytes - bytes;

	if (!i->own_fields || i->own_fields->count < ORDERED_FIELDS_MAX || last < at + bytes ||
	    !field_index_move(i->own_fields, i->value, last, at))
		return false;
	uint8_t *gap = splice(i, at, bytes, bytes);

	memcpy(gap, i->value.data + last, bytes);
	splice(i, last, bytes, 0);
	return true;
}

bool hash_item_remove(struct item *i, uint64_t seed, struct text name)
{
	struct text old;

	if (!hash_item_find(i, seed, name, &old))
		return false;
	const size_t name_bytes = LENGTH_BYTES + name.bytes;
	const size_t at = offset_of(i, old) - name_bytes,
		     bytes = name_bytes + LENGTH_BYTES + old.bytes;

	if (i->own_fields)
		field_index_remove(i->own_fields, i->value, name);
	if (!fill_gap(i, at, bytes))
		splice(i, at, bytes, 0);
	if (i->value.bytes == 0)
		item_delete(i);
	return true;
}
