/* SPDX-License-Identifier: Apache-2.0 */
/* The table of switches is at the end of the functions that it names. */
#include "tests/sim/plan_switches.h"

#include <stddef.h>

#include "replication/core/crc.h"
#include "replication/core/wire/squeeze.h"
#include "tests/sim/plan_settings.h"
#include "tests/sim/sim.h"

#define US     1000ull
#define MS     1000000ull
#define SECOND 1000000000ull

#define PICK	     RNG_PICK
#define PICK32(...)  ((uint32_t)RNG_PICK(__VA_ARGS__))
#define FIRST_STREAM (1ull << 40) /* above the random streams of the rest of the simulator */

/* ---- the cluster ----------------------------------------------------------------------------- */

static void use_raft(struct plan *p, struct rng *r)
{
	p->service.engine = ENGINE_RAFT;
	p->service.entries_max = PICK32(r, 64, 64, 256, 1024);
}

static void set_default_copies(struct plan_service *v)
{
	v->copies_min = membership_copies(v->founders - (v->witness != 0));
}

static void use_witness(struct plan *p, struct rng *r)
{
	if (p->nodes < 3)
		return;
	p->service.witness = (uint8_t)rng_range(r, 1, 3);
	set_default_copies(&p->service);
}

static void add_late_nodes(struct plan *p, struct rng *r)
{
	struct plan_service *v = &p->service;
	uint32_t least = v->witness != 0 ? 3 : 2;

	if (p->nodes <= least)
		return;
	v->founders = (uint8_t)rng_range(r, least, p->nodes - 1u);
	set_default_copies(v);
}

static void allow_one_copy(struct plan *p, struct rng *r)
{
	(void)r;
	p->service.copies_min = 1;
}

static void confirm_reads(struct plan *p, struct rng *r)
{
	(void)r;
	p->service.confirmed = true;
}

static void use_virtual_machines(struct plan *p, struct rng *r)
{
	uint8_t all = (uint8_t)((1u << p->nodes) - 1);

	p->service.virtual_nodes = rng_chance(r, 600000) ? all : (uint8_t)rng_range(r, 1, all);
}

static void slow_idle_heartbeats(struct plan *p, struct rng *r)
{
	p->service.idle_ns = p->service.heartbeat_ns;
	p->service.heartbeat_ns /= PICK(r, 2, 3);
}

static void add_shards(struct plan *p, struct rng *r)
{
	p->shards = (uint16_t)PICK(r, 2, 2, 2, 4);
	p->workers = p->worker.worker_count = (uint16_t)PICK(r, 1, 2, 2);
}

static void shrink_tables(struct plan *p, struct rng *r)
{
	struct worker_config *c = &p->worker;

	c->ops_max = PICK32(r, 32, 64);
	c->held_max = PICK32(r, 64, 256);
	c->sessions_max = PICK32(r, 3, 6, 16);
	c->clients_max = PICK32(r, 0, 0, c->clients_max);
	c->session_window = (uint16_t)PICK(r, 16, 64);
	c->join_places = PICK32(r, 1, 3, 8, 20);
	c->scan_keys = PICK32(r, 1, 2, 5);
	p->renew_ppm = PICK32(r, 10000, 50000, 300000);
}

static void lower_mtu(struct plan *p, struct rng *r)
{
	p->net.mtu_seed = rng_next(r) | 1;
	p->net.mtu_min = PICK32(r, 1100, SQUEEZE_MTU);
	if (p->net.mtu_min == SQUEEZE_MTU) {
		p->key_bytes = PICK32(r, 0, KEY_BYTES_MAX);
		p->value_bytes_max = VALUE_BYTES_MAX;
	}
	p->net.mtu_ns = PICK(r, 0, 0, p->safety_ns, p->safety_ns / 4);
}

static void bundle_datagrams(struct plan *p, struct rng *r)
{
	p->worker.bundle_mtu = NETDEV_MTU_MAX;
	p->worker.bundle_timing.probe_ns = PICK(r, 1 * MS, 2 * MS, 5 * MS);
	p->worker.bundle_timing.wanted_min = (uint16_t)PICK(r, 1, 1, 4);
}

static void send_trains(struct plan *p, struct rng *r)
{
	if (p->worker.bundle_mtu == 0)
		bundle_datagrams(p, r);
	p->net.train_seed = rng_next(r) | 1;
}

static void authenticate(struct plan *p, struct rng *r)
{
	p->attack_ppm = PICK32(r, 1000, 10000, 50000, 200000);
}

static void verify_replicas(struct plan *p, struct rng *r)
{
	p->worker.verify.interval_ns = PICK(r, 1 * MS, 5 * MS, 10 * MS);
	p->worker.verify.step_ns = PICK(r, 10 * US, 50 * US, 200 * US);
	p->worker.verify.timeout_ns = PICK(r, 20 * MS, 50 * MS);
}

/* ---- workloads ------------------------------------------------------------------------------- */

