/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/plan.h"

#include <stddef.h>

#include "replication/core/squeeze.h"
#include "tests/sim/sim_ballast.h"
#include "tests/sim/sim_edits.h"
#include "tests/sim/sim_large.h"

#define US 1000ull
#define MS 1000000ull

#define PICK RNG_PICK

static void draw_net(struct plan *p, struct rng *r)
{
	struct sim_net_faults *f = &p->net;

	f->delay_min_ns = PICK(r, 500, 2 * US, 5 * US, 20 * US);
	f->delay_jitter_ns = PICK(r, 200, 2 * US, 10 * US, 50 * US);
	f->fifo = rng_chance(r, 350000);
	if (rng_chance(r, 400000))
		f->loss_ppm = (uint32_t)PICK(r, 1000, 10000, 50000, 150000, 300000);
	if (rng_chance(r, 250000)) {
		f->burst_enter_ppm = (uint32_t)PICK(r, 500, 2000, 5000);
		f->burst_leave_ppm = (uint32_t)PICK(r, 50000, 150000);
	}
	if (rng_chance(r, 400000))
		f->duplicate_ppm = (uint32_t)PICK(r, 5000, 50000, 200000);
	if (rng_chance(r, 300000)) {
		f->spike_ppm = (uint32_t)PICK(r, 1000, 10000, 50000);
		f->spike_ns = PICK(r, 200 * US, 1 * MS, 5 * MS);
	}
	if (rng_chance(r, 250000))
		f->corrupt_ppm = (uint32_t)PICK(r, 2000, 20000, 100000);
	if (rng_chance(r, 250000))
		f->truncate_ppm = (uint32_t)PICK(r, 2000, 20000);
	if (rng_chance(r, 150000))
		f->misdeliver_ppm = (uint32_t)PICK(r, 500, 5000, 50000);
}

/* some: a fault that exists in this seed with this chance, so many times in its length. */
static struct plan_fault some(struct rng *r, uint32_t ppm, uint64_t length_ns, uint64_t times)
{
	struct plan_fault f = { 0, 0 };

	if (rng_chance(r, ppm)) {
		f.every_ns = length_ns / times;
		f.length_ns = PICK(r, 100 * US, 300 * US, 1 * MS, 4 * MS);
	}
	return f;
}

static void draw_links(struct plan *p, struct rng *r, uint64_t length_ns)
{
	p->partition = some(r, 350000, length_ns, PICK(r, 2, 5, 10, 30));
	p->slow = some(r, 200000, length_ns, PICK(r, 2, 5, 10));
	p->clog = some(r, 200000, length_ns, PICK(r, 5, 20, 60));
	p->replay = some(r, 400000, length_ns, PICK(r, 20, 100, 400));
	p->net.keep_old = p->replay.every_ns != 0;
}

static void draw_processes(struct plan *p, struct rng *r, uint64_t length_ns)
{
	if (rng_chance(r, 700000)) {
		p->crash.every_ns = length_ns / PICK(r, 3, 6, 12, 24);
		p->crash.length_ns = PICK(r, 50 * US, 100 * US, 300 * US, 1 * MS);
		p->crash_all_ppm = (uint32_t)PICK(r, 0, 100000, 300000);
		p->crash_busy_ppm = (uint32_t)PICK(r, 0, 500000, 1000000);
		p->crash_step_ppm = (uint32_t)PICK(r, 0, 300000, 700000);
	}
	p->pause = some(r, 300000, length_ns, PICK(r, 3, 10, 30));
	p->stale_ppm = (uint32_t)PICK(r, 0, 500000, 1000000);
	p->clock = some(r, 200000, length_ns, PICK(r, 2, 6, 20));
	p->drift_ppm = (uint32_t)PICK(r, 0, 100, 500);
}

/* draw_ways: links that carry small frames, in one seed of three, and network cards replaced. */
static void draw_ways(struct plan *p, uint64_t seed, uint64_t length_ns)
{
	struct rng rng = rng_make(seed, 9), *r = &rng; /* leaves the other seeds as they were */

	p->net.nodes = p->nodes;
	p->net.new_mac = rng_chance(r, 300000);
	if (!rng_chance(r, 333333))
		return;
	p->net.mtu_seed = rng_next(r) | 1;
	p->net.mtu_min = (uint32_t)PICK(r, 1100, SQUEEZE_MTU);
	if (p->net.mtu_min == SQUEEZE_MTU) {
		p->key_bytes = (uint32_t)PICK(r, 0, KEY_BYTES_MAX);
		p->value_bytes_max = VALUE_BYTES_MAX;
	}
	p->net.mtu_ns = PICK(r, 0, 0, length_ns, length_ns / 4);
}

static void draw_disk(struct plan *p, struct rng *r, uint64_t length_ns)
{
	p->disk_error = some(r, 150000, length_ns, PICK(r, 1, 3, 6));
	p->disk.latency_base_ns = PICK(r, 5 * US, 20 * US, 50 * US);
	p->disk.latency_tail_ns = PICK(r, 2 * US, 20 * US, 80 * US, 400 * US);
	p->disk.in_order = rng_chance(r, 300000);
	if (rng_chance(r, 150000)) {
		p->disk.stall_ns = PICK(r, 500 * US, 3 * MS);
		p->disk.stalls_per_million = (uint32_t)PICK(r, 1000, 10000);
	}
}

