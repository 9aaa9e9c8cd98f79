/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_edits.h"

#include <stdlib.h>

#include "replication/core/expiry/outage.h"
#include "replication/core/replica_common.h"
#include "replication/core/slot.h"
#include "tests/check/check_edit.h"
#include "tests/sim/sim.h"

#define STREAM	    15u
#define MS	    1000000ull
#define MINUTE_MS   60000ull
#define YEAR_MS	    (365 * 24 * 60 * MINUTE_MS)
#define TODAY_MS    (57 * YEAR_MS)
#define LIVE	    2u	 /* keys that are worked on at a time */
#define OPS_MAX	    160u /* of one key */
#define OPEN_MAX    3u	 /* of those with an unknown outcome, beside what is under way then */
#define LARGE_BYTES 3000u
#define LONG_BYTES  1000u
#define NAME_MAX    8u

_Static_assert(OPS_MAX + SIM_EDITS_SLOTS + 1 <= CHECK_EDIT_OPS_MAX, "the checker takes them");

struct edits_key {
	uint32_t count, open;
	struct check_edit op[CHECK_EDIT_OPS_MAX];
	uint64_t ms[CHECK_EDIT_OPS_MAX]; /* of an EDIT_AT */
	uint8_t value[CHECK_EDIT_OPS_MAX][VALUE_BYTES_MAX];
	struct op_ts known; /* what clients heard last */
	struct check_text known_value;
};

/* A version whose TTL had ended on a node's clocks. The timestamp is zero if there was none. */
struct overdue {
	struct op_ts ts;
	uint32_t incarnation, clocks_revision;
};

struct edits_slot {
	uint64_t due_ns;
	uint32_t key, op;
	struct overdue overdue[NODES_MAX]; /* when the operation began */
	uint8_t body[LARGE_BYTES];
};

/* A wall clock at the beginning of a run, and the other one to and from which it jumps. */
struct wall {
	uint64_t ms, other_ms, every_ns;
};

struct sim_edits {
	struct rng rng;
	struct wall wall[NODES_MAX];
	uint32_t clocks_needed; /* for a date to come: 2, or 1 if the cluster was ever so small */
	uint32_t live[LIVE], keys;
	struct edits_slot slot[SIM_EDITS_SLOTS];
	struct edits_key key[SIM_EDITS_KEYS];
};

struct sim_edits *sim_edits_create(void)
{
	return calloc(1, sizeof(struct sim_edits));
}

void sim_edits_destroy(struct sim_edits *e)
{
	free(e);
}

/* ---- wall clocks ----------------------------------------------------------------------------- */

static void draw_walls(struct sim *s)
{
	struct sim_edits *e = s->edits;
	uint64_t apart_ms = RNG_PICK(&e->rng, 1, 20, 5 * MINUTE_MS);
	bool boards = rng_chance(&e->rng, 250000); /* they begin in 1970 */

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		struct wall *w = &e->wall[n];

		w->ms = w->other_ms = TODAY_MS + rng_below(&e->rng, apart_ms);
		w->every_ns = rng_range(&e->rng, 5 * MS, 200 * MS);
		if (boards)
			w->ms = rng_below(&e->rng, MINUTE_MS);
	}
	for (uint32_t i = 0; i < 2; i++) { /* one is wrong by years, one jumps */
		struct wall *w = &e->wall[rng_below(&e->rng, s->plan.nodes)];

		w->other_ms = RNG_PICK(&e->rng, TODAY_MS + 3 * YEAR_MS, TODAY_MS - 3 * YEAR_MS,
				       TODAY_MS + MINUTE_MS);
		w->ms = i == 0 ? w->other_ms : w->ms;
	}
}

/* furthest_ms: fewer than `nodes` clocks are ever ahead of that, as of the run's beginning. */
static uint64_t furthest_ms(const struct sim *s, uint32_t nodes)
{
	uint64_t best = 0;

	for (uint8_t a = 0; a < s->plan.nodes; a++) {
		uint64_t ms = max_u64(s->edits->wall[a].ms, s->edits->wall[a].other_ms);
		uint32_t reach = 0;

		for (uint8_t b = 0; b < s->plan.nodes; b++)
			reach += max_u64(s->edits->wall[b].ms, s->edits->wall[b].other_ms) >= ms;
		if (reach >= min_u32(nodes, s->plan.nodes))
			best = max_u64(best, ms);
	}
	return best;
}

