/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Plans with overlapping faults (sim_overlap.h). Small logs and a light load keep a seed cheap. A
 * low transfer rate makes a rejoin last long enough for further faults to hit it.
 */
#include "tests/sim/plan.h"

#define US	  1000ull
#define MS	  1000000ull
#define SECOND	  1000000000ull
#define LENGTH_NS (250 * MS)

static void draw_cluster(struct plan *p, struct rng *r)
{
	struct plan_service *v = &p->service;

	v->founders = p->nodes;
	v->witness = 0;
	if (p->nodes > 2 && rng_chance(r, 250000))
		v->witness = (uint8_t)rng_range(r, 1, p->nodes);
	v->copies_min = membership_copies(p->nodes - (v->witness != 0), v->witness != 0);
	v->move_ppm = v->careless_ppm = 0;
	v->entries_max = (uint32_t)RNG_PICK(r, 64, 64, 256);
	p->shards = (uint16_t)RNG_PICK(r, 1, 1, 2);
	p->workers = p->worker.worker_count = (uint16_t)rng_range(r, 1, p->shards);
}

static void draw_timers(struct plan *p, struct rng *r)
{
	struct plan_service *v = &p->service;

	p->poll_gap_ns = 20 * US;
	p->disk = (struct sim_disk_options) { .latency_base_ns = 20 * US,
					      .latency_tail_ns = RNG_PICK(r, 5 * US, 50 * US),
					      .in_order = p->disk.in_order,
					      .undo = true };
	v->election_ns = 3 * MS;
	v->heartbeat_ns = v->election_ns / 4;
	v->lease_ns = v->election_ns * RNG_PICK(r, 1, 2);
	v->detect_ns = v->election_ns;
	v->recover_ns = v->election_ns * RNG_PICK(r, 1, 4, 4);
	v->holddown_ns = v->election_ns * 2;
	v->slow_ns = v->election_ns * 4;
	v->slow_floor_ns = 1 * MS;
	p->worker.retransmit_ns = p->worker.replay_ns = p->retransmit_ns = 1 * MS;
	p->worker.hello_ns = 1 * MS;
	p->timeout_ns = 10 * MS;
	p->failover_ns = 2 * MS;
	p->safety_ns = LENGTH_NS;
}

static void draw_load(struct plan *p, struct rng *r)
{
	p->clients = 3;
	p->slots = 2;
	p->ops = (uint32_t)RNG_PICK(r, 100, 400);
	p->think_ns = LENGTH_NS * p->clients * p->slots / p->ops;
	p->large_ppm = p->large_bytes_max = p->key_bytes = p->hasty_ppm = 0;
	p->scan_ns = 0;
	p->worker.sessions_max = 16;
	p->worker.clients_max = 0;
	p->worker.session_window = 64;
	p->worker.ops_max = 64;
	p->worker.held_max = 256;
}

/* In half of the seeds the data exhausts the key table or the log. */
static void draw_data(struct plan *p, struct rng *r)
{
	enum { ROOMY, KEYS_FULL, LOG_FULL };
	uint64_t fill = RNG_PICK(r, ROOMY, ROOMY, ROOMY, KEYS_FULL, KEYS_FULL, LOG_FULL);
	uint32_t keys = (uint32_t)RNG_PICK(r, 100, 200);
	uint32_t bursts = (uint32_t)RNG_PICK(r, 4, 10, 30);

	p->segment_bytes = WORKER_SEGMENT_BYTES_MIN;
	p->log_bytes = p->segment_bytes * (fill == LOG_FULL ? 8 : RNG_PICK(r, 10, 16));
	if (fill == LOG_FULL) {
		p->workers = p->worker.worker_count = 1;
		keys = (uint32_t)(plan_log_holds(p) / VALUE_BYTES_MAX);
	}
	p->worker.store.keys_max = fill == KEYS_FULL ? keys : 4 * keys;
	p->worker.store.blob_bytes = 4 << 20;
	p->worker.space_low_permille = fill == KEYS_FULL ? 200 : 50;
	p->ballast = keys * p->workers;
	p->ballast_turns = fill != LOG_FULL && rng_chance(r, 250000);
	p->ballast_busy = p->ballast / (uint32_t)RNG_PICK(r, 1, 2, 8);
	if (p->ballast_turns)
		p->ballast_busy = p->ballast = p->ballast * 3 / 2;
	p->ballast_slots = 8;
	p->ballast_again = (uint32_t)RNG_PICK(r, 30, 600, 1500, 1500);
	p->ballast_burst = p->ballast_again / bursts;
	p->ballast_every_ns = LENGTH_NS / bursts;
	p->worker.join_delta = true;
	p->worker.join_places *= 4;
	p->worker.join_bytes_per_s =
		SECOND * keys * VALUE_BYTES_MAX / RNG_PICK(r, 2 * MS, 8 * MS, 20 * MS);
}

static void draw_faults(struct plan *p, struct rng *r)
{
	struct plan_overlap *o = &p->overlap;

	o->burst.every_ns = RNG_PICK(r, 5 * MS, 20 * MS);
	o->burst.length_ns = RNG_PICK(r, 500 * US, 5 * MS, 20 * MS);
	o->drain_ppm = (uint32_t)RNG_PICK(r, 0, 0, 250000);
	o->lost_tail_ppm = (uint32_t)RNG_PICK(r, 0, 200000, 600000);
	o->corruption_ppm = (uint32_t)RNG_PICK(r, 0, 0, 400000);
	o->disk_loss_ppm = (uint32_t)RNG_PICK(r, 0, 400000);
	if (rng_chance(r, 250000))
		p->partition = (struct plan_fault) { LENGTH_NS / 4, 2 * p->service.election_ns };
	p->net.loss_ppm = (uint32_t)RNG_PICK(r, 0, 0, 0, 10000);
	p->audit_batches = (uint32_t)RNG_PICK(r, 4, 8, 16);
}

/* Some seeds have large values, and in some the memory for values runs out first. */
static void draw_values(struct plan *p, struct rng *r)
{
	if (rng_chance(r, 150000)) {
		p->ballast_large_ppm = 50000;
		p->ballast_large_max = 12 << 10;
	}
	if (p->ballast / p->workers >= 300 && rng_chance(r, 300000))
		p->worker.store.blob_bytes = p->ballast_turns ? 256 << 10 : 512 << 10;
}

void plan_overlap(struct plan *p, uint64_t seed, uint32_t nodes)
{
	struct rng rng = rng_make(seed, 18), *r = &rng;
	uint32_t drawn = (uint32_t)RNG_PICK(r, 3, 3, 5);

	plan_draw(p, seed, nodes != 0 ? nodes : drawn,
		  rng_chance(r, 500000) ? PROFILE_RAFT : PROFILE_SERVICE);
	plan_no_faults(p);
	draw_cluster(p, r);
	draw_timers(p, r);
	draw_load(p, r);
	draw_data(p, r);
	draw_faults(p, r);
	draw_values(p, r);
}

void plan_add_disk_checks(struct plan *p, uint64_t seed)
{
	struct rng rng = rng_make(seed, 19);
	/* Without join_delta, which the dataplane always sets, a Hermes join starts from empty. */
	bool keeps_keys = p->worker.join_delta || p->service.engine == ENGINE_RAFT;

	/* These logs are larger than those of plan_overlap(), so an audit costs more. */
	if (keeps_keys && rng_chance(&rng, 330000))
		p->audit_batches = 128;
	/* A node whose address has changed may need the operator. */
	p->final_check = p->service.on && p->service.move_ppm == 0 && p->nodes > 2;
}
