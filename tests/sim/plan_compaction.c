/* SPDX-License-Identifier: Apache-2.0 */
/* Plans seeds with full logs. All limits but the timers are as small as in other seeds. */
#include "replication/core/step.h"
#include "replication/core/transfer/pieces.h"
#include "tests/sim/plan.h"
#include "tests/sim/sim_ballast.h"
#include "tests/sim/sim_large.h"

#define US 1000ull
#define MS 1000000ull

#define SPARE_SEGMENTS	3u /* of a log, which live data may not use */
#define LOG_BYTES_MAX	(16ull << 20)
#define LOG_BYTES_TURNS (4ull << 20)
#define VALUE_SHARE	16u	       /* of a log; bounds the size of a value */
#define WRITTEN_MAX	(120ull << 20) /* over all nodes; bounds a seed's cost */
#define POLLS_PER_LEASE 20u
#define KEY_BYTES_USUAL 5u
#define TURNS		250000 /* ppm of seeds that replace all keys */

/* Returns the log space of a value and its key. */
static uint64_t record_bytes_of(uint32_t value_bytes)
{
	uint64_t small = RECORD_HEAD_BYTES + round_up(KEY_BYTES_USUAL + value_bytes, 8);

	if (!sim_is_large(value_bytes))
		return small;
	return 2 * RECORD_HEAD_BYTES + pieces_of(value_bytes) * (RECORD_HEAD_BYTES + PIECE_BYTES);
}

uint64_t plan_log_holds(const struct plan *p)
{
	uint64_t step = min_u64(p->segment_bytes / 2, (ACTIONS_MAX + 16) * RECORD_BYTES_MAX);

	return (p->log_bytes / p->segment_bytes - SPARE_SEGMENTS) * (p->segment_bytes - step);
}

static void draw_logs(struct plan *p, struct rng *r, bool hard)
{
	uint64_t least = hard ? 512 << 10 : 256 << 10;

	p->shards = (uint16_t)RNG_PICK(r, 1, 1, 2, 4, 4);
	p->workers = p->worker.worker_count = (uint16_t)rng_range(r, 1, p->shards);
	p->segment_bytes = (uint32_t)RNG_PICK(r, least, 512 << 10, 1 << 20);
	if (p->ballast_turns)
		p->segment_bytes = min_u32(p->segment_bytes, 512 << 10);
	p->log_bytes = p->segment_bytes * RNG_PICK(r, 8, 12, 16, 24, 48);
	while (p->log_bytes > (p->ballast_turns ? LOG_BYTES_TURNS : LOG_BYTES_MAX))
		p->log_bytes -= p->segment_bytes;
}

/* Values are smaller when more of them are in flight. */
static void draw_values(struct plan *p, struct rng *r)
{
	uint64_t most = SIM_BALLAST_LARGE_MAX;

	p->large_bytes_max = (uint32_t)min_u64(p->large_bytes_max, 16 << 10);
	p->ballast_slots = (uint32_t)RNG_PICK(r, 8, 16, 32, SIM_BALLAST_SLOTS_MAX);
	if (!rng_chance(r, 400000))
		return;
	while (most > p->log_bytes / VALUE_SHARE)
		most /= 2;
	p->ballast_slots = (uint32_t)RNG_PICK(r, 1, 1, 4, 16);
	p->ballast_large_ppm = p->ballast_slots == 1 ? 1000000 : 100000;
	p->ballast_large_max = (uint32_t)min_u64(most, SIM_BALLAST_LARGE_MAX / p->ballast_slots);
}

/*
 * Chooses enough keys to fill this share of the log with the most shards, and enough writes to wrap
 * the logs several times. Fuller logs need fewer writes.
 */
static void fill(struct plan *p, struct rng *r, uint64_t seed, bool hard)
{
	uint64_t permille = p->ballast_turns ? 800
			    : hard	     ? RNG_PICK(r, 500, 600, 700, 800)
					     : RNG_PICK(r, 100, 300, 500, 700, 800, 850, 950, 1200);
	uint64_t most = (p->shards + p->workers - 1u) / p->workers;
	uint64_t wanted = plan_log_holds(p) * permille / 1000 * p->shards / most *
			  (p->ballast_turns + 1u),
		 bytes = 0, written;

	while (bytes < wanted && p->ballast < SIM_BALLAST_MAX)
		bytes += record_bytes_of(sim_ballast_bytes(p, seed, p->ballast++, 1));
	written = min_u64(RNG_PICK(r, 2, 4, 8) * p->log_bytes * p->workers, WRITTEN_MAX / p->nodes);
	p->ballast_again = (uint32_t)(written / (bytes / p->ballast));
	p->ballast_busy =
		p->ballast_turns
			? p->ballast
			: (uint32_t)max_u64(p->ballast / RNG_PICK(r, hard ? 10 : 1, 10), 1);
	p->worker.store.blob_bytes = p->log_bytes * RNG_PICK(r, 1, 1, 4);
	p->worker.store.keys_max = (uint32_t)((p->ballast + 128) * RNG_PICK(r, 2, 4));
}