uint64_t sim_edits_wall_ms(const struct sim *s, uint8_t node)
{
	const struct wall *w = &s->edits->wall[node];
	uint64_t ns = sim_freeze_wall_ns(s, node);

	if (s->phase != PHASE_FAULTS) /* mended */
		return sim_outage_wall_ms(s, node, furthest_ms(s, 2) + s->now_ns / MS);
	return (ns / w->every_ns % 2 ? w->other_ms : w->ms) + ns / MS;
}

bool sim_edits_wall_is_set(const struct sim *s)
{
	return furthest_ms(s, 2) >= CLOCKS_DATE_MIN_MS + YEAR_MS;
}

static bool is_date_until(uint64_t ms, uint64_t latest_ms)
{
	return ms >= CLOCKS_DATE_MIN_MS && ms <= latest_ms;
}

/* Returns the earliest date that can be set, and that enough clocks may not have passed. */
static uint64_t earliest_date_ms(const struct sim *s)
{
	const struct wall *wall = s->edits->wall;
	uint64_t best = UINT64_MAX;

	for (uint32_t i = 0; i < 2u * s->plan.nodes; i++) {
		uint64_t ms = i % 2 ? wall[i / 2].ms : wall[i / 2].other_ms;
		uint32_t not_later = 0;

		for (uint8_t n = 0; n < s->plan.nodes; n++)
			not_later += is_date_until(wall[n].ms, ms) ||
				     is_date_until(wall[n].other_ms, ms);
		if (not_later >= s->edits->clocks_needed)
			best = min_u64(best, ms);
	}
	return best;
}

uint64_t sim_edits_wall_error_ms(const struct sim *s)
{
	uint64_t latest_ms = furthest_ms(s, s->edits->clocks_needed);

	return latest_ms - min_u64(latest_ms, earliest_date_ms(s));
}

void sim_edits_view(struct sim *s, const struct view *v)
{
	sim_outage_on_view(s, v);
	if (__builtin_popcount(v->members | v->homes | (sim_is_raft(s) ? v->witnesses : 0)) < 2)
		s->edits->clocks_needed = 1;
}

/* ---- clients --------------------------------------------------------------------------------- */

static uint32_t new_key(struct sim_edits *e)
{
	struct edits_key *k = &e->key[e->keys];

	if (e->keys == SIM_EDITS_KEYS)
		return SIM_NONE;
	k->count = k->open = 0;
	k->known = (struct op_ts) { 1, 1 };
	k->known_value = (struct check_text) { (const uint8_t *)"no", 2 };
	return e->keys++;
}

void sim_edits_reset(struct sim *s)
{
	struct sim_edits *e = s->edits;

	e->rng = rng_make(s->seed, STREAM);
	e->keys = 0;
	e->clocks_needed = 2;
	sim_outage_reset(s);
	draw_walls(s);
	for (uint32_t i = 0; i < LIVE && s->plan.edits_ms != 0; i++)
		e->live[i] = new_key(e);
	for (uint32_t i = 0; i < SIM_EDITS_SLOTS; i++)
		e->slot[i].due_ns = s->plan.edits_ms != 0 ? 0 : SIM_NEVER;
}

static uint32_t name_of(uint32_t key, char out[NAME_MAX])
{
	return (uint32_t)snprintf(out, NAME_MAX, "e%u", key % SIM_EDITS_KEYS);
}

bool sim_edits_is(const struct sim *s, const uint8_t *key, uint32_t key_bytes)
{
	return s->plan.edits_ms != 0 && key_bytes >= 2 && key_bytes <= 3 && key[0] == 'e';
}

static uint16_t shard_of(const struct sim *s, uint32_t key)
{
	char name[NAME_MAX];
	uint32_t bytes = name_of(key, name);

	return slot_shard_of_key((const uint8_t *)name, bytes, s->plan.shards);
}

/* held: NULL: the key is absent there. */
static const struct entry *held(struct sim *s, uint8_t node, uint32_t key)
{
	char name[NAME_MAX];
	uint32_t bytes = name_of(key, name);
	const uint8_t *text = (const uint8_t *)name;
	struct store *store =
		worker_store(s->node[node].worker[shard_of(s, key) % sim_workers(s, node)].worker);
	const struct entry *e = store_find(store, store_hash(store, text, bytes), text, bytes);

	return e && entry_exists(e) ? e : NULL;
}

/* Uses only the node's stored bounds, which cannot fall while their revision stays the same. */
static struct overdue find_overdue(struct sim *s, uint8_t node, uint32_t key)
{
	const struct entry *e = sim_node_holds(s, node) ? held(s, node, key) : NULL;
	struct clocks clocks;
	struct deadline d;

