/* SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "replication/core/database.h"
#include "storage/store_order.h"
#include "tests/sim/sim.h"

#define READS_MAX 4000u

_Static_assert(SIM_KEYS_MAX <= 32, "bitmaps of keys");

/* The checks do not use range.c, so that they can find its faults. */
static bool is_less(const uint8_t *a, uint32_t a_bytes, const uint8_t *b, uint32_t b_bytes)
{
	for (uint32_t i = 0; i < a_bytes && i < b_bytes; i++)
		if (a[i] != b[i])
			return a[i] < b[i];
	return a_bytes < b_bytes;
}

static bool is_asked(const struct range *r, const uint8_t *key, uint32_t bytes)
{
	return bytes >= r->prefix_bytes && memcmp(key, r->low.key, r->prefix_bytes) == 0 &&
	       !is_less(key, bytes, r->low.key, r->low.bytes) &&
	       (r->high.bytes == r->prefix_bytes ||
		is_less(key, bytes, r->high.key, r->high.bytes));
}

static bool follows_last(const struct sim_range *r, const uint8_t *key, uint32_t bytes)
{
	if (r->last.bytes == 0)
		return true;
	return r->asked.reverse ? is_less(key, bytes, r->last.key, r->last.bytes)
				: is_less(r->last.key, r->last.bytes, key, bytes);
}

/* A bound is a key of the load, or the start of one. */
static void draw_bound(struct sim *s, struct rng *rng, struct range_bound *bound)
{
	const struct sim_key *key = &s->key[rng_below(rng, s->plan.keys)];
	uint32_t bytes = min_u32(key->bytes, (uint32_t)rng_range(rng, 1, 16));

	if (rng_below(rng, 3) != 0 || !is_asked(&s->scan.range.asked, key->text, bytes))
		return;
	bound->bytes = (uint16_t)bytes;
	memcpy(bound->key, key->text, bytes);
}

bool sim_range_begin(struct sim *s)
{
	static const char *const prefixes[] = { "", "k", "k", "key/", "k1" };
	struct rng rng = rng_make(rng_mix(s->seed), s->scan.count);
	const char *prefix = prefixes[rng_below(&rng, ARRAY_LEN(prefixes))];
	uint32_t shards = client_core_shard_count(s->client[0].core);
	struct sim_range *r = &s->scan.range;

	if (shards == 0 || shards > SIM_RANGE_LANES || r->reads >= READS_MAX)
		return false;
	range_init(&r->asked, (const uint8_t *)prefix, (uint32_t)strlen(prefix));
	draw_bound(s, &rng, &r->asked.low);
	draw_bound(s, &rng, &r->asked.high);
	r->asked.reverse = rng_below(&rng, 2);
	r->asked.values = rng_below(&rng, 4) != 0;
	r->left = (uint32_t)RNG_PICK(&rng, 1, 3, 20, 200);
	client_range_init(&r->merge, &r->asked, r->lanes, shards);
	r->merge.page_bytes = (uint16_t)RNG_PICK(&rng, 100, 300, r->merge.page_bytes);
	r->last.bytes = 0;
	r->returned = 0;
	r->unsure = false;
	r->running = true;
	for (uint32_t k = 0; k < s->plan.keys; k++)
		r->acked[k] = s->key[k].acked;
	return true;
}

void sim_range_ask(struct sim *s, struct client_op *op)
{
	struct sim_range *r = &s->scan.range;
	uint32_t turn = s->scan.questions;

	r->lane = NULL;
	if (r->unsure) {
		op->type = WIRE_GET;
		op->key = r->last.key;
		op->key_bytes = r->last.bytes;
		return;
	}
	do
		r->lane = &r->lanes[turn++ % r->merge.lane_count];
	while (!client_range_needs_page(r->lane));
	if (rng_mix(s->seed + turn) % 4 == 0) /* any node can continue a range */
		op->server = (uint8_t)(rng_mix(turn) % s->plan.nodes);
	client_range_ask(&r->merge, r->lane, s->client[0].core, r->left, op);
}

static struct check_op *add_read(struct sim *s, uint32_t key, enum status outcome, struct op_ts ts)
{
	struct check_op *o = &s->shown[s->shown_count++];

	must(s->shown_count < SIM_SHOWN_MAX);
	s->scan.range.reads++;
	s->scan.sure += outcome == STATUS_OK;
	*o = (struct check_op) { .key = key,
				 .version = ts.version,
				 .writer = ts.writer,
				 .start_ns = s->scan.begun_ns,
				 .end_ns = s->now_ns,
				 .kind = CHECK_GET,
				 .outcome = (uint8_t)outcome };
	return o;
}

