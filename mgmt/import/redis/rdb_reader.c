/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/import/redis/rdb_reader.h"

#define CRC64_JONES    0x95ac9329ac4bc9b5ull /* reflected */
#define STRING_INTEGER 0xc0u		     /* plus the logarithm of its size */
#define STRING_LZF     0xc3u

struct text rdb_reader_bytes(struct rdb_reader *r, uint64_t bytes)
{
	r->is_bad |= bytes > r->rest.bytes;
	struct text taken = { r->rest.data, r->is_bad ? 0 : bytes };

	r->rest = text_from(r->rest, taken.bytes);
	return taken;
}

uint64_t rdb_reader_number(struct rdb_reader *r, size_t bytes)
{
	struct text t = rdb_reader_bytes(r, bytes);
	uint8_t padded[8] = { 0 };

	memcpy(padded, t.data, t.bytes);
	return load_u64(padded);
}

uint64_t rdb_reader_length(struct rdb_reader *r)
{
	uint64_t first = rdb_reader_number(r, 1);

	if (first < 0x40)
		return first;
	if (first < 0x80)
		return (first & 0x3f) << 8 | rdb_reader_number(r, 1);
	if (first == 0x80)
		return __builtin_bswap32((uint32_t)rdb_reader_number(r, 4));
	r->is_bad |= first != 0x81;
	return __builtin_bswap64(rdb_reader_number(r, 8));
}

static struct text signed_text(uint64_t number, size_t bits, uint8_t digits[TEXT_INTEGER_BYTES])
{
	return text_of_integer((int64_t)(number << (64 - bits)) >> (64 - bits), digits);
}

/* LZF alternates between runs of literals and references to earlier output. */
static bool decompress(struct text packed, uint64_t bytes, struct buffer *out)
{
	struct rdb_reader r = { .rest = packed };

	while (r.rest.bytes > 0 && !r.is_bad && out->bytes <= bytes) {
		uint64_t control = rdb_reader_number(&r, 1), count = control >> 5;

		if (count == 0) {
			buffer_add(out, rdb_reader_bytes(&r, control + 1));
			continue;
		}
		count += 2 + (count == 7 ? rdb_reader_number(&r, 1) : 0);
		uint64_t distance = ((control & 0x1f) << 8 | rdb_reader_number(&r, 1)) + 1;

		if (distance > out->bytes)
			return false;
		for (buffer_reserve(out, count); count > 0; count--, out->bytes++)
			out->data[out->bytes] = out->data[out->bytes - distance];
	}
	return !r.is_bad && out->bytes == bytes;
}

void rdb_reader_string(struct rdb_reader *r, struct buffer *out)
{
	uint8_t first = r->rest.bytes > 0 ? r->rest.data[0] : 0, digits[TEXT_INTEGER_BYTES];
	uint64_t bytes = 0;
	struct text t;

	if (first < STRING_INTEGER || first > STRING_LZF) {
		t = rdb_reader_bytes(r, rdb_reader_length(r));
	} else if (rdb_reader_number(r, 1) == STRING_LZF) {
		uint64_t packed_bytes = rdb_reader_length(r);

		bytes = rdb_reader_length(r);
		t = rdb_reader_bytes(r, packed_bytes);
	} else {
		bytes = 1u << (first - STRING_INTEGER);
		t = signed_text(rdb_reader_number(r, bytes), 8 * bytes, digits);
	}
	if (!out)
		return;
	out->bytes = 0;
	if (first == STRING_LZF)
		r->is_bad |= !decompress(t, bytes, out);
	else
		buffer_add(out, t);
}

static struct text element_of(struct rdb_reader *r, uint8_t digits[TEXT_INTEGER_BYTES])
{
	uint64_t first = rdb_reader_number(r, 1);

	if (first < 0x80)
		return text_of_integer((int64_t)first, digits);
	if (first < 0xc0)
		return rdb_reader_bytes(r, first & 0x3f);
	if (first < 0xe0)
		return signed_text(first << 8 | rdb_reader_number(r, 1), 13, digits);
	if (first < 0xf0)
		return rdb_reader_bytes(r, (first & 0x0f) << 8 | rdb_reader_number(r, 1));
	if (first == 0xf0)
		return rdb_reader_bytes(r, rdb_reader_number(r, 4));
	size_t bytes = first < 0xf4 ? first - 0xef : 8;

	r->is_bad |= first > 0xf4;
	return signed_text(rdb_reader_number(r, bytes), 8 * bytes, digits);
}

void rdb_reader_element(struct rdb_reader *r, struct buffer *out)
{
	uint8_t digits[TEXT_INTEGER_BYTES];
	size_t before = r->rest.bytes;

	out->bytes = 0;
	buffer_add(out, element_of(r, digits));
	size_t bytes = before - r->rest.bytes;

	/* The element's size follows in groups of 7 bits, of which the first may be zero. */
	if (r->rest.bytes > 0 && r->rest.data[0] == 0)
		rdb_reader_bytes(r, 1);
	for (; bytes != 0; bytes >>= 7)
		rdb_reader_bytes(r, 1);
}

uint64_t rdb_reader_checksum(struct text data)
{
	uint64_t table[256], crc = 0;

	for (size_t i = 0; i < ARRAY_LEN(table); i++) {
		table[i] = i;
		for (int bit = 0; bit < 8; bit++)
			table[i] = table[i] >> 1 ^ (table[i] & 1 ? CRC64_JONES : 0);
	}
	for (size_t i = 0; i < data.bytes; i++)
		crc = crc >> 8 ^ table[(crc ^ data.data[i]) & 0xff];
	return crc;
}
