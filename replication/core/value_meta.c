/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/value_meta.h"

#include "replication/core/crc.h"
#include "replication/core/entry.h"
#include "replication/core/number.h"

/* What counts with numbers takes a reference for text, and must find that it is none. */
_Static_assert(META_REFERENCE_BYTES > NUMBER_BYTES_MAX, "no number is as long");

void reference_encode(uint8_t *out, const struct reference *r)
{
	must_dbg(r->bytes >= 1 && r->bytes <= BODY_BYTES_MAX);
	out[0] = META_REFERENCE_BYTES;
	out[1] = META_BODY;
	store_u16(out + 2, 0);
	store_u32(out + 4, r->bytes);
	store_u32(out + 8, r->crc);
	reference_set_name(out, r->name);
}

void reference_set_name(uint8_t *value, struct op_ts name)
{
	store_u32(value + 12, name.writer);
	store_u64(value + 16, name.version);
}

bool reference_decode(const uint8_t *value, struct reference *ret)
{
	if (!(value[1] & META_BODY))
		return false;
	*ret = (struct reference) { .name = { load_u64(value + 16), load_u32(value + 12) },
				    .bytes = load_u32(value + 4),
				    .crc = load_u32(value + 8) };
	return true;
}

bool value_meta_ok(const uint8_t *value, uint32_t bytes)
{
	uint32_t least = META_HEAD_BYTES, length;

	if (bytes < META_HEAD_BYTES || value[0] > bytes || load_u16(value + 2) != 0)
		return false;
	least += value[1] & META_BODY ? META_BODY_BYTES : 0;
	least += value[1] & META_DEADLINE ? META_DEADLINE_BYTES : 0;
	if (value[0] < least || value[1] == 0)
		return false;
	if (!(value[1] & META_BODY))
		return true;
	length = load_u32(value + 4);
	return value[0] == bytes && length >= 1 && length <= BODY_BYTES_MAX;
}

uint32_t value_length(uint8_t flags, const uint8_t *value, uint32_t bytes)
{
	struct reference r;

	if (!(flags & ENTRY_META))
		return bytes;
	return reference_decode(value, &r) ? r.bytes : bytes - value[0];
}

uint32_t value_crc(uint8_t flags, const uint8_t *value, uint32_t bytes)
{
	struct reference r;

	if (!(flags & ENTRY_META))
		return crc32c(value, bytes);
	return reference_decode(value, &r) ? r.crc : crc32c(value + value[0], bytes - value[0]);
}
