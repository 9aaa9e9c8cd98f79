/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/txn/sequence.h"

#include "replication/core/crc.h"
#include "replication/core/edit.h"

#define FORMAT 1u

_Static_assert(sizeof(SEQUENCE_KEY) - 1 == SEQUENCE_KEY_BYTES, "length of the key");

/* Returns the size of the body that a value refers to, or 0. */
static uint32_t body_bytes(struct value v)
{
	struct reference r;

	return (v.flags & ENTRY_META) && reference_decode(v.data, &r) ? r.bytes : 0;
}

static uint8_t *put_bytes(uint8_t *out, const uint8_t *data, uint32_t bytes)
{
	if (bytes != 0)
		memcpy(out, data, bytes);
	return out + bytes;
}

uint8_t *sequence_put_head(uint8_t *out, const struct sequence_head *head)
{
	out[0] = FORMAT;
	out[1] = head->results;
	store_u16(out + 2, head->parts);
	store_u32(out + 4, head->writer);
	store_u64(out + 8, head->lowest);
	return out + SEQUENCE_HEAD_BYTES;
}

const uint8_t *sequence_get_head(const uint8_t *in, struct sequence_head *ret)
{
	*ret = (struct sequence_head) { .results = in[1],
					.parts = load_u16(in + 2),
					.writer = load_u32(in + 4),
					.lowest = load_u64(in + 8) };
	return in + SEQUENCE_HEAD_BYTES;
}

uint8_t *sequence_put_part(uint8_t *out, const struct sequence_part *part)
{
	store_u16(out, part->key_bytes);
	store_u16(out + 2, part->value.bytes);
	store_u32(out + 4, part->base.writer);
	store_u64(out + 8, part->base.version);
	store_u64(out + 16, part->version);
	out[24] = part->value.flags;
	out = put_bytes(out + SEQUENCE_PART_BYTES, part->key, part->key_bytes);
	out = put_bytes(out, part->value.data, part->value.bytes);
	return put_bytes(out, part->body, body_bytes(part->value));
}

/* Decodes a part up to the end of its value, which it does not examine. */
static const uint8_t *get_without_body(const uint8_t *in, struct sequence_part *ret)
{
	const uint8_t *key = in + SEQUENCE_PART_BYTES;

	*ret = (struct sequence_part) { .key = key,
					.key_bytes = load_u16(in),
					.value = { key + load_u16(in), load_u16(in + 2), in[24] },
					.version = load_u64(in + 16),
					.base = { load_u64(in + 8), load_u32(in + 4) } };
	return ret->value.data + ret->value.bytes;
}

const uint8_t *sequence_get_part(const uint8_t *in, struct sequence_part *ret)
{
	uint32_t bytes;

	in = get_without_body(in, ret);
	bytes = body_bytes(ret->value);
	if (bytes != 0)
		ret->body = in;
	return in + bytes;
}

uint8_t *sequence_put_result(uint8_t *out, const struct sequence_result *result)
{
	store_u64(out, result->request_id.client);
	store_u64(out + 8, result->request_id.request);
	store_u64(out + 16, result->summary);
	store_u16(out + 24, result->bytes);
	return put_bytes(out + SEQUENCE_RESULT_BYTES, result->details, result->bytes);
}

const uint8_t *sequence_get_result(const uint8_t *in, struct sequence_result *ret)
{
	*ret = (struct sequence_result) { .request_id = { load_u64(in), load_u64(in + 8) },
					  .summary = load_u64(in + 16),
					  .bytes = load_u16(in + 24),
					  .details = in + SEQUENCE_RESULT_BYTES };
	return ret->details + ret->bytes;
}

/* ---- validation ------------------------------------------------------------------------------ */

static bool value_is_valid(struct value v)
{
	if (v.flags == ENTRY_TOMBSTONE || v.flags == SEQUENCE_STILL_ABSENT)
		return v.bytes == 0;
	if (v.flags != ENTRY_META)
		return v.flags == 0 && v.bytes <= EDIT_BYTES_MAX;
	return v.bytes <= FIELD_BYTES_MAX && value_meta_ok(v.data, v.bytes) &&
	       !(value_lock_bits(v.flags, v.data) & META_HELD);
}

/* Returns the address after the part, or NULL if the part is invalid. */
static const uint8_t *check_part(const uint8_t *in, const uint8_t *end, uint64_t lowest)
{
	struct sequence_part p;
	struct reference r;

	if (end - in < SEQUENCE_PART_BYTES ||
	    end - in - SEQUENCE_PART_BYTES < load_u16(in) + load_u16(in + 2))
		return NULL;
	in = get_without_body(in, &p);
	if (p.key_bytes == 0 || p.key_bytes > KEY_BYTES_MAX || lock_is_record(p.key, p.key_bytes) ||
	    p.key_bytes + p.value.bytes > ENTRY_BYTES_MAX || !value_is_valid(p.value) ||
	    p.version < lowest || p.version <= p.base.version || p.version > PROGRAM_VERSION_MAX)
		return NULL;
	if (!(p.value.flags & ENTRY_META) || !reference_decode(p.value.data, &r))
		return in;
	return end - in >= r.bytes && crc32c(in, r.bytes) == r.crc ? in + r.bytes : NULL;
}

bool sequence_is_valid(const uint8_t *data, uint32_t bytes)
{
	const uint8_t *end = data + bytes, *in;
	struct sequence_result result;
	struct sequence_head head;

	if (bytes < SEQUENCE_HEAD_BYTES || bytes > SEQUENCE_BYTES_MAX || data[0] != FORMAT)
		return false;
	in = sequence_get_head(data, &head);
	if (head.parts > SEQUENCE_PARTS_MAX || writer_node(head.writer) >= NODES_MAX)
		return false;
	for (uint32_t i = 0; i < head.parts && in; i++)
		in = check_part(in, end, head.lowest);
	for (uint32_t i = 0; i < head.results && in; i++) {
		if (end - in < SEQUENCE_RESULT_BYTES ||
		    end - in - SEQUENCE_RESULT_BYTES < load_u16(in + 24))
			return false;
		in = sequence_get_result(in, &result);
		if (result.bytes > PROGRAM_DETAILS_BYTES_MAX)
			return false;
	}
	return in == end;
}
