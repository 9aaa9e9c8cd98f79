/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The plan of a seed before its switches are applied: a healthy cluster under a basic load. Timers,
 * tables and logs are scaled down, so that a seed passes through many views in little CPU time.
 */
#include "tests/sim/plan_switches.h"
#include "tests/sim/sim.h"

#define US 1000ull
#define MS 1000000ull

#define PICK	    RNG_PICK
#define PICK32(...) ((uint32_t)RNG_PICK(__VA_ARGS__))

static void draw_hardware(struct plan *p, struct rng *r, uint32_t nodes)
{
	p->nodes = (uint8_t)PICK(r, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 2, 4, 5, 5, 0);
	if (p->nodes == 0)
		p->nodes = (uint8_t)PICK(r, 1, 2, 6, 7);
	if (nodes != 0)
		p->nodes = (uint8_t)nodes;
	p->shards = p->workers = 1;
	p->poll_gap_ns = PICK(r, 1 * US, 5 * US, 20 * US, 20 * US);
	p->net.nodes = p->nodes;
	p->net.delay_min_ns = PICK(r, 500, 2 * US, 5 * US, 20 * US);
	p->net.delay_jitter_ns = PICK(r, 200, 2 * US, 10 * US, 50 * US);
	p->net.fifo = rng_chance(r, 350000);
	p->net.new_mac = rng_chance(r, 300000);
	p->disk.latency_base_ns = PICK(r, 5 * US, 20 * US, 50 * US);
	p->disk.latency_tail_ns = PICK(r, 2 * US, 20 * US, 80 * US, 400 * US);
	p->disk.in_order = rng_chance(r, 300000);
	p->drift_ppm = PICK32(r, 0, 100);
}

/* A healthy network and disk of this seed can meet these timers. */
static void draw_service(struct plan *p, struct rng *r)
{
	struct plan_service *v = &p->service;
	uint64_t wire_ns = p->net.delay_min_ns + p->net.delay_jitter_ns + p->poll_gap_ns;
	uint64_t disk_ns = p->disk.latency_base_ns + p->disk.latency_tail_ns;

	v->on = true;
	v->engine = ENGINE_HERMES;
	v->founders = p->nodes;
	v->copies_min = membership_copies(p->nodes);
	v->election_ns = max_u64(PICK(r, 1 * MS, 2 * MS), 8 * wire_ns + 6 * disk_ns);
	v->heartbeat_ns = v->election_ns / 4;
	v->lease_ns = v->election_ns * PICK(r, 1, 2, 3);
	v->detect_ns = v->election_ns * PICK(r, 1, 1, 2);
	v->recover_ns = v->election_ns * PICK(r, 1, 4, 4);
	v->holddown_ns = v->election_ns * PICK(r, 2, 2, 4);
	v->slow_ns = v->election_ns * PICK(r, 2, 4);
	v->slow_floor_ns = 5 * (wire_ns + disk_ns);
	v->slow_factor = PICK32(r, 0, 10, 20);
	v->spawn_ns = PICK(r, 20 * US, 200 * US, 2 * MS);
	v->entries_max = 64;
	v->role_ppm = PICK32(r, 0, 500000, 800000);
	v->down_notice_ppm = PICK32(r, 0, 500000, 900000);
	p->safety_ns = v->election_ns * PICK(r, 30, 50, 80);
}

static void draw_worker(struct plan *p, struct rng *r)
{
	struct worker_config *c = &p->worker;

	c->seed = rng_next(r);
	c->retransmit_ns = PICK(r, 150 * US, 300 * US, 1 * MS);
	c->replay_ns = PICK(r, 150 * US, 300 * US, 1 * MS);
	c->hello_ns = PICK(r, 500 * US, 1 * MS, 2 * MS);
	c->housekeeping_ns = PICK(r, 1 * MS, 2 * MS, 5 * MS);
	c->scrub_ns = 20 * MS;
	c->store.keys_max = 64;
	c->store.blob_bytes = 256 << 10;
	c->store.seed = rng_next(r);
	c->wal.batch_bytes_max = WORKER_BATCH_BYTES_MIN;
	c->wal.batches_in_flight_max = (uint32_t)rng_range(r, 1, WAL_DEPTH_MAX);
	c->wal.seal_ns = PICK(r, 0, 500 * US, 5 * MS);
	c->ops_max = PICK32(r, 64, 256);
	c->held_max = 4 * c->ops_max;
	c->sessions_max = PICK32(r, 16, 32);
	c->clients_max = SESSIONS_MAX + PICK32(r, 1, 200);
	c->session_window = SESSION_WINDOW;
	c->port_base = 7000;
	c->worker_count = 1;
	c->space_low_permille = 50;
	c->join_delta = true;
	c->join_bytes_per_s = PICK(r, 0, 0, 1000000);
	c->join_floor_bytes_per_s = 8u << 20;
	c->join_streams = PICK32(r, 1, 2, 4, 16);
	p->segment_bytes = WORKER_SEGMENT_BYTES_MIN;
	p->log_bytes = p->segment_bytes * PICK(r, 10, 16);
	p->audit_batches = 128;
}

