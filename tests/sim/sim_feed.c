/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_feed.h"

#include "dataplane/worker_priv.h"
#include "tests/sim/sim.h"

#define US	    1000ull
#define CROWD_BYTES 7u /* the length of the keys that the crowd watches, and of no other key */

static void open_copy(struct sim *s, struct sim_feed *f, struct feed_copy *c, uint8_t kind)
{
	uint8_t name[KEY_BYTES_MAX];
	struct watch_config config = { .key = name, .kind = kind };

	if (c->watch)
		watch_close(c->watch);
	*c = (struct feed_copy) { .kind = kind, .syncing = true, .sync_ns = s->now_ns };
	c->key = f->load->current * CHECK_TXN_KEYS + (uint32_t)rng_below(&f->rng, CHECK_TXN_KEYS);
	config.key_bytes = txn_load_name(f->load, c->key, name);
	if (kind != CHANGES_KEY)
		config.key_bytes = kind == CHANGES_LOCKS ? 0 : 1;
	config.server = (uint8_t)rng_below(&f->rng, s->plan.nodes);
	c->watch = watch_open(f->client, &config);
	must(c->watch != NULL);
}

void sim_feed_start(struct sim *s, struct sim_feed *f, struct txn_load *load)
{
	*f = (struct sim_feed) { .load = load, .rng = rng_make(s->seed, 73) };
	f->client = watch_client_create(
		s->client[0].core,
		(uint32_t)RNG_PICK(&f->rng, 2u * s->plan.shards + 1, SIM_FEED_SLOTS) +
			s->plan.cuts * SIM_FEED_SLOTS);
	must(f->client != NULL && 2u * s->plan.shards < SIM_FEED_SLOTS);
	f->think_ns = RNG_PICK(&f->rng, 100 * US, 1000 * US, 5000 * US);
	load->options.only_txns = rng_chance(&f->rng, 400000) && !load->options.no_txns;
	if (load->options.only_txns)
		load->options.ttl_ms = 0;
	open_copy(s, f, &f->copy[0], 0);
	open_copy(s, f, &f->copy[1], CHANGES_KEY);
	open_copy(s, f, &f->copy[2], load->options.only_txns ? CHANGES_LOCKS : 0);
}

void sim_feed_stop(struct sim_feed *f)
{
	watch_client_destroy(f->client);
	*f = (struct sim_feed) { 0 };
}

static void on_state(struct sim *s, struct feed_copy *c, const struct cairn_event *e)
{
	struct op_ts version = { e->version.number,
				 writer_make((uint8_t)e->version.node, e->version.incarnation) };
	const uint8_t *name = e->key.data, *value = e->value.data;
	bool put = e->kind == CAIRN_EVENT_PUT;
	uint32_t index;

	if (c->kind == CHANGES_LOCKS && name[0] != TXN_LOAD_PREFIX)
		return;
	index = (uint32_t)(name[1] - 'a') * CHECK_TXN_KEYS + (uint32_t)(name[2] - '0');
	must(name[0] == TXN_LOAD_PREFIX && index < SIM_FEED_KEYS);
	if (c->kind != CHANGES_LOCKS &&
	    (put ? op_ts_compare(version, c->version[index]) <= 0 : c->value[index] == 0))
		sim_violation(s, "W-ORDER: key %.3s goes backwards or repeats", name);
	c->value[index] = put ? load_u16(value) : 0;
	if (put)
		c->version[index] = version;
	for (uint32_t at = 2; at < e->value.bytes; at++)
		if (value[at] != (uint8_t)(c->value[index] + at + index % CHECK_TXN_KEYS))
			sim_violation(s, "T-VERSION: a watch delivers a wrong value of %.3s", name);
	sim_trace_detail(s, "watch of kind %u: %.3s is %u", c->kind, name, c->value[index]);
}

static void on_synced(struct sim *s, struct sim_feed *f, struct feed_copy *c,
		      const struct watch_event *e)
{
	uint32_t group = c->kind == CHANGES_KEY ? c->key / CHECK_TXN_KEYS : f->load->current;
	const uint16_t *values = &c->value[(size_t)group * CHECK_TXN_KEYS];
	uint8_t name[KEY_BYTES_MAX];

	if (c->kind != CHANGES_LOCKS) {
		for (uint32_t i = 0; i < CHECK_TXN_KEYS; i++)
			if (c->kind == 0 || i == c->key % CHECK_TXN_KEYS)
				txn_load_observe(f->load, group, (uint8_t)(1u << i), values,
						 c->sync_ns);
	} else if (e->quiet && e->gaps == c->gaps) {
		txn_load_observe(f->load, group, (1u << CHECK_TXN_KEYS) - 1, values, c->sync_ns);
		f->snapshots++;
	} else if (e->quiet) {
		c->gaps = e->gaps;
		for (uint32_t i = 0; i < (group + 1) * CHECK_TXN_KEYS; i++)
			watch_add(c->watch,
				  (struct cairn_bytes) { name, txn_load_name(f->load, i, name) });
	}
	c->syncing = false;
	c->sync_ns = s->now_ns + rng_exponential(&f->rng, f->think_ns);
}

