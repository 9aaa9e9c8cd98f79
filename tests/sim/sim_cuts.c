/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_cuts.h"

#include "dataplane/client/core/core_priv.h"
#include "tests/sim/sim.h"

#define US 1000ull

static bool is_foreign(struct cairn_bytes key)
{
	return *(const uint8_t *)key.data != TXN_LOAD_PREFIX;
}

static void reopen(struct sim *s, struct sim_cuts *c, struct cut_recorder *r)
{
	struct watch_config config = { .kind = CHANGES_LOCKS, .cut_ignores = is_foreign };

	config.server = (uint8_t)rng_below(&c->rng, s->plan.nodes);
	config.cut_names_max = rng_chance(&c->rng, 100000) ? 4 : 1000;
	if (r->watch)
		watch_close(r->watch);
	*r = (struct cut_recorder) { watch_open(c->client, &config), .is_busy = true };
	must(r->watch != NULL);
}

void sim_cuts_start(struct sim *s, struct sim_cuts *c, struct txn_load *load,
		    struct watch_client *shared)
{
	*c = (struct sim_cuts) { .load = load, .rng = rng_make(s->seed, 119) };
	c->owns_client = !shared;
	c->client = shared ? shared : watch_client_create(s->client[0].core, SIM_FEED_SLOTS);
	must(c->client != NULL && SIM_CUTS_RECORDERS * s->plan.shards <= SIM_FEED_SLOTS);
	c->think_ns = RNG_PICK(&c->rng, 200 * US, 1000 * US, 5000 * US);
}

void sim_cuts_stop(struct sim_cuts *c)
{
	if (c->owns_client)
		watch_client_destroy(c->client);
	*c = (struct sim_cuts) { 0 };
}

static void on_state(struct cut_recorder *r, const struct cairn_event *e)
{
	const uint8_t *name = e->key.data;
	uint32_t index = (uint32_t)(name[1] - 'a') * CHECK_TXN_KEYS + (uint32_t)(name[2] - '0');

	must(index < SIM_FEED_KEYS);
	r->has_read[index] = true;
	r->delta.value[index] = e->kind == CAIRN_EVENT_PUT ? load_u16(e->value.data) : 0;
	r->delta.version[index] =
		(struct op_ts) { e->version.number,
				 writer_make((uint8_t)e->version.node, e->version.incarnation) };
}

static uint16_t lasting(uint16_t value)
{
	return value >= CHECK_TXN_EXPIRES ? 0 : value;
}

/* Completes r->delta from the stored cuts. Returns false if it covers none of them. */
static bool apply(struct sim *s, const struct sim_cuts *c, struct cut_recorder *r)
{
	bool is_complete = r->is_full;

	for (const struct cut_image *base = c->stored; base < c->stored + SIM_CUTS_STORED; base++) {
		if (r->is_full || base->number < r->from || base->number >= r->delta.number)
			continue;
		for (uint32_t i = 0; i < SIM_FEED_KEYS; i++) {
			if (r->has_read[i])
				continue;
			if (is_complete && lasting(r->delta.value[i]) != lasting(base->value[i]))
				sim_violation(s, "X-CUT: a delta lacks the changed key %u", i);
			r->delta.value[i] = base->value[i];
			r->delta.version[i] = base->version[i];
		}
		is_complete = true;
	}
	return is_complete;
}

static void check_order(struct sim *s, const struct cut_image *a, const struct cut_image *b)
{
	for (uint32_t i = 0; a->number != 0 && a->number <= b->number && i < SIM_FEED_KEYS; i++)
		if (a->value[i] != 0 && b->value[i] != 0 &&
		    op_ts_compare(a->version[i], b->version[i]) > 0)
			sim_violation(s, "X-ORDER: key %u is older in a later cut", i);
}

static void store(struct sim *s, struct sim_cuts *c, const struct cut_recorder *r)
{
	for (uint32_t group = 0; group <= c->load->current; group++) {
		const uint16_t *values = &r->delta.value[(size_t)group * CHECK_TXN_KEYS];
		uint8_t keys = 0;

		for (uint32_t i = 0; i < CHECK_TXN_KEYS; i++)
			keys |= (uint8_t)((values[i] < CHECK_TXN_EXPIRES) << i);
		txn_load_observe(c->load, group, keys, values, r->start_ns);
	}
	for (uint32_t i = 0; i < SIM_CUTS_STORED; i++) {
		check_order(s, &c->stored[i], &r->delta);
		check_order(s, &r->delta, &c->stored[i]);
	}
	c->stored[c->count++ % SIM_CUTS_STORED] = r->delta;
	c->newest = max_u64(c->newest, r->delta.number);
}

