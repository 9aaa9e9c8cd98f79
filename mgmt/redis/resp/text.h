/* SPDX-License-Identifier: Apache-2.0 */
/* text.h: some bytes of somebody else, and how Redis reads words, numbers and patterns in them. */
#ifndef CAIRN_MGMT_REDIS_RESP_TEXT_H
#define CAIRN_MGMT_REDIS_RESP_TEXT_H

#include "replication/core/base.h"

#define TEXT_INTEGER_BYTES     20u /* "-9223372036854775808" */
#define TEXT_PATTERN_BYTES_MAX 4096u
#define TEXT_FLOAT_BYTES       5120u /* the largest long double, without an exponent */

/* data is never NULL, but where a contract says so. */
struct text {
	const uint8_t *data;
	size_t bytes;
};

/* For printf with "%.*s": as much of it as a message has room for. */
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

/* text_is: it is this word, which is in lower case, in any case. */
bool text_is(struct text t, const char *word);

/* text_integer: as Redis prints one: no plus, no blank, no leading zero. */
bool text_integer(struct text t, int64_t *ret_number);

/* text_of_integer, text_of_float: written into room. Floats have 17 decimals at most. */
struct text text_of_integer(int64_t number, uint8_t room[TEXT_INTEGER_BYTES]);
struct text text_of_float(long double number, uint8_t room[TEXT_FLOAT_BYTES]);

/* text_float: infinity is one, NaN is not. */
bool text_float(struct text t, long double *ret_number);

/* text_of_hex: so many bytes as twice as many hex digits, in room. */
struct text text_of_hex(const uint8_t *data, size_t bytes, uint8_t *room);

/*
 * text_matches: a pattern with * ? [a-z] [^a] and \. Nobody stops the gateway with one: it matches
 * nothing if it is too long, nor a text that it has to go through dozens of times.
 * text_literal: what all matches begin with.
 */
bool text_matches(struct text pattern, struct text t);
struct text text_literal(struct text pattern);

/* text_split: takes what is before the next separator, or all, off *rest. */
struct text text_split(struct text *rest, uint8_t separator);

/* text_hash: seed: a secret, so that nobody can choose texts that collide. */
uint64_t text_hash(struct text t, uint64_t seed);

#endif