/* draw_views: what the scripted authority does, and faults that it makes up for. */
static void draw_views(struct plan *p, struct rng *r, uint64_t length_ns)
{
	struct plan_views *v = &p->views;

	v->lease_ns = PICK(r, 100 * US, 300 * US, 1 * MS);
	v->renew_ns = v->lease_ns / PICK(r, 2, 4);
	v->margin_ns = PICK(r, 1, 10 * US);
	v->notice_ns = PICK(r, 20 * US, 100 * US, 500 * US);
	v->install_ns = PICK(r, 2 * US, 20 * US, 100 * US);
	v->late_ns = PICK(r, 200 * US, 1 * MS);
	v->late_ppm = (uint32_t)PICK(r, 0, 100000, 300000);
	v->skip_ppm = (uint32_t)PICK(r, 0, 200000, 1000000);
	v->return_ns = PICK(r, 20 * US, 100 * US, 500 * US);
	v->exclude = some(r, 400000, length_ns, PICK(r, 3, 10, 30));
	v->demote = some(r, 300000, length_ns, PICK(r, 3, 10, 30));
	p->lost_write = some(r, 150000, length_ns, PICK(r, 5, 20));
	p->misdirect = some(r, 150000, length_ns, PICK(r, 3, 10));
	p->rot = some(r, 200000, length_ns, PICK(r, 5, 20));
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
	c->store = (struct store_config) { .keys_max = 64,
					   .blob_bytes = 256 << 10,
					   .seed = rng_next(r) };
	c->wal.batch_bytes_max = (uint32_t)PICK(r, 128 << 10, 160 << 10);
	c->wal.batches_in_flight_max = (uint32_t)rng_range(r, 1, WAL_DEPTH_MAX);
	c->wal.seal_ns = PICK(r, 0, 500 * US, 5 * MS);
	c->ops_max = (uint32_t)PICK(r, 32, 64, 256);
	c->held_max = (uint32_t)PICK(r, 64, 256, 1024);
	c->sessions_max = (uint32_t)PICK(r, 16, 24, 32);
	if (rng_chance(r, 50000))
		c->sessions_max = (uint32_t)PICK(r, 3, 6);
	c->port_base = 7000;
	c->worker_count = p->workers;
	c->space_low_permille = 50;
	/* Mostly a ring that goes round many times. */
	p->segment_bytes = (uint32_t)PICK(r, 256 << 10, 384 << 10, 512 << 10);
	p->log_bytes = p->segment_bytes * PICK(r, 24, 32, 48);
	if (rng_chance(r, 200000)) {
		p->segment_bytes = 1 << 20;
		p->log_bytes = SIM_DEVICE_BYTES - LOG_OFFSET;
	}
}

static void draw_load(struct plan *p, struct rng *r, uint64_t length_ns)
{
	static const uint32_t mixes[][SIM_KINDS] = {
		{ 40, 28, 8, 8, 10, 6 },  { 50, 50, 0, 0, 0, 0 },   { 30, 40, 30, 0, 0, 0 },
		{ 30, 20, 0, 30, 0, 20 }, { 20, 10, 0, 0, 70, 0 },  { 10, 25, 15, 15, 20, 15 },
		{ 80, 10, 2, 3, 3, 2 },	  { 30, 10, 20, 40, 0, 0 }, { 30, 10, 15, 0, 0, 45 },
	};
	uint64_t mix = rng_below(r, ARRAY_LEN(mixes));

	p->clients = (uint32_t)rng_range(r, 6, SIM_CLIENTS_MAX);
	p->slots = (uint32_t)PICK(r, 2, 4, SIM_SLOTS_MAX, SIM_SLOTS_MAX);
	p->keys = (uint32_t)PICK(r, 1, 2, 4, 8, SIM_KEYS_MAX);
	p->counters = (uint32_t)rng_below(r, p->keys + 1);
	p->ops = (uint32_t)rng_range(r, 10500, 12300);
	for (uint32_t i = 0; i < SIM_KINDS; i++) {
		p->weight[i] = mixes[mix][i];
		p->weight_sum += p->weight[i];
	}
	if (p->weight[4] >= 25)
		p->counters = p->keys;
	if (rng_chance(r, 250000))
		p->hot_ppm = (uint32_t)PICK(r, 300000, 800000);
	p->value_bytes_max = (uint32_t)PICK(r, 24, 24, 64, VALUE_BYTES_MAX);
	p->think_ns = length_ns * p->clients * p->slots / p->ops;
	p->timeout_ns = PICK(r, 5 * MS, 10 * MS, 20 * MS);
	p->retransmit_ns = PICK(r, 150 * US, 300 * US, 1 * MS);
	p->safety_ns = 10 * length_ns;
}

