/* SPDX-License-Identifier: Apache-2.0 */
/* Matches glob patterns (text.h). An *element* is a part of a pattern that matches one byte. */
#include "mgmt/redis/resp/buffer.h"
#include "mgmt/redis/resp/text.h"

#define BACKTRACKING_STEPS 32u /* per byte of pattern and text */
#define BYTE_VALUES	   256u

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

/* Set bit n of `accepts` if element n matches c, and bit n of `stars` if a star precedes it. */
static size_t mark_elements(struct text pattern, uint8_t c, uint64_t *accepts, uint64_t *stars)
{
	size_t n = 0;

	for (size_t p = 0; p < pattern.bytes;) {
		if (pattern.data[p] == '*') {
			stars[n / 64] |= 1ull << n % 64;
			p++;
		} else {
			accepts[n / 64] |= (uint64_t)match_one(pattern, &p, c) << n % 64;
			n++;
		}
	}
	return n;
}

/*
 * The shift-and algorithm, whose cost does not depend on how ambiguous the pattern is. Bit n of the
 * state is set if the text so far matches the first n elements. The text must not be empty.
 */
static bool matches_in_one_pass(struct text pattern, struct text t)
{
	const size_t words = pattern.bytes / 64 + 1;
	const size_t bytes = (BYTE_VALUES + 2) * words * sizeof(uint64_t);
	uint64_t *state = memset(buffer_alloc(NULL, bytes), 0, bytes), *stars = state + words;
	bool is_marked[BYTE_VALUES] = { false };
	size_t elements = 0;

	state[0] = 1;
	for (size_t i = 0; i < t.bytes; i++) {
		uint64_t *accepts = stars + (1 + (size_t)t.data[i]) * words, carry = 0;

		if (!is_marked[t.data[i]])
			elements = mark_elements(pattern, t.data[i], accepts, stars);
		is_marked[t.data[i]] = true;
		for (size_t w = 0; w < words; w++) {
			const uint64_t advancing = state[w] & accepts[w];

			state[w] = advancing << 1 | carry | (state[w] & stars[w]);
			carry = advancing >> 63;
		}
	}
	const bool matches = state[elements / 64] >> elements % 64 & 1;

	buffer_release(NULL, state, bytes);
	return matches;
}

static bool is_literal(uint8_t c)
{
	return c != '*' && c != '?' && c != '[' && c != '\\';
}

/* Returns the first position from `from` on where an element that starts with `first` may match. */
static size_t next_candidate(uint8_t first, struct text t, size_t from)
{
	if (!is_literal(first))
		return from;
	const uint8_t *found = memchr(t.data + from, first, t.bytes - from);

	return found ? (size_t)(found - t.data) : t.bytes;
}

/*
 * Backtracking to the last star is enough, because it can absorb whatever an earlier star could.
 * That needs no preparation, but takes quadratic time for some patterns.
 */
bool text_matches(struct text pattern, struct text t)
{
	size_t p = 0, i = 0, after_star = 0, star_end = 0, steps = 0;

	while (i < t.bytes) {
		size_t before = p;

		if (steps > BACKTRACKING_STEPS * (pattern.bytes + t.bytes + 512))
			return matches_in_one_pass(pattern, t);
		if (p < pattern.bytes && pattern.data[p] == '*') {
			after_star = ++p;
			star_end = i;
			if (p == pattern.bytes)
				return true;
			continue;
		}
		bool same = p < pattern.bytes && match_one(pattern, &p, t.data[i]);

		steps += p - before + 1;
		if (!same && after_star == 0)
			return false;
		if (same) {
			i++;
		} else {
			p = after_star;
			i = star_end = next_candidate(pattern.data[p], t, star_end + 1);
		}
	}
	while (p < pattern.bytes && pattern.data[p] == '*')
		p++;
	return p == pattern.bytes;
}

struct text text_literal(struct text pattern)
{
	size_t i = 0;

	while (i < pattern.bytes && is_literal(pattern.data[i]))
		i++;
	return (struct text) { pattern.data, i };
}
