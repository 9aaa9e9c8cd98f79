/* SPDX-License-Identifier: Apache-2.0 */
/* The loads from a changing entry that store_reader.c and store_list.c share. */
#ifndef CAIRN_STORAGE_STORE_READER_PRIV_H
#define CAIRN_STORAGE_STORE_READER_PRIV_H

#include "storage/store_reader.h"

#define SHAPE_AT offsetof(struct entry, key_bytes)

_Static_assert(SHAPE_AT % 8 == 0 && offsetof(struct entry, flags) == SHAPE_AT + 7,
	       "one load reads the lengths, the sequence, the state and the flags");

static inline uint64_t blob_offset(const struct store_reader *r, const struct entry *e)
{
	return (uintptr_t)__atomic_load_n(&e->blob, __ATOMIC_ACQUIRE) - r->layout.address;
}

static inline bool has_hash(const struct entry *e, uint64_t hash)
{
	return __atomic_load_n(&e->hash, __ATOMIC_RELAXED) == hash;
}

static inline struct op_ts load_ts(const struct entry *e)
{
	return (struct op_ts) { __atomic_load_n(&e->version, __ATOMIC_ACQUIRE),
				__atomic_load_n(&e->writer, __ATOMIC_ACQUIRE) };
}

static inline uint64_t load_shape(const struct entry *e)
{
	return __atomic_load_n((const uint64_t *)(const void *)&e->key_bytes, __ATOMIC_ACQUIRE);
}

/* Like store_reader_copy, for a key whose entry is known. */
enum store_read store_reader_copy_entry(const struct store_reader *r, const struct entry *e,
					const uint8_t *key, uint32_t key_bytes, uint8_t *buffer,
					struct store_copy *ret);

#endif
