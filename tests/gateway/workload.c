/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/gateway/workload.h"

#include "tests/gateway/nodes.h"

#define WEIGHT_MAX 4u

static struct workload {
	struct rng rng;
	enum verb verbs[VERBS * WEIGHT_MAX]; /* each as often as its weight */
	uint32_t verb_count;
	uint32_t last_number;
	uint8_t only_key; /* if not 0, the current operation prefers key only_key - 1 */
} workload;

static uint32_t below(uint32_t limit)
{
	return (uint32_t)rng_below(&workload.rng, limit);
}

static uint32_t weight_of(enum verb verb)
{
	bool is_timed = verb == VERB_PTTL || verb == VERB_SET_PX || verb == VERB_SET_KEEPTTL ||
			(verb >= VERB_PEXPIRE && verb <= VERB_PERSIST);

	if ((is_timed && !plan.ttls) || ((verb == VERB_HMGET || verb >= VERB_HSET) && !plan.hashes))
		return 0;
	if (verb == VERB_GET || verb == VERB_MGET || verb == VERB_DEL)
		return 1 + below(WEIGHT_MAX);
	return (uint32_t)RNG_PICK(&workload.rng, 0, 1, 1, WEIGHT_MAX);
}

void workload_begin(void)
{
	workload = (struct workload) { .rng = rng_make(plan.seed, RUN_WORKLOAD) };
	for (enum verb verb = 0; verb < VERBS; verb++)
		for (uint32_t weight = weight_of(verb); weight > 0; weight--)
			workload.verbs[workload.verb_count++] = verb;
}

static void draw_keys(struct step *s, uint32_t count_max)
{
	s->key_count = (uint8_t)(1 + below(count_max));
	for (uint32_t i = 0; i < s->key_count; i++)
		s->key[i] =
			(uint8_t)(workload.only_key ? workload.only_key - 1u : below(plan.keys));
}

static uint32_t draw_value_bytes(enum verb verb)
{
	if (plan.large && below(4) == 0)
		return verb == VERB_APPEND ? 500
					   : (uint32_t)RNG_PICK(&workload.rng, 840, 900, 3000,
								OP_VALUE_BYTES_MAX);
	return verb == VERB_APPEND || below(2);
}

/* Within an operation, the local clock decides whether a date has passed, which the model omits. */
static struct step *add_step(struct op *op, bool is_alone)
{
	struct step *s = &op->step[op->step_count++];
	enum verb verb = workload.verbs[below(workload.verb_count)];
	bool takes_many = verb == VERB_EXISTS || verb == VERB_MGET ||
			  (verb >= VERB_DEL && verb <= VERB_MSETNX);

	s->verb = verb == VERB_PEXPIREAT && !is_alone ? VERB_PEXPIRE : verb;
	draw_keys(s, takes_many ? OP_STEP_KEYS_MAX : 1);
	if (verb >= VERB_RENAME && verb <= VERB_COPY)
		s->key[s->key_count++] =
			(uint8_t)((s->key[0] + 1 + below(plan.keys - 1u)) % plan.keys);
	s->field = (uint8_t)below(OP_FIELDS);
	s->number = ++workload.last_number;
	s->value_bytes = draw_value_bytes(verb);
	s->ms = (uint32_t)RNG_PICK(&workload.rng, 1, 3, 10, 30, 1000000);
	if (s->verb == VERB_PEXPIREAT)
		s->ms += (uint32_t)(nodes_now_ns() / RUN_MS) - 3;
	return s;
}

static void add_script(struct op *op)
{
	struct step *first = &op->step[op->step_count];
	uint32_t count = 1 + below(3), used = 0;

	for (uint32_t i = 0; i < count; i++) {
		struct step *s = add_step(op, false);

		s->guard = below(3) == 0 ? (uint8_t)(1 + below(plan.keys)) : 0;
		used |= 1u << s->guard >> 1;
		for (uint32_t k = 0; k < s->key_count; k++)
			used |= 1u << s->key[k];
	}
	first->script_steps = (uint8_t)count;
	first->declared = (uint8_t)(below(2) ? used : below(1u << plan.keys));
}

static void add_command(struct op *op)
{
	if (plan.scripts && below(5) == 0)
		add_script(op);
	else
		add_step(op, op->kind == OP_PLAIN);
}

/* Create and delete one key, which leaves nothing for WATCH to compare. */
static void add_brief_key(struct op *op)
{
	struct step created = { VERB_SET_NX, { (uint8_t)below(plan.keys) }, .key_count = 1 };

	created.number = ++workload.last_number;
	op->step[0] = op->step[1] = created;
	op->step[1].verb = VERB_DEL;
	op->step_count = 2;
}

void workload_draw(struct op *op, bool is_watching)
{
	workload.only_key = below(4) == 0 ? (uint8_t)(1 + below(plan.keys)) : 0;
	if (plan.watches && !is_watching && below(4) == 0) {
		op->kind = OP_WATCH;
		op->step_count = 1;
		draw_keys(op->step, 2);
	} else if (is_watching && below(20) == 0) {
		op->kind = OP_UNWATCH;
	} else if (plan.watches && below(30) == 0) {
		op->kind = OP_EXEC;
		add_brief_key(op);
	} else if (below(is_watching ? 2 : 8) == 0) {
		op->kind = OP_EXEC;
		for (uint32_t count = (uint32_t)RNG_PICK(&workload.rng, 0, 1, 1, 1, 2, 2, 3, 4);
		     count > 0; count--)
			add_command(op);
	} else {
		add_command(op);
	}
}

void workload_inspect(struct op *op)
{
	static const enum verb reads[] = { VERB_GET, VERB_HMGET, VERB_PTTL };

	op->kind = OP_EXEC;
	for (uint8_t key = 0; key < plan.keys; key++)
		for (size_t i = 0; i < ARRAY_LEN(reads); i++)
			op->step[op->step_count++] =
				(struct step) { reads[i], { key }, .key_count = 1 };
}
