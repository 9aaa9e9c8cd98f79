/* SPDX-License-Identifier: Apache-2.0 */
/* table.h: things by name. Each has its entry in itself, and owns it and the name. */
#ifndef CAIRN_MGMT_REDIS_RESP_TABLE_H
#define CAIRN_MGMT_REDIS_RESP_TABLE_H

#include "mgmt/redis/resp/text.h"

struct table_entry {
	struct table_entry *next;
	struct text name;
	uint64_t hash;
};

/* Zeros and a secret seed are an empty one. It grows as it fills. */
struct table {
	struct table_entry **bucket;
	size_t bucket_count, count;
	uint64_t seed;
};

/* The structure that this member is a part of. */
#define CONTAINER(pointer, type, member) \
	((type *)(void *)((char *)(pointer)-offsetof(type, member)))

/* table_find: NULL: there is none. *ret_hash is what table_add wants in the entry. */
struct table_entry *table_find(const struct table *t, struct text name, uint64_t *ret_hash);
void table_add(struct table *t, struct table_entry *e);
void table_remove(struct table *t, struct table_entry *e);

/* table_next: behind e, or (NULL) the first; NULL: that was all. */
struct table_entry *table_next(const struct table *t, const struct table_entry *e);

/* table_free: of one that is empty. */
void table_free(struct table *t);

#endif
