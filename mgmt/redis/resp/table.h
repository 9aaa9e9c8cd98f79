/* SPDX-License-Identifier: Apache-2.0 */
/* table.h: an intrusive hash table with byte-string keys. The caller owns entries and names. */
#ifndef CAIRN_MGMT_REDIS_RESP_TABLE_H
#define CAIRN_MGMT_REDIS_RESP_TABLE_H

#include "mgmt/redis/resp/text.h"

struct table_entry {
	struct table_entry *next;
	struct text name;
	uint64_t hash;
};

/* Initialize with zeros and a secret seed. The table grows automatically. */
struct table {
	struct table_entry **bucket;
	size_t bucket_count, count;
	uint64_t seed;
};

/* Return the structure that contains a member. */
#define CONTAINER(pointer, type, member) \
	((type *)(void *)((char *)(pointer)-offsetof(type, member)))

/* Returns NULL if the name is absent. Store *ret_hash in the entry before table_add(). */
struct table_entry *table_find(const struct table *t, struct text name, uint64_t *ret_hash);
void table_add(struct table *t, struct table_entry *e);
void table_remove(struct table *t, struct table_entry *e);

/* Like table_find(), for an entry of another table with the same seed. */
struct table_entry *table_find_entry(const struct table *t, const struct table_entry *like);

/* Iterate: pass NULL to get the first entry. Returns NULL after the last. */
struct table_entry *table_next(const struct table *t, const struct table_entry *e);

/* The table must be empty. */
void table_free(struct table *t);

#endif