/* draw_clients: how they deal with servers that do not answer. */
static void draw_clients(struct plan *p, struct rng *r)
{
	if (rng_chance(r, 900000)) {
		p->failover_ns = PICK(r, 500 * US, 1 * MS, 3 * MS);
		p->any_ppm = (uint32_t)PICK(r, 300000, 800000, 1000000);
	}
	if (rng_chance(r, 600000))
		p->renew_ppm = (uint32_t)PICK(r, 10000, 50000, 300000);
	if (rng_chance(r, 250000)) {
		p->hasty_ppm = (uint32_t)PICK(r, 20000, 100000);
		p->hasty_ns = PICK(r, 100 * US, 500 * US, 2 * MS);
	}
	p->worker.session_window = (uint16_t)PICK(r, 16, 64, SESSION_WINDOW);
}

/* draw_table: what nodes know of clients, in one seed of three kept as a node of today keeps it. */
static void draw_table(struct plan *p, uint64_t seed)
{
	struct rng rng = rng_make(seed, 16), *r = &rng; /* leaves the other seeds as they were */

	if (rng_chance(r, 333333))
		p->worker.clients_max = SESSIONS_MAX + (uint32_t)PICK(r, 1, 200);
}

/*
 * draw_large: values too large for a message, in one seed of four: the fewer, the larger they are.
 * Store and log are so much larger then, as those of a node would be.
 */
static void draw_large(struct plan *p, uint64_t seed)
{
	struct rng rng = rng_make(seed, 13), *r = &rng; /* leaves the other seeds as they were */
	struct store_config *store = &p->worker.store;

	if (!rng_chance(r, 250000))
		return;
	p->large_bytes_max =
		(uint32_t)PICK(r, 8 << 10, 16 << 10, 16 << 10, 64 << 10, 64 << 10, SIM_LARGE_MAX);
	p->large_ppm = (uint32_t)(PICK(r, 2000000000, 8000000000) / p->large_bytes_max);
	p->counters /= 2; /* they never hold one */
	store->blob_bytes = max_u64(store->blob_bytes, p->large_bytes_max * PICK(r, 16, 32));
	while (p->log_bytes < 4 * store->blob_bytes) {
		p->segment_bytes *= 2;
		p->log_bytes *= 2;
	}
}

const char *const plan_profiles[PROFILE_COUNT][2] = {
	[PROFILE_DEFAULT] = { "default", "all faults, both engines, real or scripted views" },
	[PROFILE_VIEWS] = { "views", "scripted view changes in every seed" },
	[PROFILE_CRASH] = { "crash", "crashes only, about 100 per seed, at any step" },
	[PROFILE_NET] = { "net", "frame and link faults only" },
	[PROFILE_DISK] = { "disk", "crashes and disk faults only" },
	[PROFILE_CLOCK] = { "clock", "pauses, clock drift, frozen clocks and exclusions" },
	[PROFILE_HOT] = { "hot", "all faults, with bursts of requests on a single key" },
	[PROFILE_CALM] = { "calm", "no faults" },
	[PROFILE_SERVICE] = { "service", "all faults, with the view service and Hermes" },
	[PROFILE_RAFT] = { "raft", "all faults, with the view service and Raft" },
	[PROFILE_CONFIRMED] = { "confirmed", "confirmed reads with unbounded clock drift" },
	[PROFILE_FULL] = { "full", "all faults, with logs that live data fills" },
	[PROFILE_BUSY] = { "busy", "a node rejoins under maximum write load" },
	[PROFILE_PRODUCTION] = { "production", "default timers, no faults, Hermes" },
	[PROFILE_PRODUCTION_RAFT] = { "production-raft", "default timers, no faults, Raft" },
	[PROFILE_PRODUCTION_CONFIRMED] = { "production-confirmed",
					   "default timers, no faults, confirmed reads" },
	[PROFILE_EDITS] = { "edits", "all faults, with EDITs, TTLs and wrong wall clocks" },
	[PROFILE_ADVERSARY] = { "adversary", "all faults, with key rotation and forged frames" },
	[PROFILE_PUSH] = { "push", "all faults, with many values of 1 to 12 KiB" },
	[PROFILE_TXN] = { "txn", "all faults, with transactions and coordinators that die" },
	[PROFILE_WATCH] = { "watch", "the same, with watches" },
	[PROFILE_OVERLAP] = { "overlap", "crashes and disk damage while other nodes recover" },
};

static void no_net(struct plan *p)
{
	p->net = (struct sim_net_faults) { .delay_min_ns = p->net.delay_min_ns,
					   .delay_jitter_ns = p->net.delay_jitter_ns };
	p->partition.every_ns = p->slow.every_ns = p->clog.every_ns = p->replay.every_ns = 0;
}

static void no_processes(struct plan *p)
{
	p->crash.every_ns = p->pause.every_ns = 0;
	p->views.exclude.every_ns = p->views.demote.every_ns = 0;
}

static void no_disk(struct plan *p)
{
	p->disk_error.every_ns = p->lost_write.every_ns = p->misdirect.every_ns = 0;
	p->rot.every_ns = 0;
}

void plan_no_faults(struct plan *p)
{
	struct plan_service *v = &p->service;

	no_net(p);
	no_processes(p);
	no_disk(p);
	p->clock.every_ns = p->change_ns = 0;
	v->command.every_ns = v->flap.every_ns = v->slow_node.every_ns = v->old_copy.every_ns = 0;
}