/* Returns the last key to the imaginary caller. `value` is NULL if it is not known. */
static void deliver(struct sim *s, struct op_ts ts, const uint8_t *value, uint32_t value_bytes)
{
	struct sim_range *r = &s->scan.range;

	r->left--;
	for (uint32_t k = 0; k < s->plan.keys; k++) {
		if (s->key[k].bytes != r->last.bytes ||
		    memcmp(s->key[k].text, r->last.key, r->last.bytes) != 0)
			continue;
		r->returned |= 1u << k;
		if (value)
			check_value(add_read(s, k, STATUS_OK, ts), value, value_bytes);
		else if (ts.version != 0 && op_ts_compare(ts, r->acked[k]) < 0)
			sim_violation(s, "S-RANGE: key %u is listed with a stale version", k);
		return;
	}
	if (!sim_is_aside(s, r->last.key, r->last.bytes))
		sim_violation(s, "S-RANGE: '%.*s' was never written", r->last.bytes, r->last.key);
}

static void take(struct sim *s, const struct scan_item *item)
{
	struct sim_range *r = &s->scan.range;

	if (!is_asked(&r->asked, item->key, item->key_bytes) ||
	    hidden_prefix_bytes(item->key, item->key_bytes) != 0)
		sim_violation(s, "S-RANGE: '%.*s' was not requested", item->key_bytes, item->key);
	if (!follows_last(r, item->key, item->key_bytes))
		sim_violation(s, "S-RANGE: '%.*s' is out of order", item->key_bytes, item->key);
	r->last.bytes = item->key_bytes;
	memcpy(r->last.key, item->key, item->key_bytes);
	/* The keys of other workloads are checked only for their order. */
	r->unsure = item->unsure && !sim_is_aside(s, item->key, item->key_bytes);
	if (!r->unsure)
		deliver(s, item->ts, item->value, (uint32_t)item->value_bytes);
}

static void finish(struct sim *s)
{
	struct sim_range *r = &s->scan.range;

	for (uint32_t k = 0; k < s->plan.keys; k++) {
		const struct sim_key *key = &s->key[k];

		if (!(r->returned >> k & 1) && is_asked(&r->asked, key->text, key->bytes) &&
		    (r->left != 0 || !follows_last(r, key->text, key->bytes)))
			add_read(s, k, STATUS_NOT_FOUND, (struct op_ts) { 0 });
	}
	sim_event(s, r->returned);
	sim_trace_detail(s, "c0's range has returned %x", r->returned);
	r->running = false;
}

void sim_range_done(struct sim *s, const struct client_completion *done)
{
	struct sim_range *r = &s->scan.range;
	struct scan_item item;

	r->unsure = false;
	if (r->lane) {
		if (!client_range_answer(r->lane, done->ts) && done->ts.writer == 0)
			sim_fail(s, FAILURE_STALL, "S-RANGE: a page reports no progress");
	} else if (done->status == STATUS_OK) {
		deliver(s, done->ts, done->value, done->value_bytes);
	} else if (done->status == STATUS_TOO_LARGE) {
		deliver(s, (struct op_ts) { 0 }, NULL, 0);
	}
	while (!r->unsure && r->left != 0 && client_range_take(&r->merge, &item))
		take(s, &item);
	if (!r->unsure && (r->left == 0 || client_range_has_ended(&r->merge)))
		finish(s);
}

/* Returns the number of linked entries. */
static uint32_t audit_order(struct sim *s, struct store *store, uint16_t shard)
{
	const struct key_search all = { .bound = (const uint8_t *)"", .shard = shard };
	uint32_t max = store_usage(store).keys + 1, count;
	uint32_t *numbers = calloc(max, sizeof(*numbers));

	must(numbers != NULL);
	count = key_order_search(store_order(store), &all, numbers, max);
	for (uint32_t i = 1; i < count; i++) {
		const struct entry *a = store_entry(store, numbers[i - 1]);
		const struct entry *b = store_entry(store, numbers[i]);

		if (!a || !b || !is_less(a->blob, a->key_bytes, b->blob, b->key_bytes))
			sim_violation(s, "S-RANGE: the index of shard %u is out of order", shard);
	}
	free(numbers);
	return count;
}

static void audit_store(struct sim *s, uint8_t node, struct store *store)
{
	uint32_t indexed = store_order(store)->backlog + store_order(store)->deferred;
	uint32_t counted = 0, existing = 0;

	for (uint16_t shard = 0; shard < s->plan.shards; shard++) {
		indexed += audit_order(s, store, shard);
		counted += store_tally(store, shard, 0).keys;
	}
	for (uint32_t i = 0; i < store_usage(store).keys_end; i++) {
		const struct entry *e = store_entry(store, i);

		existing += e && entry_exists(e) && !entry_is_locked(e) &&
			    !lock_is_record(e->blob, e->key_bytes) &&
			    database_of(e->blob, e->key_bytes) == 0;
	}
	if (indexed != store_usage(store).keys || counted != existing)
		sim_violation(s,
			      "S-RANGE: node %u indexes %u of %u entries, and counts %u of %u keys",
			      node, indexed, store_usage(store).keys, counted, existing);
}

void sim_range_audit(struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		for (uint16_t w = 0; sim_node_holds(s, n) && w < sim_workers(s, n); w++)
			audit_store(s, n, worker_store(s->node[n].worker[w].worker));
}