/* Another workload takes its share of the seed's CPU time from the basic one. */
static void lighten_load(struct plan *p)
{
	p->ops = p->ops / 2 + 1;
	p->think_ns *= 2;
}

/* Clients retry patiently, because they stop updating a key that has many unknown outcomes. */
static void heat_keys(struct plan *p, struct rng *r)
{
	uint32_t puts = PICK32(r, 0, 300), incrs = PICK32(r, 0, 20, 300);

	p->hot_ppm = PICK32(r, 500000, 1000000);
	p->clients = max_u32(p->clients, 6);
	p->slots = SIM_SLOTS_MAX;
	plan_spread_load(p);
	p->volley_ns = p->think_ns;
	p->weight[CHECK_PUT] += puts;
	p->weight[CHECK_INCR] += incrs;
	p->weight_sum += puts + incrs;
	if (incrs > puts)
		p->counters = p->keys;
	p->timeout_ns = 25 * MS;
	p->failover_ns = PICK(r, 500 * US, 1 * MS);
	p->any_ppm = 1000000;
}

static void pack_load(struct plan *p, struct rng *r)
{
	p->surge.every_ns = p->safety_ns / PICK(r, 4, 8, 16);
	p->surge.length_ns = p->surge.every_ns / PICK(r, 4, 16, 64);
}

static void abandon_requests(struct plan *p, struct rng *r)
{
	p->hasty_ppm = PICK32(r, 20000, 100000) / (p->volley_ns != 0 ? 10 : 1);
	p->hasty_ns = PICK(r, 100 * US, 500 * US, 2 * MS);
	p->renew_ppm = PICK32(r, 10000, 50000, 300000);
}

static void scan_keys(struct plan *p, struct rng *r)
{
	p->scan_ns = PICK(r, 200 * US, 2 * MS);
}

/* The larger the values, the fewer there are. Up to 12 KiB, most can be sent with their update. */
static void write_large_values(struct plan *p, struct rng *r)
{
	struct store_config *store = &p->worker.store;

	p->large_bytes_max =
		PICK32(r, 7 << 10, 12 << 10, 12 << 10, 16 << 10, 64 << 10, SIM_LARGE_MAX);
	p->large_ppm = (uint32_t)(PICK(r, 2000000000, 6000000000) / p->large_bytes_max);
	p->counters /= 2; /* a counter never holds a large value */
	store->blob_bytes = max_u64(store->blob_bytes, p->large_bytes_max * PICK(r, 16, 32));
	while (p->log_bytes < 4 * store->blob_bytes) {
		p->segment_bytes *= 2;
		p->log_bytes *= 2;
	}
	lighten_load(p);
}

static void splice_large_values(struct plan *p, struct rng *r)
{
	if (p->large_ppm == 0)
		write_large_values(p, r);
	p->splices = true;
}

/* The rate of a state transfer is low enough for further faults to hit it. */
static void set_ballast(struct plan *p, struct rng *r, uint32_t keys)
{
	uint32_t bursts = PICK32(r, 4, 10, 30);

	if (p->ballast == 0)
		lighten_load(p);
	p->ballast = keys * p->workers;
	p->ballast_busy = p->ballast / PICK32(r, 1, 2, 8);
	p->ballast_slots = max_u32(24 / p->clients, 2);
	p->ballast_again = PICK32(r, 30, 300, 600, 1500);
	p->ballast_burst = p->ballast_again / bursts;
	p->ballast_every_ns = p->safety_ns / 2 / bursts;
	p->worker.join_places *= 4;
	p->worker.scan_keys *= 8;
	p->worker.join_bytes_per_s =
		SECOND * keys * VALUE_BYTES_MAX / (p->service.election_ns * PICK(r, 1, 3, 6));
	if (p->large_ppm != 0) {
		p->ballast_large_ppm = 50000;
		p->ballast_large_max = 12 << 10;
	}
}

/* Half of the keys are deleted to make way for the other half, again and again. */
static void turn_ballast_over(struct plan *p)
{
	p->ballast_turns = true;
	p->ballast_busy = p->ballast = p->ballast * 3 / 2;
}

static void add_ballast(struct plan *p, struct rng *r)
{
	uint32_t keys = PICK32(r, 100, 200);

	set_ballast(p, r, keys);
	p->worker.store.keys_max += 4 * keys;
	p->worker.store.blob_bytes += 2 << 20;
	if (rng_chance(r, 250000))
		turn_ballast_over(p);
}

