/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_lap.h"

#include "tests/sim/sim.h"

/* Each write takes at least one block of a log. The limits end a lap in a large or full one. */
#define WRITES_MAX   1200u
#define FAILURES_MAX 100u
#define RESTARTS_MAX 2u
#define COLD_KEYS    8u
#define COLD_WRITES  48u /* until the next of those keys comes into use */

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
	if (lap->then)
		return log->last != 0;
	if (lap->restarts_left != 0 && rng_chance(&lap->rng, 300000) && !s->availability.active &&
	    !sim_fault_precious(s, node))
		restart(s, node);
	else
		sim_durability_audit(s, node);
	return log->last != 0;
}

static void finish(struct sim *s, bool complete)
{
	struct sim_lap *lap = &s->lap;
	void (*then)(struct sim * s, struct rng * rng) = lap->then;

	sim_trace(s, "the lap of the logs ends%s", complete ? "" : " early");
	s->overlaps.laps += complete;
	s->ops_open--;
	lap->running = false;
	lap->then = NULL;
	if (then && complete && !s->availability.active)
		then(s, &lap->rng);
}

static void on_written(struct sim *s, const struct client_completion *done)
{
	struct sim_lap *lap = &s->lap;
	uint32_t cold = min_u32(1 + (uint32_t)(s->probe.count / COLD_WRITES), COLD_KEYS);
	uint16_t pending = UINT16_MAX; /* a worker, which owns the shard of the same number */

	for (uint8_t node = 0; node < s->plan.nodes; node++)
		for (uint16_t worker = 0; worker < sim_workers(s, node); worker++)
			if (examine(s, node, worker))
				pending = worker;
	if (sim_probe_succeeded(done) && s->phase != PHASE_FAULTS)
		s->phase_end_ns = max_u64(s->phase_end_ns, s->now_ns + sim_recovery_bound_ns(s));
	if (pending == UINT16_MAX || lap->writes_left == 0 || lap->failures_left == 0) {
		finish(s, pending == UINT16_MAX);
		return;
	}
	lap->writes_left--;
	lap->failures_left -= !sim_probe_succeeded(done);
	if (lap->writes_left % 2 == 0)
		sim_probe_shard(s, pending, true, on_written);
	else
		sim_probe_create(s, pending, (uint16_t)rng_below(&lap->rng, cold), on_written);
}

void sim_lap_start(struct sim *s)
{
	struct sim_lap *lap = &s->lap;

	s->ops_open += !lap->running;
	*lap = (struct sim_lap) { .rng = rng_make(s->seed + s->now_ns, 82),
				  .running = true,
				  .writes_left = WRITES_MAX,
				  .failures_left = FAILURES_MAX,
				  .restarts_left = RESTARTS_MAX };
	for (uint8_t node = 0; node < s->plan.nodes; node++) {
		for (uint16_t i = 0; sim_node_holds(s, node) && i < sim_workers(s, node); i++) {
			const struct wal *wal = worker_wal(s->node[node].worker[i].worker);

			lap->log[node][i] =
				(struct sim_lap_log) { wal_first(wal), wal_segment(wal) };
		}
	}
	if (s->probe.callback) /* the lap takes over after the pending request */
		s->probe.callback = on_written;
	else
		sim_probe_shard(s, 0, true, on_written);
}

void sim_lap_lead_up(struct sim *s, void (*then)(struct sim *s, struct rng *rng))
{
	struct sim_lap *lap = &s->lap;
	uint8_t node = sim_view_holds(s, 0) ? 0 : 1;

	sim_lap_start(s);
	memset(lap->log, 0, sizeof(lap->log));
	lap->log[node][0] = (struct sim_lap_log) { 1, (uint32_t)rng_range(&lap->rng, 1, 3) };
	lap->then = then;
}

void sim_lap_stop(struct sim *s)
{
	s->lap.writes_left = 0;
}
