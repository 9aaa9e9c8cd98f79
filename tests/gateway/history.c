/* SPDX-License-Identifier: Apache-2.0 */
/* A depth-first search over serial orders that remembers its states, as in Wing and Gong's test. */
#include "tests/gateway/history.h"

#include <stdlib.h>

#include "tests/gateway/model.h"

#define STATES_MAX     100000u
#define TABLE_SLOTS    (1u << 18)
#define LATE_EXPIRY_NS (10 * (int64_t)RUN_MS) /* without faults */

/* A set of operations. */
#define OPS __uint128_t

struct state {
	struct model model;
	OPS done;   /* of the required operations */
	OPS intact; /* WATCH commands whose keys have not been written since */
	OPS used;   /* operations of unknown outcome that have taken effect */
};

struct visit {
	uint64_t hash; /* of the state without `used` */
	uint64_t search;
	OPS used;
};

static struct search {
	const struct history *history;
	OPS required, optional;
	OPS before[HISTORY_OPS_MAX]; /* required operations that must precede each one */
	OPS after[HISTORY_OPS_MAX];  /* optional operations that must not */
	OPS watchers[OP_KEYS_MAX];
	OPS explains_abort; /* WATCH commands whose EXEC was aborted */
	uint8_t by_end[HISTORY_OPS_MAX];
	uint32_t states;
	uint32_t deepest; /* position in by_end of the first operation that no order has reached */
} search;

static struct visit visits[TABLE_SLOTS];

static OPS bit(const struct op *op)
{
	return (OPS)1 << op->index;
}

/* ---- constraints ---- */

/* After a fault, an EXEC may abort although its keys are unchanged. */
static void classify(const struct op *op)
{
	bool is_data = op->kind == OP_PLAIN || op->kind == OP_EXEC;

	if (is_data && (op->result == OP_OK || (op->result == OP_ABORTED && plan.is_calm)))
		search.required |= bit(op);
	else if (is_data && op->result == OP_UNKNOWN && op_may_write(op))
		search.optional |= bit(op);
	else
		return;
	if (!op->watch || op->watch->result != OP_OK)
		return;
	search.required |= bit(op->watch);
	search.explains_abort |= op->result == OP_ABORTED ? bit(op->watch) : 0;
	for (uint32_t key = 0; key < OP_KEYS_MAX; key++)
		search.watchers[key] |= op_keys(op->watch) >> key & 1 ? bit(op->watch) : 0;
}

static int compare_ends(const void *left, const void *right)
{
	const struct op *a = &search.history->op[*(const uint8_t *)left];
	const struct op *b = &search.history->op[*(const uint8_t *)right];

	if (a->ended_ns != b->ended_ns)
		return a->ended_ns < b->ended_ns ? -1 : 1;
	return (int)a->index - (int)b->index;
}

static void prepare(const struct history *h)
{
	search = (struct search) { .history = h };
	for (uint32_t i = 0; i < h->count; i++) {
		classify(&h->op[i]);
		search.by_end[i] = (uint8_t)i;
	}
	qsort(search.by_end, h->count, 1, compare_ends);
	for (const struct op *b = h->op; b < h->op + h->count; b++) {
		for (const struct op *a = h->op; a < b; a++) {
			if (a->ended_ns <= b->began_ns || a->connection == b->connection)
				search.before[b->index] |= bit(a) & search.required;
			if (a->pipeline == b->pipeline)
				search.after[a->index] |= bit(b) & search.optional;
		}
	}
}

/* ---- transitions ---- */

static void note_writes(struct state *s, uint32_t keys)
{
	for (uint32_t key = 0; key < OP_KEYS_MAX; key++)
		if (keys >> key & 1)
			s->intact &= ~search.watchers[key];
}

/* The proof that a watched key has stayed absent may fail needlessly. */
static void watch(struct state *s, const struct op *op)
{
	for (uint32_t i = 0; i < op->step[0].key_count; i++)
		if (s->model.key[op->step[0].key[i]].type == MODEL_ABSENT &&
		    (search.explains_abort & bit(op)))
			return;
	s->intact |= bit(op);
}

static bool is_overdue(const struct state *s, const struct op *op)
{
	for (uint32_t key = 0; key < OP_KEYS_MAX; key++) {
		const struct model_key *k = &s->model.key[key];

		if (k->ttl_ms != 0 && (int64_t)op->began_ns - LATE_EXPIRY_NS > k->latest_ns)
			return true;
	}
	return false;
}

