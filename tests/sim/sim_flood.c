/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_flood.h"

#include <stdlib.h>

#include "dataplane/client/core/txn/txn_program.h"
#include "dataplane/worker_priv.h"
#include "replication/core/number.h"
#include "replication/core/slot.h"
#include "replication/replica_inspect.h"
#include "tests/sim/sim.h"

#define STREAM	       92u
#define BURSTS	       2u /* of each client, at most */
#define BATCH_BURSTS   6u /* likewise, with plan.flood_batches */
#define COUNTERS       8u
#define NAME_BYTES     8u
#define INCREMENTS_MAX (SIM_FLOOD_CLIENTS * BATCH_BURSTS * SIM_FLOOD_OPS)

enum kind { KIND_GET, KIND_INCR, KIND_CODE, KIND_GUARDED, KIND_COUNT };

/* Each counter has two keys. Single-key increments use odd counters, and only their first key. */
struct counter {
	int64_t highest;  /* number that an operation has returned */
	int64_t possible; /* increments that were started, and not refused */
	bool returned[INCREMENTS_MAX + 1];
};

struct call {
	enum kind kind;
	uint32_t counter;
	int64_t floor; /* the counter's `highest` at the start */
	struct cairn_txn_result result;
};

struct flooder {
	uint64_t due_ns;
	uint32_t bursts, open;
	struct call calls[SIM_FLOOD_OPS];
};

struct sim_flood {
	struct rng rng;
	uint64_t served;
	bool lacked_reserve; /* some worker could not admit a neutral transaction */
	struct counter counters[COUNTERS];
	struct flooder flooders[SIM_FLOOD_CLIENTS];
};

struct sim_flood *sim_flood_create(void)
{
	struct sim_flood *f = calloc(1, sizeof(*f));

	must(f != NULL);
	return f;
}

void sim_flood_destroy(struct sim_flood *f)
{
	free(f);
}

uint32_t sim_flood_ops(const struct sim *s, uint32_t client)
{
	return client < SIM_FLOOD_CLIENTS ? s->plan.flood_ops : 0;
}

void sim_flood_reset(struct sim *s)
{
	struct sim_flood *f = s->flood;

	f->served = 0;
	if (s->plan.flood_ops == 0)
		return;
	must(s->plan.flood_ops <= SIM_FLOOD_OPS);
	memset(f, 0, sizeof(*f));
	f->rng = rng_make(s->seed, STREAM);
	f->flooders[0].due_ns = f->flooders[1].due_ns = rng_below(&f->rng, s->plan.safety_ns);
	if (rng_chance(&f->rng, 500000))
		f->flooders[1].due_ns = rng_below(&f->rng, s->plan.safety_ns);
}

/* The keys of counters 0 and 4 may lie in different shards. A hash tag keeps the others together.
 */
static struct cairn_bytes name_of(uint32_t counter, char key, char out[NAME_BYTES])
{
	snprintf(out, NAME_BYTES, counter % 4 == 0 ? "%c%c%c" : "%c{%c}%c", SIM_FLOOD_PREFIX,
		 (char)('0' + counter), key);
	return cairn_text(out);
}

/* ---- starting -------------------------------------------------------------------------------- */

static void start_single(struct sim *s, uint32_t client, const struct call *call,
			 struct client_op op)
{
	char name[NAME_BYTES];

	op.type = call->kind == KIND_GET ? WIRE_GET : WIRE_INCR;
	op.key_bytes = (uint32_t)name_of(call->counter, 'a', name).bytes;
	op.key = (const uint8_t *)name;
	must(client_core_submit(s->client[client].core, &op, sim_client_clock(s, client)) ==
	     STATUS_OK);
}

static void start_txn(struct sim *s, uint32_t client, struct txn_client *txns, struct call *call,
		      struct client_op op)
{
	char names[2][NAME_BYTES];
	const struct cairn_txn_op ops[] = {
		{ CAIRN_TXN_INCR, name_of(call->counter, 'a', names[0]), .delta = 1 },
		{ CAIRN_TXN_INCR, name_of(call->counter, 'b', names[1]), .delta = 1 },
	};
	const struct cairn_txn_request request = { .then_ops = ops,
						   .then_count = ARRAY_LEN(ops),
						   .timeout_ns = op.timeout_ns };
	struct txn *txn = txn_program_create(&request, &call->result);