/*
 * A worker that shares its core polls rarely, and compaction must keep up with the resulting
 * bursts. The timers tolerate these delays.
 */
static void slow_polls(struct plan *p, uint64_t gap_ns)
{
	struct plan_service *v = &p->service;
	uint64_t times;

	if (gap_ns <= p->poll_gap_ns)
		return;
	p->poll_gap_ns = gap_ns;
	p->worker.retransmit_ns = max_u64(p->worker.retransmit_ns, 5 * gap_ns);
	p->worker.replay_ns = max_u64(p->worker.replay_ns, 5 * gap_ns);
	p->retransmit_ns = max_u64(p->retransmit_ns, 5 * gap_ns);
	p->timeout_ns = max_u64(p->timeout_ns, 100 * gap_ns);
	if (p->failover_ns != 0)
		p->failover_ns = max_u64(p->failover_ns, 20 * gap_ns);
	times = POLLS_PER_LEASE * gap_ns / v->election_ns + 1;
	v->heartbeat_ns *= times;
	v->idle_ns *= times;
	v->election_ns *= times;
	v->lease_ns *= times;
	v->detect_ns *= times;
	v->recover_ns *= times;
	v->holddown_ns *= times;
	v->slow_ns *= times;
	v->stall_ns *= times;
	v->slow_floor_ns += 5 * gap_ns;
}

/* A returning node finds all its keys replaced by others, and both sets do not fit together. */
static void lengthen_outages(struct plan *p, uint64_t length_ns)
{
	p->crash.every_ns = 2 * length_ns;
	p->crash.length_ns = 3 * length_ns;
}

/* `hard` combines all conditions that are known to delay compaction. */
static void enlarge(struct plan *p, uint64_t seed, struct rng *r)
{
	uint64_t length_ns = max_u64(p->safety_ns, 100 * MS);
	bool hard = p->nodes == 1 || rng_chance(r, 300000);

	p->ballast_turns = p->nodes > 1 && rng_chance(r, TURNS);
	p->clients = (uint32_t)rng_range(r, 6, SIM_CLIENTS_MAX);
	draw_logs(p, r, hard);
	draw_values(p, r);
	p->chunk_bytes_max = min_u32(p->chunk_bytes_max, SIM_BALLAST_LARGE_MAX / p->ballast_slots);
	fill(p, r, seed, hard);
	slow_polls(p, hard ? 200 * US : RNG_PICK(r, 0, 50 * US, 200 * US));
	p->disk.latency_tail_ns = min_u64(p->disk.latency_tail_ns, 80 * US);
	p->worker.join_bytes_per_s *= 100; /* state transfers are much larger */
	p->worker.join_places *= 20;
	p->worker.scan_keys *= 32;
	p->worker.sweep_ns = 0; /* a slow sweep of so many keys would outlast the seed */
	p->ops = (uint32_t)rng_range(r, 2000, 4000);
	p->think_ns = length_ns * p->clients * p->slots / p->ops;
	p->safety_ns = 3 * length_ns;
	p->worker.ops_max = (uint32_t)RNG_PICK(r, 64, 256, 1024);
	p->worker.held_max = 4 * p->worker.ops_max;
	p->ballast_burst = (uint32_t)max_u64(p->ballast_again / RNG_PICK(r, 1, 3, 10), 1);
	p->ballast_every_ns = length_ns / (p->ballast_again / p->ballast_burst + 1);
	/* Recovery of such a log is slow, so frequent crashes would prevent any progress. */
	if (p->crash.every_ns != 0)
		p->crash.every_ns = max_u64(p->crash.every_ns, length_ns / RNG_PICK(r, 3, 10));
	p->crash_again_ppm = (uint32_t)RNG_PICK(r, 0, 200000, 600000);
	if (p->ballast_turns && p->crash.every_ns != 0)
		lengthen_outages(p, length_ns);
}

void plan_compaction(struct plan *p, uint64_t seed, struct plan_choice choice)
{
	struct rng r = rng_make(seed, 15);

	/* The log of a single node has the most work for each write. */
	if (rng_chance(&r, 450000) && choice.nodes == 0)
		choice.nodes = 1;
	plan_swarm(p, seed, &choice);
	if (p->chunk_stride != 0)
		p->ballast = 0; /* fill() chooses it */
	enlarge(p, seed, &r);
}
