/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/edited.h"

#include <stdlib.h>

#include "mgmt/redis/store/layout.h"
#include "replication/core/time_units.h"

/* A cluster that is formatted again repeats versions, so a copy must not last as long as that. */
#define KEPT_NS NSEC_PER_SEC

struct edited_value {
	struct table_entry entry;
	struct list use;
	struct cairn_version version;
	uint64_t until_ns;
	enum item_type type;
	uint32_t head_bytes;
	struct buffer value;
	struct buffer stored; /* during the write of a value that needs an envelope */
	struct field_index *fields;
	uint32_t scans;
	uint8_t name[];
};

static uint64_t memory_of(const struct edited_value *v)
{
	return sizeof(*v) + v->entry.name.bytes + v->value.capacity +
	       (v->fields ? field_index_bytes(v->fields) : 0);
}

static void destroy(struct edited_value *v)
{
	buffer_free(&v->value);
	free(v->fields);
	free(v);
}

static struct edited_value *take(struct edited_values *all, struct edited_value *v)
{
	all->bytes -= memory_of(v);
	table_remove(&all->table, &v->entry);
	list_remove(&v->use);
	return v;
}

static void shrink(struct edited_values *all, uint64_t bytes)
{
	while (all->bytes != 0) {
		struct edited_value *oldest = CONTAINER(all->by_use.next, struct edited_value, use);

		if (all->bytes <= bytes && all->alarms->now_ns < oldest->until_ns)
			return;
		destroy(take(all, oldest));
	}
}

/* Frees the expired copies, and leaves their memory to the cache of direct reads. */
static void trim(struct edited_values *all)
{
	shrink(all, backend_share_cache(all->backend, all->bytes));
	(void)backend_share_cache(all->backend, all->bytes);
	if (all->bytes != 0 && list_is_empty(&all->expiry.link))
		alarm_set(all->alarms, &all->expiry, KEPT_NS);
}

static void on_expiry(struct alarm *t)
{
	trim(CONTAINER(t, struct edited_values, expiry));
}

void edited_init(struct edited_values *all, struct backend *backend, struct alarms *alarms)
{
	list_init(&all->by_use);
	alarm_init(&all->expiry, on_expiry);
	all->backend = backend;
	all->alarms = alarms;
}

void edited_free_all(struct edited_values *all)
{
	alarm_stop(&all->expiry);
	shrink(all, 0);
	table_free(&all->table);
}

static struct edited_value *find(const struct edited_values *all, const struct table_entry *key)
{
	struct table_entry *e = all->bytes != 0 ? table_find_entry(&all->table, key) : NULL;

	return e ? CONTAINER(e, struct edited_value, entry) : NULL;
}

bool edited_has(const struct edited_values *all, const struct table_entry *key)
{
	return find(all, key) != NULL;
}

bool edited_load(struct edited_values *all, const struct table_entry *key, struct item *item)
{
	struct edited_value *v = find(all, key);

	if (!v)
		return false;
	take(all, v);
	if (cairn_version_compare(v->version, item->version) != 0 ||
	    all->alarms->now_ns >= v->until_ns) {
		destroy(v);
		return false;
	}
	item->known = ITEM_VALUE;
	item->type = v->type;
	item->head_bytes = v->head_bytes;
	item->own = v->value;
	item->value = buffer_text(&item->own);
	item->fields = NULL;
	item->own_fields = v->fields;
	item->scans = v->scans;
	free(v);
	return true;
}

void edited_track(struct item *item, struct splice_changes *changes)
{
	const bool is_large = item->exists && item->value.bytes >= SPLICE_VALUE_BYTES_MIN;

	changes->count = 0;
	item->splices = item->known == ITEM_VALUE && is_large ? changes : NULL;
}

bool edited_is_spliceable(const struct item *item)
{
	return item->splices && item->value.data == item->own.data &&
	       item->value.bytes >= SPLICE_VALUE_BYTES_MIN;
}

/* The item's changes do not cover its envelope, which holds the value's length. */
static uint16_t add_splice(struct buffer *stored, struct item *item, uint32_t head_bytes)
{
	const struct cairn_version v = item->version;
	const struct reference base = { .name = { v.number,
						  writer_make((uint8_t)v.node, v.incarnation) } };
	struct splice_changes *changes = item->splices;

	for (uint32_t i = 0; i < changes->count; i++)
		changes->change[i].at += item->head_bytes;
	if (item->head_bytes != 0 || head_bytes != 0)
		splice_changes_add(changes,
				   (struct splice_change) { 0, item->head_bytes, head_bytes });
	uint8_t *splice = buffer_reserve(stored, SPLICE_BYTES_MAX);

	return (uint16_t)splice_encode(splice, &base, changes, stored->data);
}

struct edited_value *edited_begin(const struct table_entry *key, struct item *item,
				  struct cairn_op *op, uint16_t *ret_splice_bytes)
{
	struct edited_value *v = malloc(sizeof(*v) + key->name.bytes);

	must(v != NULL);
	*v = (struct edited_value) { .entry = { NULL, { v->name, key->name.bytes }, key->hash },
				     .type = item->type,
				     .value = item->own,
				     .fields = item->own_fields,
				     .scans = item->scans };
	memcpy(v->name, key->name.data, key->name.bytes);
	(void)layout_encode(item, key->name, op->kind == CAIRN_EDIT, &v->stored);
	struct buffer *stored = v->stored.data ? &v->stored : &v->value;

	v->head_bytes = (uint32_t)(stored->bytes - v->value.bytes);
	*ret_splice_bytes = add_splice(stored, item, v->head_bytes);
	op->value = (struct cairn_bytes) { stored->data, stored->bytes };
	item->own = (struct buffer) { 0 };
	item->own_fields = NULL;
	return v;
}

void edited_end(struct edited_values *all, struct edited_value *v,
		const struct cairn_version *version)
{
	struct edited_value *earlier = find(all, &v->entry);

	buffer_free(&v->stored);
	if (earlier)
		destroy(take(all, earlier));
	/* A hashed name's key is in the envelope, which is not kept. */
	if (!version || layout_is_long(v->entry.name)) {
		destroy(v);
		return;
	}
	v->version = *version;
	v->until_ns = all->alarms->now_ns + KEPT_NS;
	table_add(&all->table, &v->entry);
	list_init(&v->use);
	list_add(&all->by_use, &v->use);
	all->bytes += memory_of(v);
	trim(all);
}