static void fill_store(struct plan *p, struct rng *r)
{
	enum { KEY_TABLE, VALUE_MEMORY, LOG };
	uint64_t limit = PICK(r, KEY_TABLE, KEY_TABLE, KEY_TABLE, VALUE_MEMORY, LOG);
	struct store_config *store = &p->worker.store;
	uint32_t keys = limit == KEY_TABLE ? PICK32(r, 100, 200) : 300;

	if (limit != KEY_TABLE)
		p->large_bytes_max = min_u32(p->large_bytes_max, 16 << 10);
	if (limit == LOG) {
		p->workers = p->worker.worker_count = 1;
		p->segment_bytes = WORKER_SEGMENT_BYTES_MIN;
		p->log_bytes = 8ull * p->segment_bytes;
		keys = (uint32_t)(plan_log_holds(p) / VALUE_BYTES_MAX);
	}
	set_ballast(p, r, keys);
	p->ballast_turns = false;
	store->keys_max = limit == KEY_TABLE ? keys : 4 * keys;
	store->blob_bytes = limit == VALUE_MEMORY ? 256 << 10 : max_u64(store->blob_bytes, 4 << 20);
	if (limit == KEY_TABLE)
		p->worker.space_low_permille = 200;
	if (limit != LOG && rng_chance(r, 300000))
		turn_ballast_over(p);
}

/* Transactions and watches share the keys of txn_load.h. */
static void add_txn_keys(struct plan *p, struct rng *r)
{
	if (p->txn_think_ns != 0)
		return;
	p->txn_think_ns = p->safety_ns / PICK(r, 30, 100, 300);
	p->worker.lock_timeout_ns = PICK(r, 100 * US, 500 * US, 2 * MS, 5 * MS);
	if (!(p->switches & plan_switches_named("full")))
		p->worker.store.keys_max += 300;
	lighten_load(p);
}

static void run_transactions(struct plan *p, struct rng *r)
{
	add_txn_keys(p, r);
	p->worker.housekeeping_ns = PICK(r, 500 * US, 1 * MS);
}

static void use_sequencer(struct plan *p, struct rng *r)
{
	run_transactions(p, r);
	p->sequenced = true;
}

static void run_watches(struct plan *p, struct rng *r)
{
	p->no_transactions = p->txn_think_ns == 0;
	p->watches = true;
	add_txn_keys(p, r);
}

static void take_cuts(struct plan *p, struct rng *r)
{
	p->cuts = true;
	add_txn_keys(p, r);
}

static void run_logs(struct plan *p, struct rng *r)
{
	(void)r;
	p->logs = true;
	if (!(p->switches & plan_switches_named("full"))) {
		p->worker.store.keys_max += 400;
		p->worker.store.blob_bytes += 256 << 10;
	}
	lighten_load(p);
}

/* Leases share the coordinators of txn_load.h, whose own workload may stay without transactions. */
static void run_leases(struct plan *p, struct rng *r)
{
	p->no_transactions |= p->txn_think_ns == 0;
	p->sequenced |= p->txn_think_ns == 0 && rng_chance(r, 700000);
	run_transactions(p, r);
	p->lease_tick_ns = p->service.election_ns / 2;
	if (!(p->switches & plan_switches_named("full")))
		p->worker.store.keys_max += SIM_LEASE_KEYS;
}

/* Floods share the coordinators too. Some nodes have a production node's table of operations. */
static void flood_nodes(struct plan *p, struct rng *r)
{
	p->no_transactions |= p->txn_think_ns == 0;
	p->sequenced |= p->txn_think_ns == 0 && rng_chance(r, 850000);
	run_transactions(p, r);
	p->flood_ops = PICK32(r, 150, 300, SIM_FLOOD_OPS);
	if (!(p->switches & plan_switches_named("tables")) && rng_chance(r, 400000)) {
		p->worker.ops_max = 1024;
		p->worker.held_max = 4 * p->worker.ops_max;
	}
}

static void fill_batches(struct plan *p, struct rng *r)
{
	flood_nodes(p, r);
	p->flood_ops = PICK32(r, 50, 130, 260);
	p->flood_batches = p->sequenced = true;
	p->worker.ops_max = 1024;
	p->worker.held_max = 4 * p->worker.ops_max;
}

/* A slow sweep lets requests meet keys that have expired but are still stored. */
static void run_edits(struct plan *p, struct rng *r)
{
	p->edits_ms = PICK32(r, 2, 2, 8, 20);
	p->edits_think_ns = p->safety_ns / PICK(r, 30, 100, 200);
	p->worker.store.keys_max += SIM_EDITS_KEYS;
	if (p->ballast == 0)
		p->worker.sweep_ns = PICK(r, 0, 100 * SECOND, 1000 * SECOND);
	lighten_load(p);
}

/* ---- faults ---------------------------------------------------------------------------------- */

/* A short fault that occurs `least` to `most` times in the seed, on average. */
static struct plan_fault recurring(const struct plan *p, struct rng *r, uint32_t least,
				   uint32_t most)
{
	struct plan_fault f = { .every_ns = p->safety_ns / rng_range(r, least, most) };

	f.length_ns = PICK(r, 100 * US, 300 * US, 1 * MS, 4 * MS);
	return f;
}

static void lose_frames(struct plan *p, struct rng *r)
{
	p->net.loss_ppm = PICK32(r, 1000, 10000, 50000, 150000, 300000);
	if (rng_chance(r, 500000)) {
		p->net.burst_enter_ppm = PICK32(r, 500, 2000, 5000);
		p->net.burst_leave_ppm = PICK32(r, 50000, 150000);
	}
}

