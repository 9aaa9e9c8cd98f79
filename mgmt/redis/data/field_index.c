/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/data/field_index.h"

#include <stdlib.h>

uint32_t field_count(struct text hash)
{
	struct text name, value;
	uint32_t count = 0;

	while (field_take(&hash, &name, &value))
		count++;
	return count;
}

/* Returns the field's slot and sets *ret_value, or returns the free slot where it belongs. */
static uint32_t *slot_of(const struct field_index *x, struct text name, struct text *ret_value)
{
	for (uint64_t i = text_hash(name, x->seed);; i++) {
		uint32_t *slot = &x->slot[i & (x->slot_count - 1)];
		struct text other, value;

		if (*slot == 0)
			return slot;
		struct text rest = text_from(x->hash, *slot - 1);

		if (field_take(&rest, &other, &value) && text_equal(other, name)) {
			*ret_value = value;
			return slot;
		}
	}
}

/* A libcairn client can store a hash that repeats a name. As in a scan, the first one counts. */
void field_index_build(struct field_index *x, struct text hash, uint64_t seed)
{
	struct text rest = hash, name, value;

	*x = (struct field_index) { hash, seed, field_count(hash), 1, NULL };
	while (x->slot_count <= x->count + x->count / 2)
		x->slot_count *= 2;
	x->slot = calloc(x->slot_count, sizeof(*x->slot));
	must(x->slot != NULL);
	for (size_t at = 0; field_take(&rest, &name, &value); at = hash.bytes - rest.bytes) {
		uint32_t *slot = slot_of(x, name, &value);

		if (*slot == 0)
			*slot = (uint32_t)at + 1;
	}
}

void field_index_free(struct field_index *x)
{
	free(x->slot);
}

bool field_index_find(const struct field_index *x, struct text name, struct text *ret_value)
{
	return *slot_of(x, name, ret_value) != 0;
}
