/* SPDX-License-Identifier: Apache-2.0 */
/* An index of the fields of a stored hash (hashes.h). Every call receives the hash itself. */
#ifndef CAIRN_MGMT_REDIS_DATA_FIELD_INDEX_H
#define CAIRN_MGMT_REDIS_DATA_FIELD_INDEX_H

#include "mgmt/redis/resp/buffer.h"

struct field_index {
	uint64_t seed;
	uint32_t count;	     /* of the fields */
	uint32_t slot_count; /* a power of two */
	uint32_t slot[];     /* 1 + the offset of a field in the hash, or 0 if the slot is free */
};

/* Takes a field from the front of *hash. Returns false at the end. */
static inline bool field_take(struct text *hash, struct text *ret_name, struct text *ret_value)
{
	return buffer_take_field(hash, ret_name) && buffer_take_field(hash, ret_value);
}

uint32_t field_count(struct text hash);

/* Release the result with free(). Clients must not know the seed. */
struct field_index *field_index_build(struct text hash, uint64_t seed);

static inline size_t field_index_bytes(const struct field_index *x)
{
	return sizeof(*x) + x->slot_count * sizeof(*x->slot);
}

/* Returns false if the field is absent. If `x` is NULL, it scans the hash. */
bool field_find(const struct field_index *x, struct text hash, struct text name,
		struct text *ret_value);

/* Call this after appending a field at the offset `at`. Returns the index, which may be new. */
struct field_index *field_index_add(struct field_index *x, struct text hash, size_t at);

/* Call this before removing a field. */
void field_index_remove(struct field_index *x, struct text hash, struct text name);

/* Call this when the fields after the offset `at` have moved. */
void field_index_shift(struct field_index *x, size_t at, ptrdiff_t distance);

/* If the hash's last field starts at `from`, returns true. The caller then copies it to `to`. */
bool field_index_move(struct field_index *x, struct text hash, size_t from, size_t to);

#endif