	must(txn != NULL);
	if (call->kind == KIND_GUARDED)
		txn->code = NULL;
	must(txn_start(txns, txn, op.tag, op.server, sim_client_clock(s, client)) == STATUS_OK);
}

/* A burst has calls of one kind or of all, on one counter or on all. */
static void start_burst(struct sim *s, uint32_t client, struct txn_client *txns)
{
	struct sim_flood *f = s->flood;
	struct flooder *flooder = &f->flooders[client];
	uint32_t bursts = s->plan.flood_batches ? BATCH_BURSTS : BURSTS;
	uint64_t kind = rng_range(&f->rng, KIND_INCR, KIND_COUNT + 1),
		 counter = rng_below(&f->rng, 2ull * COUNTERS);
	struct client_op op = { .any = true,
				.delta = 1,
				.timeout_ns = RNG_PICK(&f->rng, 1, 3) * s->plan.timeout_ns };

	if (s->plan.flood_batches)
		kind = KIND_CODE;
	op.server = (uint8_t)rng_below(&f->rng, s->plan.nodes);
	if (!sim_view_holds(s, op.server))
		op.server = (uint8_t)((op.server + 1) % s->plan.nodes);
	for (uint32_t i = 0; i < s->plan.flood_ops; i++) {
		struct call *call = &flooder->calls[i];

		call->kind = (enum kind)(kind < KIND_COUNT ? kind : rng_below(&f->rng, KIND_COUNT));
		call->counter =
			(uint32_t)(counter < COUNTERS ? counter : rng_below(&f->rng, COUNTERS));
		if (call->kind != KIND_GET)
			call->counter = call->counter / 2 * 2 + (call->kind == KIND_INCR);
		call->floor = f->counters[call->counter].highest;
		f->counters[call->counter].possible += call->kind != KIND_GET;
		op.tag = SIM_FLOOD_TAG | (client * SIM_FLOOD_OPS + i);
		if (call->kind <= KIND_INCR)
			start_single(s, client, call, op);
		else
			start_txn(s, client, txns, call, op);
	}
	flooder->open = s->plan.flood_ops;
	s->ops_open += flooder->open;
	flooder->due_ns = ++flooder->bursts < bursts
				  ? s->now_ns + rng_below(&f->rng, s->plan.safety_ns / (bursts - 1))
				  : SIM_NEVER;
}

uint64_t sim_flood_turn(struct sim *s, uint32_t client, struct txn_client *txns)
{
	struct flooder *flooder;

	if (sim_flood_ops(s, client) == 0 || s->phase != PHASE_FAULTS)
		return SIM_NEVER;
	flooder = &s->flood->flooders[client];
	if (flooder->open == 0 && flooder->due_ns <= s->now_ns)
		start_burst(s, client, txns);
	return flooder->open == 0 ? flooder->due_ns : SIM_NEVER;
}

/* ---- results --------------------------------------------------------------------------------- */

static struct call *call_of(const struct sim *s, uint64_t tag)
{
	return &s->flood->flooders[(uint32_t)tag / SIM_FLOOD_OPS]
			.calls[(uint32_t)tag % SIM_FLOOD_OPS];
}

static void check_result(struct sim *s, const struct call *call, int64_t number)
{
	struct counter *c = &s->flood->counters[call->counter];
	bool increments = call->kind != KIND_GET;

	if (number < call->floor + increments) {
		sim_violation(s, "F-FRESH: counter %u returns %lld after %lld", call->counter,
			      (long long)number, (long long)call->floor);
	} else if (number > c->possible || (increments && c->returned[number])) {
		sim_violation(s,
			      "F-ONCE: counter %u returns %lld twice or too early, with up to %lld "
			      "increments",
			      call->counter, (long long)number, (long long)c->possible);
	} else {
		c->returned[number] |= increments;
		c->highest = max_i64(c->highest, number);
		s->flood->served++;
	}
}

void sim_flood_note_reserve(struct sim *s, const struct worker *w)
{
	for (uint16_t i = 0; s->plan.flood_ops != 0 && i < w->base.shard_count; i++) {
		const struct replica *r = w->base.own[i];

		s->flood->lacked_reserve |= reserve_level(r) < RESERVE_TTL;
	}
}