	if (!e || !value_deadline(value_of_entry(e), &d) || d.clock == 0)
		return (struct overdue) { 0 };
	clocks = sim_node_replica(s, node, shard_of(s, key))->clocks;
	memset(clocks.reported_clock, 0, sizeof(clocks.reported_clock));
	if (clocks_left_ms(&clocks, &d, clocks.base_ns) > 0)
		return (struct overdue) { 0 };
	return (struct overdue) { entry_ts(e), s->node[node].incarnation, clocks.revision };
}

static void check_overdue(struct sim *s, const struct edits_slot *slot,
			  const struct client_completion *read)
{
	uint8_t node = read->server;
	const struct overdue *before = &slot->overdue[node];

	if (!op_ts_same(before->ts, read->ts) || !sim_node_holds(s, node) ||
	    before->incarnation != s->node[node].incarnation)
		return;
	if (before->clocks_revision ==
	    sim_node_replica(s, node, shard_of(s, slot->key))->clocks.revision)
		sim_violation(s, "D-OVERDUE: node %u returns key e%u to op %u after its TTL", node,
			      slot->key, slot->op);
}

/* fill: the value that begins so has so many bytes. */
static void fill(uint8_t *out, uint32_t number, uint32_t bytes)
{
	for (uint32_t i = 0; i < bytes; i++)
		out[i] = (uint8_t)('A' + (i == 0   ? number / 26
					  : i == 1 ? number
						   : number + i) %
						 26);
}

static void draw_value(struct sim *s, struct edits_key *k, struct check_edit *o)
{
	struct rng *r = &s->edits->rng;
	uint8_t *data = k->value[k->count];
	uint32_t bytes = (uint32_t)RNG_PICK(r, 0, 2, 2, 5, 40);

	if (o->change == EDIT_PUT && rng_chance(r, 400000)) {
		bytes = (uint32_t)snprintf((char *)data, VALUE_BYTES_MAX, "%u",
					   1000 * (k->count + 1));
		o->value = (struct check_text) { data, bytes };
		return;
	}
	if (o->change == EDIT_PUT && o->guard != EDIT_IF_VALUE && rng_chance(r, 100000))
		bytes = s->plan.large_ppm != 0 ? (k->count % 2 ? LONG_BYTES : LARGE_BYTES)
					       : VALUE_BYTES_MAX - (uint32_t)rng_below(r, 6);
	fill(data, k->count, min_u32(bytes, VALUE_BYTES_MAX));
	o->value = (struct check_text) { data, bytes };
}

/* draw_time: returns the ms of the request. */
static uint64_t draw_time(struct sim *s, struct check_edit *o)
{
	uint64_t ms = rng_below(&s->edits->rng, 2 * s->plan.edits_ms);

	o->earliest_ns = ms * MS - ms * s->plan.drift_ppm;
	o->longest_ms = ms + (o->timing == EDIT_LATER ? 0 : 2);
	if (o->timing == EDIT_IN || o->timing == EDIT_FIRST)
		o->earliest_ns += s->now_ns;
	if (o->timing != EDIT_AT)
		return ms;
	o->longest_ms = UINT32_MAX;
	return furthest_ms(s, 2) + s->now_ns / MS + ms; /* sim_edits_verify says when that is */
}

/* older_type: that does the same; WIRE_EDIT: there is none. */
static enum wire_type older_type(const struct check_edit *o)
{
	bool puts = o->change == EDIT_PUT && o->timing == EDIT_CLEAR;

	if (o->guard == EDIT_IF_ANY && o->change == EDIT_ADD && o->timing == EDIT_KEEP)
		return WIRE_INCR;
	if (o->change == EDIT_DELETE && (o->guard == EDIT_IF_ANY || o->guard == EDIT_IF_VERSION))
		return o->guard == EDIT_IF_ANY ? WIRE_DEL : WIRE_DELV;
	if (!puts || o->guard == EDIT_IF_PRESENT)
		return WIRE_EDIT;
	return o->guard == EDIT_IF_ANY	   ? WIRE_PUT
	       : o->guard == EDIT_IF_VALUE ? WIRE_CASV
					   : WIRE_CAS;
}

static void draw_edit(struct sim *s, struct edits_key *k, struct check_edit *o,
		      struct client_op *op)
{
	struct rng *r = &s->edits->rng;

