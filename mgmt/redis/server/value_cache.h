/* SPDX-License-Identifier: Apache-2.0 */
/*
 * One thread's verified copies of the large values that it reads repeatedly
 * (docs/design/direct-reads.md). A copy belongs to one payload of one key. A payload never changes
 * and every read still validates the key's entry, so a copy needs no invalidation.
 */
#ifndef CAIRN_MGMT_REDIS_SERVER_VALUE_CACHE_H
#define CAIRN_MGMT_REDIS_SERVER_VALUE_CACHE_H

#include "mgmt/redis/data/field_index.h"
#include "mgmt/redis/resp/list.h"
#include "mgmt/redis/resp/table.h"
#include "replication/core/value_meta.h"

#define VALUE_CACHE_MISSES 4096u

struct value_id {
	uint64_t key_hash; /* clients choose payload IDs, so those alone do not separate keys */
	uint64_t payload_version, payload_writer;
	uint32_t bytes, crc;
};

struct cached_value {
	struct table_entry entry;
	struct list use;
	struct value_id id;
	struct field_index *fields; /* NULL unless the value is a hash */
	uint8_t data[];
};

struct value_cache {
	struct table table;
	struct list by_use; /* the least recently used first */
	uint64_t bytes, bytes_max;
	uint64_t other_bytes; /* the part of bytes_max that backend_share_cache() has given away */
	uint32_t missed[VALUE_CACHE_MISSES]; /* fingerprints of values that were offered once */
};

static inline struct value_id value_id_of(uint64_t key_hash, const struct reference *r)
{
	return (struct value_id) { key_hash, r->name.version, r->name.writer, r->bytes, r->crc };
}

void value_cache_init(struct value_cache *c, uint64_t bytes_max);

/* Returns NULL if there is no copy. A copy is valid until value_cache_trim() or _clear(). */
const struct cached_value *value_cache_find(struct value_cache *c, const struct value_id *id);

/* Reports a verified value. It is copied on its second offer, so a scan displaces nothing. */
void value_cache_offer(struct value_cache *c, const struct value_id *id, const uint8_t *data);

/* Frees the least recently used copies until the rest fit in bytes_max. */
void value_cache_trim(struct value_cache *c);
void value_cache_clear(struct value_cache *c);

#endif
