/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/data/field_index.h"

#include <stdlib.h>

#define SLOTS_MIN 16u

uint32_t field_count(struct text hash)
{
	struct text name, value;
	uint32_t count = 0;

	while (field_take(&hash, &name, &value))
		count++;
	return count;
}

static bool has_space_for(uint32_t slot_count, uint32_t count)
{
	return count + count / 2 < slot_count;
}

static uint32_t next_slot(const struct field_index *x, uint32_t slot)
{
	return (slot + 1) & (x->slot_count - 1);
}

/* Returns the field's slot and sets *ret_value, or returns the free slot where it belongs. */
static uint32_t slot_of(const struct field_index *x, struct text hash, struct text name,
			struct text *ret_value)
{
	uint32_t i = next_slot(x, (uint32_t)text_hash(name, x->seed));

	for (; x->slot[i] != 0; i = next_slot(x, i)) {
		struct text rest = text_from(hash, x->slot[i] - 1), other, value;

		if (field_take(&rest, &other, &value) && text_equal(other, name)) {
			*ret_value = value;
			break;
		}
	}
	return i;
}

/* A libcairn client can store a hash that repeats a name. As in a scan, the first one counts. */
static void insert(struct field_index *x, struct text hash, size_t at)
{
	struct text rest = text_from(hash, at), name, value;

	must(buffer_take_field(&rest, &name));
	uint32_t *slot = &x->slot[slot_of(x, hash, name, &value)];

	if (*slot == 0)
		*slot = (uint32_t)at + 1;
}

struct field_index *field_index_build(struct text hash, uint64_t seed)
{
	struct field_index head = { seed, field_count(hash), SLOTS_MIN };
	struct text rest = hash, name, value;

	while (!has_space_for(head.slot_count, head.count))
		head.slot_count *= 2;
	struct field_index *x = calloc(1, field_index_bytes(&head));

	must(x != NULL);
	*x = head;
	for (size_t at = 0; field_take(&rest, &name, &value); at = hash.bytes - rest.bytes)
		insert(x, hash, at);
	return x;
}

bool field_find(const struct field_index *x, struct text hash, struct text name,
		struct text *ret_value)
{
	struct text other, value;

	if (x)
		return x->slot[slot_of(x, hash, name, ret_value)] != 0;
	while (field_take(&hash, &other, &value)) {
		if (text_equal(other, name)) {
			*ret_value = value;
			return true;
		}
	}
	return false;
}

struct field_index *field_index_add(struct field_index *x, struct text hash, size_t at)
{
	if (has_space_for(x->slot_count, ++x->count)) {
		insert(x, hash, at);
		return x;
	}
	struct field_index *larger = field_index_build(hash, x->seed);

	free(x);
	return larger;
}

/* The fields in the following slots may have passed this one, so they are inserted again. */
void field_index_remove(struct field_index *x, struct text hash, struct text name)
{
	struct text value;
	uint32_t i = slot_of(x, hash, name, &value);

	x->slot[i] = 0;
	x->count--;
	for (i = next_slot(x, i); x->slot[i] != 0; i = next_slot(x, i)) {
		size_t at = x->slot[i] - 1;

		x->slot[i] = 0;
		insert(x, hash, at);
	}
}

/* The bytes at `from` may be the middle of a field, and only look like one. */
bool field_index_move(struct field_index *x, struct text hash, size_t from, size_t to)
{
	struct text rest = text_from(hash, from), name, value;

	if (!field_take(&rest, &name, &value) || rest.bytes != 0)
		return false;
	uint32_t *slot = &x->slot[slot_of(x, hash, name, &value)];

	if (*slot != from + 1)
		return false;
	*slot = (uint32_t)to + 1;
	return true;
}

/* The inner loop has a fixed length and no branch, so that the compiler vectorizes it. */
void field_index_shift(struct field_index *x, size_t at, ptrdiff_t distance)
{
	const int32_t last_unmoved = (int32_t)at + 1;

	for (uint32_t *slot = x->slot, *end = slot + x->slot_count; slot < end; slot += SLOTS_MIN)
		for (uint32_t i = 0; i < SLOTS_MIN; i++)
			slot[i] += (int32_t)slot[i] > last_unmoved ? (uint32_t)distance : 0;
}
