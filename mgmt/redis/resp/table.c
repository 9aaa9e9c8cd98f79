/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/resp/table.h"

#include <stdlib.h>

#define BUCKETS_MIN 16u

static struct table_entry **bucket_of(const struct table *t, uint64_t hash)
{
	return &t->bucket[hash & (t->bucket_count - 1)];
}

static struct table_entry *find(const struct table *t, struct text name, uint64_t hash)
{
	struct table_entry *e = t->count ? *bucket_of(t, hash) : NULL;

	while (e && (e->hash != hash || !text_equal(e->name, name)))
		e = e->next;
	return e;
}

struct table_entry *table_find(const struct table *t, struct text name, uint64_t *ret_hash)
{
	*ret_hash = text_hash(name, t->seed);
	return find(t, name, *ret_hash);
}

struct table_entry *table_find_entry(const struct table *t, const struct table_entry *like)
{
	return find(t, like->name, like->hash);
}

static void insert(struct table *t, struct table_entry *e)
{
	e->next = *bucket_of(t, e->hash);
	*bucket_of(t, e->hash) = e;
}

static void resize(struct table *t, size_t bucket_count)
{
	struct table old = *t;

	t->bucket_count = bucket_count;
	t->bucket = calloc(bucket_count, sizeof(struct table_entry *));
	must(t->bucket != NULL);
	for (size_t i = 0; i < old.bucket_count; i++) {
		for (struct table_entry *e = old.bucket[i], *next; e; e = next) {
			next = e->next;
			insert(t, e);
		}
	}
	free(old.bucket);
}

void table_add(struct table *t, struct table_entry *e)
{
	if (t->count == t->bucket_count)
		resize(t, max_u64(2 * t->count, BUCKETS_MIN));
	insert(t, e);
	t->count++;
}

void table_remove(struct table *t, struct table_entry *e)
{
	struct table_entry **at = bucket_of(t, e->hash);

	while (*at != e)
		at = &(*at)->next;
	*at = e->next;
	t->count--;
}

struct table_entry *table_next(const struct table *t, const struct table_entry *e)
{
	size_t i = e ? (e->hash & (t->bucket_count - 1)) + 1 : 0;

	if (e && e->next)
		return e->next;
	while (t->count && i < t->bucket_count && !t->bucket[i])
		i++;
	return t->count && i < t->bucket_count ? t->bucket[i] : NULL;
}

void table_free(struct table *t)
{
	must(t->count == 0);
	free(t->bucket);
	*t = (struct table) { .seed = t->seed };
}