static void consume(struct sim *s, struct sim_feed *f, struct feed_copy *c)
{
	const struct watch_event *e;
	enum status status = STATUS_NOT_FOUND;

	while (s->now_ns >= c->awake_ns && (status = watch_next(c->watch, &e)) == STATUS_OK) {
		f->events++;
		if (e->event.kind == CAIRN_EVENT_SYNCED)
			on_synced(s, f, c, e);
		else
			on_state(s, c, &e->event);
		if (s->phase == PHASE_FAULTS && rng_chance(&f->rng, 10000))
			c->awake_ns = s->now_ns + rng_exponential(&f->rng, 10000 * US);
	}
	if (status == STATUS_CONFLICT && s->overlaps.unsafe_recoveries != 0)
		open_copy(s, f, c, c->kind); /* the client has moved to the new cluster */
	else if (s->now_ns >= c->awake_ns && status != STATUS_NOT_FOUND &&
		 status != STATUS_NOT_SERVING)
		sim_fail(s, FAILURE_STALL, "a watch ends with %s", status_name(status));
}

static void start_sync(struct sim *s, struct sim_feed *f, struct feed_copy *c)
{
	c->syncing = true;
	c->sync_ns = s->now_ns;
	if (c != f->copy && rng_chance(&f->rng, c->kind == CHANGES_LOCKS ? 20000 : 200000))
		open_copy(s, f, c, c->kind);
	else if (c->kind == CHANGES_LOCKS)
		watch_drain(c->watch, rng_chance(&f->rng, 1000));
	else
		watch_sync(c->watch);
}

static void crowd_worker(struct sim_feed *f, struct worker *w, uint16_t shard, bool arrives)
{
	struct feed *feed = &w->shards.watchers.feed;
	struct topic *t, *next;

	for (t = TAILQ_FIRST(&feed->lru); t; t = next) {
		next = TAILQ_NEXT(t, lru);
		if (t->name_bytes == CROWD_BYTES)
			feed_remove(feed, t);
	}
	for (uint32_t i = 0; arrives && i < feed->capacity; i++) {
		uint64_t name = rng_next(&f->rng);
		const struct client_addr from = { .ip = (uint32_t)name };
		const struct wire_message m = { .flags = CHANGES_KEY,
						.key = (const uint8_t *)&name,
						.key_bytes = CROWD_BYTES };

		if (!feed_topic(feed, shard, &m, &from, w->base.now_ns) &&
		    (t = feed_victim(feed, &from)) != NULL && t->holds == 0)
			feed_remove(feed, t);
	}
}

static void crowd_node(struct sim *s, struct sim_feed *f, bool arrives)
{
	for (uint16_t i = 0; i < sim_workers(s, f->crowded) && sim_node_holds(s, f->crowded); i++)
		crowd_worker(f, s->node[f->crowded].worker[i].worker, i, arrives);
}

static void move_crowd(struct sim *s, struct sim_feed *f)
{
	bool faults = s->phase == PHASE_FAULTS;

	crowd_node(s, f, false);
	f->crowded = (uint8_t)rng_below(&f->rng, s->plan.nodes);
	crowd_node(s, f, faults && rng_chance(&f->rng, 300000));
	f->crowd_ns = faults ? s->now_ns + rng_exponential(&f->rng, 30000 * US) : SIM_NEVER;
}

uint64_t sim_feed_turn(struct sim *s, struct sim_feed *f)
{
	uint64_t due_ns = SIM_NEVER;

	if (!f->client)
		return due_ns;
	if (s->now_ns >= f->crowd_ns)
		move_crowd(s, f);
	due_ns = f->crowd_ns;
	watch_client_poll(f->client, s->now_ns);
	for (struct feed_copy *c = f->copy; c < f->copy + SIM_FEED_WATCHES; c++) {
		consume(s, f, c);
		if (s->phase == PHASE_FAULTS && !c->syncing && s->now_ns >= c->sync_ns)
			start_sync(s, f, c);
		if (max_u64(c->sync_ns, c->awake_ns) > s->now_ns)
			due_ns = min_u64(due_ns, max_u64(c->sync_ns, c->awake_ns));
	}
	watch_client_poll(f->client, s->now_ns);
	return due_ns;
}

bool sim_feed_agrees(const struct sim_feed *f, uint32_t index, const struct entry *e)
{
	for (const struct feed_copy *c = f->copy; c < f->copy + SIM_FEED_WATCHES; c++) {
		if (c->syncing)
			return false;
		if (c->kind == CHANGES_LOCKS || (c->kind == CHANGES_KEY && c->key != index))
			continue;
		if ((c->value[index] != 0) != (e != NULL) ||
		    (e && !op_ts_same(c->version[index], entry_visible_ts(e))))
			return false;
	}
	return true;
}
