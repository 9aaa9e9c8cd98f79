/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_outage.h"

#include "dataplane/worker_priv.h"
#include "replication/replica_inspect.h"
#include "replication/replica_storage.h"
#include "tests/sim/sim.h"

#define STREAM	 82u
#define MS	 1000000ull
#define ERROR_MS (365 * 86400000ull)
#define LATE_MS	 100 /* for the nodes' margins, which are a few HELLO intervals */

void sim_outage_reset(struct sim *s)
{
	s->outage = (struct sim_outage) { 0 };
}

static bool is_majority(const struct sim *s, uint8_t nodes)
{
	uint8_t electorate = s->outage.electorate;

	return 2 * __builtin_popcount(nodes & electorate) > __builtin_popcount(electorate);
}

/* A node reports no clock until its peers have confirmed its identity. */
static uint8_t confirmed_nodes(const struct sim *s)
{
	uint8_t set = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (s->node[n].up && !s->node[n].worker[0].worker->base.apart)
			set |= sim_bit(n);
	return set;
}

void sim_outage_on_view(struct sim *s, const struct view *v)
{
	s->outage.timekeepers = v->members | (sim_is_raft(s) ? v->witnesses : 0);
	s->outage.electorate = s->outage.timekeepers | v->homes;
	if (s->outage.step == OUTAGE_BEGUN && !is_majority(s, confirmed_nodes(s)))
		s->outage.has_lacked_clocks = true;
}

/* ---- outages under load ---------------------------------------------------------------------- */

void sim_outage_observe(struct sim *s, uint8_t node)
{
	bool has_counted = false;

	if (s->outage.step == OUTAGE_BEGUN)
		return;
	for (uint16_t shard = 0; shard < s->plan.shards && s->node[node].up; shard++) {
		const struct replica *r = sim_node_replica(s, node, shard);

		has_counted |= r && replica_outage_ms(r) != 0;
	}
	if (has_counted) {
		s->outage.counted++;
		s->outage.counted_ns = s->now_ns;
	}
}

/* A frozen node's wall clock is wrong too, until it is corrected. */
static uint64_t frozen_ns(const struct sim *s)
{
	uint64_t sum_ns = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		sum_ns += s->freeze[n].lost_ns;
	return sum_ns;
}

uint64_t sim_outage_allowance_ns(const struct sim *s, uint64_t start_ns)
{
	const struct worker_config *c = &s->plan.worker;
	uint64_t each_ns = sim_edits_wall_error_ms(s) * MS + c->housekeeping_ns + c->lazy_ns;

	if (s->outage.counted == 0 || start_ns > s->outage.counted_ns)
		return 0;
	return min_u64(each_ns, s->now_ns + ERROR_MS * MS) * s->outage.counted + frozen_ns(s);
}

/* ---- the final restart ----------------------------------------------------------------------- */

/* Each node reads its mended wall clock, reports it, and then logs a record with the new date. */
bool sim_outage_has_settled(struct sim *s)
{
	const struct worker_config *c = &s->plan.worker;
	uint64_t start_ns = sim_all_ready_ns(s) - s->now_ns;
	uint64_t wait_ns = start_ns + 3 * (c->housekeeping_ns + c->hello_ns) + c->lazy_ns;

	if (!sim_node_has_wall_clock(s))
		return true;
	if (s->outage.settled_ns == 0) {
		s->outage.settled_ns = s->now_ns + wait_ns;
		s->phase_end_ns += wait_ns;
	}
	return s->now_ns >= s->outage.settled_ns;
}

