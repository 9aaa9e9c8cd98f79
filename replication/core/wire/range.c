/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/wire/range.h"

#include "replication/core/wire/scan.h"
#include "replication/core/wire/wire.h"

int range_compare(const uint8_t *a, uint32_t a_bytes, const uint8_t *b, uint32_t b_bytes)
{
	int order = memcmp(a, b, min_u32(a_bytes, b_bytes));

	return order != 0 ? order : (int)a_bytes - (int)b_bytes;
}

static void append(struct range_bound *bound, const uint8_t *data, uint32_t bytes)
{
	if (bytes != 0)
		memcpy(bound->key + bound->bytes, data, bytes);
	bound->bytes = (uint16_t)(bound->bytes + bytes);
}

void range_init(struct range *r, const uint8_t *prefix, uint32_t prefix_bytes)
{
	r->prefix_bytes = (uint16_t)prefix_bytes;
	r->reverse = r->values = r->latest = false;
	r->low.bytes = r->high.bytes = 0;
	append(&r->low, prefix, prefix_bytes);
	append(&r->high, prefix, prefix_bytes);
}

bool range_contains(const struct range *r, const uint8_t *key, uint32_t key_bytes)
{
	if (range_compare(key, key_bytes, r->low.key, r->low.bytes) < 0)
		return false;
	if (r->high.bytes != r->prefix_bytes)
		return range_compare(key, key_bytes, r->high.key, r->high.bytes) < 0;
	return key_bytes >= r->prefix_bytes && memcmp(key, r->high.key, r->prefix_bytes) == 0;
}

bool range_advance(struct range *r, const uint8_t *key, uint32_t key_bytes)
{
	struct range_bound *bound = r->reverse ? &r->high : &r->low;

	bound->bytes = 0;
	append(bound, key, key_bytes);
	if (!r->reverse)
		bound->key[bound->bytes++] = 0;
	return bound->bytes != r->prefix_bytes;
}

uint32_t range_encode(uint8_t *out, const struct range *r, uint16_t page_bytes, uint16_t keys_max)
{
	uint16_t low_bytes = r->low.bytes - r->prefix_bytes;
	uint16_t high_bytes = r->high.bytes - r->prefix_bytes;

	store_u16(out, page_bytes);
	store_u16(out + 2, keys_max);
	out[4] = (uint8_t)((r->reverse ? RANGE_REVERSE : 0) | (r->values ? RANGE_VALUES : 0) |
			   (r->latest ? RANGE_LATEST : 0));
	store_u16(out + 5, low_bytes);
	memcpy(out + RANGE_HEAD_BYTES, r->low.key + r->prefix_bytes, low_bytes);
	memcpy(out + RANGE_HEAD_BYTES + low_bytes, r->high.key + r->prefix_bytes, high_bytes);
	return RANGE_HEAD_BYTES + low_bytes + high_bytes;
}

static uint32_t prefix_bytes_of(const struct wire_message *m)
{
	return m->flags & WIRE_EXCEPT ? 0 : m->key_bytes;
}

bool range_request_ok(const struct wire_message *m)
{
	uint32_t low_bytes, bounds_bytes;

	if (!(m->flags & WIRE_RANGE))
		return m->value_bytes <=
		       (m->flags & WIRE_BY_KEY ? KEY_BYTES_MAX - prefix_bytes_of(m) : 0);
	if (m->value_bytes < RANGE_HEAD_BYTES || load_u16(m->value + 2) == 0 ||
	    (m->value[4] & ~(RANGE_REVERSE | RANGE_VALUES | RANGE_LATEST)) ||
	    (m->flags & (WIRE_COUNT | WIRE_EXCEPT | WIRE_BY_KEY)))
		return false;
	low_bytes = load_u16(m->value + 5);
	bounds_bytes = m->value_bytes - RANGE_HEAD_BYTES;
	return low_bytes <= bounds_bytes &&
	       m->key_bytes + max_u32(low_bytes, bounds_bytes - low_bytes) <= RANGE_BOUND_BYTES_MAX;
}

void range_decode(const struct wire_message *m, struct range *ret_range)
{
	range_init(ret_range, m->key, prefix_bytes_of(m));
	if (m->flags & WIRE_RANGE) {
		uint32_t high_at = RANGE_HEAD_BYTES + load_u16(m->value + 5);

		ret_range->reverse = m->value[4] & RANGE_REVERSE;
		ret_range->values = m->value[4] & RANGE_VALUES;
		ret_range->latest = m->value[4] & RANGE_LATEST;
		append(&ret_range->low, m->value + RANGE_HEAD_BYTES, high_at - RANGE_HEAD_BYTES);
		append(&ret_range->high, m->value + high_at, m->value_bytes - high_at);
	} else if (scan_place(m->ts) == SCAN_BY_KEY) {
		append(&ret_range->low, m->value, m->value_bytes);
		ret_range->low.key[ret_range->low.bytes++] = 0;
	}
}