static void on_synced(struct sim *s, struct sim_cuts *c, struct cut_recorder *r,
		      const struct watch_event *e)
{
	r->delta.number = watch_cut_result(r->watch)->number;
	sim_trace_detail(s, "recorder %d: cut %llu, %u gaps", (int)(r - c->recorder),
			 (unsigned long long)r->delta.number, e->gaps);
	if (r->delta.number != 0) {
		if (apply(s, c, r))
			store(s, c, r);
		memset(r->has_read, 0, sizeof(r->has_read));
	}
	r->is_full &= r->delta.number == 0 && r->gaps == e->gaps;
	r->gaps = e->gaps;
	r->is_busy = false;
	r->start_ns = s->now_ns + rng_exponential(&c->rng, c->think_ns);
}

static void start_cut(struct sim_cuts *c, struct cut_recorder *r)
{
	uint8_t name[KEY_BYTES_MAX];

	r->from = watch_cut_from(r->watch);
	if (r->from > c->newest && !r->is_full) {
		r->is_full = true;
		for (uint32_t i = 0; i < (c->load->current + 1) * CHECK_TXN_KEYS; i++)
			watch_add(r->watch,
				  (struct cairn_bytes) { name, txn_load_name(c->load, i, name) });
	}
	watch_cut(r->watch, (struct watch_cut_options) { r->gaps, .numbered = true });
}

static void start(struct sim *s, struct sim_cuts *c, struct cut_recorder *r)
{
	if (!r->watch || rng_chance(&c->rng, 30000)) {
		reopen(s, c, r);
		return;
	}
	bool covers = watch_cut_from(r->watch) <= c->newest;
	bool may_mark = watch_cut_stored(r->watch, c->newest);

	if (covers && watch_cut_from(r->watch) > c->newest)
		sim_violation(s, "X-FORGET: a recorder no longer covers the newest cut");
	r->is_busy = true;
	r->start_ns = s->now_ns;
	if (may_mark && rng_chance(&c->rng, r == c->recorder ? 100000 : 600000))
		watch_cut_mark(r->watch);
	else
		start_cut(c, r);
}

static void consume(struct sim *s, struct sim_cuts *c, struct cut_recorder *r)
{
	const struct watch_event *e;
	enum status status;

	while ((status = watch_next(r->watch, &e)) == STATUS_OK) {
		if (e->event.kind == CAIRN_EVENT_SYNCED)
			on_synced(s, c, r, e);
		else
			on_state(r, &e->event);
	}
	if (status == STATUS_NOT_FOUND || status == STATUS_NOT_SERVING)
		return;
	if (status != STATUS_OLD_RELEASE &&
	    (status != STATUS_CONFLICT || s->overlaps.unsafe_recoveries == 0))
		sim_fail(s, FAILURE_STALL, "a cut watch ends with %s", status_name(status));
	watch_close(r->watch);
	*r = (struct cut_recorder) { .start_ns = s->now_ns + 10 * c->think_ns };
}

uint64_t sim_cuts_turn(struct sim *s, struct sim_cuts *c)
{
	uint64_t due_ns = SIM_NEVER;

	if (!c->client)
		return due_ns;
	if (c->clusters != s->client[0].core->clusters) { /* a recovery starts a new history */
		c->clusters = s->client[0].core->clusters;
		c->newest = 0;
		memset(c->stored, 0, sizeof(c->stored));
	}
	watch_client_poll(c->client, s->now_ns);
	for (struct cut_recorder *r = c->recorder; r < c->recorder + SIM_CUTS_RECORDERS; r++) {
		if (r->watch)
			consume(s, c, r);
		if (s->phase == PHASE_FAULTS && !r->is_busy && s->now_ns >= r->start_ns)
			start(s, c, r);
		if (r->start_ns > s->now_ns)
			due_ns = min_u64(due_ns, r->start_ns);
	}
	watch_client_poll(c->client, s->now_ns);
	return due_ns;
}

bool sim_cuts_are_idle(const struct sim_cuts *c)
{
	for (uint32_t i = 0; i < SIM_CUTS_RECORDERS; i++)
		if (c->recorder[i].is_busy)
			return false;
	return true;
}