void sim_outage_plan(struct sim *s)
{
	struct sim_outage *o = &s->outage;
	struct rng rng = rng_make(s->seed, STREAM);

	if (o->step != OUTAGE_NOT_PLANNED || !sim_node_has_wall_clock(s))
		return;
	o->step = OUTAGE_PLANNED;
	o->planned_ns = s->now_ns;
	o->skipped_ms = RNG_PICK(&rng, 0, SIM_PROBE_TTL_MS / 2, 2 * SIM_PROBE_TTL_MS);
	o->fault = (enum sim_wall_fault)rng_below(&rng, WALL_FAULT_UNSET + 1);
	o->is_fault_before = rng_chance(&rng, 500000);
	o->faulty_node = (uint8_t)rng_below(&rng, s->plan.nodes);
	/* The only clock is a majority. */
	if (o->fault != WALL_FAULT_UNSET && __builtin_popcount(o->electorate) < 2)
		o->fault = WALL_FAULT_NONE;
}

/* Returns true if right clocks of a majority are reporting. */
static bool has_right_majority(const struct sim *s, bool has_fault)
{
	const struct sim_outage *o = &s->outage;
	uint8_t right = o->timekeepers;

	if (has_fault && o->fault != WALL_FAULT_NONE)
		right &= o->fault == WALL_FAULT_UNSET ? 0 : (uint8_t) ~(1u << o->faulty_node);
	return is_majority(s, right);
}

/*
 * A node whose identity is unconfirmed logs no record, so its last one may be from a time of unset
 * clocks.
 */
void sim_outage_note_writes(struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		for (uint16_t i = 0; s->node[n].up && i < sim_workers(s, n); i++)
			s->outage.may_lack_record |= s->node[n].worker[i].worker->base.apart;
}

void sim_outage_begin(struct sim *s)
{
	struct sim_outage *o = &s->outage;

	if (o->step != OUTAGE_PLANNED)
		return;
	o->step = OUTAGE_BEGUN;
	o->was_datable = has_right_majority(s, o->is_fault_before) && !o->may_lack_record;
}

uint64_t sim_outage_wall_ms(const struct sim *s, uint8_t node, uint64_t wall_ms)
{
	const struct sim_outage *o = &s->outage;
	bool has_begun = o->step == OUTAGE_BEGUN;

	wall_ms += has_begun ? o->skipped_ms : 0;
	if (o->fault == WALL_FAULT_NONE || o->is_fault_before == has_begun)
		return wall_ms;
	if (o->fault == WALL_FAULT_UNSET)
		return s->now_ns / MS;
	if (node != o->faulty_node)
		return wall_ms;
	return o->fault == WALL_FAULT_AHEAD ? wall_ms + ERROR_MS : wall_ms - ERROR_MS;
}

bool sim_outage_expires_probes(const struct sim *s)
{
	return s->outage.skipped_ms > SIM_PROBE_TTL_MS;
}

void sim_outage_check(struct sim *s, uint16_t shard, const struct client_completion *done)
{
	const struct sim_outage *o = &s->outage;
	int64_t run_ms = 2 * (int64_t)((s->now_ns - o->planned_ns) / MS) + LATE_MS;
	int64_t exact_ms = (int64_t)SIM_PROBE_TTL_MS - (int64_t)o->skipped_ms;
	bool has_clocks = has_right_majority(s, !o->is_fault_before) && !o->has_lacked_clocks;
	bool must_count = o->was_datable && has_clocks && sim_edits_wall_is_set(s);
	int64_t most_ms = must_count ? exact_ms + LATE_MS : SIM_PROBE_TTL_MS;
	int64_t left_ms = done->status == STATUS_OK ? done->number : 0;
	bool was_written = s->restart.written >> shard & 1;

	if (o->step != OUTAGE_BEGUN || s->clock_has_raced || !was_written)
		return;
	if (left_ms < exact_ms - run_ms || (done->status == STATUS_OK && left_ms > most_ms))
		sim_violation(
			s,
			"D-OUTAGE: after an outage of %llu ms, a TTL of %u ms in shard %u has "
			"%lld ms left (wall-clock fault %u at node %u, %s the outage)",
			(unsigned long long)o->skipped_ms, SIM_PROBE_TTL_MS, shard,
			(long long)left_ms, o->fault, o->faulty_node,
			o->is_fault_before ? "before" : "after");
}
