/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/resp/text.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "replication/core/number.h"

_Static_assert(TEXT_INTEGER_BYTES == NUMBER_BYTES_MAX, "the store's numbers");

bool text_is(struct text t, const char *word)
{
	size_t i = 0;

	while (i < t.bytes && word[i] != 0 && text_lower(t.data[i]) == (uint8_t)word[i])
		i++;
	return i == t.bytes && word[i] == 0;
}

bool text_integer(struct text t, int64_t *ret_number)
{
	if (t.bytes > TEXT_INTEGER_BYTES || (t.bytes > 1 && t.data[t.data[0] == '-'] == '0'))
		return false;
	return number_parse(t.data, (uint32_t)t.bytes, ret_number);
}

struct text text_of_integer(int64_t number, uint8_t buf[TEXT_INTEGER_BYTES])
{
	return (struct text) { buf, number_print(buf, number) };
}

struct text text_of_float(long double number, uint8_t buf[TEXT_FLOAT_BYTES])
{
	struct text t = { buf, (size_t)snprintf((char *)buf, TEXT_FLOAT_BYTES, "%.17Lf", number) };

	while (buf[t.bytes - 1] == '0')
		t.bytes--;
	t.bytes -= buf[t.bytes - 1] == '.';
	return text_is(t, "-0") ? text_from(t, 1) : t;
}

bool text_float(struct text t, long double *ret_number)
{
	char string[TEXT_FLOAT_BYTES], *end;
	long double number;

	if (t.bytes == 0 || t.bytes >= sizeof(string) || isspace(t.data[0]))
		return false;
	memcpy(string, t.data, t.bytes);
	string[t.bytes] = 0;
	errno = 0;
	number = strtold(string, &end);
	if (end != string + t.bytes || isnan(number) ||
	    (errno == ERANGE && (isinf(number) || number == 0)))
		return false;
	*ret_number = number;
	return true;
}

struct text text_of_hex(const uint8_t *data, size_t bytes, uint8_t *buf)
{
	for (size_t i = 0; i < 2 * bytes; i++)
		buf[i] = (uint8_t) "0123456789abcdef"[i % 2 ? data[i / 2] & 15 : data[i / 2] >> 4];
	return (struct text) { buf, 2 * bytes };
}

struct text text_split(struct text *rest, uint8_t separator)
{
	const uint8_t *end = memchr(rest->data, separator, rest->bytes);
	struct text first = { rest->data, end ? (size_t)(end - rest->data) : rest->bytes };

	*rest = text_from(*rest, first.bytes + (end != NULL));
	return first;
}

static uint64_t fold(uint64_t a, uint64_t b)
{
	__extension__ unsigned __int128 product = (unsigned __int128)a * b;

	return (uint64_t)product ^ (uint64_t)(product >> 64);
}

uint64_t text_hash(struct text t, uint64_t seed)
{
	uint64_t factor = (seed ^ 0x9e3779b97f4a7c15ull) | 1, hash = seed + t.bytes, last = 0;

	for (; t.bytes > 8; t = text_from(t, 8))
		hash = fold(hash ^ load_u64(t.data), factor);
	for (size_t i = 0; i < t.bytes; i++)
		last = last << 8 | t.data[i];
	return fold(fold(hash ^ last, factor), 0xbf58476d1ce4e5b9ull);
}