	o->guard = (uint8_t)(rng_chance(r, 400000) ? EDIT_IF_ANY : rng_below(r, EDIT_IF_VALUE + 1));
	o->change = (uint8_t)RNG_PICK(r, EDIT_NONE, EDIT_PUT, EDIT_PUT, EDIT_PUT, EDIT_SPLICE,
				      EDIT_ADD, EDIT_ADD, EDIT_NONE, EDIT_DELETE);
	o->timing = (uint8_t)RNG_PICK(r, EDIT_KEEP, EDIT_KEEP, EDIT_CLEAR, EDIT_IN, EDIT_IN,
				      EDIT_IN, EDIT_AT, EDIT_LATER, EDIT_FIRST);
	if (o->guard == EDIT_IF_VERSION)
		o->expected = k->known;
	if (o->guard == EDIT_IF_VALUE)
		o->compare = k->known_value;
	if (o->change == EDIT_PUT || o->change == EDIT_SPLICE)
		draw_value(s, k, o);
	if (o->change == EDIT_ADD || o->change == EDIT_SPLICE)
		o->number = o->change == EDIT_SPLICE && rng_chance(r, 500000)
				    ? EDIT_AT_END
				    : (int64_t)rng_below(r, 9);
	op->type = rng_chance(r, 700000) ? older_type(o) : WIRE_EDIT;
	k->ms[k->count] = draw_time(s, o);
	op->edit = (struct edit) { .guard = o->guard,
				   .change = o->change,
				   .timing = o->timing,
				   .number = o->number,
				   .deadline.due_ms = k->ms[k->count] };
	op->delta = o->number;
	op->expected = o->expected;
	op->compare = o->compare.data;
	op->compare_bytes = o->compare.bytes;
	op->value = o->value.data;
	op->value_bytes = o->value.bytes;
}

static void submit(struct sim *s, uint32_t client, uint32_t index)
{
	struct sim_edits *e = s->edits;
	struct edits_slot *slot = &e->slot[index];
	struct edits_key *k = &e->key[slot->key];
	struct check_edit *o = &k->op[k->count];
	uint8_t node = (uint8_t)rng_below(&e->rng, s->plan.nodes);
	char name[NAME_MAX];
	struct client_op op = {
		.type = WIRE_GET,
		.server = sim_view_holds(s, node) ? node : (uint8_t)((node + 1) % s->plan.nodes),
		.any = rng_chance(&e->rng, 800000),
		.key = (const uint8_t *)name,
		.key_bytes = name_of(slot->key, name),
		.tag = SIM_EDITS_TAG | index,
	};

	*o = (struct check_edit) { .start_ns = s->now_ns,
				   .outcome = STATUS_UNKNOWN,
				   .reads = rng_chance(&e->rng, 650000) };
	if (!o->reads)
		draw_edit(s, k, o, &op);
	if (o->reads || op.value_bytes > VALUE_BYTES_MAX) {
		fill(slot->body, k->count, o->reads ? 0 : op.value_bytes);
		op.body = slot->body;
		op.body_bytes = o->reads ? LARGE_BYTES : op.value_bytes;
		op.value_bytes = 0;
	}
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		slot->overdue[n] = find_overdue(s, n, slot->key);
	slot->op = k->count++;
	must(client_core_submit(s->client[client].core, &op, sim_client_clock(s, client)) ==
	     STATUS_OK);
	s->ops_open++;
	sim_trace_detail(s, "c%u %s op %u type %u guard %u change %u timing %u ms %llu at n%u",
			 client, name, slot->op, op.type, o->guard, o->change, o->timing,
			 (unsigned long long)op.edit.deadline.due_ms, op.server);
}

void sim_edits_turn(struct sim *s, uint32_t client)
{
	struct sim_edits *e = s->edits;

	for (uint32_t i = client; i < SIM_EDITS_SLOTS; i += s->plan.clients) {
		uint32_t *live;

		if (e->slot[i].due_ns > s->now_ns)
			continue;
		e->slot[i].due_ns = SIM_NEVER;
		live = &e->live[rng_below(&e->rng, LIVE)];
		if (*live != SIM_NONE &&
		    (e->key[*live].count >= OPS_MAX || e->key[*live].open >= OPEN_MAX))
			*live = new_key(e);
		e->slot[i].key = *live;
		if (s->phase == PHASE_FAULTS && *live != SIM_NONE)
			submit(s, client, i);
	}
}

uint64_t sim_edits_due_ns(const struct sim *s, uint32_t client)
{
	uint64_t due_ns = SIM_NEVER;

	for (uint32_t i = client; i < SIM_EDITS_SLOTS; i += s->plan.clients)
		due_ns = min_u64(due_ns, s->edits->slot[i].due_ns);
	return due_ns;
}

