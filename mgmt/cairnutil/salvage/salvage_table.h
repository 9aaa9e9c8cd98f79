/* SPDX-License-Identifier: Apache-2.0 */
/* salvage_table.h: a growing hash table from byte strings to fixed-size items. */
#ifndef CAIRN_MGMT_CAIRNUTIL_SALVAGE_SALVAGE_TABLE_H
#define CAIRN_MGMT_CAIRNUTIL_SALVAGE_SALVAGE_TABLE_H

#include "replication/core/base.h"

struct salvage_row {
	struct salvage_row *chain; /* in the same bucket */
	struct salvage_row *next;  /* in the whole table */
	void *item;
	uint32_t key_bytes;
	uint8_t key[];
};

/* A zeroed table is empty. */
struct salvage_table {
	struct salvage_row *first, **bucket;
	size_t count, bucket_count;
};

/* salvage_table_find: returns the item, or NULL. salvage_table_get: adds a zeroed one if needed. */
void *salvage_table_find(const struct salvage_table *t, const void *key, uint32_t key_bytes);
void *salvage_table_get(struct salvage_table *t, const void *key, uint32_t key_bytes,
			size_t item_bytes);
void salvage_table_free(struct salvage_table *t);

/* salvage_alloc: zeroed memory. salvage_resize: like realloc. Both exit if memory runs out. */
void *salvage_alloc(size_t bytes);
void *salvage_resize(void *memory, size_t bytes);

#endif