/* Returns false if the operation cannot be next. *ret_writes: it has changed the state. */
static bool apply(struct state *s, const struct op *op, bool *ret_writes)
{
	uint8_t written = 0;

	if (plan.is_calm && is_overdue(s, op))
		return false;
	if (op->watch && op->watch->result == OP_OK) {
		if (((s->intact & bit(op->watch)) == 0) != (op->result == OP_ABORTED))
			return false;
		s->intact &= ~bit(op->watch);
	}
	if (op->kind == OP_WATCH)
		watch(s, op);
	else if (op->result != OP_ABORTED && !model_apply(&s->model, op, &written))
		return false;
	note_writes(s, written);
	s->done |= bit(op) & search.required;
	s->used |= bit(op) & search.optional;
	*ret_writes = written != 0 || op->kind == OP_WATCH;
	return true;
}

/* ---- the search ---- */

/* A state is no better than an equal one that has used fewer of the optional operations. */
static bool is_new(const struct state *s)
{
	struct text t = { (const uint8_t *)&s->model, sizeof(s->model) };
	uint64_t hash = text_hash(t, 0);

	for (uint32_t shift = 0; shift < 128; shift += 64)
		hash = rng_mix(rng_mix(hash + (uint64_t)(s->done >> shift)) +
			       (uint64_t)(s->intact >> shift));
	for (uint64_t i = hash;; i++) {
		struct visit *v = &visits[i % TABLE_SLOTS];

		if (v->search != totals.histories) {
			*v = (struct visit) { hash, totals.histories, s->used };
			return true;
		}
		if (v->hash == hash && (v->used & ~s->used) == 0)
			return false;
	}
}

static bool is_enabled(const struct state *s, const struct op *op, OPS candidates)
{
	return (candidates & ~s->done & ~s->used & bit(op)) &&
	       (search.before[op->index] & ~s->done) == 0 &&
	       (search.after[op->index] & s->used) == 0;
}

/* An operation that writes nothing can run as soon as its reply matches, without a choice. */
static void take_reads(struct state *s)
{
	for (const struct op *op = search.history->op;
	     op < search.history->op + search.history->count; op++) {
		if (!is_enabled(s, op, search.required))
			continue;
		struct state next = *s;
		bool writes;

		if (apply(&next, op, &writes) && !writes)
			*s = next;
	}
}

static bool explore(struct state *s);

static bool try_ops(const struct state *s, OPS candidates)
{
	for (uint32_t i = 0; i < search.history->count; i++) {
		const struct op *op = &search.history->op[search.by_end[i]];

		if (!is_enabled(s, op, candidates))
			continue;
		struct state next = *s;
		bool writes;

		if (apply(&next, op, &writes) && writes && explore(&next))
			return true;
	}
	return false;
}

/* A key can expire only if every remaining operation may take effect after that. */
static bool try_expiries(const struct state *s, uint64_t first_end_ns)
{
	for (uint32_t key = 0; key < OP_KEYS_MAX; key++) {
		const struct model_key *k = &s->model.key[key];

		if (k->ttl_ms == 0 || k->earliest_ns > (int64_t)first_end_ns)
			continue;
		struct state next = *s;

		next.model.key[key] = (struct model_key) { 0 };
		note_writes(&next, 1u << key);
		if (explore(&next))
			return true;
	}
	return false;
}

/* Returns true if an order exists, or if the budget is exhausted. */
static bool explore(struct state *s)
{
	const struct op *ops = search.history->op;
	uint32_t first = 0;

	take_reads(s);
	if (s->done == search.required)
		return true;
	if (!is_new(s))
		return false;
	while (!(search.required & ~s->done & bit(&ops[search.by_end[first]])))
		first++;
	search.deepest = max_u32(search.deepest, first);
	return ++search.states == STATES_MAX || try_ops(s, search.required) ||
	       try_expiries(s, ops[search.by_end[first]].ended_ns) || try_ops(s, search.optional);
}

void history_check(const struct history *h)
{
	struct state initial = { 0 };

	totals.histories++;
	prepare(h);
	if (!explore(&initial))
		run_violation("G-SERIAL: no serial order explains %s",
			      op_describe(&h->op[search.by_end[search.deepest]]));
	totals.undecided += search.states == STATES_MAX;
	run_trace("history %u: %u states", h->number, search.states);
}

void history_free(struct history *h)
{
	for (uint32_t i = 0; i < h->count; i++)
		buffer_free(&h->op[i].reply);
}
