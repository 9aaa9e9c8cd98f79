/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/server/value_cache.h"

#include <stdlib.h>

#include "mgmt/redis/store/layout.h"

static struct text name_of(const struct value_id *id)
{
	return (struct text) { (const uint8_t *)id, sizeof(*id) };
}

static uint64_t memory_of(const struct cached_value *v)
{
	return sizeof(*v) + v->id.bytes + (v->fields ? field_index_bytes(v->fields) : 0);
}

/* The table needs no seed, because the hash of each key has the store's. */
void value_cache_init(struct value_cache *c, uint64_t bytes_max)
{
	*c = (struct value_cache) { .bytes_max = bytes_max };
	list_init(&c->by_use);
}

const struct cached_value *value_cache_find(struct value_cache *c, const struct value_id *id)
{
	uint64_t hash;
	struct table_entry *e = table_find(&c->table, name_of(id), &hash);

	if (!e)
		return NULL;
	struct cached_value *v = CONTAINER(e, struct cached_value, entry);

	list_add(&c->by_use, &v->use);
	return v;
}

static void add(struct value_cache *c, const struct value_id *id, uint64_t hash,
		const uint8_t *data)
{
	struct cached_value *v = malloc(sizeof(*v) + id->bytes);
	struct item item;

	must(v != NULL);
	*v = (struct cached_value) { .entry = { .name = name_of(&v->id), .hash = hash },
				     .id = *id };
	memcpy(v->data, data, id->bytes);
	layout_decode(&item, (struct text) { v->data, id->bytes });
	if (item.type == ITEM_HASH)
		v->fields = field_index_build(item.value, hash);
	table_add(&c->table, &v->entry);
	list_init(&v->use);
	list_add(&c->by_use, &v->use);
	c->bytes += memory_of(v);
}

void value_cache_offer(struct value_cache *c, const struct value_id *id, const uint8_t *data)
{
	uint64_t hash;

	if (table_find(&c->table, name_of(id), &hash))
		return;
	uint32_t *missed = &c->missed[hash % VALUE_CACHE_MISSES];
	uint32_t fingerprint = (uint32_t)(hash >> 32);

	if (*missed == fingerprint)
		add(c, id, hash, data);
	*missed = *missed == fingerprint ? 0 : fingerprint;
}

static void shrink(struct value_cache *c, uint64_t bytes)
{
	while (c->bytes > bytes) {
		struct cached_value *v = CONTAINER(list_take(&c->by_use), struct cached_value, use);

		c->bytes -= memory_of(v);
		table_remove(&c->table, &v->entry);
		free(v->fields);
		free(v);
	}
}

void value_cache_trim(struct value_cache *c)
{
	shrink(c, c->bytes_max - c->other_bytes);
}

void value_cache_clear(struct value_cache *c)
{
	shrink(c, 0);
	table_free(&c->table);
}
