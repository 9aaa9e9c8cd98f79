/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/log/integrity.h"

#include "replication/core/crc_long.h"

#define SAMPLE_NS_PER_BYTE 12u /* about 100 times what the checksum takes */

static void require(const struct log *l, bool memory_is_intact, const void *address)
{
	const struct worker_config *config = &l->base->config;

	if (!memory_is_intact && config->on_memory_damage)
		config->on_memory_damage(config->damage_context, address);
	must(memory_is_intact);
}

void integrity_check_absent(const struct log *l, uint64_t hash)
{
	const struct entry *damaged = store_find_damaged(l->store, hash);

	require(l, !damaged, damaged ? damaged->blob : NULL);
}

void integrity_fail(const struct log *l, const struct entry *e)
{
	require(l, false, e->blob);
}

void integrity_fail_at(const struct log *l, const void *address)
{
	require(l, false, address);
}

void integrity_check_name(const struct log *l, const struct entry *e)
{
	require(l, store_hash(l->store, e->blob, e->key_bytes) == e->hash, e->blob);
}

void integrity_check_key(const struct log *l, const uint8_t *key, uint32_t key_bytes)
{
	const struct entry *e =
		store_find(l->store, store_hash(l->store, key, key_bytes), key, key_bytes);

	/* A damaged key leads to no entry, or to that of another key. */
	require(l, e && e->blob == key && store_is_intact(l->store, e), key);
}

static bool is_checkable(const struct log *l, uint32_t body)
{
	return body != BODY_NONE && !body_at(l->bodies, body)->is_corrupt &&
	       body_is_whole(l->bodies, body);
}

void integrity_check_body(const struct log *l, uint32_t body)
{
	if (is_checkable(l, body))
		require(l, body_is_intact(l->bodies, body), body_at(l->bodies, body));
}

void integrity_sample_body(struct log *l, const struct entry *e)
{
	struct reference r;

	if (l->base->now_ns < l->body_check_ns || !(e->flags & ENTRY_META) ||
	    !reference_decode(entry_value(e), &r))
		return;
	l->body_check_ns = l->base->now_ns + (uint64_t)r.bytes * SAMPLE_NS_PER_BYTE;
	integrity_check_body(l, body_find(l->bodies, r.name));
}

static uint32_t crc_after(const struct log *l, uint32_t body, uint32_t piece)
{
	return crc32c_update_long(l->piece_crcs.before[piece], body_piece(l->bodies, body, piece),
				  piece_length(body_at(l->bodies, body)->reference.bytes, piece));
}

void integrity_check_piece(struct log *l, uint32_t body, uint32_t piece)
{
	const struct reference *r = &body_at(l->bodies, body)->reference;
	struct piece_crcs *crcs = &l->piece_crcs;
	uint32_t count = pieces_of(r->bytes);

	if (!is_checkable(l, body))
		return;
	if (!op_ts_same(crcs->name, r->name) || ~crcs->before[count] != r->crc) {
		crcs->name = r->name;
		crcs->before[0] = ~0u;
		for (uint32_t i = 0; i < count; i++)
			crcs->before[i + 1] = crc_after(l, body, i);
		require(l, ~crcs->before[count] == r->crc, body_at(l->bodies, body));
	}
	require(l, crc_after(l, body, piece) == crcs->before[piece + 1],
		body_piece(l->bodies, body, piece));
}
