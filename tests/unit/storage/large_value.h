/* SPDX-License-Identifier: Apache-2.0 */
/* Stores large values without a worker. */
#ifndef CAIRN_TESTS_UNIT_STORAGE_LARGE_VALUE_H
#define CAIRN_TESTS_UNIT_STORAGE_LARGE_VALUE_H

#include "replication/core/crc.h"
#include "replication/core/transfer/pieces.h"
#include "storage/body.h"
#include "storage/store.h"

/* Returns the entry's new body, or BODY_NONE if the store is full. Frees the released bodies. */
static inline uint32_t large_value_put(struct store *s, struct entry *e, const uint8_t *data,
				       uint32_t bytes)
{
	static uint64_t number;
	const struct reference r = { { ++number, 1 }, bytes, crc32c(data, bytes) };
	struct bodies *b = store_bodies(s);
	uint8_t meta[META_REFERENCE_BYTES];
	uint32_t body;

	while (b->oldest != BODY_NONE)
		body_free(b, b->oldest);
	if (!e || !store_reserve(s, e, sizeof(meta)) || (body = body_make(b, &r)) == BODY_NONE)
		return BODY_NONE;
	for (uint32_t i = 0; i < pieces_of(bytes); i++) {
		memcpy(body_piece(b, body, i), data + (size_t)i * PIECE_BYTES,
		       piece_length(bytes, i));
		body_mark_present(b, body, i);
	}
	reference_encode(meta, &r);
	e->version++;
	entry_set_value(e, meta, sizeof(meta), ENTRY_META);
	store_settle(s, e);
	store_seal(s, e);
	return body;
}

#endif