static void restrict_to(struct plan *p, struct rng *r, enum plan_profile profile,
			uint64_t length_ns)
{
	struct plan_fault clock = { length_ns / 20, 300 * US };
	struct plan_fault crash = { length_ns / 100, PICK(r, 50 * US, 200 * US) };
	bool only = profile >= PROFILE_CRASH && profile <= PROFILE_CALM && profile != PROFILE_HOT;

	if (profile == PROFILE_CRASH || profile == PROFILE_DISK || profile == PROFILE_CLOCK ||
	    profile == PROFILE_CALM)
		no_net(p);
	if (profile == PROFILE_NET || profile == PROFILE_CLOCK || profile == PROFILE_CALM)
		no_processes(p);
	if (only && profile != PROFILE_DISK)
		no_disk(p);
	if (profile == PROFILE_CRASH || profile == PROFILE_DISK) {
		p->crash.every_ns = crash.every_ns;
		p->crash.length_ns = crash.length_ns;
	}
	if (profile == PROFILE_CLOCK) {
		p->pause = p->clock = clock;
		p->views.exclude = p->views.demote = clock;
		p->drift_ppm = 500;
		p->stale_ppm = 700000;
	} else if (only) {
		p->clock.every_ns = 0;
	}
	if (profile == PROFILE_HOT)
		p->keys = 1;
	p->counters = (uint32_t)min_u64(p->counters, p->keys);
}

/* draw_times: of the service, so that a healthy wire and disk of this seed can keep them. */
static void draw_times(struct plan *p, struct rng *r)
{
	struct plan_service *v = &p->service;
	uint64_t wire_ns = p->net.delay_min_ns + p->net.delay_jitter_ns + p->poll_gap_ns;
	uint64_t disk_ns = p->disk.latency_base_ns + p->disk.latency_tail_ns;

	v->election_ns = max_u64(PICK(r, 1 * MS, 2 * MS), 8 * wire_ns + 6 * disk_ns);
	v->heartbeat_ns = v->election_ns / PICK(r, 4, 6);
	v->lease_ns = v->election_ns * PICK(r, 1, 3, 3, 4);
	v->detect_ns = v->election_ns * PICK(r, 1, 1, 2);
	v->recover_ns = v->election_ns * PICK(r, 1, 3);
	v->holddown_ns = v->election_ns * PICK(r, 2, 4, 8);
	v->slow_ns = v->election_ns * PICK(r, 2, 4);
	v->slow_floor_ns = 5 * (wire_ns + disk_ns);
	v->slow_factor = (uint32_t)PICK(r, 0, 10, 20);
	v->spawn_ns = PICK(r, 20 * US, 200 * US, 2 * MS);
}

static void draw_shape(struct plan *p, struct rng *r, uint32_t nodes)
{
	struct plan_service *v = &p->service;

	p->nodes = (uint8_t)PICK(r, 2, 3, 3, 3, 3, 3, 4, 5, 5, 5, 7);
	if (nodes != 0)
		p->nodes = (uint8_t)nodes;
	v->founders = p->nodes;
	if (p->nodes > 2 && rng_chance(r, 300000))
		v->founders = (uint8_t)rng_range(r, 2, p->nodes);
	if (v->founders > 2 && rng_chance(r, 200000))
		v->witness = (uint8_t)rng_range(r, 1, v->founders);
	v->copies_min = (uint8_t)PICK(r, 1, 1, 2);
}

/* draw_service: what only a cluster that decides for itself can go through. */
static void draw_service(struct plan *p, struct rng *r, uint64_t length_ns, bool raft)
{
	struct plan_service *v = &p->service;

	p->views = (struct plan_views) { 0 };
	v->on = true;
	v->engine = raft ? ENGINE_RAFT : ENGINE_HERMES;
	draw_times(p, r);
	v->entries_max = (uint32_t)PICK(r, 64, 256, 1024);
	v->role_ppm = (uint32_t)PICK(r, 0, 500000, 800000);
	v->command = some(r, 500000, length_ns, PICK(r, 4, 10, 20));
	v->flap = some(r, 250000, length_ns, PICK(r, 2, 4));
	v->flap.length_ns = v->lease_ns / 2;
	v->slow_node = some(r, 250000, length_ns, PICK(r, 2, 4));
	v->slow_node.length_ns = v->election_ns * PICK(r, 3, 10);
	p->partition = some(r, 800000, length_ns, PICK(r, 10, 25, 50));
	p->partition.length_ns = v->election_ns * PICK(r, 1, 2, 4);
	p->crash.length_ns = PICK(r, 100 * US, v->election_ns, 3 * v->election_ns);
	p->pause.length_ns = v->lease_ns / 2 * PICK(r, 1, 2, 4);
	p->lost_write = some(r, 100000, length_ns, PICK(r, 3, 6));
	p->misdirect = some(r, 100000, length_ns, PICK(r, 3, 6));
	p->rot = some(r, 150000, length_ns, PICK(r, 3, 6));
	p->drift_ppm = (uint32_t)PICK(r, 0, 100, 500);
}

