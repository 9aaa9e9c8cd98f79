/* SPDX-License-Identifier: Apache-2.0 */
/* An index of the fields of a stored hash (hashes.h) that does not change. */
#ifndef CAIRN_MGMT_REDIS_DATA_FIELD_INDEX_H
#define CAIRN_MGMT_REDIS_DATA_FIELD_INDEX_H

#include "mgmt/redis/resp/buffer.h"

struct field_index {
	struct text hash;
	uint64_t seed;
	uint32_t count;	     /* of the fields */
	uint32_t slot_count; /* a power of two */
	uint32_t *slot;	     /* 1 + the offset of a field in `hash`, or 0 if the slot is free */
};

/* Takes a field from the front of *hash. Returns false at the end. */
static inline bool field_take(struct text *hash, struct text *ret_name, struct text *ret_value)
{
	return buffer_take_field(hash, ret_name) && buffer_take_field(hash, ret_value);
}

uint32_t field_count(struct text hash);

/* The hash must outlive the index. Clients must not know the seed. */
void field_index_build(struct field_index *x, struct text hash, uint64_t seed);
void field_index_free(struct field_index *x);

/* Returns false if the field is absent. */
bool field_index_find(const struct field_index *x, struct text name, struct text *ret_value);

#endif
