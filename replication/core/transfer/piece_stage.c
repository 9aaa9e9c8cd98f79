/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/transfer/piece_stage.h"

#include "replication/core/crc.h"

_Static_assert(STAGE_BYTES_MAX <= UINT16_MAX, "a slot holds the offset");

void piece_stage_init(struct piece_stage *s, uint8_t (*data)[PIECE_BYTES], uint32_t slots)
{
	must(slots != 0 && slots <= STAGE_SLOTS_MAX && (slots & (slots - 1)) == 0);
	s->data = data;
	s->mask = slots - 1;
	s->head = s->tail = 0;
}

void piece_stage_add(struct piece_stage *s, const struct stage_key *key,
		     const struct wire_message *m)
{
	uint32_t at = s->tail & s->mask;

	if (m->value_bytes == 0 || m->id >= STAGE_BYTES_MAX || m->id % PIECE_PART_BYTES != 0)
		return;
	s->head += s->tail - s->head > s->mask;
	s->tail++;
	s->slot[at] = (struct stage_slot) { *key, (uint16_t)m->id, m->value_bytes };
	memcpy(s->data[at], m->value, m->value_bytes);
}

static uint32_t part_bytes(const struct staged_value *v, uint32_t offset)
{
	return min_u32(v->bytes - offset, PIECE_PART_BYTES);
}

/* Moves the slot's complete parts to the value and returns how many of them are new. */
static uint32_t take_slot(struct stage_slot *slot, const uint8_t *data, struct staged_value *v)
{
	uint32_t end = slot->offset + slot->bytes, parts = 0;

	for (uint32_t at = slot->offset; at < v->bytes && at + part_bytes(v, at) <= end;
	     at += PIECE_PART_BYTES) {
		parts += !v->part[at / PIECE_PART_BYTES];
		v->part[at / PIECE_PART_BYTES] = data + (at - slot->offset);
	}
	slot->bytes = 0;
	return parts;
}

static uint32_t checksum(const struct staged_value *v)
{
	uint32_t crc = ~0u;

	for (uint32_t at = 0; at < v->bytes; at += PIECE_PART_BYTES)
		crc = crc32c_update(crc, v->part[at / PIECE_PART_BYTES], part_bytes(v, at));
	return ~crc;
}

/* The fragments are normally the newest ones, so the search starts there and ends early. */
bool piece_stage_take(struct piece_stage *s, const struct stage_key *key, const struct reference *r,
		      struct staged_value *ret)
{
	uint32_t missing;

	if (r->bytes > STAGE_BYTES_MAX)
		return false;
	ret->bytes = r->bytes;
	missing = (r->bytes + PIECE_PART_BYTES - 1) / PIECE_PART_BYTES;
	memset(ret->part, 0, missing * sizeof(ret->part[0]));
	for (uint32_t i = s->tail; i != s->head && missing != 0; i--) {
		uint32_t at = (i - 1) & s->mask;
		const struct stage_key *other = &s->slot[at].key;

		if (op_ts_same(other->name, key->name) && other->sender == key->sender &&
		    other->shard == key->shard)
			missing -= take_slot(&s->slot[at], s->data[at], ret);
	}
	/* Reuse the newest slots first, because they are in the CPU cache. */
	while (s->tail != s->head && s->slot[(s->tail - 1) & s->mask].bytes == 0)
		s->tail--;
	return missing == 0 && checksum(ret) == r->crc;
}

void staged_value_copy(const struct staged_value *v, uint32_t piece, uint8_t *out)
{
	uint32_t start = piece * PIECE_BYTES, length = piece_length(v->bytes, piece);

	for (uint32_t at = 0; at < length; at += PIECE_PART_BYTES)
		memcpy(out + at, v->part[(start + at) / PIECE_PART_BYTES],
		       part_bytes(v, start + at));
}