/* draw_reads: what they rest on; and, where that is no clock, clocks that nothing can rest on. */
static void draw_reads(struct plan *p, struct rng *r, enum plan_profile profile, uint64_t length_ns)
{
	/* No sums: too many updates end UNKNOWN here to tell which of them they are of. */
	static const uint32_t weight[SIM_KINDS] = { 50, 25, 8, 9, 0, 8 };
	struct plan_service *v = &p->service;

	v->confirmed = profile == PROFILE_CONFIRMED ||
		       (profile == PROFILE_DEFAULT && rng_chance(r, 250000));
	if (profile != PROFILE_CONFIRMED)
		return;
	/* Whoever is cut off is left out soon, stays cut off for long, and is asked meanwhile. */
	p->wild_clocks = true;
	memcpy(p->weight, weight, sizeof(weight));
	p->weight_sum = 100;
	p->counters = 0;
	v->lease_ns = v->detect_ns = v->election_ns;
	p->partition = (struct plan_fault) { length_ns / PICK(r, 10, 20),
					     v->election_ns * PICK(r, 4, 8, 16) };
	p->clock = (struct plan_fault) { length_ns / PICK(r, 2, 10, 50),
					 v->election_ns * PICK(r, 2, 8, 20) };
	p->pause = (struct plan_fault) { length_ns / PICK(r, 3, 10), v->election_ns * 2 };
}

/* draw_source: who decides on views: 0 the script, 1 the service, 2 that with the raft engine. */
static uint32_t draw_source(struct rng *r, enum plan_profile profile)
{
	if (profile == PROFILE_SERVICE || profile == PROFILE_RAFT)
		return profile == PROFILE_SERVICE ? 1 : 2;
	if (profile == PROFILE_CONFIRMED)
		return (uint32_t)PICK(r, 1, 1, 2);
	if (profile != PROFILE_DEFAULT)
		return 0;
	return (uint32_t)PICK(r, 0, 0, 0, 1, 1);
}

/* production: mgmt/default.toml and mgmt/dataplane/node_open.c; the load is for sim_failover.c. */
static void production(struct plan *p, uint64_t seed, uint32_t nodes, bool raft)
{
	*p = (struct plan) {
		.nodes = (uint8_t)(nodes != 0 ? nodes : 3),
		.shards = 4,
		.workers = 1,
		.poll_gap_ns = 1 * US,
		.net = { .delay_min_ns = 5 * US, .delay_jitter_ns = 2 * US },
		.disk = { .latency_base_ns = 15 * US, .latency_tail_ns = 5 * US },
		.drift_ppm = 100,
		.service = { .on = true,
			     .engine = raft ? ENGINE_RAFT : ENGINE_HERMES,
			     .copies_min = 1,
			     .heartbeat_ns = 2 * MS,
			     .election_ns = 20 * MS,
			     .lease_ns = 40 * MS,
			     .detect_ns = 30 * MS,
			     .recover_ns = 1000 * MS,
			     .holddown_ns = 2000 * MS,
			     .slow_ns = 250 * MS,
			     .slow_floor_ns = 1 * MS,
			     .spawn_ns = 100 * MS,
			     .slow_factor = 20,
			     .entries_max = 4096 },
		.segment_bytes = 1 << 20,
		.log_bytes = SIM_DEVICE_BYTES - LOG_OFFSET,
		.worker = { .seed = rng_mix(seed),
			    .retransmit_ns = 10 * MS,
			    .replay_ns = 20 * MS,
			    .hello_ns = 50 * MS,
			    .housekeeping_ns = 2 * MS,
			    /* far more than a log holds, as there: nobody waits for room */
			    .store = { .keys_max = 1 << 16,
				       .blob_bytes = 64 << 20,
				       .seed = rng_mix(seed + 1) },
			    .wal = { .batch_bytes_max = 256 << 10,
				     .batches_in_flight_max = 2,
				     .seal_ns = 100 * MS },
			    .ops_max = 1024,
			    .held_max = 4096,
			    .sessions_max = 32,
			    .clients_max = 16384,
			    .session_window = SESSION_WINDOW,
			    .port_base = 7000,
			    .worker_count = 1,
			    .space_low_permille = 50 },
		.clients = 12,
		.slots = SIM_SLOTS_MAX,
		.keys = 16,
		.read_keys = 8,
		.ops = SIM_OPS_MAX - SIM_FINAL_OPS,
		.weight = { 45, 45, 0, 0, 10, 0 },
		.weight_sum = 100,
		.value_bytes_max = 64,
		.timeout_ns = 400 * MS,
		.retransmit_ns = 20 * MS,
		.safety_ns = 1000 * MS,
	};
	p->counters = 4;
	p->service.founders = p->nodes;
}

