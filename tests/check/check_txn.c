/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/check/check_txn.h"

#include <stdlib.h>

#define MEMO_SETS 8192u /* a cache of visited positions; eviction only costs time */
#define MEMO_WAYS 16u

union state {
	uint16_t value[CHECK_TXN_KEYS];
	uint64_t word;
};

struct position {
	uint64_t hash;	   /* of the placed operations without a bit; visit() adds the state */
	uint64_t optional; /* the bits of the other placed operations */
};

struct search {
	const struct check_txn *ops, *stuck;
	uint32_t count;
	bool placed[CHECK_TXN_OPS_MAX];
	uint64_t bit[CHECK_TXN_OPS_MAX]; /* nonzero for the first 64 optional operations */
	struct position memo[MEMO_SETS][MEMO_WAYS];
	uint8_t next_way[MEMO_SETS];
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

/*
 * Records a position and returns whether it is new. Reaching a known state with additional optional
 * operations placed is not new, because every order from there is also possible without them.
 */
static bool visit(struct search *s, union state state, struct position at)
{
	uint32_t set;

	at.hash = mix(at.hash + mix(~state.word));
	set = at.hash % MEMO_SETS;
	for (const struct position *p = s->memo[set]; p < s->memo[set] + MEMO_WAYS; p++)
		if (p->hash == at.hash && (p->optional & ~at.optional) == 0)
			return false;
	s->memo[set][s->next_way[set]++ % MEMO_WAYS] = at;
	return true;
}

/* NOLINTNEXTLINE(misc-no-recursion): the depth is at most CHECK_TXN_OPS_MAX */
static bool extend(struct search *s, union state state, struct position at)
{
	const struct check_txn *urgent = most_urgent(s);

	if (!urgent)
		return true;
	if (!visit(s, state, at))
		return false;
	if (!s->stuck || urgent->end_ns > s->stuck->end_ns)
		s->stuck = urgent;
	for (uint32_t n = 0; n < 2 * s->count; n++) { /* optional operations come last */
		uint32_t i = n < s->count ? n : n - s->count;
		const struct check_txn *op = &s->ops[i];
		struct position after = { at.hash ^ (s->bit[i] ? 0 : mix(i)),
					  at.optional | s->bit[i] };
		union state next = state;

		if (s->placed[i] || op->unknown != (n >= s->count) ||
		    op->start_ns > urgent->end_ns || !apply(op, &next))
			continue;
		s->placed[i] = true;
		if (extend(s, next, after))
			return true;
		s->placed[i] = false;
		if (!op->unknown && op->writes == 0 && next.word == state.word)
			break; /* placing a read early never hurts */
	}
	return false;
}

const struct check_txn *check_txns(const struct check_txn *ops, uint32_t count)
{
	struct search *s = calloc(1, sizeof(*s));
	const struct check_txn *stuck;

	must(s && count <= CHECK_TXN_OPS_MAX);
	s->ops = ops;
	s->count = count;
	for (uint32_t i = 0, optional = 0; i < count && optional < 64; i++)
		if (ops[i].unknown)
			s->bit[i] = 1ull << optional++;
	stuck = extend(s, (union state) { .word = 0 }, (struct position) { 0 }) ? NULL : s->stuck;
	free(s);
	return stuck;
}
