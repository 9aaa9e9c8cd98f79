/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/check/check_txn.h"

#include <stdlib.h>

#define MEMO_SLOTS 65536u /* a cache of failed states; eviction only costs time */

union state {
	uint16_t value[CHECK_TXN_KEYS];
	uint64_t word;
};

struct search {
	const struct check_txn *ops, *stuck;
	uint32_t count;
	bool placed[CHECK_TXN_OPS_MAX];
	uint64_t memo[MEMO_SLOTS];
};

static uint64_t mix(uint64_t z)
{
	z = (z + 0x9e3779b97f4a7c15ull) * 0xbf58476d1ce4e5b9ull;
	z = (z ^ z >> 29) * 0x94d049bb133111ebull;
	return z ^ z >> 32;
}

static bool observes(const struct check_txn *op, uint32_t key, uint16_t value)
{
	return !((value == op->seen[key] ? op->differs : op->equal) >> key & 1);
}

/* A value expires as late as possible: just before an operation that requires it. */
static bool apply(const struct check_txn *op, union state *state)
{
	for (uint32_t key = 0; key < CHECK_TXN_KEYS; key++) {
		uint16_t *value = &state->value[key];

		if (!observes(op, key, *value) && (*value & CHECK_TXN_EXPIRES))
			*value = 0;
		if (!observes(op, key, *value))
			return false;
		if (op->writes >> key & 1)
			*value = op->written[key];
	}
	return true;
}

/* Returns the unplaced operation that ends first, or NULL if only optional ones remain. */
static const struct check_txn *most_urgent(const struct search *s)
{
	const struct check_txn *first = NULL;

	for (uint32_t i = 0; i < s->count; i++)
		if (!s->placed[i] && !s->ops[i].unknown &&
		    (!first || s->ops[i].end_ns < first->end_ns))
			first = &s->ops[i];
	return first;
}

/* NOLINTNEXTLINE(misc-no-recursion): the depth is at most CHECK_TXN_OPS_MAX */
static bool extend(struct search *s, union state state, uint64_t placed_hash)
{
	const struct check_txn *urgent = most_urgent(s);
	uint64_t hash = mix(placed_hash + mix(~state.word));

	if (!urgent)
		return true;
	if (s->memo[hash % MEMO_SLOTS] == hash)
		return false;
	if (!s->stuck || urgent->end_ns > s->stuck->end_ns)
		s->stuck = urgent;
	for (uint32_t n = 0; n < 2 * s->count; n++) { /* optional operations come last */
		uint32_t i = n < s->count ? n : n - s->count;
		const struct check_txn *op = &s->ops[i];
		union state next = state;

		if (s->placed[i] || op->unknown != (n >= s->count) ||
		    op->start_ns > urgent->end_ns || !apply(op, &next))
			continue;
		s->placed[i] = true;
		if (extend(s, next, placed_hash ^ mix(i)))
			return true;
		s->placed[i] = false;
		if (op->writes == 0 && next.word == state.word)
			break; /* placing a read early never hurts */
	}
	s->memo[hash % MEMO_SLOTS] = hash;
	return false;
}

const struct check_txn *check_txns(const struct check_txn *ops, uint32_t count)
{
	struct search *s = calloc(1, sizeof(*s));
	const struct check_txn *stuck;

	must(s && count <= CHECK_TXN_OPS_MAX);
	s->ops = ops;
	s->count = count;
	stuck = extend(s, (union state) { .word = 0 }, 0) ? NULL : s->stuck;
	free(s);
	return stuck;
}