static void duplicate_frames(struct plan *p, struct rng *r)
{
	p->net.duplicate_ppm = PICK32(r, 5000, 50000, 200000);
	if (rng_chance(r, 700000)) {
		p->replay = recurring(p, r, 10, 200);
		p->net.keep_old = true;
	}
}

static void delay_frames(struct plan *p, struct rng *r)
{
	p->net.spike_ppm = PICK32(r, 1000, 10000, 50000);
	p->net.spike_ns = PICK(r, 200 * US, 1 * MS, 5 * MS);
	if (rng_chance(r, 500000))
		p->slow = recurring(p, r, 2, 10);
	if (rng_chance(r, 500000))
		p->clog = recurring(p, r, 5, 30);
}

/* Production's target is up to a quarter of the detection time. Lower ones close windows often. */
static void adapt_windows(struct plan *p, struct rng *r)
{
	p->worker.queue_ns = p->service.election_ns / PICK(r, 4, 4, 20, 200);
}

static void narrow_links(struct plan *p, struct rng *r)
{
	uint32_t one = 1u << rng_below(r, p->nodes);

	p->net.narrow_ports = PICK32(r, one, one, (1u << p->nodes) - 1, UINT32_MAX);
	p->net.narrow_mbit_s = PICK32(r, 50, 100, 300, 1000);
	p->net.narrow_queue_ns = p->service.election_ns / PICK(r, 1, 2, 8);
}

static void garble_frames(struct plan *p, struct rng *r)
{
	p->net.corrupt_ppm = PICK32(r, 2000, 20000, 100000);
	p->net.truncate_ppm = PICK32(r, 0, 2000, 20000);
	p->net.misdeliver_ppm = PICK32(r, 0, 500, 5000, 50000);
}

static void cut_links(struct plan *p, struct rng *r)
{
	struct plan_service *v = &p->service;

	p->partition = recurring(p, r, 3, 15);
	if (!v->on)
		return;
	p->partition.length_ns = v->election_ns * PICK(r, 1, 2, 4);
	if (rng_chance(r, 300000))
		v->flap = (struct plan_fault) { p->safety_ns / 2, v->lease_ns / 2 };
}

static void crash_nodes(struct plan *p, struct rng *r)
{
	p->crash = recurring(p, r, 2, 8);
	p->crash.length_ns = p->service.election_ns * PICK(r, 1, 10, 30) / 10;
	p->crash_all_ppm = PICK32(r, 0, 100000, 300000);
	p->crash_busy_ppm = PICK32(r, 0, 500000, 1000000);
	p->crash_step_ppm = PICK32(r, 0, 300000, 700000);
	p->crash_again_ppm = PICK32(r, 0, 0, 300000);
}

static void pause_nodes(struct plan *p, struct rng *r)
{
	p->pause = recurring(p, r, 3, 15);
	if (p->service.on)
		p->pause.length_ns = p->service.lease_ns / 2 * PICK(r, 1, 2, 4);
	p->stale_ppm = PICK32(r, 0, 500000, 1000000);
}

/*
 * Confirmed reads must tolerate any clock, so a node that is cut off is excluded soon, stays cut
 * off for long and has a slow clock meanwhile. There are no increments then, because the history
 * checker cannot attribute a sum to so many updates of unknown outcome.
 */
static void disturb_clocks(struct plan *p, struct rng *r)
{
	struct plan_service *v = &p->service;

	p->clock = recurring(p, r, 2, 20);
	p->drift_ppm = PICK32(r, 100, 500);
	if (!v->confirmed)
		return;
	p->wild_clocks = true;
	p->weight[CHECK_GET] += p->weight[CHECK_INCR];
	p->weight[CHECK_INCR] = p->counters = 0;
	v->lease_ns = v->detect_ns = v->election_ns;
	p->clock.length_ns = v->election_ns * PICK(r, 2, 8, 20);
	p->partition.length_ns *= 4;
}

/* Within this time, the other nodes usually exclude a silent node and accept writes again. */
static uint64_t failover_ns(const struct plan_service *v)
{
	return max_u64(v->lease_ns, v->detect_ns) + 3 * v->election_ns;
}

/* A frozen client returns after the nodes may have evicted its session. */
static void freeze_machines(struct plan *p, struct rng *r)
{
	p->node_freeze = recurring(p, r, 5, 20);
	p->node_freeze.length_ns = failover_ns(&p->service);
	p->client_freeze = recurring(p, r, 3, 12);
	p->client_freeze.length_ns = p->service.election_ns * PICK(r, 2, 5, 10);
}

static void fail_writes(struct plan *p, struct rng *r)
{
	p->disk_error = recurring(p, r, 1, 4);
}

