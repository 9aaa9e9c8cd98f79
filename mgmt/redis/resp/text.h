/* SPDX-License-Identifier: Apache-2.0 */
/* text.h: borrowed byte strings, with Redis's rules for keywords, numbers and glob patterns. */
#ifndef CAIRN_MGMT_REDIS_RESP_TEXT_H
#define CAIRN_MGMT_REDIS_RESP_TEXT_H

#include "replication/core/base.h"

#define TEXT_INTEGER_BYTES     20u /* "-9223372036854775808" */
#define TEXT_PATTERN_BYTES_MAX 4096u
#define TEXT_FLOAT_BYTES       5120u /* the largest long double, without an exponent */

/* data is never NULL unless a field or function documents otherwise. */
struct text {
	const uint8_t *data;
	size_t bytes;
};

/* Arguments for "%.*s" that truncate the text to fit an error message. */
#define TEXT_SHOWN(t) (int)min_u64((t).bytes, 128), (const char *)(t).data

static inline struct text text_of(const char *string)
{
	return (struct text) { (const uint8_t *)string, strlen(string) };
}

static inline struct text text_from(struct text t, size_t offset)
{
	return (struct text) { t.data + offset, t.bytes - offset };
}

static inline bool text_equal(struct text a, struct text b)
{
	return a.bytes == b.bytes && memcmp(a.data, b.data, a.bytes) == 0;
}

static inline bool text_begins(struct text t, struct text prefix)
{
	return t.bytes >= prefix.bytes && memcmp(t.data, prefix.data, prefix.bytes) == 0;
}

static inline uint8_t text_lower(uint8_t c)
{
	return c >= 'A' && c <= 'Z' ? (uint8_t)(c + 'a' - 'A') : c;
}

/* Compare with a lower-case keyword, ignoring the case of t. */
bool text_is(struct text t, const char *word);

/* Parse a canonical integer: no plus sign, spaces or leading zeros. */
bool text_integer(struct text t, int64_t *ret_number);

/* Format a number into buf. Floats have at most 17 decimal places. */
struct text text_of_integer(int64_t number, uint8_t buf[TEXT_INTEGER_BYTES]);
struct text text_of_float(long double number, uint8_t buf[TEXT_FLOAT_BYTES]);

/* Parse a float. Accepts infinity and rejects NaN. */
bool text_float(struct text t, long double *ret_number);

/* Format data in hexadecimal. buf must hold 2 * bytes characters. */
struct text text_of_hex(const uint8_t *data, size_t bytes, uint8_t *buf);

/*
 * Match a glob pattern with *, ?, [a-z], [^a] and backslash escapes. Each byte of text can cost
 * one step for every 64 bytes of pattern, so commands refuse patterns above TEXT_PATTERN_BYTES_MAX.
 * text_literal() returns the prefix that precedes the first special character.
 */
bool text_matches(struct text pattern, struct text t);
struct text text_literal(struct text pattern);

/* Remove and return the part of *rest before the next separator, or all of it if there is none. */
struct text text_split(struct text *rest, uint8_t separator);

/* The seed must be secret, so that clients cannot construct collisions. */
uint64_t text_hash(struct text t, uint64_t seed);

#endif