void sim_edits_done(struct sim *s, const struct client_completion *done)
{
	struct edits_slot *slot = &s->edits->slot[done->tag & 0xff];
	struct edits_key *k = &s->edits->key[slot->key];
	struct check_edit *o = &k->op[slot->op];

	o->end_ns = s->now_ns;
	o->outcome = (uint8_t)done->status;
	o->ts = done->ts;
	o->result = done->number;
	if (o->reads && done->status == STATUS_OK) {
		check_overdue(s, slot, done);
		memcpy(k->value[slot->op], done->is_body ? slot->body : done->value,
		       min_u32(done->value_bytes, VALUE_BYTES_MAX));
		o->value = (struct check_text) { k->value[slot->op], done->value_bytes };
		if (done->value_bytes <= SIM_VALUE_KEPT)
			k->known_value = o->value;
	}
	if (done->status == STATUS_OK && o->change != EDIT_DELETE)
		k->known = done->ts;
	k->open += done->status == STATUS_UNKNOWN || done->status == STATUS_EVICTED;
	s->ops_open--;
	s->edits_ops++;
	sim_event(s, done->tag ^ (uint64_t)done->status << 32 ^ done->ts.version);
	sim_trace_detail(s, "e%u op %u ends %s at %llu.%u, number %lld, %u bytes", slot->key,
			 slot->op, status_name(done->status), (unsigned long long)done->ts.version,
			 done->ts.writer, (long long)done->number, done->value_bytes);
	slot->due_ns = s->now_ns + rng_exponential(&s->edits->rng, s->plan.edits_think_ns);
}

/* ---- in the end ------------------------------------------------------------------------------ */

bool sim_edits_gone(struct sim *s)
{
	for (uint32_t i = 0; i < s->edits->keys * s->plan.nodes; i++) {
		uint8_t node = (uint8_t)(i % s->plan.nodes);
		const struct entry *e =
			sim_node_holds(s, node) ? held(s, node, i / s->plan.nodes) : NULL;

		/* The sweep must also delete a key that is not Valid. */
		if (e && value_is_timed(e->flags, entry_value(e)))
			return false;
	}
	return true;
}

/* What all nodes hold Valid becomes a last read. */
void sim_edits_quiet(struct sim *s)
{
	for (uint32_t key = 0; key < s->edits->keys; key++) {
		struct edits_key *k = &s->edits->key[key];
		const struct entry *valid = NULL;

		for (uint8_t n = 0; n < s->plan.nodes; n++) {
			const struct entry *e = sim_node_holds(s, n) ? held(s, n, key) : NULL;

			if (!e || e->state != HERMES_VALID)
				continue;
			if (valid &&
			    (!op_ts_same(entry_ts(e), entry_ts(valid)) ||
			     e->value_bytes != valid->value_bytes ||
			     memcmp(entry_value(e), entry_value(valid), e->value_bytes) != 0))
				sim_violation(s, "D-EQUAL: node %u differs on key e%u", n, key);
			valid = e;
		}
		if (!valid || (valid->flags & ENTRY_META))
			continue;
		memcpy(k->value[k->count], entry_value(valid), valid->value_bytes);
		k->op[k->count] =
			(struct check_edit) { s->now_ns,
					      s->now_ns,
					      STATUS_OK,
					      true,
					      .ts = entry_ts(valid),
					      .value = { k->value[k->count], valid->value_bytes } };
		k->count++;
	}
}

/* set_times: a date comes when enough clocks may show it. Racing clocks promise nothing. */
static void set_times(const struct sim *s, struct edits_key *k)
{
	uint64_t zero_ms = furthest_ms(s, s->edits->clocks_needed);

	for (uint32_t i = 0; i < k->count; i++) {
		struct check_edit *o = &k->op[i];

		/* Between two looks at it a wall clock goes by the steady one. */
		if (o->timing == EDIT_AT)
			o->earliest_ns = (k->ms[i] - min_u64(k->ms[i], zero_ms + 1)) * MS;
		else
			o->earliest_ns -=
				min_u64(o->earliest_ns, sim_outage_allowance_ns(s, o->start_ns));
		if (s->clock_has_raced) {
			o->earliest_ns = 0;
			o->longest_ms = UINT32_MAX;
		}
	}
}

void sim_edits_verify(struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		sim_outage_observe(s, n);
	for (uint32_t key = 0; key < s->edits->keys; key++) {
		struct edits_key *k = &s->edits->key[key];
		const struct check_edit *o;

		set_times(s, k);
		o = check_edits(k->op, k->count);
		if (o)
			sim_violation(s,
				      "D-LIN: key e%u: no order gets past op %u, from %llu to %llu "
				      "ns: %s",
				      key, (uint32_t)(o - k->op), (unsigned long long)o->start_ns,
				      (unsigned long long)o->end_ns, status_name(o->outcome));
	}
}