static void slow_nodes_down(struct plan *p, struct rng *r)
{
	struct plan_service *v = &p->service;

	v->slow_node = recurring(p, r, 2, 4);
	v->slow_node.length_ns = v->election_ns * PICK(r, 3, 10);
	if (rng_chance(r, 500000)) {
		p->disk.stall_ns = PICK(r, 500 * US, 3 * MS);
		p->disk.stalls_per_million = PICK32(r, 1000, 10000);
	}
}

/* As in production, the threshold is several heartbeats, and below slow_ns. */
static void stall_disks(struct plan *p, struct rng *r)
{
	struct plan_service *v = &p->service;

	v->stall_ns = v->election_ns * PICK(r, 2, 3) / 2;
	v->slow_factor = PICK32(r, 3, 20);
	v->slow_node = recurring(p, r, 2, 6);
	v->slow_node.length_ns = v->election_ns * PICK(r, 2, 5, 10);
}

static void give_commands(struct plan *p, struct rng *r)
{
	p->service.command = recurring(p, r, 3, 12);
	p->change_ns = rng_range(r, p->safety_ns / 8, p->safety_ns / 2);
}

static void move_addresses(struct plan *p, struct rng *r)
{
	p->service.move_ppm = PICK32(r, 200000, 500000);
	if (p->crash.every_ns == 0)
		p->crash = recurring(p, r, 2, 4);
}

static void misplace_writes(struct plan *p, struct rng *r)
{
	struct plan_fault *const kinds[] = { &p->lost_write, &p->misdirect, &p->rot };
	uint64_t chosen = rng_range(r, 1, (1u << ARRAY_LEN(kinds)) - 1);

	for (uint32_t i = 0; i < ARRAY_LEN(kinds); i++)
		if (chosen >> i & 1)
			*kinds[i] = recurring(p, r, 3, 6);
	p->service.careless_ppm = PICK32(r, 0, 500000, 1000000);
	p->keeps_damaged = rng_chance(r, 700000);
}

static void restore_old_disks(struct plan *p, struct rng *r)
{
	p->service.old_copy = recurring(p, r, 3, 8);
}

static void roll_back_in_partitions(struct plan *p, struct rng *r)
{
	p->service.rollback = recurring(p, r, 4, 10);
	p->service.rollback.length_ns = failover_ns(&p->service) * PICK(r, 2, 3) / 2;
}

static void overlap_faults(struct plan *p, struct rng *r)
{
	struct plan_overlap *o = &p->overlap;

	o->burst.every_ns = p->service.election_ns * PICK(r, 2, 6);
	o->burst.length_ns = p->service.election_ns * PICK(r, 1, 10, 30) / 6;
	o->drain_ppm = PICK32(r, 0, 0, 250000);
	o->lost_tail_ppm = PICK32(r, 0, 200000, 600000);
	o->corruption_ppm = PICK32(r, 0, 0, 400000);
	o->disk_loss_ppm = PICK32(r, 0, 400000);
	p->disk.undo = true;
	p->audit_batches = PICK32(r, 8, 16, 32);
}

static void destroy_too_much(struct plan *p, struct rng *r)
{
	p->fatal_damage = true;
	if (p->overlap.burst.every_ns != 0)
		p->overlap.disk_loss_ppm = 400000;
	else if (!(p->switches & plan_switches_named("baddisk")))
		misplace_writes(p, r);
}

static void cut_power(struct plan *p, struct rng *r)
{
	p->power_ppm = PICK32(r, 300000, 1000000);
}

static void start_outdated(struct plan *p, struct rng *r)
{
	p->upgrade =
		(uint8_t)PICK(r, UPGRADE_WITHOUT_QUOTA, UPGRADE_FROM_FLOOR, UPGRADE_FROM_FLOOR);
}

static void distrust_flushes(struct plan *p, struct rng *r)
{
	p->lossy_disks = true;
	cut_power(p, r);
}

/* A state transfer outlasts several sweeps, while every transaction leaves a tombstone. */
static void slow_joins_down(struct plan *p, struct rng *r)
{
	uint64_t length_ns = PICK(r, 100 * MS, 200 * MS), bytes;

	p->safety_ns = max_u64(p->safety_ns, length_ns);
	if (p->ballast == 0) {
		set_ballast(p, r, 20);
		p->ballast_busy = p->ballast;
		p->ballast_large_ppm = 0;
	}
	add_txn_keys(p, r);
	p->txn_think_ns = length_ns / 150;
	if (p->ballast <= 20u * p->workers)
		p->worker.store.keys_max = 160 + (p->edits_ms != 0 ? 2 * SIM_EDITS_KEYS : 0);
	bytes = p->ballast / p->shards * (VALUE_BYTES_MAX + p->ballast_large_max / 20ull) +
		(uint64_t)p->keys * p->large_bytes_max;
	p->worker.join_bytes_per_s = bytes * SECOND / length_ns;
	p->crash.every_ns = length_ns / 2;
	p->crash.length_ns = 10 * MS;
}

/* A lap of the log follows the fault, and costs in proportion to the log's size. */
static void shorten_lap(struct plan *p)
{
	if (p->large_ppm == 0 && p->ballast == 0)
		p->log_bytes = 8ull * p->segment_bytes;
}

