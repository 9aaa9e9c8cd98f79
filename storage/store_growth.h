/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Describes which of a store's memory is in use. The store touches nothing else, so its owner can
 * leave the rest unpopulated.
 */
#ifndef CAIRN_STORAGE_STORE_GROWTH_H
#define CAIRN_STORAGE_STORE_GROWTH_H

#include "storage/store.h"

#define STORE_EXTENTS 8u

/* An array that fills from its start. Offsets count from the start of the store's memory. */
struct store_extent {
	uint64_t start, end;
	uint64_t used; /* the high-water mark, which never decreases */
};

/* Returns how many bytes at the start of the memory even an empty store uses. */
uint64_t store_fixed_size(const struct store_config *nominal);

/* Returns the arrays that follow those bytes, in ascending order and without gaps. */
void store_extents(const struct store *s, struct store_extent ret[STORE_EXTENTS]);

#endif