static void draw(struct plan *p, uint64_t seed, uint32_t nodes, enum plan_profile profile)
{
	struct rng rng = rng_make(seed, 0), *r = &rng;
	struct rng service_rng = rng_make(seed, 1);	/* leaves the other seeds as they were */
	struct rng join_rng = rng_make(seed, 2);	/* likewise */
	struct rng raft_rng = rng_make(seed, 3);	/* likewise */
	struct rng careless_rng = rng_make(seed, 6);	/* likewise */
	struct rng down_notice_rng = rng_make(seed, 7); /* likewise */
	struct rng change_rng = rng_make(seed, 8);	/* likewise */
	struct rng reads_rng = rng_make(seed, 9);	/* likewise */
	struct rng copy_rng = rng_make(seed, 10);	/* likewise */
	struct rng move_rng = rng_make(seed, 11);	/* likewise */
	struct rng scan_rng = rng_make(seed, 12);	/* likewise */
	uint32_t source = draw_source(&service_rng, profile);
	uint64_t length_ns = PICK(r, 25 * MS, 50 * MS, 100 * MS);

	if (profile >= PROFILE_PRODUCTION) {
		production(p, seed, nodes, profile == PROFILE_PRODUCTION_RAFT);
		p->service.confirmed = profile == PROFILE_PRODUCTION_CONFIRMED;
		p->think_ns = p->safety_ns * p->clients * p->slots / p->ops;
		return;
	}
	memset(p, 0, sizeof(*p));
	/* One default seed in five. */
	if (profile == PROFILE_DEFAULT && source == 0 && rng_chance(&raft_rng, 333333))
		source = 2;
	if (source != 0)
		length_ns *= 3;
	p->nodes = (uint8_t)PICK(r, 2, 3, 3, 3, 3, 3, 3, 4, 4, 5, 5, 6, 7);
	if (nodes != 0)
		p->nodes = (uint8_t)nodes;
	if (source != 0)
		draw_shape(p, &service_rng, nodes);
	p->shards = (uint16_t)PICK(r, 1, 1, 1, 2, 4);
	p->workers = p->shards > 1 && rng_chance(r, 500000) ? 2 : 1;
	p->poll_gap_ns = PICK(r, 300, 1 * US, 5 * US, 20 * US);
	draw_net(p, r);
	draw_links(p, r, length_ns);
	draw_processes(p, r, length_ns);
	draw_disk(p, r, length_ns);
	if (source == 0)
		draw_views(p, &change_rng, length_ns);
	if (profile == PROFILE_DEFAULT || profile == PROFILE_VIEWS || source != 0)
		p->change_ns = rng_range(&change_rng, length_ns / 8, length_ns / 2);
	draw_worker(p, r);
	p->worker.join_delta = rng_chance(&join_rng, 700000);
	p->worker.join_bytes_per_s = PICK(&join_rng, 0, 0, 1000000);
	p->worker.join_streams = (uint32_t)PICK(&join_rng, 1, 2, 4, 16);
	p->worker.join_places = (uint32_t)PICK(&join_rng, 0, 1, 3, 8, 20);
	draw_load(p, r, length_ns);
	draw_clients(p, r);
	restrict_to(p, r, profile, length_ns);
	if (source != 0)
		draw_service(p, &service_rng, length_ns, source == 2);
	if (source != 0) {
		p->service.careless_ppm = (uint32_t)PICK(&careless_rng, 0, 500000, 1000000);
		p->service.down_notice_ppm = (uint32_t)PICK(&down_notice_rng, 0, 500000, 900000);
		draw_reads(p, &reads_rng, profile, length_ns);
		p->service.old_copy = some(&copy_rng, 300000, length_ns, PICK(&copy_rng, 2, 6));
		p->service.move_ppm = (uint32_t)PICK(&move_rng, 0, 0, 50000, 300000);
	}
	if (profile == PROFILE_DEFAULT || profile == PROFILE_NET || source != 0)
		draw_ways(p, seed, length_ns);
	draw_large(p, seed);
	draw_table(p, seed);
	if (rng_chance(&scan_rng, 250000))
		p->scan_ns = PICK(&scan_rng, 50 * US, 500 * US, 2 * MS);
	p->worker.scan_keys = (uint32_t)PICK(&scan_rng, 0, 1, 2, 5);
}

/*
 * Makes requests queue on their keys. Clients retry patiently, because the load stops updating a
 * key that has many updates of unknown outcome.
 */
static void draw_volleys(struct plan *p, struct rng *r)
{
	uint32_t puts = (uint32_t)PICK(r, 0, 300), incrs = (uint32_t)PICK(r, 0, 20, 300);

	p->volley_ns = p->think_ns * PICK(r, 1, 2);
	p->weight[1] += puts;
	p->weight[4] += incrs;
	p->weight_sum += puts + incrs;
	if (incrs > puts)
		p->counters = p->keys;
	p->timeout_ns *= 5;
	p->failover_ns = PICK(r, 500 * US, 1 * MS);
	p->any_ppm = 1000000;
	p->hasty_ppm /= 10;
}