static void recover_unsafely(struct plan *p, struct rng *r)
{
	p->unsafe_recovery = recurring(p, r, 1, 3);
	if (p->service.engine == ENGINE_RAFT && !(p->switches & plan_switches_named("tables")))
		p->worker.sessions_max = SIM_SALVAGE_SESSIONS;
	shorten_lap(p);
}

static void change_workers(struct plan *p, struct rng *r)
{
	p->shards = (uint16_t)max_u32(p->shards, 2);
	p->worker_change = recurring(p, r, 1, 2);
	shorten_lap(p);
}

/* The plan's sizes are those of the smallest nodes. A change of the worker count affects all. */
static void vary_sizes(struct plan *p, struct rng *r)
{
	uint8_t all = (uint8_t)((1u << p->nodes) - 1);
	uint8_t smallest = (uint8_t)(1u << rng_below(r, p->service.founders));
	uint8_t late = all & (uint8_t) ~((1u << p->service.founders) - 1);

	p->sizes.doubled = ((uint8_t)PICK(r, all, all, rng_next(r)) | late) & all & ~smallest;
	if (p->worker_change.every_ns == 0)
		p->sizes.single = (uint8_t)rng_next(r) & all & (uint8_t)~smallest;
}

/* With `full`, the chunks may exceed the store, so that they fit only if they spill. */
static void host_database(struct plan *p, struct rng *r)
{
	bool is_full = (p->switches & plan_switches_named("full")) != 0;
	struct store_config *store = &p->worker.store;

	if (p->ballast == 0)
		add_ballast(p, r);
	p->chunk_stride = max_u32(p->ballast / 24, 4);
	p->chunk_bytes_max = is_full ? 16 << 10 : PICK32(r, 12 << 10, 16 << 10, SPILL_SLOT_BYTES);
	p->ballast_slots = min_u32(p->ballast_slots, SIM_BALLAST_LARGE_MAX / p->chunk_bytes_max);
	p->worker.join_bytes_per_s *= 1 + p->chunk_bytes_max / VALUE_BYTES_MAX / p->chunk_stride;
	p->worker.spill.slots =
		is_full ? SIM_SPILL_SLOTS : PICK32(r, 0, 6, SIM_SPILL_SLOTS, SIM_SPILL_SLOTS);
	p->worker.spill.buffers = PICK32(r, 1, 2, 4);
	p->spill_slowness = PICK32(r, 1, 1, 4);
	if (!is_full)
		store->blob_bytes += 64ull * p->chunk_bytes_max;
	while (!is_full && p->log_bytes < 256ull * p->chunk_bytes_max) {
		p->segment_bytes *= 2;
		p->log_bytes *= 2;
	}
	p->hosted_budget = 4 * p->chunk_bytes_max;
	p->hosted_bytes = PICK32(r, 0, 9, 10) * p->chunk_bytes_max;
	p->spill_damage = p->worker.spill.slots != 0 && rng_below(r, 2) == 0;
}

/* ---- the table ------------------------------------------------------------------------------- */

#define BY(counter) offsetof(struct sim_totals, counter)

