/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/wire/scan.h"

#include "replication/core/txn/sequence.h"

_Static_assert(SCAN_HEAD_BYTES + SCAN_ITEM_BYTES + KEY_BYTES_MAX <= SCAN_BYTES_MAX, "one key");
_Static_assert(SCAN_BYTES_MAX <= VALUE_BYTES_MAX, "it travels as a value");

void scan_begin(struct scan_answer *a, uint8_t flags, uint32_t bytes_max)
{
	a->place = 0;
	a->summed = 0;
	a->flags = flags;
	a->read_only = false;
	a->bytes = SCAN_HEAD_BYTES;
	a->bytes_max = (uint32_t)min_u64(bytes_max, SCAN_BYTES_MAX);
	memset(a->value, 0, SCAN_HEAD_BYTES);
}

static uint32_t length_of(const struct entry *e)
{
	return value_length(e->flags, entry_value(e), e->value_bytes);
}

/* Appends an item for the key. Returns false if the response is full. */
static bool append_item(struct scan_answer *a, const struct entry *e, uint32_t place, bool unsure)
{
	uint32_t bytes = SCAN_ITEM_BYTES + e->key_bytes;
	bool sum = (a->flags & WIRE_SUMS) != 0 && !unsure;
	uint8_t *out = a->value + a->bytes;
	struct op_ts ts = entry_visible_ts(e);

	if (a->bytes != SCAN_HEAD_BYTES &&
	    (a->bytes + bytes > a->bytes_max || a->summed > SCAN_SUMS_MAX))
		return false;
	out[0] = unsure;
	store_u16(out + 1, e->key_bytes);
	store_u32(out + 3, unsure ? 0 : length_of(e));
	store_u64(out + 7, unsure ? 0 : ts.version);
	store_u32(out + 15, unsure ? 0 : ts.writer);
	store_u32(out + 19, place);
	store_u32(out + 23, sum ? value_crc(e->flags, entry_value(e), e->value_bytes) : 0);
	a->summed += sum ? e->value_bytes : 0;
	memcpy(out + SCAN_ITEM_BYTES, e->blob, e->key_bytes);
	a->bytes += bytes;
	return true;
}

bool scan_add(struct scan_answer *a, const struct entry *e, uint32_t place, bool overdue)
{
	bool count = (a->flags & WIRE_COUNT) != 0;
	bool exists = entry_exists(e) && !overdue;
	/* A delete in flight may still fail, in which case the key existed throughout. */
	bool unsure = overdue ||
		      (!exists && e->version != 0 && e->state != HERMES_VALID && !a->read_only);

	/* Its transaction may have committed. */
	if (entry_is_locked(e) || (entry_is_pending(e) && !a->read_only) ||
	    sequence_is_key(e->blob, e->key_bytes)) {
		unsure = !lock_is_record(e->blob, e->key_bytes);
		exists = false;
	}
	if ((unsure || (exists && !count)) && !append_item(a, e, place, unsure))
		return false;
	if (exists) {
		store_u32(a->value, load_u32(a->value) + 1);
		store_u32(a->value + 4, load_u32(a->value + 4) + e->key_bytes);
		store_u64(a->value + 8, load_u64(a->value + 8) + length_of(e));
	}
	a->place = place;
	return true;
}

bool scan_item_read(const uint8_t *value, uint32_t bytes, uint32_t *offset,
		    struct scan_item *ret_item)
{
	const uint8_t *in = value + *offset;
	uint32_t left = bytes - *offset, key_bytes;

	if (left < SCAN_ITEM_BYTES)
		return false;
	key_bytes = load_u16(in + 1);
	if (key_bytes == 0 || key_bytes > KEY_BYTES_MAX || left - SCAN_ITEM_BYTES < key_bytes)
		return false;
	*ret_item = (struct scan_item) {
		.key = in + SCAN_ITEM_BYTES,
		.ts = { load_u64(in + 7), load_u32(in + 15) },
		.value_bytes = load_u32(in + 3),
		.place = load_u32(in + 19),
		.crc = load_u32(in + 23),
		.key_bytes = (uint16_t)key_bytes,
		.unsure = in[0] != 0,
	};
	*offset += SCAN_ITEM_BYTES + key_bytes;
	return true;
}