void plan_draw(struct plan *p, uint64_t seed, uint32_t nodes, enum plan_profile profile)
{
	struct rng rng = rng_make(seed, 14); /* leaves the other seeds as they were */
	bool all = profile == PROFILE_DEFAULT || profile == PROFILE_EDITS;
	bool full = profile == PROFILE_FULL || (all && rng_chance(&rng, 125000));

	if (profile == PROFILE_BUSY) {
		plan_busy(p, seed, nodes);
		return;
	}
	if (profile == PROFILE_OVERLAP) {
		plan_overlap(p, seed, nodes);
		return;
	}
	if (profile == PROFILE_ADVERSARY) {
		draw(p, seed, nodes, PROFILE_DEFAULT);
		p->attack_ppm = (uint32_t)RNG_PICK(&rng, 10000, 50000, 200000);
		p->ops = min_u32(p->ops, 3000);
		return;
	}
	if (profile == PROFILE_PUSH) {
		draw(p, seed, nodes, PROFILE_DEFAULT);
		sim_large_plan_push(p, seed);
		return;
	}
	if (full && nodes == 0 && rng_chance(&rng, 450000))
		nodes = 1; /* its log has more to do than each of several */
	draw(p, seed, nodes, all || full ? PROFILE_DEFAULT : profile);
	if (full)
		plan_fill(p, seed);
	if (profile == PROFILE_EDITS)
		sim_edits_plan(p, seed);
	if (profile == PROFILE_HOT || (all && !full && rng_chance(&rng, 125000)))
		draw_volleys(p, &rng);
}

/* The fields of a plan, by name, as traces carry them. */
struct field {
	const char *name;
	size_t offset, bytes;
};

/* clang-format off */
#define FIELD(name) { #name, offsetof(struct plan, name), sizeof(((struct plan *)0)->name) }
/* clang-format on */
#define FAULT(name) FIELD(name.every_ns), FIELD(name.length_ns)

static const struct field fields[] = {
	FIELD(nodes),
	FIELD(shards),
	FIELD(workers),
	FIELD(poll_gap_ns),
	FIELD(net.delay_min_ns),
	FIELD(net.delay_jitter_ns),
	FIELD(net.fifo),
	FIELD(net.loss_ppm),
	FIELD(net.burst_enter_ppm),
	FIELD(net.burst_leave_ppm),
	FIELD(net.duplicate_ppm),
	FIELD(net.spike_ppm),
	FIELD(net.spike_ns),
	FIELD(net.corrupt_ppm),
	FIELD(net.truncate_ppm),
	FIELD(net.misdeliver_ppm),
	FIELD(net.keep_old),
	FIELD(net.mtu_seed),
	FIELD(net.mtu_min),
	FIELD(net.mtu_ns),
	FIELD(net.nodes),
	FIELD(net.new_mac),
	FIELD(key_bytes),
	FIELD(attack_ppm),
	FAULT(crash),
	FAULT(partition),
	FAULT(pause),
	FAULT(disk_error),
	FAULT(slow),
	FAULT(clog),
	FAULT(replay),
	FAULT(lost_write),
	FAULT(misdirect),
	FAULT(rot),
	FAULT(clock),
	FIELD(crash_all_ppm),
	FIELD(crash_busy_ppm),
	FIELD(crash_step_ppm),
	FIELD(crash_again_ppm),
	FIELD(stale_ppm),
	FIELD(change_ns),
	FIELD(drift_ppm),
	FIELD(wild_clocks),
	FIELD(disk.latency_base_ns),
	FIELD(disk.latency_tail_ns),
	FIELD(disk.stall_ns),
	FIELD(disk.stalls_per_million),
	FIELD(disk.in_order),
	FIELD(disk.undo),
	FIELD(views.lease_ns),
	FIELD(views.renew_ns),
	FIELD(views.margin_ns),
	FIELD(views.notice_ns),
	FIELD(views.install_ns),
	FIELD(views.late_ns),
	FIELD(views.return_ns),
	FIELD(views.late_ppm),
	FIELD(views.skip_ppm),
	FAULT(views.exclude),
	FAULT(views.demote),
	FIELD(service.on),
	FIELD(service.engine),
	FIELD(service.founders),
	FIELD(service.witness),
	FIELD(service.copies_min),
	FIELD(service.confirmed),
	FIELD(service.heartbeat_ns),
	FIELD(service.election_ns),
	FIELD(service.lease_ns),
	FIELD(service.detect_ns),
	FIELD(service.recover_ns),
	FIELD(service.holddown_ns),
	FIELD(service.slow_ns),
	FIELD(service.slow_floor_ns),
	FIELD(service.spawn_ns),
	FIELD(service.slow_factor),
	FIELD(service.role_ppm),
	FIELD(service.careless_ppm),
	FIELD(service.down_notice_ppm),
	FIELD(service.move_ppm),
	FIELD(service.entries_max),
	FAULT(service.command),
	FAULT(service.flap),
	FAULT(service.slow_node),
	FAULT(service.old_copy),
	FAULT(overlap.burst),
	FIELD(overlap.drain_ppm),
	FIELD(overlap.lost_tail_ppm),
	FIELD(overlap.corruption_ppm),
	FIELD(overlap.disk_loss_ppm),
	FIELD(audit_batches),
	FIELD(final_check),
	FIELD(worker.seed),
	FIELD(worker.retransmit_ns),
	FIELD(worker.replay_ns),
	FIELD(worker.hello_ns),
	FIELD(worker.sweep_ns),
	FIELD(worker.housekeeping_ns),
	FIELD(worker.scrub_ns),
	FIELD(worker.store.keys_max),
	FIELD(worker.store.blob_bytes),
	FIELD(worker.store.seed),
	FIELD(log_bytes),
	FIELD(segment_bytes),
	FIELD(worker.wal.batch_bytes_max),
	FIELD(worker.wal.batches_in_flight_max),
	FIELD(worker.wal.seal_ns),
	FIELD(worker.ops_max),
	FIELD(worker.held_max),
	FIELD(worker.sessions_max),
	FIELD(worker.clients_max),
	FIELD(worker.port_base),
	FIELD(worker.worker_count),
	FIELD(worker.space_low_permille),
	FIELD(worker.session_window),
	FIELD(worker.join_delta),
	FIELD(worker.join_bytes_per_s),
	FIELD(worker.join_streams),
	FIELD(worker.join_places),
	FIELD(clients),
	FIELD(keys),
	FIELD(counters),
	FIELD(slots),
	FIELD(ops),
	FIELD(weight[0]),
	FIELD(weight[1]),
	FIELD(weight[2]),
	FIELD(weight[3]),
	FIELD(weight[4]),
	FIELD(weight[5]),
	FIELD(weight_sum),
	FIELD(read_keys),
	FIELD(hot_ppm),
	FIELD(value_bytes_max),
	FIELD(large_ppm),
	FIELD(large_bytes_max),
	FIELD(ballast),
	FIELD(ballast_busy),
	FIELD(ballast_again),
	FIELD(ballast_slots),
	FIELD(ballast_large_ppm),
	FIELD(ballast_large_max),
	FIELD(ballast_burst),
	FIELD(ballast_every_ns),
	FIELD(ballast_turns),
	FIELD(think_ns),
	FIELD(volley_ns),
	FIELD(timeout_ns),
	FIELD(retransmit_ns),
	FIELD(safety_ns),
	FIELD(return_ns),
	FIELD(edits_ms),
	FIELD(edits_think_ns),
	FIELD(txn_think_ns),
	FIELD(watches),
	FIELD(worker.lock_timeout_ns),
	FIELD(scan_ns),
	FIELD(worker.scan_keys),
	FIELD(failover_ns),
	FIELD(any_ppm),
	FIELD(hasty_ppm),
	FIELD(renew_ppm),
	FIELD(hasty_ns),
};