const struct plan_switch plan_switches[] = {
	{ "raft", 45, SWITCH_SERVICE, use_raft, BY(ops), "the Raft engine instead of Hermes" },
	{ "witness", 20, SWITCH_SERVICE, use_witness, BY(witnesses), "one node is a witness" },
	{ "grow", 20, SWITCH_SERVICE, add_late_nodes, BY(late_nodes),
	  "the operator adds some nodes after the bootstrap" },
	{ "onecopy", 20, SWITCH_SERVICE, allow_one_copy, BY(ops), "copies_min is 1" },
	{ "virtual", 70, SWITCH_SERVICE, use_virtual_machines, BY(ops),
	  "some or all nodes are virtual machines, and confirm their reads" },
	{ "confirmed", 20, SWITCH_SERVICE, confirm_reads, BY(ops),
	  "all nodes are, and their clocks may run at any rate" },
	{ "idle", 15, SWITCH_SERVICE, slow_idle_heartbeats, BY(ops),
	  "short heartbeat intervals, except while the cluster is idle" },
	{ "shards", 30, 0, add_shards, BY(ops), "several shards, on one or two workers" },
	{ "tables", 30, 0, shrink_tables, BY(ops),
	  "small session and operation tables, and clients that come and go" },
	{ "mtu", 20, 0, lower_mtu, BY(ops), "links with a small or changing MTU" },
	{ "bundles", 50, 0, bundle_datagrams, BY(bundles), "nodes and clients bundle datagrams" },
	{ "trains", 30, 0, send_trains, BY(trains),
	  "bundles, and segmentation offload on most ports" },
	{ "auth", 15, SWITCH_LOAD, authenticate, BY(attacks),
	  "authentication, rotating secrets and an adversary" },
	{ "verify", 70, 0, verify_replicas, BY(planted),
	  "continuous replica verification, and a planted difference at the end" },

	{ "hot", 20, SWITCH_LOAD, heat_keys, BY(ops), "simultaneous requests for one key" },
	{ "surges", 60, SWITCH_LOAD, pack_load, BY(ops), "the load comes in short, dense periods" },
	{ "timeouts", 25, SWITCH_LOAD, abandon_requests, BY(unknown),
	  "clients that give up early" },
	{ "scan", 20, SWITCH_LOAD, scan_keys, BY(scans), "scans" },
	{ "large", 20, SWITCH_LOAD, write_large_values, BY(large), "values of up to 256 KiB" },
	{ "splices", 12, SWITCH_LOAD | SWITCH_SERVICE, splice_large_values, BY(splices),
	  "small changes to such values, which are sent and logged as splices" },
	{ "ballast", 20, SWITCH_LOAD, add_ballast, BY(ballast_ops),
	  "hundreds of keys that are overwritten and deleted" },
	{ "full", 20, SWITCH_LOAD, fill_store, BY(full),
	  "ballast that fills the key table, the value memory or the log" },
	{ "txn", 25, SWITCH_LOAD, run_transactions, BY(txn_commits),
	  "transactions, snapshot reads and coordinators that die" },
	{ "sequencer", 45, SWITCH_LOAD, use_sequencer, BY(sequenced),
	  "transactions that prefer the sequencer to locks" },
	{ "watch", 20, SWITCH_LOAD, run_watches, BY(watch_events), "watches" },
	{ "cuts", 20, SWITCH_LOAD, take_cuts, BY(cuts), "backup cuts and their pauses" },
	{ "log", 15, SWITCH_LOAD, run_logs, BY(log_records),
	  "a replicated log with competing writers" },
	{ "lease", 15, SWITCH_LOAD | SWITCH_SERVICE, run_leases, BY(lock_holders),
	  "leases, locks and elections, with holders that pause or die" },
	{ "flood", 6, SWITCH_LOAD, flood_nodes, BY(flood_ops),
	  "clients with hundreds of open requests and transactions" },
	{ "batches", 6, SWITCH_LOAD, fill_batches, BY(flood_ops),
	  "floods of transactions that fill the sequencer's batches" },
	{ "edits", 25, SWITCH_LOAD, run_edits, BY(edits), "EDITs, TTLs and wrong wall clocks" },

	{ "loss", 35, SWITCH_FAULT, lose_frames, BY(lost), "lost frames" },
	{ "duplicates", 40, SWITCH_FAULT, duplicate_frames, BY(duplicated),
	  "duplicated and replayed frames" },
	{ "delay", 35, SWITCH_FAULT, delay_frames, BY(spiked),
	  "delayed frames, and slow or clogged links" },
	{ "narrow", 20, SWITCH_FAULT, narrow_links, BY(queued),
	  "links with a low bandwidth and a finite queue" },
	{ "garble", 20, SWITCH_FAULT, garble_frames, BY(corrupted),
	  "corrupt, truncated and misdelivered frames" },
	{ "partition", 55, SWITCH_FAULT, cut_links, BY(partitions),
	  "partitions and flapping links" },
	{ "crash", 55, SWITCH_FAULT, crash_nodes, BY(crashes),
	  "crashes of one, two or all nodes, at any step" },
	{ "pause", 30, SWITCH_FAULT, pause_nodes, BY(pauses), "paused nodes" },
	{ "clock", 30, SWITCH_FAULT, disturb_clocks, BY(clocks),
	  "clock drift, which is unbounded with confirmed reads" },
	{ "freeze", 60, SWITCH_FAULT | SWITCH_SERVICE, freeze_machines, BY(frozen_clients),
	  "virtual nodes and clients pause, and their clocks stop" },
	{ "ioerror", 15, SWITCH_FAULT, fail_writes, BY(disk_errors), "disk writes that fail" },
	{ "slow", 20, SWITCH_FAULT | SWITCH_SERVICE, slow_nodes_down, BY(slow_nodes),
	  "nodes with a slow disk or slow links" },
	{ "stall", 20, SWITCH_FAULT | SWITCH_SERVICE, stall_disks, BY(disk_stalls),
	  "disks that complete nothing for a while" },
	{ "commands", 45, SWITCH_FAULT | SWITCH_SERVICE, give_commands, BY(commands),
	  "random membership commands" },
	{ "move", 12, SWITCH_FAULT | SWITCH_SERVICE, move_addresses, BY(moves),
	  "nodes that restart with other addresses" },
	{ "baddisk", 20, SWITCH_FAULT, misplace_writes, BY(overlaps.damaged_disks),
	  "lost or misdirected writes and unreadable blocks" },
	{ "olddisk", 20, SWITCH_FAULT | SWITCH_SERVICE, restore_old_disks, BY(old_copies),
	  "a disk is restored from an older copy" },
	{ "rollback", 20, SWITCH_FAULT | SWITCH_SERVICE, roll_back_in_partitions, BY(old_copies),
	  "such a disk meets the minority of a partition" },
	{ "overlap", 35, SWITCH_FAULT | SWITCH_SERVICE, overlap_faults,
	  BY(overlaps.faults[OVERLAP_CRASH][WHILE_REJOINING]),
	  "crashes and disk damage while other nodes recover" },
	{ "fatal", 10, SWITCH_FAULT | SWITCH_SERVICE, destroy_too_much, BY(overlaps.damaged_disks),
	  "disk faults even if the cluster cannot survive them" },
	{ "power", 50, SWITCH_SERVICE, cut_power, BY(overlaps.suspect_starts),
	  "crashes stop the machine, so that its disk is suspect" },
	{ "lossy", 35, SWITCH_SERVICE, distrust_flushes, BY(overlaps.suspect_starts),
	  "as power, with lossy_disks = 1" },
	{ "upgrade", 15, SWITCH_SERVICE, start_outdated, BY(overlaps.upgrades),
	  "nodes report 0.3.0 or 0.4.0 until they restart" },
	{ "slowjoin", 4, SWITCH_FAULT | SWITCH_SERVICE, slow_joins_down, BY(crashes),
	  "long state transfers, with transactions and a small key table" },
	{ "recovery", 15, SWITCH_FAULT | SWITCH_SERVICE, recover_unsafely,
	  BY(overlaps.unsafe_recoveries), "unsafe recovery or salvage, and a lap of the log" },
	{ "workers", 7, SWITCH_FAULT | SWITCH_SERVICE, change_workers, BY(overlaps.worker_changes),
	  "a change of the worker count, and a lap of the log" },
	{ "sizes", 30, SWITCH_SERVICE, vary_sizes, BY(ops),
	  "nodes of different capacities and worker counts" },
	{ "windows", 80, 0, adapt_windows, BY(ops), "congestion control, as in production" },
	{ "lazy", 30, 0, plan_settings_lazy, BY(ops), "idle workers delay their housekeeping" },
	{ "paced", 20, 0, plan_settings_paced, BY(ops), "a minimum interval between log writes" },
	{ "settings", 20, 0, plan_settings_vary, BY(ops),
	  "other batch sizes, scrub intervals, ports and secrets" },
	{ "hosted", 12, SWITCH_LOAD | SWITCH_SERVICE, host_database, BY(spill_transfers),
	  "a hosted reservation, and snapshot chunks in spill files" },
};