void plan_spread_load(struct plan *p)
{
	p->think_ns = p->safety_ns * 3 / 4 * p->clients * p->slots / p->ops;
}

static void draw_load(struct plan *p, struct rng *r)
{
	static const uint32_t mixes[][SIM_KINDS] = {
		{ 40, 28, 8, 8, 10, 6 },  { 50, 50, 0, 0, 0, 0 },   { 30, 40, 30, 0, 0, 0 },
		{ 30, 20, 0, 30, 0, 20 }, { 20, 10, 0, 0, 70, 0 },  { 10, 25, 15, 15, 20, 15 },
		{ 80, 10, 2, 3, 3, 2 },	  { 30, 10, 20, 40, 0, 0 }, { 30, 10, 15, 0, 0, 45 },
	};
	const uint32_t *mix = mixes[rng_below(r, ARRAY_LEN(mixes))];

	p->clients = PICK32(r, 3, 4, 6, 8, SIM_CLIENTS_MAX);
	p->slots = PICK32(r, 2, 4, SIM_SLOTS_MAX, SIM_SLOTS_MAX);
	p->keys = PICK32(r, 1, 2, 4, 8, SIM_KEYS_MAX);
	p->counters = (uint32_t)rng_below(r, p->keys + 1);
	p->ops = PICK32(r, 400, 1200, 2400) * 3 / max_u32(p->nodes, 3);
	memcpy(p->weight, mix, sizeof(p->weight));
	p->weight_sum = 100;
	if (p->weight[CHECK_INCR] >= 25)
		p->counters = p->keys;
	p->value_bytes_max = PICK32(r, 24, 24, 64, VALUE_BYTES_MAX);
	p->timeout_ns = PICK(r, 5 * MS, 10 * MS, 20 * MS);
	p->retransmit_ns = PICK(r, 300 * US, 1 * MS);
	if (rng_chance(r, 900000)) {
		p->failover_ns = PICK(r, 500 * US, 1 * MS, 3 * MS);
		p->any_ppm = PICK32(r, 300000, 800000, 1000000);
	}
	p->routes = p->merges = true;
	plan_spread_load(p);
}

/* Replace the view service by the script of sim_authority.h, which changes views much faster. */
static void draw_script(struct plan *p, struct rng *r)
{
	struct plan_views *v = &p->views;

	p->service =
		(struct plan_service) { .election_ns = 500 * US }; /* the switches' time unit */
	p->safety_ns = PICK(r, 15 * MS, 30 * MS);
	p->change_ns = p->safety_ns / 4;
	v->lease_ns = PICK(r, 100 * US, 300 * US, 1 * MS);
	v->renew_ns = v->lease_ns / PICK(r, 2, 4);
	v->margin_ns = PICK(r, 1, 10 * US);
	v->notice_ns = PICK(r, 20 * US, 100 * US, 500 * US);
	v->install_ns = PICK(r, 2 * US, 20 * US, 100 * US);
	v->late_ns = PICK(r, 200 * US, 1 * MS);
	v->late_ppm = PICK32(r, 0, 100000, 300000);
	v->skip_ppm = PICK32(r, 0, 200000, 1000000);
	v->return_ns = PICK(r, 20 * US, 100 * US, 500 * US);
	v->exclude.every_ns = p->safety_ns / PICK(r, 1, 3, 10, 20);
	v->exclude.length_ns = PICK(r, 100 * US, 300 * US, 1 * MS, 4 * MS);
	v->demote.every_ns = p->safety_ns / PICK(r, 1, 3, 10, 20);
	v->demote.length_ns = PICK(r, 100 * US, 300 * US, 1 * MS, 4 * MS);
	/* A join without join_delta starts from an empty store, which an audit would report. */
	if (rng_chance(r, 300000)) {
		p->worker.join_delta = false;
		p->audit_batches = 0;
	}
}

void plan_swarm(struct plan *p, uint64_t seed, const struct plan_choice *choice)
{
	struct rng r = rng_make(seed, 0), script = rng_make(seed, 1);

	*p = (struct plan) { .switches = plan_switches_draw(seed, choice) };
	draw_hardware(p, &r, choice->nodes);
	draw_service(p, &r);
	draw_worker(p, &r);
	if (choice->profile == PROFILE_SCRIPTED)
		draw_script(p, &script);
	draw_load(p, &r);
	plan_switches_apply(p, seed);
	p->final_check = p->service.on;
	p->calm_founding = p->service.on && rng_chance(&r, 800000);
}
