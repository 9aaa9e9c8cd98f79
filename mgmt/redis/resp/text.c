/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/resp/text.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "replication/core/number.h"

#define MATCH_STEPS 32u /* matching budget per byte of pattern and text */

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

/* Match c against the character class at *at, which follows a '[', and advance past the class. */
static bool match_class(struct text p, size_t *at, uint8_t c)
{
	size_t i = *at;
	bool negated = i < p.bytes && p.data[i] == '^', found = false;

	for (i += negated; i < p.bytes && p.data[i] != ']'; i++) {
		uint8_t from = p.data[i], to = from;

		if (from == '\\' && i + 1 < p.bytes) {
			from = to = p.data[++i];
		} else if (i + 2 < p.bytes && p.data[i + 1] == '-') {
			i += 2;
			to = p.data[i];
		}
		found |= (c >= from && c <= to) || (c >= to && c <= from);
	}
	*at = min_u64(i + 1, p.bytes);
	return found != negated;
}

static bool match_one(struct text p, size_t *at, uint8_t c)
{
	uint8_t first = p.data[(*at)++];

	if (first == '[')
		return match_class(p, at, c);
	if (first == '\\' && *at < p.bytes)
		return p.data[(*at)++] == c;
	return first == '?' || first == c;
}

/* Backtracking to the last star is enough: it can absorb whatever an earlier star could. */
bool text_matches(struct text pattern, struct text t)
{
	size_t p = 0, i = 0, after_star = 0, star_end = 0, steps = 0;

	if (pattern.bytes > TEXT_PATTERN_BYTES_MAX)
		return false;
	while (i < t.bytes && steps < MATCH_STEPS * (pattern.bytes + t.bytes + 512)) {
		size_t before = p;

		if (p < pattern.bytes && pattern.data[p] == '*') {
			after_star = ++p;
			star_end = i;
			if (p == pattern.bytes)
				return true;
			steps++;
			continue;
		}
		bool same = p < pattern.bytes && match_one(pattern, &p, t.data[i]);

		steps += p - before + 1;
		if (!same && after_star == 0)
			return false;
		p = same ? p : after_star;
		i = same ? i + 1 : ++star_end;
	}
	while (p < pattern.bytes && pattern.data[p] == '*')
		p++;
	return i == t.bytes && p == pattern.bytes;
}

struct text text_literal(struct text pattern)
{
	size_t i = 0;

	while (i < pattern.bytes && !memchr("*?[\\", pattern.data[i], 4))
		i++;
	return (struct text) { pattern.data, i };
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