const uint32_t plan_switch_count = ARRAY_LEN(plan_switches);

_Static_assert(ARRAY_LEN(plan_switches) <= PLAN_SWITCHES_MAX, "a set of switches is one word");

uint64_t plan_switches_flagged(uint32_t flags)
{
	uint64_t set = 0;

	for (uint32_t i = 0; i < plan_switch_count; i++)
		if (plan_switches[i].flags & flags)
			set |= 1ull << i;
	return set;
}

static uint32_t index_of(const char *name, size_t bytes)
{
	uint32_t i = 0;

	while (i < plan_switch_count && (strlen(plan_switches[i].name) != bytes ||
					 memcmp(plan_switches[i].name, name, bytes) != 0))
		i++;
	return i;
}

const char *plan_switches_parse(const char *list, uint64_t *ret_set)
{
	uint64_t set = 0;

	while (*list != '\0') {
		size_t bytes = strcspn(list, ",");
		uint32_t i = index_of(list, bytes);

		if (i == plan_switch_count)
			return list;
		set |= 1ull << i;
		list += bytes + (list[bytes] == ',');
	}
	*ret_set = set;
	return NULL;
}

uint64_t plan_switches_named(const char *list)
{
	uint64_t set = 0;

	must(plan_switches_parse(list, &set) == NULL);
	return set;
}

void plan_switches_print(uint64_t set, FILE *out)
{
	const char *separator = "";

	for (uint32_t i = 0; i < plan_switch_count; i++) {
		if (set >> i & 1) {
			fprintf(out, "%s%s", separator, plan_switches[i].name);
			separator = ",";
		}
	}
}

/* The first number of the stream decides whether the switch is on. */
static struct rng stream_of(uint64_t seed, uint32_t index)
{
	const char *name = plan_switches[index].name;

	return rng_make(seed, FIRST_STREAM + crc32c((const uint8_t *)name, (uint32_t)strlen(name)));
}

uint64_t plan_switches_draw(uint64_t seed, const struct plan_choice *choice)
{
	uint64_t set = choice->with;

	for (uint32_t i = 0; i < plan_switch_count; i++) {
		struct rng r = stream_of(seed, i);

		if (rng_below(&r, 100) < plan_switches[i].percent)
			set |= 1ull << i;
	}
	return set & ~choice->without;
}

void plan_switches_apply(struct plan *p, uint64_t seed)
{
	for (uint32_t i = 0; i < plan_switch_count; i++) {
		struct rng r = stream_of(seed, i);

		rng_next(&r);
		if (p->switches >> i & 1)
			plan_switches[i].apply(p, &r);
	}
}