/* Up to three digits fit the padding of an existing counter, so its transactions are neutral. */
static void check_refusal(struct sim *s, const struct call *call)
{
	if (call->kind >= KIND_CODE && call->floor != 0 && !s->flood->lacked_reserve &&
	    s->flood->counters[call->counter].possible < 1000)
		sim_fail(s, FAILURE_STALL,
			 "X-QUOTA: a transaction on counter %u needs no space, but is refused",
			 call->counter);
}

static void end_call(struct sim *s, uint64_t tag, enum status status, int64_t number)
{
	const struct call *call = call_of(s, tag);

	if (status == STATUS_NO_SPACE)
		check_refusal(s, call);
	s->ops_open--;
	s->flood->flooders[(uint32_t)tag / SIM_FLOOD_OPS].open--;
	sim_event(s, tag << 8 | status);
	sim_trace_detail(s, "flood call %u of kind %d on counter %u ends %s with %lld",
			 (uint32_t)tag, (int)call->kind, call->counter, status_name(status),
			 (long long)number);
	if (status == STATUS_OK || (status == STATUS_NOT_FOUND && call->kind == KIND_GET))
		check_result(s, call, number);
	else if (call->kind != KIND_GET && status != STATUS_UNKNOWN && status != STATUS_EVICTED)
		s->flood->counters[call->counter].possible--;
}

void sim_flood_done(struct sim *s, const struct client_completion *done)
{
	int64_t number = 0;

	if (done->status == STATUS_OK && call_of(s, done->tag)->kind == KIND_INCR)
		number = done->number;
	else if (done->status == STATUS_OK)
		must(number_parse(done->value, (uint16_t)done->value_bytes, &number));
	end_call(s, done->tag, done->status, number);
}

void sim_flood_txn_done(struct sim *s, struct txn *txn, uint64_t tag)
{
	struct cairn_txn_result *result = &call_of(s, tag)->result;
	bool is_ok;

	txn_program_finish(txn);
	is_ok = result->status == CAIRN_OK;
	if (is_ok && result->items[0].number != result->items[1].number)
		sim_violation(s, "F-ATOMIC: the keys of counter %u differ",
			      call_of(s, tag)->counter);
	end_call(s, tag, (enum status)result->status, is_ok ? result->items[0].number : 0);
	cairn_txn_result_free(result);
}

/* ---- final checks ---------------------------------------------------------------------------- */

/* Returns false for a Hermes key that is Invalid, and so has no settled value until it is read. */
static bool read_stored(struct sim *s, uint8_t node, struct cairn_bytes name, int64_t *ret)
{
	uint16_t bytes = (uint16_t)name.bytes;
	uint16_t worker =
		slot_shard_of_key(name.data, bytes, s->plan.shards) % sim_workers(s, node);
	struct store *store = worker_store(s->node[node].worker[worker].worker);
	const struct entry *e =
		store_find(store, store_hash(store, name.data, bytes), name.data, bytes);
	struct value value;

	*ret = 0;
	if (!e || e->state != HERMES_VALID || !entry_exists(e))
		return !e || e->state == HERMES_VALID;
	value = value_plain(value_of_entry(e));
	must(number_parse(value.data, value.bytes, ret));
	return true;
}

static void check_stored(struct sim *s, uint8_t node, uint32_t counter)
{
	const struct counter *c = &s->flood->counters[counter];
	char name[NAME_BYTES];
	int64_t a, b;

	if (!read_stored(s, node, name_of(counter, 'a', name), &a))
		return;
	if (a < c->highest || a > c->possible)
		sim_violation(s, "F-ONCE: node %u ends with %lld in counter %u, not %lld to %lld",
			      node, (long long)a, counter, (long long)c->highest,
			      (long long)c->possible);
	if (counter % 2 == 0 && read_stored(s, node, name_of(counter, 'b', name), &b) && a != b)
		sim_violation(s, "F-ATOMIC: node %u ends with %lld and %lld in counter %u", node,
			      (long long)a, (long long)b, counter);
}

void sim_flood_quiet(struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes && s->plan.flood_ops != 0; n++)
		for (uint32_t counter = 0; counter < COUNTERS && sim_node_holds(s, n); counter++)
			check_stored(s, n, counter);
}

void sim_flood_count(const struct sim *s, struct sim_totals *totals)
{
	totals->flood_ops += s->flood->served;
}
