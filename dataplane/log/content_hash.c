/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/log/content_hash.h"

#include "replication/core/transfer/pieces.h"

static uint64_t mix(uint64_t hash, uint64_t word)
{
	hash = (hash ^ word) * 0x9e3779b97f4a7c15ull;
	return hash ^ hash >> 29;
}

/* Unrelated to CRC32C, so that it reveals the changes that the checksums of the log cannot. */
static uint64_t hash_bytes(uint64_t hash, const uint8_t *data, uint32_t bytes)
{
	uint8_t last[8] = { 0 };
	uint32_t at = 0;

	hash = mix(hash, bytes);
	for (; at + 8 <= bytes; at += 8)
		hash = mix(hash, load_u64(data + at));
	memcpy(last, data + at, bytes - at);
	return mix(hash, load_u64(last));
}

uint64_t content_hash_entry(const struct entry *e)
{
	return hash_bytes(mix(0, e->flags & ENTRY_META), entry_value(e), e->value_bytes);
}

bool content_hash_body(const struct bodies *b, uint32_t body, uint64_t *hash)
{
	struct spill_slot *slot =
		body_at(b, body)->is_spilled ? &b->spill->slots[body_spill_slot(b, body)] : NULL;
	uint32_t bytes = body_at(b, body)->reference.bytes;
	uint64_t seed = *hash;

	if (slot && slot->digest != 0 && slot->digest_seed == seed) {
		*hash = slot->digest;
		return true;
	}
	if (!body_load(b, body, SPILL_CHECKER))
		return false;
	for (uint32_t i = 0; i < pieces_of(bytes); i++)
		*hash = hash_bytes(*hash, body_piece(b, body, i), piece_length(bytes, i));
	if (slot) {
		slot->digest_seed = seed;
		slot->digest = *hash;
	}
	return true;
}
