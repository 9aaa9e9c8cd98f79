/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_lap.h"

#include "tests/sim/sim.h"

/* Each write takes at least one block of a log. The limits end a lap in a large or full one. */
#define WRITES_MAX   1200u
#define FAILURES_MAX 100u
#define RESTARTS_MAX 2u

static void restart(struct sim *s, uint8_t node)
{
	struct sim_lap *lap = &s->lap;

	lap->restarts_left--;
	s->node[node].tear = rng_next(&lap->rng);
	s->node[node].outage_ns = 1 + rng_below(&lap->rng, s->plan.service.election_ns);
	sim_node_crash(s, node);
}

/* Returns true if the log still has a segment from before the lap. */
static bool examine(struct sim *s, uint8_t node, uint16_t worker)
{
	struct sim_lap *lap = &s->lap;
	struct sim_lap_log *log = &lap->log[node][worker];
	uint32_t first;

	if (log->last == 0 || !s->node[node].up)
		return log->last != 0;
	first = wal_first(worker_wal(s->node[node].worker[worker].worker));
	if (first == log->first)
		return true;
	if (first > log->last || first < log->first || s->node[node].blank)
		log->last = 0;
	log->first = first;
	if (lap->restarts_left != 0 && rng_chance(&lap->rng, 300000) && !s->availability.active &&
	    !sim_fault_precious(s, node))
		restart(s, node);
	else
		sim_durability_audit(s, node);
	return log->last != 0;
}

static void on_written(struct sim *s, const struct client_completion *done)
{
	struct sim_lap *lap = &s->lap;
	uint32_t pending = SIM_NONE;

	for (uint8_t node = 0; node < s->plan.nodes; node++)
		for (uint16_t worker = 0; worker < s->plan.workers; worker++)
			if (examine(s, node, worker))
				pending = worker;
	if (pending == SIM_NONE || lap->writes_left == 0 || lap->failures_left == 0) {
		sim_trace(s, "the lap of the logs ends%s", pending == SIM_NONE ? "" : " early");
		s->overlaps.laps += pending == SIM_NONE;
		s->ops_open--;
		return;
	}
	lap->writes_left--;
	lap->failures_left -= done->status != STATUS_OK;
	if (done->status == STATUS_OK && s->phase != PHASE_FAULTS)
		s->phase_end_ns = max_u64(s->phase_end_ns, s->now_ns + sim_recovery_bound_ns(s));
	sim_probe_shard(s, (uint16_t)pending, true, on_written); /* worker i owns shard i */
}

void sim_lap_start(struct sim *s)
{
	struct sim_lap *lap = &s->lap;

	*lap = (struct sim_lap) { .rng = rng_make(s->seed + s->now_ns, 82),
				  .writes_left = WRITES_MAX,
				  .failures_left = FAILURES_MAX,
				  .restarts_left = RESTARTS_MAX };
	for (uint8_t node = 0; node < s->plan.nodes; node++) {
		for (uint16_t i = 0; sim_node_holds(s, node) && i < s->plan.workers; i++) {
			const struct wal *wal = worker_wal(s->node[node].worker[i].worker);

			lap->log[node][i] =
				(struct sim_lap_log) { wal_first(wal), wal_segment(wal) };
		}
	}
	if (s->probe.callback)
		return;
	s->ops_open++;
	sim_probe_shard(s, 0, true, on_written);
}

void sim_lap_stop(struct sim *s)
{
	s->lap.writes_left = 0;
}