static uint64_t field_get(const struct plan *p, const struct field *f)
{
	const uint8_t *at = (const uint8_t *)p + f->offset;
	uint64_t value = 0;

	/* Both machines we build for are little-endian. */
	memcpy(&value, at, f->bytes);
	return value;
}

void plan_write(const struct plan *p, FILE *f)
{
	for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
		uint64_t value = field_get(p, &fields[i]);

		if (value != 0)
			fprintf(f, "plan %s %llu\n", fields[i].name, (unsigned long long)value);
	}
}

bool plan_set(struct plan *p, const char *name, uint64_t value)
{
	for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
		const struct field *f = &fields[i];

		if (strcmp(f->name, name) != 0)
			continue;
		if (f->bytes < 8 && value >> (8 * f->bytes) != 0)
			return false;
		memcpy((uint8_t *)p + f->offset, &value, f->bytes);
		return true;
	}
	return false;
}

bool plan_valid(const struct plan *p)
{
	uint32_t sum = 0;

	for (uint32_t i = 0; i < SIM_KINDS; i++)
		sum += p->weight[i];
	return p->nodes >= 1 && p->nodes <= NODES_MAX && p->shards >= 1 && p->shards <= 4 &&
	       p->workers >= 1 && p->workers <= SIM_QUEUES_MAX && p->workers <= p->shards &&
	       p->workers == p->worker.worker_count && p->clients >= 1 &&
	       p->clients <= SIM_CLIENTS_MAX && p->keys >= 1 && p->keys <= SIM_KEYS_MAX &&
	       p->counters <= p->keys && p->slots >= 1 && p->slots <= SIM_SLOTS_MAX &&
	       p->key_bytes <= KEY_BYTES_MAX && p->ops <= SIM_OPS_MAX - SIM_FINAL_OPS &&
	       sum == p->weight_sum && sum > 0 && p->read_keys < p->keys &&
	       p->service.founders <= p->nodes && p->service.witness <= p->service.founders &&
	       p->value_bytes_max >= 12 && p->value_bytes_max <= VALUE_BYTES_MAX &&
	       p->large_bytes_max <= SIM_LARGE_MAX && p->ballast <= SIM_BALLAST_MAX &&
	       (p->ballast == 0 ||
		(p->ballast_busy >= 1 && p->ballast_burst >= 1 && p->ballast_slots >= 1)) &&
	       p->ballast_busy <= p->ballast && p->ballast_slots <= SIM_BALLAST_SLOTS_MAX &&
	       p->ballast_large_max <= SIM_BALLAST_LARGE_MAX / max_u32(p->ballast_slots, 1) &&
	       (p->ballast_large_ppm == 0 || p->ballast_large_max / 4 > VALUE_BYTES_MAX) &&
	       (p->large_ppm == 0 || p->large_bytes_max / 8 > VALUE_BYTES_MAX);
}
