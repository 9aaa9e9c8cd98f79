/* SPDX-License-Identifier: Apache-2.0 */
/* salvage_keys.c: holds each source's version of each key. */
#include <stdlib.h>

#include "mgmt/cairnutil/salvage/salvage_priv.h"
#include "replication/core/txn/sequence.h"

static struct salvage_version **link_of(struct salvage_key *key, const struct salvage_replica *r)
{
	struct salvage_version **link = &key->versions;

	while (*link && (*link)->replica != r)
		link = &(*link)->next;
	return link;
}

static struct salvage_value *acquire(const struct salvage_key *key, const struct record *update)
{
	const uint8_t flags = update->flags & (ENTRY_TOMBSTONE | ENTRY_META);
	const uint16_t bytes = update->value_bytes;
	struct salvage_value *value;

	for (const struct salvage_version *v = key->versions; v; v = v->next)
		if (v->value->flags == flags && v->value->bytes == bytes &&
		    (bytes == 0 || memcmp(v->value->data, update->value, bytes) == 0)) {
			v->value->references++;
			return v->value;
		}
	value = salvage_alloc(sizeof(*value) + bytes);
	*value = (struct salvage_value) { 1, bytes, flags };
	if (bytes != 0)
		memcpy(value->data, update->value, bytes);
	return value;
}

bool salvage_value_is_large(const struct salvage_value *value, struct reference *ret_reference)
{
	return (value->flags & ENTRY_META) && reference_decode(value->data, ret_reference);
}

struct salvage_version *salvage_version_copy(const struct salvage_version *v)
{
	struct salvage_version *copy = salvage_alloc(sizeof(*copy));

	*copy = *v;
	copy->next = NULL;
	copy->value->references++;
	return copy;
}

void salvage_version_unlink(struct salvage_version **link)
{
	struct salvage_version *v = *link;

	if (!v)
		return;
	*link = v->next;
	if (--v->value->references == 0)
		free(v->value);
	free(v);
}

struct salvage_version *salvage_keys_find(const struct salvage_replica *r, const uint8_t *key,
					  uint16_t key_bytes)
{
	struct salvage_key *found = salvage_table_find(&r->source->salvage->keys, key, key_bytes);
	struct salvage_version *v = found ? *link_of(found, r) : NULL;

	return v && v->position > r->reset_at ? v : NULL;
}

/* A superseded record may hold the only copy of a write that a gap hides. */
static void keep_record(struct salvage_key *key, const struct salvage_version *old,
			const struct record *update)
{
	struct salvage_version *copy;

	if (!old || old->guessed || !lock_is_record(update->key, update->key_bytes) ||
	    !(sequence_is_key(update->key, update->key_bytes) ||
	      value_is_record(old->value->flags, old->value->data)))
		return;
	copy = salvage_version_copy(old);
	copy->next = key->replaced;
	key->replaced = copy;
}

struct salvage_version *salvage_keys_set(const struct salvage_replica *r,
					 const struct record *update)
{
	struct salvage *s = r->source->salvage;
	struct salvage_key *key =
		salvage_table_get(&s->keys, update->key, update->key_bytes, sizeof(*key));
	struct salvage_version *v = salvage_alloc(sizeof(*v));

	v->replica = r;
	v->value = acquire(key, update);
	v->ts = update->ts;
	v->epoch = update->epoch;
	v->position = ++r->source->position;
	if (s->lost != 0)
		keep_record(key, *link_of(key, r), update);
	salvage_version_unlink(link_of(key, r));
	v->next = key->versions;
	key->versions = v;
	s->version_max[r->shard] = max_u64(s->version_max[r->shard], v->ts.version);
	return v;
}

void salvage_keys_remove(const struct salvage_replica *r, const uint8_t *key, uint16_t key_bytes)
{
	struct salvage_key *found = salvage_table_find(&r->source->salvage->keys, key, key_bytes);

	if (found)
		salvage_version_unlink(link_of(found, r));
}

void salvage_keys_free(struct salvage *s)
{
	for (const struct salvage_row *row = s->keys.first; row; row = row->next) {
		struct salvage_key *key = row->item;

		while (key->versions || key->replaced)
			salvage_version_unlink(key->versions ? &key->versions : &key->replaced);
	}
	salvage_table_free(&s->keys);
	salvage_values_free(s);
}
